//! The learner of a log: it delivers the chosen values in slot order, and sends them to nodes that have missed some.
//!
//! The leader's node counts votes for each slot, as in [`single`](crate::single). The other nodes learn from the
//! leader's *mark* in `Accept` and `Heartbeat`: "all slots below this one are chosen". A mark confirms only values that
//! were proposed in its own ballot, because other ballots may have had other values. A node fetches all other values.

mod tally;

mod open_slots;

mod catch_up;
mod held;
mod log;
mod members;
mod peers;
mod transfers;
mod votes;

use alloc::vec::Vec;

use paxos_messages::{
    Ballot, Bytes, SharedSlots, Slot, Vote,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, Process, Value};
use paxos_quorums::Quorums;

pub use self::log::PAGE;
use self::{
    catch_up::Fetching,
    log::Log,
    open_slots::{NO_BALLOT, OpenSlots},
    peers::Peers,
};

/// The learner of a log: the chosen values in slot order, and the votes for the slots after them.
///
/// # The methods that a node needs
///
/// Besides `step`, `replay` and `checkpoint` of [`Process`], a node needs six methods:
///
/// - [`new`](Self::new) creates the learner.
/// - [`learned`](Self::learned) and [`chosen`](Self::chosen) return the log, for the proposer and for heartbeats.
/// - [`fetch_again`](Self::fetch_again) asks for missing values. Call it at regular intervals.
/// - [`note_chosen_below`](Self::note_chosen_below) tells the learner of a new leader which values are missing.
/// - [`tell`](Self::tell) delivers the log to the application again, after a restart.
///
/// `examples/multi_from_roles.rs` shows a whole node. If some proposers or learners are on nodes without an acceptor, also call
/// [`with_peers`](Self::with_peers).
///
/// # The other methods
///
/// They are for the extensions in `paxos-multi`, and for tools.
///
/// - **Messages without `step`**: [`proposal`](Self::proposal), [`proposals`](Self::proposals), [`vote`](Self::vote),
///   [`votes`](Self::votes), [`mark_chosen_below`](Self::mark_chosen_below), [`learn_chosen`](Self::learn_chosen).
/// - **Faster catching up**: [`is_behind`](Self::is_behind), [`fetch`](Self::fetch), [`is_fetching`](Self::is_fetching),
///   [`turn_page`](Self::turn_page), [`page_end`](Self::page_end), [`progress`](Self::progress),
///   [`with_equal_snapshots`](Self::with_equal_snapshots), [`has_equal_snapshots`](Self::has_equal_snapshots).
/// - **A shorter log**: [`first`](Self::first), [`learned_by_all`](Self::learned_by_all).
/// - **Less work for a leader**: [`voters`](Self::voters), [`is_chosen_in`](Self::is_chosen_in).
/// - **Changes of members**: [`set_voters`](Self::set_voters), [`receive`](Self::receive),
///   [`answer_fetch`](Self::answer_fetch), [`receive_snapshot`](Self::receive_snapshot).
/// - **Inspection**: [`learned_in`](Self::learned_in).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Learner<V> {
    quorums: Quorums,
    log: Log<V>,
    /// The votes for the slots after the log.
    open: OpenSlots,
    /// The values of these slots: their proposals, or what other nodes have reported as chosen.
    proposed: SharedSlots<Vote<Entry<V>>>,
    /// All slots below this one are recorded as chosen.
    recorded: Slot,
    /// Another node has reported that all slots below this one are chosen, so their values can be fetched.
    goal: Slot,
    /// The page that this node has requested, until it is complete.
    fetching: Option<Fetching>,
    #[cfg_attr(feature = "serde", serde(skip))]
    peers: Peers,
}

impl<V: Value> Learner<V> {
    /// Creates a learner. For nodes that are behind, it keeps at most `retain` slots that a snapshot already covers.
    ///
    /// Its `step` ignores the messages of all nodes that are not members of `quorums`. Name other proposers and learners with
    /// [`with_peers`](Self::with_peers).
    #[must_use]
    pub const fn new(quorums: Quorums, retain: u64) -> Self {
        Self {
            quorums,
            log: Log::new(retain),
            open: OpenSlots::new(),
            proposed: SharedSlots::new(),
            recorded: Slot(0),
            goal: Slot(0),
            fetching: None,
            peers: Peers::NONE,
        }
    }

    /// Declares whether all nodes make the same bytes for the snapshot of a slot, also after a restart. Only then can a transfer go on
    /// with another sender, or after a restart. With `true` and other bytes, a node can install a mixture of two snapshots.
    #[must_use]
    pub const fn with_equal_snapshots(mut self, are_equal: bool) -> Self {
        self.log.transfers.are_equal = are_equal;
        self
    }

    /// Whether its snapshots are declared to be [equal](Self::with_equal_snapshots).
    #[must_use]
    pub const fn has_equal_snapshots(&self) -> bool {
        self.log.transfers.are_equal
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

    /// The chosen value of `slot`, if it is learned and still stored.
    #[must_use]
    pub fn chosen(&self, slot: Slot) -> Option<&Entry<V>> {
        self.log.value(slot)
    }

    /// The ballot of the proposal from which this learner has the value of `slot`. `None` if another node has reported the
    /// value, or if it is not stored.
    #[must_use]
    pub fn learned_in(&self, slot: Slot) -> Option<Ballot> {
        self.log.values.get(slot).map(|vote| vote.ballot).filter(|ballot| *ballot != NO_BALLOT)
    }

    /// Whether this learner knows from votes or marks of this ballot that the values from `slot` on are chosen.
    #[must_use]
    pub fn is_chosen_in(&self, ballot: Ballot, slot: Slot) -> bool {
        let mut lists = self.log.values.lists(slot..self.learned());
        self.first() <= slot && lists.all(|(_, votes)| votes.iter().all(|vote| vote.ballot == ballot))
    }

    /// After a restart, delivers the stored snapshot and all values after it to the application again.
    pub fn tell(&self, out: &mut Effects<V>) {
        self.log.tell(out);
    }

    /// Another node reports that `value` is chosen in `slot`.
    ///
    /// # Panics
    ///
    /// If another value was already learned in this slot. Then two values were chosen, and the node must stop.
    pub fn learn_chosen(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        if let Some(learned) = self.log.value(slot) {
            assert!(*learned == value, "Agreement: {slot} is {learned:?}, but is now reported as {value:?}");
        }
        if self.is_open(slot) {
            self.goal = self.goal.max(slot.next());
            if self.open.learned(slot) {
                self.proposed.insert(slot, Vote { ballot: NO_BALLOT, value });
            }
            self.advance(out);
        }
    }

    /// Handles a message like `step`, but also if its sender is not a voter. The leader of a log whose members change may
    /// be a node that this learner does not know yet.
    pub fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        match message {
            Message::Accept { ballot, slot, value, chosen } => {
                self.proposal(slot, ballot, value, false);
                self.mark_chosen_below(ballot, chosen, out);
            }
            Message::AcceptAll { proposals, chosen } => {
                self.proposals(&proposals, false);
                self.mark_chosen_below(proposals.ballot(), chosen, out);
            }
            Message::Accepted { ballot, slot } => self.vote(from, slot, ballot, out),
            Message::AcceptedAll { ballot, from: first, until } => self.votes(from, first..until, ballot, out),
            Message::Heartbeat { ballot, chosen, everywhere, .. } => {
                self.mark_chosen_below(ballot, chosen, out);
                self.learned_by_all(everywhere);
            }
            Message::Learn { slot, value } => {
                self.learn_chosen(slot, value, out);
                self.turn_page(from, out);
            }
            Message::Snapshot(part) | Message::SnapshotAndMembers(part, _) => {
                self.receive_part(from, part, Record::Snapshot, out);
            }
            Message::Fetch { from: slot, partial } => {
                self.log.page(from, slot, partial, Message::Snapshot, out);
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
        while let Some((end, recorded)) = self.open.take(self.learned()) {
            self.log.learn(end, recorded, &mut self.proposed, out);
        }
        self.check_invariants();
    }

    /// Every function that learns something about a slot ends with this check. `log.rs` checks the learned slots.
    fn check_invariants(&self) {
        let learned = self.learned();
        debug_assert!(self.recorded <= learned, "{} is recorded, but not learned", self.recorded);
        debug_assert!(self.open.first().is_none_or(|slot| learned <= slot), "a slot below {learned} is still open");
    }

    // ANCHOR: compact
    /// `state` replaces all slots below `upto`. Some of them are kept for nodes that are behind: see `Log::truncate`.
    fn compact(&mut self, upto: Slot, state: Bytes) {
        if upto <= self.learned() {
            self.log.compact(upto, state);
        }
    }

    /// All members have learned all slots below `slot`, so no node needs them any more.
    pub fn learned_by_all(&mut self, slot: Slot) {
        self.log.everywhere(slot);
    }
    // ANCHOR_END: compact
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

    /// Votes show what was proposed, and the stored marks show which of these values are chosen.
    fn replay(&mut self, record: Record<V>) {
        let out = &mut Effects::new();
        match record {
            Record::Accepted(slot, Vote { ballot, value }) => self.proposal(slot, ballot, value, true),
            Record::AcceptedAll(proposals) => self.proposals(&proposals, true),
            Record::Chosen(ballot, upto) => self.mark_chosen_below(ballot, upto, out),
            Record::Learned(slot, value) => self.learn_chosen(slot, value, out),
            Record::Snapshot(part) | Record::SnapshotAndMembers(part, _) => {
                if part.offset == 0 {
                    self.log.forget_partial(); // the transfer has begun again
                }
                self.snapshot(part, Record::Snapshot, out);
            }
            // A mark confirms the votes of one ballot. This record confirms the last vote in each slot.
            Record::Settled(upto) => {
                while let Some(vote) = self.proposed.get(self.learned()).filter(|_| self.learned() < upto) {
                    self.learn_chosen(self.learned(), vote.value.clone(), out);
                }
            }
            Record::Round(_) | Record::Promised(_) | Record::Forgotten(_) | Record::Recalled(..) => {} // other roles
        }
    }

    /// The snapshot, the values after it, and the received parts of a newer snapshot. A value that is chosen after a
    /// gap is left out. This is safe, because a node only reports slots that it has *learned*.
    fn checkpoint(&self) -> Vec<Record<V>> {
        self.log.checkpoint()
    }
}

#[cfg(test)]
mod tests;
