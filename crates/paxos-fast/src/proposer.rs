//! The proposer of Fast Paxos. Compare it with `paxos_proposer::single`. There are three differences:
//!
//! - It proposes in the fast ballot first.
//! - The coordinator counts votes in the fast ballot as promises.
//! - The rule in `choosing.rs` selects the value.

use alloc::vec::Vec;

use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;

use crate::Reports;

/// The proposer of Fast Paxos: the request that it works on, its current ballot, and the highest ballot that it has
/// used.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Proposer<V> {
    id: NodeId,
    quorums: Quorums,
    /// The coordinator. `None` if it is the member with the lowest number.
    coordinator: Option<NodeId>,
    /// The highest ballot that this proposer has ever opened. It is on disk, so that no ballot is opened twice.
    opened: Option<Ballot>,
    /// The highest ballot above `opened` that a refusal has reported.
    outbid: Option<Ballot>,
    /// The votes in the fast ballot, while the coordinator can still recover from them: see [`recover`](Self::recover).
    recovery: Option<Reports<V>>,
    pending: PendingRequest<V>,
    stage: Stage<V>,
}

/// The request of the application that has no answer yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
enum PendingRequest<V> {
    Nothing,
    /// Find out which value is chosen. `again` is true if another request has arrived since the ballot was opened.
    /// Promises from before this request do not show what was chosen until then.
    Learn {
        again: bool,
    },
    /// Propose this value, unless another one may already be chosen.
    Propose(V),
}

/// The progress of the request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
enum Stage<V> {
    /// No ballot is in progress.
    Idle,
    /// The proposer has asked for votes in the fast ballot.
    Fast,
    /// Phase 1 of the last opened ballot.
    Electing(Reports<V>),
    /// Phase 2 of the last opened ballot. These acceptors have elected the proposer, and it has proposed its one value.
    Proposing { elected_by: NodeSet },
}

impl<V: Value> Proposer<V> {
    /// Creates the proposer of node `id`, which asks the members of `quorums`. After a restart, replay its records
    /// before you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        let (pending, stage) = (PendingRequest::Nothing, Stage::Idle);
        Self { id, quorums, coordinator: None, opened: None, outbid: None, recovery: None, pending, stage }
    }

    /// The highest ballot of its own that this proposer has ever opened.
    #[must_use]
    pub const fn opened(&self) -> Option<Ballot> {
        self.opened
    }

    /// The acceptors that have promised the current ballot. The fast ballot needs no promises.
    #[must_use]
    pub const fn promised_by(&self) -> NodeSet {
        match &self.stage {
            Stage::Idle | Stage::Fast => NodeSet::EMPTY,
            Stage::Electing(reports) => reports.heard(),
            Stage::Proposing { elected_by } => *elected_by,
        }
    }

    /// Sets the coordinator. All nodes must use the same one.
    pub(crate) const fn coordinated_by(mut self, node: NodeId) -> Self {
        self.coordinator = Some(node);
        self
    }

    /// The coordinator of the fast ballot. It receives the votes for all values in this ballot. It is the member with
    /// the lowest number, unless [`Replica::coordinated_by`](crate::Replica::coordinated_by) names another one.
    #[must_use]
    pub fn coordinator(&self) -> NodeId {
        self.coordinator.or_else(|| self.quorums.members().iter().next()).expect("quorums have members")
    }

    // ANCHOR: stand_by
    /// When the coordinator receives the first message of the fast ballot, it immediately opens the next ballot, before
    /// it knows whether that will be necessary. The record is synced together with the coordinator's own vote, so
    /// recovery doesn't have to wait for the disk. After a restart, the coordinator treats the ballot as used and never
    /// uses it again.
    pub(crate) fn stand_by(&mut self, out: &mut Effects<V>) {
        if self.id == self.coordinator() && self.opened.is_none() {
            let ballot = Ballot::above(Some(Ballot::FAST), self.id).expect("a higher round exists");
            self.opened = Some(ballot);
            self.recovery = Some(Reports::new());
            out.persist(Record::Round(ballot));
        }
    }
    // ANCHOR_END: stand_by

    fn request(&mut self, request: Request<V>, out: &mut Effects<V>) {
        self.pending = match (&self.pending, request) {
            (PendingRequest::Propose(_), _) => return, // there is only one decision, so the first proposed value stays
            (_, Request::Propose(value)) => PendingRequest::Propose(value),
            (_, Request::Learn) => PendingRequest::Learn { again: self.stage != Stage::Idle },
        };
        if self.stage != Stage::Idle {
            return;
        }
        match &self.pending {
            // Use the fast ballot only if this node has not asked for promises yet. The acceptors that have given
            // promises refuse the fast ballot.
            PendingRequest::Propose(value) if self.opened.is_none() || self.recovery.is_some() => {
                let value = value.clone();
                self.ask(value, out);
            }
            PendingRequest::Propose(_) | PendingRequest::Learn { .. } | PendingRequest::Nothing => self.open(out),
        }
    }

    // ANCHOR: ask
    /// In the fast ballot, a node sends its value directly to the acceptors, bypassing the coordinator (§3.1). There is
    /// no phase 1, because no value can have been chosen in a lower ballot. The fast ballot doesn't belong to any
    /// proposer, so a node may propose in it twice, even with a different value after a restart.
    fn ask(&mut self, value: V, out: &mut Effects<V>) {
        self.stage = Stage::Fast;
        out.send(self.quorums.members(), Message::Accept { ballot: Ballot::FAST, value });
        out.set_timer(Timer::Retry);
    }
    // ANCHOR_END: ask

    /// Phase 1a in a new ballot of this proposer. The ballot is on disk before any other node receives it.
    fn open(&mut self, out: &mut Effects<V>) {
        let Some(ballot) = Ballot::above(self.opened.max(self.outbid), self.id) else {
            return; // there is no higher round
        };
        (self.opened, self.outbid, self.recovery) = (Some(ballot), None, None);
        if let PendingRequest::Learn { again } = &mut self.pending {
            *again = false;
        }
        self.stage = Stage::Electing(Reports::new());
        out.persist(Record::Round(ballot));
        out.send_after_sync(self.quorums.members(), Message::Prepare { ballot });
        out.set_timer(Timer::Retry);
    }

    // ANCHOR: recover
    /// Coordinated recovery (§3.2): a vote in the fast ballot also counts as a promise for the next ballot, so phase 1
    /// is not needed.
    ///
    /// A promise reports the acceptor's vote and guarantees that it won't vote in a lower ballot. A vote in the fast
    /// ballot carries the same information, because the acceptor votes only once in that ballot and there is no other
    /// ballot below the next one. However, a vote doesn't show whether the *coordinator* already used the next ballot
    /// before a restart: see [`stand_by`](Self::stand_by).
    fn recover(&mut self, from: NodeId, vote: Vote<V>, out: &mut Effects<V>) {
        self.stand_by(out);
        let Some(votes) = &mut self.recovery else { return };
        votes.add(from, Some(vote));
        if votes.differ() && self.quorums.is_phase1(votes.heard()) {
            let votes = self.recovery.take().unwrap_or_default();
            if let Some(accept) = self.propose(&votes, out) {
                // This ballot's record may not be on disk yet.
                out.send_after_sync(self.quorums.members(), accept);
                out.set_timer(Timer::Retry);
            }
        }
    }
    // ANCHOR_END: recover

    /// Collects the answers to phase 1.
    fn promise(&mut self, from: NodeId, reported: Option<Vote<V>>, out: &mut Effects<V>) {
        let Stage::Electing(reports) = &mut self.stage else {
            return; // already elected, so more promises change nothing
        };
        reports.add(from, reported);
        if self.quorums.is_phase1(reports.heard()) {
            let reports = reports.clone();
            if let Some(accept) = self.propose(&reports, out) {
                out.send(self.quorums.members(), accept);
            }
        }
    }

    /// Phase 2a: returns the proposal, if there is one. Its value is selected by the rule in `choosing.rs`. If this
    /// rule allows every value, it is the value that the application has requested.
    fn propose(&mut self, reports: &Reports<V>, out: &mut Effects<V>) -> Option<Message<V>> {
        let ballot = self.opened.expect("an election has a ballot");
        let value = match (reports.safe(&self.quorums), &self.pending) {
            (Some(value), _) | (None, PendingRequest::Propose(value)) => value.clone(),
            (None, PendingRequest::Learn { again: true }) => {
                self.open(out);
                return None;
            }
            (None, PendingRequest::Learn { again: false } | PendingRequest::Nothing) => {
                // A quorum has promised, and none of its acceptors has voted. So no lower ballot has chosen a value, or
                // ever will.
                out.emit(Output::NothingChosen { below: ballot });
                self.stop(out);
                return None;
            }
        };
        debug_assert!(self.quorums.is_phase1(reports.heard()), "{} is not a phase-1 quorum", reports.heard());
        self.stage = Stage::Proposing { elected_by: reports.heard() };
        Some(Message::Accept { ballot, value })
    }

    /// An acceptor has promised a higher ballot. The next ballot of this proposer will be higher than that one. It
    /// starts when the timer fires.
    fn refused(&mut self, promised: Ballot, out: &mut Effects<V>) {
        if Some(promised) > self.opened.max(self.outbid) {
            self.outbid = Some(promised);
            out.set_timer(Timer::Retry);
        }
    }

    /// Ends the request, because its result is known.
    fn stop(&mut self, out: &mut Effects<V>) {
        if self.stage != Stage::Idle {
            out.cancel_timer(Timer::Retry);
        }
        (self.stage, self.pending, self.outbid, self.recovery) = (Stage::Idle, PendingRequest::Nothing, None, None);
    }

    fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        if !self.quorums.members().contains(from) {
            return; // the sender is not an acceptor
        }
        // An answer counts only for the ballot that it names, so answers to older ballots are ignored.
        let current = match self.stage {
            Stage::Idle => None,
            Stage::Fast => Some(Ballot::FAST),
            Stage::Electing(_) | Stage::Proposing { .. } => self.opened,
        };
        match message {
            Message::Promise { ballot, accepted } if Some(ballot) == current => self.promise(from, accepted, out),
            Message::Refused { ballot, promised, .. } if Some(ballot) == current => self.refused(promised, out),
            Message::Accepted { ballot: Ballot::FAST, value } => {
                self.recover(from, Vote { ballot: Ballot::FAST, value }, out);
            }
            Message::Learn { .. } => self.stop(out),
            Message::Promise { .. }
            | Message::Refused { .. }
            | Message::Accepted { .. }
            | Message::Prepare { .. }
            | Message::Accept { .. } => {}
        }
    }
}

impl<V: Value> Process for Proposer<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match event {
            Event::Start => {}
            Event::Request(request) => self.request(request, out),
            Event::Timeout(Timer::Retry) if self.stage != Stage::Idle => self.open(out),
            Event::Timeout(Timer::Retry) => {}
            Event::Receive { from, message } => self.receive(from, message, out),
        }
    }

    /// # Panics
    ///
    /// If a ballot belongs to another node, or is not higher than the one before. Then the log belongs to another
    /// proposer.
    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Round(ballot) => {
                assert!(ballot.node == self.id, "{}'s log contains {ballot}, a ballot of another node", self.id);
                assert!(self.opened < Some(ballot), "opened {ballot} after {:?}: ballots must increase", self.opened);
                self.opened = Some(ballot);
            }
            Record::Promised(_) | Record::Accepted(_) => {} // these records belong to the acceptor
        }
    }

    /// The highest ballot that was opened.
    fn checkpoint(&self) -> Vec<Record<V>> {
        self.opened.map(Record::Round).into_iter().collect()
    }
}
