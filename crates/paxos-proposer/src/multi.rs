//! The proposer of a log: it is elected once for all slots, and then proposes one value after the other.
//!
//! The rule for the value is the same as in [`single`](crate::single), for each slot separately. Three things are new:
//!
//! - An acceptor's answer can have several pages. It counts when no page is missing.
//! - The elected proposer *stays* elected. First it proposes all values that may already be chosen, and a no-op in the
//!   slots between them. Then it proposes new commands, without asking for promises again (*Paxos Made Simple*, §3).
//! - It works on several slots at the same time, as many as its *window* allows.
//!
//! The event `Request::Campaign` starts an election, `Request::Propose` proposes a command, and `Timer::Heartbeat`
//! repeats proposals that have too few votes. The [first page of this crate](crate#messages-for-a-log) explains the
//! messages.

mod election;

mod lead;
mod voters;

use alloc::vec::Vec;

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, OUT_OF_ORDER, Process, Value};
use paxos_quorums::Quorums;

use self::{election::Election, lead::Lead, voters::Voters};

/// The proposer of a log: its current ballot, and the highest ballot that it has used.
///
/// # The methods that a node needs
///
/// Besides `step`, `replay` and `checkpoint` of [`Process`], a node needs six methods:
///
/// - [`new`](Self::new) creates the proposer.
/// - [`learned`](Self::learned) passes on what the learner has learned. Call it after each step.
/// - [`leads`](Self::leads) says whether the node must send [heartbeats](crate#heartbeats).
/// - [`known_chosen`](Self::known_chosen) says up to which slot a new leader must fetch values.
/// - [`is_electing`](Self::is_electing) and [`ask_again`](Self::ask_again) let a [long election](crate#long-elections)
///   finish.
///
/// `examples/multi_from_roles.rs` shows a whole node. If some learners are on nodes without an acceptor, also call
/// [`with_learners`](Self::with_learners).
///
/// # The other methods
///
/// They are optional. Most serve the extensions in `paxos-multi`, or tools.
///
/// - **Elections by a failure detector**: [`open`](Self::open), [`heard_of`](Self::heard_of), [`stop`](Self::stop).
/// - **Batches and speed**: [`has_room`](Self::has_room), [`propose_all`](Self::propose_all),
///   [`learned_own`](Self::learned_own), [`again`](Self::again).
/// - **Reads**: [`serves_from`](Self::serves_from).
/// - **Thrifty leaders**: [`spare`](Self::spare), [`selected`](Self::selected).
/// - **Changes of members**: [`set_voters`](Self::set_voters), [`voters`](Self::voters),
///   [`known_voters`](Self::known_voters), [`nodes`](Self::nodes), [`may_propose`](Self::may_propose).
/// - **Inspection**: [`opened`](Self::opened), [`promised_by`](Self::promised_by), [`proposed`](Self::proposed).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Proposer<V> {
    id: NodeId,
    voters: Voters,
    /// The maximum number of slots in progress: proposed, but not known to this node to be chosen.
    window: u64,
    /// The highest ballot that this proposer has ever opened. It is recorded, so that no ballot is opened twice.
    opened: Option<Ballot>,
    /// The highest ballot that was reported to this proposer.
    outbid: Option<Ballot>,
    /// This node knows that all slots below this one are chosen.
    chosen: Slot,
    stage: Stage<V>,
}

/// The phase of the current ballot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
enum Stage<V> {
    /// There is no current ballot.
    Idle,
    /// Phase 1, with the promises so far.
    Electing(Election<V>),
    /// Phase 2. It ends when a higher ballot replaces this one, or when the node steps down.
    Leading(Lead<V>),
}

impl<V: Value> Proposer<V> {
    /// Creates the proposer of node `id`. It asks the members of `quorums`, and works on at most `window` slots at the
    /// same time. After a restart, replay its records before you use it.
    ///
    /// Only the members of `quorums` get its proposals. Name other learners with [`with_learners`](Self::with_learners).
    ///
    /// # Panics
    ///
    /// If `window` is 0, because the proposer could never propose anything.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums, window: u64) -> Self {
        assert!(window > 0, "a window holds at least one slot");
        Self {
            id,
            voters: Voters::new(quorums),
            window,
            opened: None,
            outbid: None,
            chosen: Slot(0),
            stage: Stage::Idle,
        }
    }

    /// The highest ballot that this proposer has ever opened.
    #[must_use]
    pub const fn opened(&self) -> Option<Ballot> {
        self.opened
    }

    /// The ballot in which this proposer leads, as far as it knows.
    #[must_use]
    pub const fn leads(&self) -> Option<Ballot> {
        if let Stage::Leading(_) = self.stage { self.opened } else { None }
    }

    /// Whether this proposer is waiting for promises.
    #[must_use]
    pub const fn is_electing(&self) -> bool {
        matches!(self.stage, Stage::Electing(_))
    }

    /// The acceptors that have promised the current ballot. After the election, these are the acceptors that elected
    /// this proposer.
    #[must_use]
    pub fn promised_by(&self) -> NodeSet {
        match &self.stage {
            Stage::Idle => NodeSet::EMPTY,
            Stage::Electing(election) => election.complete(),
            Stage::Leading(lead) => lead.elected_by,
        }
    }

    /// All slots below this one are chosen. For a leader, this is the state at its election, including the reports of the
    /// acceptors. So a new leader must fetch the values below this slot that it does not have.
    ///
    /// The slot **does not advance** while this proposer leads. For the field `chosen` of a `Heartbeat`, use
    /// `Learner::learned` instead: see [Heartbeats](crate#heartbeats).
    #[must_use]
    pub const fn known_chosen(&self) -> Slot {
        if let Stage::Leading(lead) = &self.stage { lead.chosen } else { self.chosen }
    }

    // ANCHOR: open
    /// Opens a ballot that is higher than all known ones, and asks for all slots that are not known to be chosen. To be
    /// elected, the proposer needs a quorum that contains all nodes in `needed`. `needed` is empty, except when a node
    /// recovers after it has lost its disk.
    pub fn open(&mut self, needed: NodeSet, out: &mut Effects<V>) {
        let Some(ballot) = Ballot::above(self.opened.max(self.outbid), self.id) else {
            return self.stop(); // there is no higher round
        };
        self.opened = Some(ballot);
        self.stage = Stage::Electing(Election::new(self.chosen, needed));
        out.persist(Record::Round(ballot));
        out.send_after_sync(self.voters.quorums.members(), Message::Prepare { ballot, from: self.chosen });
    }
    // ANCHOR_END: open

    /// During an election: sends `Prepare` again to each acceptor whose answer is incomplete, from its first missing
    /// slot on. Otherwise it does nothing. Call it at regular intervals, because pages can be lost.
    pub fn ask_again(&self, out: &mut Effects<V>) {
        let (Stage::Electing(election), Some(ballot)) = (&self.stage, self.opened) else { return };
        for acceptor in self.voters.quorums.members().iter() {
            if let Some(from) = election.gap(acceptor) {
                out.send_after_sync(NodeSet::only(acceptor), Message::Prepare { ballot, from });
            }
        }
    }

    /// Call this when a node has promised or opened `ballot`. The next ballot of this proposer will be higher.
    pub fn heard_of(&mut self, ballot: Option<Ballot>) {
        self.outbid = self.outbid.max(ballot);
    }

    /// Stops using the current ballot. Values that were proposed in it can still be chosen.
    pub fn stop(&mut self) {
        self.stage = Stage::Idle;
    }

    // ANCHOR: elected
    /// Phase 1b. The proposer is elected when a quorum has sent complete answers.
    fn promise(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let (Stage::Electing(election), Some(ballot)) = (&mut self.stage, self.opened) else {
            return; // elected or stopped already: more promises change nothing
        };
        if let Some(rest) = election.promise(from, message) {
            out.send(NodeSet::only(from), Message::Prepare { ballot, from: rest });
        }
        let elected_by = election.complete();
        if self.voters.quorums.is_phase1(elected_by) && election.needed.is_subset(elected_by) {
            let (recovered, chosen) = election.outcome(elected_by);
            self.stage = Stage::Leading(Lead::new(elected_by, recovered, chosen, self.voters.switch));
            self.learned(self.chosen, |_| None, out); // there are no proposals to compare yet
        }
    }
    // ANCHOR_END: elected

    /// An acceptor has promised a higher ballot. An election continues, because a quorum of other acceptors may still
    /// answer. A leader stops: the proposer of the higher ballot has also asked the other acceptors, and will probably
    /// be elected.
    fn refused(&mut self, promised: Ballot) {
        self.heard_of(Some(promised));
        if self.opened < Some(promised) && self.leads().is_some() {
            self.stop();
        }
    }

    fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        if !self.voters.quorums.members().contains(from) {
            return; // only answers of members count
        }
        match message {
            Message::Promise { ballot, .. } if Some(ballot) == self.opened => self.promise(from, message, out),
            Message::Refused { ballot, promised, .. } if Some(ballot) == self.opened => self.refused(promised),
            _ => {} // answers to an older ballot, and messages for other roles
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
            Event::Receive { from, message } => self.receive(from, message, out),
            Event::Request(Request::Propose(value)) => self.request(value, out),
            Event::Request(Request::Campaign) => self.open(NodeSet::EMPTY, out),
            Event::Timeout(Timer::Heartbeat) => self.again(|_| NodeSet::EMPTY, out),
            Event::Start | Event::Timeout(Timer::Election | Timer::Suspicion | Timer::Lease(_)) | Event::Request(_) => {
            }
        }
    }

    /// # Panics
    ///
    /// If a ballot belongs to another node, or is not higher than the one before. Then the log is damaged or belongs to
    /// another proposer.
    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Round(ballot) => {
                assert!(ballot.node == self.id, "the log of {} holds {ballot}, a ballot of another node", self.id);
                assert!(
                    self.opened < Some(ballot),
                    "opened {ballot} after {:?}: ballots are used once. {OUT_OF_ORDER}",
                    self.opened
                );
                self.opened = Some(ballot);
            }
            Record::Recalled(highest, _) => self.heard_of(highest),
            _ => {} // records of other roles
        }
    }

    /// The ballot of this node before its next one. A lost disk may have had any ballot up to the one in `Recalled`.
    fn checkpoint(&self) -> Vec<Record<V>> {
        let round = Ballot::above(self.opened.max(self.outbid), self.id).map_or(u64::MAX, |b| b.round.max(1) - 1);
        (0 < round).then_some(Record::Round(Ballot { round, node: self.id })).into_iter().collect()
    }
}

#[cfg(test)]
mod tests;
