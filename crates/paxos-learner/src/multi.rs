//! The Multi-Paxos learner, which delivers the chosen values in slot order and helps nodes that have missed some to
//! catch up.
//!
//! The learner on the leader's node counts the votes in each slot, as in [`single`](crate::single). The other nodes
//! learn from the leader's *mark*, a field in `Accept` and `Heartbeat` that means "all slots below this one are
//! chosen". A mark confirms only values that were proposed in its own ballot, because other ballots may have proposed
//! different values. A node has to fetch any value that the mark doesn't confirm.

mod tally;

mod open_slots;

mod catch_up;
mod held;
mod log;
mod members;
mod peers;
mod requests;
mod selective;
mod transfers;
mod votes;

use alloc::vec::Vec;

use paxos_messages::{
    Ballot, Bytes, SharedSlots, Slot, Vote,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, Process, Value};
use paxos_quorums::Quorums;

pub use self::log::SLOTS_PER_FETCH;
use self::{
    catch_up::Fetching,
    log::Log,
    open_slots::{NO_BALLOT, OpenSlots},
    peers::Peers,
    requests::Requests,
};

/// A Multi-Paxos learner, which holds the chosen values in slot order and the votes for later slots.
///
/// # Essential methods
///
/// Besides `step`, `replay` and `checkpoint` from [`Process`], a node needs eight methods:
///
/// - [`new`](Self::new) creates the learner, and [`with_loss_detection`](Self::with_loss_detection) prepares it for a
///   real network.
/// - [`learned`](Self::learned) and [`chosen`](Self::chosen) expose the log to the proposer and for use in heartbeats.
/// - [`fetch_again`](Self::fetch_again) requests missing values. Call it at regular intervals.
/// - [`voters`](Self::voters) supplies the votes that `Proposer::retransmit_lost` needs.
/// - [`note_chosen_below`](Self::note_chosen_below) tells a new leader's learner which values it is missing.
/// - [`tell`](Self::tell) redelivers the log to the application after a restart.
///
/// `examples/multi_from_roles.rs` combines the three roles, but doesn't store or replay their records.
///
/// If any proposers or learners run on nodes without an acceptor, also call [`with_peers`](Self::with_peers).
///
/// # Other methods
///
/// The remaining methods support tools and the extensions in `paxos-multi`.
///
/// - **Handling messages without `step`**: [`on_proposal`](Self::on_proposal), [`on_proposals`](Self::on_proposals),
///   [`on_vote`](Self::on_vote), [`on_votes`](Self::on_votes), [`learn_chosen_below`](Self::learn_chosen_below),
///   [`learn_chosen`](Self::learn_chosen).
/// - **Catching up faster**: [`is_behind`](Self::is_behind), [`fetch`](Self::fetch),
///   [`is_fetching`](Self::is_fetching), [`continue_fetch`](Self::continue_fetch), [`page_end`](Self::page_end),
///   [`progress`](Self::progress), [`with_equal_snapshots`](Self::with_equal_snapshots),
///   [`has_equal_snapshots`](Self::has_equal_snapshots).
/// - **Log compaction**: [`first`](Self::first), [`note_learned_by_all`](Self::note_learned_by_all).
/// - **Reducing the leader's work**: [`is_chosen_in`](Self::is_chosen_in).
/// - **Membership changes**: [`set_voters`](Self::set_voters), [`receive`](Self::receive),
///   [`answer_fetch`](Self::answer_fetch), [`receive_snapshot`](Self::receive_snapshot).
/// - **Inspection**: [`learned_in`](Self::learned_in).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Learner<V> {
    quorums: Quorums,
    log: Log<V>,
    /// The votes for the *open* slots, which lie beyond the end of the log.
    open: OpenSlots,
    /// The values for those slots, either from proposals or as reported chosen by other nodes.
    proposed: SharedSlots<Vote<Entry<V>>>,
    /// The highest mark that has been written to disk. All slots below it are recorded as chosen.
    recorded: Slot,
    /// Another node has reported that all slots below this one are chosen, so their values can be fetched.
    goal: Slot,
    /// If a replay has left a gap, the end of the slots that this node had learned before its restart. Otherwise, and
    /// once the gap is filled, slot 0.
    #[cfg_attr(feature = "serde", serde(skip))]
    once_learned: Slot,
    /// The page (a limited run of values or snapshot parts) that this node has requested and is still waiting for.
    fetching: Option<Fetching>,
    /// The proposers and learners that this learner listens to in addition to the acceptors.
    #[cfg_attr(feature = "serde", serde(skip))]
    peers: Peers,
    /// Replaces `fetching` in a learner that detects loss.
    #[cfg_attr(feature = "serde", serde(skip))]
    requests: Requests,
}

impl<V: Value> Learner<V> {
    /// Creates a learner. To help nodes that are behind, it keeps up to `retain` slots that a snapshot already covers.
    ///
    /// Its `step` method ignores messages from nodes that aren't members of `quorums`. Add other proposers and learners
    /// with [`with_peers`](Self::with_peers).
    #[must_use]
    pub const fn new(quorums: Quorums, retain: u64) -> Self {
        Self {
            quorums,
            log: Log::new(retain),
            open: OpenSlots::new(),
            proposed: SharedSlots::new(),
            recorded: Slot(0),
            goal: Slot(0),
            once_learned: Slot(0),
            fetching: None,
            peers: Peers::NONE,
            requests: Requests::new(false),
        }
    }

    /// Declares whether every node produces a byte-identical snapshot for a given slot, even after a restart. Only then
    /// can a transfer resume from a different sender or after a restart. If you pass `true` but the bytes differ, a
    /// node can install a mixture of two snapshots.
    #[must_use]
    pub const fn with_equal_snapshots(mut self, are_equal: bool) -> Self {
        self.log.transfers.snapshots_are_equal = are_equal;
        self
    }

    /// Whether snapshots have been declared [equal](Self::with_equal_snapshots).
    #[must_use]
    pub const fn has_equal_snapshots(&self) -> bool {
        self.log.transfers.snapshots_are_equal
    }

    /// The first slot that this learner has not learned.
    #[must_use]
    pub const fn learned(&self) -> Slot {
        self.log.end
    }

    /// The first slot whose value is still stored.
    #[must_use]
    pub const fn first(&self) -> Slot {
        self.log.first
    }

    /// The chosen value of `slot`, if it has been learned and is still stored.
    #[must_use]
    pub fn chosen(&self, slot: Slot) -> Option<&Entry<V>> {
        self.log.value(slot)
    }

    /// The ballot of the proposal that gave this learner the value of `slot`. Returns `None` if the value was reported
    /// by another node or isn't stored.
    #[must_use]
    pub fn learned_in(&self, slot: Slot) -> Option<Ballot> {
        self.log.values.get(slot).map(|vote| vote.ballot).filter(|ballot| *ballot != NO_BALLOT)
    }

    /// Whether all the values learned from `slot` onwards are known to be chosen from votes or marks in this ballot.
    #[must_use]
    pub fn is_chosen_in(&self, ballot: Ballot, slot: Slot) -> bool {
        let mut batches = self.log.values.runs(slot..self.learned());
        slot >= self.first() && batches.all(|(_, votes)| votes.iter().all(|vote| vote.ballot == ballot))
    }

    /// Redelivers the stored snapshot and all later values to the application after a restart.
    pub fn tell(&self, out: &mut Effects<V>) {
        self.log.deliver_all(out);
    }

    /// Handles another node's report that `value` is chosen in `slot`.
    ///
    /// # Panics
    ///
    /// Panics if a different value has already been learned in this slot. That means two values were chosen, so the
    /// node must stop.
    pub fn learn_chosen(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        if let Some(learned) = self.log.value(slot) {
            assert!(*learned == value, "Agreement: {slot} is {learned:?}, but is now reported as {value:?}");
        }

        if self.is_open(slot) {
            self.goal = self.goal.max(slot.next());
            if self.open.note_chosen(slot) {
                self.proposed.insert(slot, Vote { ballot: NO_BALLOT, value });
            }
            self.advance(out);
        }
    }

    /// Handles a message as `step` does, even if the sender isn't a voter. When the membership can change, the leader
    /// may be a node that this learner doesn't know about yet.
    pub fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        match message {
            // This learner doesn't know whether a local acceptor has recorded the value, so it passes `false`.
            Message::Accept { ballot, slot, value, chosen } => {
                self.on_proposal(slot, ballot, value, false);
                self.learn_chosen_below(ballot, chosen, out);
            }
            Message::AcceptAll { proposals, chosen } => {
                self.on_proposals(&proposals, false);
                self.learn_chosen_below(proposals.ballot(), chosen, out);
            }
            Message::Accepted { ballot, slot } => self.on_vote(from, slot, ballot, out),
            Message::AcceptedAll { ballot, from: start, until } => self.on_votes(from, start..until, ballot, out),
            Message::Heartbeat { ballot, chosen, everywhere, .. } => {
                self.learn_chosen_below(ballot, chosen, out);
                self.note_learned_by_all(everywhere);
            }
            Message::Learn { slot, value } => {
                self.note_value_received(from, slot);
                self.learn_chosen(slot, value, out);
                self.continue_fetch(from, out);
            }
            Message::Snapshot(part) | Message::SnapshotAndMembers(part, _) => {
                self.receive_part(from, part, Record::Snapshot, out);
            }
            Message::Fetch { from: first_slot, partial } => {
                self.log.send_page(from, first_slot, partial, Message::Snapshot, out);
            }
            _ => {} // messages for other roles
        }
    }

    /// Whether `slot` can still be learned.
    fn is_open(&self, slot: Slot) -> bool {
        self.learned() <= slot && slot < Slot::END
    }

    /// Learns all values up to the first gap, because commands are executed in slot order (*Paxos Made Simple*, §3).
    fn advance(&mut self, out: &mut Effects<V>) {
        while let Some((end, is_recorded)) = self.open.pop_chosen(self.learned()) {
            self.log.learn(end, is_recorded, &mut self.proposed, out);
        }

        if self.learned() >= self.once_learned {
            self.once_learned = Slot(0);
        }
        self.check_invariants();
    }

    /// Checks that only learned slots are recorded and that none of them is still open. Every function that learns
    /// something about a slot ends with this check. `log.rs` checks the learned slots.
    fn check_invariants(&self) {
        let learned = self.learned();
        debug_assert!(self.recorded <= learned, "{} is recorded, but not learned", self.recorded);
        debug_assert!(self.open.first().is_none_or(|slot| slot >= learned), "a slot below {learned} is still open");
    }

    /// Replaces all slots below `upto` with the snapshot `state`, provided that they have all been learned. Some are
    /// kept for nodes that are behind: see `Log::truncate`.
    fn compact(&mut self, upto: Slot, state: Bytes) {
        if upto <= self.learned() {
            self.log.compact(upto, state);
        }
    }

    /// Notes that all members have learned every slot below `slot`, so no node needs those slots any more.
    pub fn note_learned_by_all(&mut self, slot: Slot) {
        self.log.note_learned_by_all(slot);
    }
}

impl<V: Value> Process for Learner<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match event {
            Event::Receive { from, message } if self.listens_to(from) => {
                self.receive(from, message, out);
            }
            Event::Request(Request::Compact { upto, state }) => self.compact(upto, state),
            Event::Receive { .. } | Event::Start | Event::Timeout(_) | Event::Request(_) => {}
        }
    }

    /// Rebuilds the log from the votes, which show what was proposed, and the stored marks, which show which of those
    /// values are chosen.
    fn replay(&mut self, record: Record<V>) {
        // The effects are discarded: the records are already on disk, and `tell` delivers the values later.
        let out = &mut Effects::new();
        match record {
            Record::Accepted(slot, Vote { ballot, value }) => self.on_proposal(slot, ballot, value, true),
            Record::AcceptedAll(proposals) => self.on_proposals(&proposals, true),
            Record::Chosen(ballot, upto) => {
                self.once_learned = self.once_learned.max(upto);
                self.learn_chosen_below(ballot, upto, out);
            }
            Record::Learned(slot, value) => {
                if self.is_open(slot) {
                    self.once_learned = self.once_learned.max(slot.next());
                }
                self.learn_chosen(slot, value, out);
            }
            Record::Snapshot(part) | Record::SnapshotAndMembers(part, _) => {
                if part.offset == 0 {
                    self.log.discard_partial_snapshot(); // the transfer has restarted
                }
                self.add_snapshot_part(part, Record::Snapshot, out);
            }
            // A mark confirms the votes of one ballot, whereas this record confirms the last vote in each slot.
            Record::Settled(upto) => {
                while let Some(vote) = self.proposed.get(self.learned()).filter(|_| self.learned() < upto) {
                    self.learn_chosen(self.learned(), vote.value.clone(), out);
                }
            }
            Record::Round(_) | Record::Promised(_) | Record::Forgotten(_) | Record::Recalled(..) => {} // other roles
            Record::Identity(_) => {}                                                                  // the replica
        }
    }

    /// Returns the snapshot, the values after it, any parts of a newer snapshot received so far, and the values that
    /// this node had learned before a restart but now holds beyond a gap.
    ///
    /// A replay leaves such a gap because a leader may not have recorded the last few slots that it learned by counting
    /// votes. The values after the gap may have no other copy if the other nodes are lost. A value that has been beyond
    /// a gap ever since it arrived is omitted, as it is from the log.
    fn checkpoint(&self) -> Vec<Record<V>> {
        let once_learned = self.proposed.iter().take_while(|(slot, _)| *slot < self.once_learned);
        let beyond_gap = once_learned.filter(|(slot, _)| self.open.is_chosen(*slot));

        let mut records = self.log.checkpoint();
        records.extend(beyond_gap.map(|(slot, vote)| Record::Learned(slot, vote.value.clone())));
        records
    }
}

#[cfg(test)]
mod tests;
