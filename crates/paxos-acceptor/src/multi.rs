//! The acceptor of a log: one promise for all slots, and one vote in each slot.
//!
//! The rules for promises and votes are the same as in [`single`](crate::single). Three things are new:
//!
//! - A promise is valid in all slots. The answer to `Prepare` reports all votes, so it can have several pages.
//! - A slot that is known to be chosen needs no vote. Call [`forget_below`](Acceptor::forget_below) to remove its vote.
//! - An acceptor that has lost its data does not answer until it has recovered: see [`Acceptor::without_memory`].
//!
//! The [first page of this crate](crate#messages-for-a-log) explains the messages.

mod joined;
mod memory;
mod pages;
mod past;

use alloc::vec::Vec;

use paxos_messages::{
    Ballot, Phase, SharedSlots, Slot, Vote,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, OUT_OF_ORDER, Process, Value};

pub use self::pages::PAGE;

/// The durable state of an acceptor of a log.
///
/// # The methods that a node needs
///
/// Besides `step`, `replay` and `checkpoint` of [`Process`], a node needs two methods:
///
/// - [`new`](Self::new) creates the acceptor.
/// - [`forget_below`](Self::forget_below) removes the votes in the slots that learners have stored.
///
/// `examples/multi_from_roles.rs` shows a whole node.
///
/// # The other methods
///
/// They are for the extensions in `paxos-multi`, and for tools.
///
/// - **Votes without `step`**, with their result: [`accept`](Self::accept), [`accept_all`](Self::accept_all).
/// - **Recovery from a lost disk**: [`without_memory`](Self::without_memory), [`is_recovering`](Self::is_recovering),
///   [`recall`](Self::recall).
/// - **Detection of old copies of a disk**: [`own_past`](Self::own_past), [`past_of`](Self::past_of).
/// - **Inspection**: [`promised`](Self::promised), [`accepted`](Self::accepted), [`memory`](Self::memory),
///   [`memory_of`](Self::memory_of).
// ANCHOR: acceptor
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Acceptor<V> {
    /// The highest promised ballot. The promise is valid in every slot, also in slots that are not used yet.
    promised: Option<Ballot>,
    /// The highest ballot in which this acceptor has voted. The election in this ballot is over, so a `Prepare` with it
    /// gets no answer.
    voted: Option<Ballot>,
    /// All slots below this one are known to be chosen, and their votes are removed.
    from: Slot,
    /// The highest vote in each slot from `from` on.
    votes: SharedSlots<Vote<Entry<V>>>,
    /// True after a loss of data, until the recovery is complete. Until then the acceptor answers nothing, because any
    /// answer could break an old promise.
    mute: bool,
}
// ANCHOR_END: acceptor

impl<V: Value> Acceptor<V> {
    /// Creates an acceptor without promises and votes. After a restart, replay its records before you use it.
    #[must_use]
    pub const fn new() -> Self {
        Self { promised: None, voted: None, from: Slot(0), votes: SharedSlots::new(), mute: false }
    }

    /// Creates an acceptor that has lost its data, so it does not know its promises. It does not answer until you call
    /// [`recall`](Self::recall). `paxos-multi` has the recovery rule that finds out when this is safe.
    ///
    /// Begin the new log with the [`checkpoint`](Process::checkpoint) of this acceptor. After a restart with an empty log,
    /// the acceptor would vote like a new one.
    #[must_use]
    pub const fn without_memory() -> Self {
        Self { promised: None, voted: None, from: Slot(0), votes: SharedSlots::new(), mute: true }
    }

    /// The highest promised ballot. A vote is also a promise of its ballot.
    #[must_use]
    pub const fn promised(&self) -> Option<Ballot> {
        self.promised
    }

    /// The vote with the highest ballot in `slot`. `None` if there is no vote, or if the vote was removed because the
    /// slot is chosen.
    #[must_use]
    pub fn accepted(&self, slot: Slot) -> Option<&Vote<Entry<V>>> {
        self.votes.get(slot)
    }

    /// Whether this acceptor has lost its data and does not answer.
    #[must_use]
    pub const fn is_recovering(&self) -> bool {
        self.mute
    }

    /// Removes the votes in all slots below `slot`. These slots must be known to be chosen. The answer to a `Prepare`
    /// then reports them as chosen, and the proposer must get their values from a learner. So the values must be safe there:
    ///
    /// - **With a learner on the same disk**, pass `Learner::learned`. Take the checkpoints of both roles together.
    /// - **Without one**, pass only a slot below which enough learners have *synced* all values: two, if one of them may be
    ///   lost. Do not pass the leader's `chosen`. A learner need not sync, so after a crash no node may have these values.
    ///
    /// **The leader must then get these values from the learners**, or the log stalls:
    ///
    /// - A new leader passes `Proposer::known_chosen` to `Learner::note_chosen_below`, and calls `Learner::fetch` or
    ///   `Learner::fetch_again` at regular intervals, for all nodes that may have the values. If no value arrives for
    ///   several intervals, it requests `Campaign` again: these nodes may be down, and other acceptors may still have
    ///   their votes.
    /// - The acceptor no longer answers an `Accept` for these slots. So answer it with a `Learn`.
    ///
    /// If acceptors forget only what certain learners have reported to a leader, one duty is enough instead: the leader passes
    /// these reports to `Learner::note_chosen_below`, and fetches from these learners.
    ///
    /// This call needs no record. A log that still has the removed votes restores them, and the acceptor reports them
    /// again, which is safe. A [`checkpoint`](Process::checkpoint) has `slot` instead of the votes.
    pub fn forget_below(&mut self, slot: Slot) {
        self.from = self.from.max(slot);
        self.votes.forget_below(self.from);
        self.check_invariants();
    }

    // ANCHOR: recall
    /// Ends the recovery of an acceptor that has lost its data. `promised` must be at least as high as every ballot in
    /// which a lost promise may count towards a quorum. Every slot in which a lost vote may count towards a quorum must
    /// be below `from`, and this node must know the chosen values of all slots below `from`.
    pub fn recall(&mut self, promised: Option<Ballot>, from: Slot, out: &mut Effects<V>) {
        if self.mute {
            out.persist(Record::Recalled(promised, from));
            self.replay(Record::Recalled(promised, from));
        }
    }
    // ANCHOR_END: recall

    // ANCHOR: prepare
    /// Phase 1b, for every slot from `first` on. In *Paxos Made Simple*, §3, a new leader "executes phase 1 for
    /// infinitely many instances", and an acceptor answers with "a single reasonably short message".
    fn prepare(&mut self, from: NodeId, ballot: Ballot, first: Slot, out: &mut Effects<V>) {
        if let Some(promised) = self.promised.filter(|promised| ballot < *promised) {
            return refuse(from, ballot, promised, Phase::Elect, out);
        }
        if self.promised == Some(ballot) {
            if self.voted == Some(ballot) {
                return; // the proposer is already elected, and a second promise would report other votes
            }
        } else {
            self.promised = Some(ballot);
            out.persist(Record::Promised(ballot));
            self.check_invariants();
        }
        // A repeated promise also waits for the disk, because the record of the first one may not be synced yet.
        pages::send(&self.votes, self.from, (NodeSet::only(from), ballot, first), out);
    }
    // ANCHOR_END: prepare

    // ANCHOR: accept
    /// Phase 2b, in one slot. Returns true if the acceptor votes for this value, or repeats its vote for it.
    pub fn accept(&mut self, from: NodeId, slot: Slot, ballot: Ballot, value: &Entry<V>, out: &mut Effects<V>) -> bool {
        if self.mute || slot < self.from || slot == Slot::END {
            return false; // the acceptor has lost its data, or no vote is needed in this slot
        }
        if let Some(promised) = self.promised.filter(|promised| ballot < *promised) {
            refuse(from, ballot, promised, Phase::Decide, out);
            return false;
        }
        match self.votes.get(slot) {
            // The same request again: the vote is still valid, so the acceptor sends it again.
            Some(cast) if cast.ballot == ballot && cast.value == *value => {}
            // A ballot has only one value in a slot. A request for a second one does not come from a correct proposer.
            Some(cast) if cast.ballot == ballot => return false,
            Some(_) | None => {
                // A vote in one slot promises the ballot in all slots.
                (self.promised, self.voted) = (Some(ballot), Some(ballot));
                out.persist(Record::Accepted(slot, Vote { ballot, value: value.clone() }));
                self.votes.insert(slot, Vote { ballot, value: value.clone() });
                self.check_invariants();
            }
        }
        out.send_after_sync(NodeSet::only(from), Message::Accepted { ballot, slot });
        true
    }
    // ANCHOR_END: accept

    /// A record shows a vote in this ballot.
    fn has_voted(&mut self, ballot: Ballot) {
        assert!(
            self.promised <= Some(ballot),
            "PromisesOnlyGrow: voted in {ballot} after {:?}. {OUT_OF_ORDER}",
            self.promised
        );
        (self.promised, self.voted) = (Some(ballot), Some(ballot));
    }

    /// Every function that changes the state ends with this check, because a replica also calls these functions
    /// directly.
    fn check_invariants(&self) {
        debug_assert!(self.voted <= self.promised, "PromisesOnlyGrow: voted above the promise in {self:?}");
        debug_assert!(self.votes.iter().next().is_none_or(|(slot, _)| self.from <= slot), "a vote below {}", self.from);
    }
}

/// *Paxos Made Simple*, §2.2: inform a proposer that a higher ballot is promised. A refusal commits the acceptor to
/// nothing, so it does not wait for the disk.
fn refuse<V>(from: NodeId, ballot: Ballot, promised: Ballot, phase: Phase, out: &mut Effects<V>) {
    out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase });
}

impl<V: Value> Process for Acceptor<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        if let Event::Receive { from, message } = event {
            match message {
                Message::Prepare { .. } if self.mute => {}
                Message::Prepare { ballot, from: first } => self.prepare(from, ballot, first, out),
                Message::Accept { ballot, slot, value, .. } => _ = self.accept(from, slot, ballot, &value, out),
                Message::AcceptAll { proposals, .. } => _ = self.accept_all(from, &proposals, out),
                Message::Probe { .. }
                | Message::Willing { .. }
                | Message::Campaign
                | Message::Promise { .. }
                | Message::Accepted { .. }
                | Message::AcceptedAll { .. }
                | Message::Refused { .. }
                | Message::Heartbeat { .. }
                | Message::Alive { .. }
                | Message::Fetch { .. }
                | Message::Learn { .. }
                | Message::Snapshot(_)
                | Message::SnapshotAndMembers(..)
                | Message::Recall { .. }
                | Message::Remind { .. } => {}
            }
        }
    }

    /// # Panics
    ///
    /// If a promise or a vote has a lower ballot than the one before, or if a ballot is promised twice. Such a log is
    /// damaged or belongs to another acceptor. An acceptor that continued with it could break its promises.
    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Promised(ballot) => {
                assert!(
                    self.promised < Some(ballot),
                    "PromisesOnlyGrow: promised {ballot} after {:?}. {OUT_OF_ORDER}",
                    self.promised
                );
                self.promised = Some(ballot);
            }
            Record::Accepted(slot, vote) => {
                self.has_voted(vote.ballot);
                self.votes.insert(slot, vote);
            }
            Record::AcceptedAll(proposals) => {
                self.has_voted(proposals.ballot());
                self.votes.insert_all(proposals.slots().start, proposals.votes());
            }
            Record::Forgotten(_) => *self = Self { from: self.from, ..Self::without_memory() },
            Record::Recalled(promised, from) => {
                if !self.mute {
                    self.voted = promised.max(self.voted); // this record belongs to a checkpoint
                }
                self.promised = promised.max(self.promised);
                self.forget_below(from);
                self.mute = false;
            }
            _ => {} // records of other roles
        }
        self.votes.forget_below(self.from);
        self.check_invariants();
    }

    /// The records of a checkpoint are, in this order:
    ///
    /// 1. The votes, in the order of their ballots.
    /// 2. `Recalled`, in place of the removed votes. It has the ballot of the highest vote, and the first slot that is not
    ///    known to be chosen. Without it, the acceptor would report a chosen slot as empty.
    /// 3. The promise, if it is higher than all votes.
    /// 4. `Forgotten(0)`, if the acceptor is recovering. A node that numbers its starts writes its own `Forgotten`
    ///    instead.
    fn checkpoint(&self) -> Vec<Record<V>> {
        let mut votes: Vec<_> = self.votes.iter().collect();
        votes.sort_by_key(|(slot, vote)| (vote.ballot, *slot));
        let votes = votes.into_iter().map(|(slot, vote)| Record::Accepted(slot, vote.clone()));
        let removed = (Slot(0) < self.from).then_some(Record::Recalled(self.voted, self.from));
        let promise = self.promised.filter(|_| self.voted < self.promised).map(Record::Promised);
        votes.chain(removed).chain(promise).chain(self.mute.then_some(Record::Forgotten(0))).collect()
    }
}

impl<V: Value> Default for Acceptor<V> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests;
