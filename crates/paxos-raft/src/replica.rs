//! A node of Raft, and the handler for each of its events. Read `phases.rs` next: it has the handlers of the paper.

// The extensions that have fields in a node.
pub(crate) mod bookmark;
pub(crate) mod change;
pub(crate) mod early;
pub(crate) mod leases;
pub(crate) mod origin;
mod repeats;
pub(crate) mod snapshot_gaps;

use alloc::vec::Vec;

use paxos_leader::{Detector, Handover, Reads, Receipts, step_together};
use paxos_messages::{
    Ballot, Slot,
    multi::{Output, Request, Timer},
};
use paxos_process::{Awaited, BulkId, NodeId, NodeSet, Past, Process, Value, Wait};
use paxos_quorums::Quorums;

use crate::{Effects, Event, Leading, Log, Message, Options, Record, Term};

/// A node of Raft. It is a follower, a candidate or the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Replica<V> {
    // A field whose type begins with a module belongs to the extension in that file, and only that file can look
    // inside. Keep the order of the fields, because saved searches contain hashes of replicas.
    pub(crate) id: NodeId,
    /// The quorums with which the log begins.
    pub(crate) quorums: Quorums,
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "change::Members::are_fixed"))]
    pub(crate) members: change::Members<V>,
    pub(crate) options: Options,
    /// The current term, which is the highest one that this node knows.
    pub(crate) term: Term,
    /// The node that has this node's vote in the current term.
    pub(crate) voted: Option<NodeId>,
    pub(crate) log: Log<V>,
    /// All slots below this one are chosen. Their entries were delivered to the application, or will be delivered at
    /// the start of this node. This is both `commitIndex` and `lastApplied` of Raft, because a chosen entry is
    /// delivered at once.
    pub(crate) chosen: Slot,
    pub(crate) role: Role,
    pub(crate) detector: Detector,
    pub(crate) reads: Reads,
    pub(crate) unanswered: leases::Unanswered,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(crate) receipts: Receipts,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(crate) bookmark: bookmark::Bookmark,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(crate) stable: early::Stable,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(crate) origin: origin::Origin,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(crate) handover: Handover,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(crate) snapshot_gaps: snapshot_gaps::SnapshotGaps,
}

/// The role of a node in its term (Figure 4).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) enum Role {
    Follower,
    /// The node has asked for votes, and these nodes have voted for it.
    Candidate(NodeSet),
    Leader(Leading),
}

impl<V: Value> Replica<V> {
    /// Creates a node of the cluster that `quorums` describes. After a restart, replay the records of the node before
    /// you use it.
    ///
    /// On a real network, use [`shipped`](Self::shipped). This replica repeats large commands, and its reads wait
    /// longer. But it gets no improvement of its timing in later versions, so choose it for scripts, recorded runs and
    /// small searches.
    ///
    /// An entry is chosen when a phase-2 quorum has stored it. To be elected, a candidate needs the votes of a phase-1
    /// quorum, and the remaining nodes must not be a phase-1 quorum. Otherwise one term could have two leaders, and two
    /// logs.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self {
            id,
            quorums,
            members: change::Members::FIXED,
            options,
            term: Term(0),
            voted: None,
            log: Log::new(options.retain),
            chosen: Slot(0),
            role: Role::Follower,
            detector: Detector::new(id, quorums),
            reads: Reads::new(),
            unanswered: leases::Unanswered::NONE,
            receipts: Receipts::OFF,
            bookmark: bookmark::Bookmark::NONE,
            stable: early::Stable::OFF,
            origin: origin::Origin::NONE,
            handover: Handover::new(false),
            snapshot_gaps: snapshot_gaps::SnapshotGaps::new(false),
        }
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The current term of this node.
    #[must_use]
    pub const fn term(&self) -> Term {
        self.term
    }

    /// The log of this node.
    #[must_use]
    pub const fn log(&self) -> &Log<V> {
        &self.log
    }

    /// The first slot that this node does not know to be chosen.
    #[must_use]
    pub const fn chosen(&self) -> Slot {
        self.chosen
    }

    /// The leader, as far as this node knows. This can be wrong.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        self.detector.leader()
    }

    /// The term in which this node believes that it is the leader, as a ballot.
    #[must_use]
    pub fn leads(&self) -> Option<Ballot> {
        matches!(self.role, Role::Leader(_)).then_some(Ballot { round: self.term.0, node: self.id })
    }

    /// Whether this node accepts commands and reads. It does so if it is the leader and an entry of its own term is
    /// chosen. It then knows all entries that were chosen in earlier terms (§8).
    #[must_use]
    pub fn serves(&self) -> bool {
        self.leads().is_some() && self.log.position(self.chosen).is_some_and(|chosen| chosen.term == self.term)
    }

    /// The state of this node as the leader.
    pub(crate) const fn leading(&mut self) -> Option<&mut Leading> {
        if let Role::Leader(leading) = &mut self.role { Some(leading) } else { None }
    }

    /// A node also sends messages to itself, and handles them like those of other nodes.
    pub(crate) fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        if let Message::RequestVote { term, last } = message
            && !self.may_vote()
        {
            return self.vote_later(from, term, last);
        }
        // Figure 2, *Rules for Servers*: the terms are compared first. So a handler gets only messages of the current
        // term.
        match message.term() {
            Some(term) if self.term < term => self.enter_term(term, out),
            Some(term) if term < self.term => return self.refuse(from, &message, out),
            Some(_) | None => {}
        }
        match message {
            // The paper: `phases.rs`
            Message::RequestVote { last, .. } => self.on_request_vote(from, last, out),
            Message::Vote { .. } => self.on_vote(from, out),
            Message::AppendEntries { .. } => self.on_append_entries(from, message, out),
            Message::Appended { matched, round, .. } => self.on_appended(from, matched, round, out),
            Message::Behind { refused, hint, round, .. } => self.on_behind(from, refused, hint, round, out),
            Message::Refused { .. } => {} // the message only reports its term

            // `leading.rs` and `transfer.rs`
            Message::PreVote { round, last } => self.on_pre_vote(from, round, last, out),
            Message::Willing { round, term } => self.on_willing(from, round, term, out),
            Message::TimeoutNow { .. } => self.on_timeout_now(out),

            // `catch_up.rs`
            Message::InstallSnapshot { last, part, .. } => self.on_install_snapshot(from, last, part, None, out),
            Message::InstallSnapshotAndMembers { .. } => self.on_install_snapshot_and_members(from, message, out),
            Message::Received { upto, bytes, .. } => self.on_received(from, upto, bytes, out),

            // `joined.rs`
            Message::AppendAll { .. } => self.on_append_all(from, message, out),
        }
    }

    fn request(&mut self, request: Request<V>, out: &mut Effects<V>) {
        match request {
            Request::Propose(command) => self.on_propose(command, out),
            Request::Campaign => self.campaign(out),
            Request::Transfer(node) => self.on_transfer(node, out),
            Request::Read(read) => self.on_read(read, out),
            Request::Compact { upto, state } => self.on_compact(upto, state),
        }
    }

    fn timeout(&mut self, timer: Timer, out: &mut Effects<V>) {
        match timer {
            Timer::Election => self.on_election_timeout(out),
            Timer::Heartbeat => self.on_heartbeat_timeout(out),
            Timer::Suspicion => self.on_suspicion_timeout(out),
            Timer::Lease(number) => self.on_lease_timeout(number),
        }
    }

    /// `step` and `replay` are the only functions that change a replica, and both end with this check.
    fn check_invariants(&self) {
        let (covered, chosen, end) = (self.log.covered(), self.chosen, self.log.end());
        debug_assert!(covered <= chosen && chosen <= end, "the log ends at {end}, but {chosen} is chosen");
        let has_own_vote = matches!(self.role, Role::Follower) || self.voted == Some(self.id);
        debug_assert!(has_own_vote, "Election Safety: a candidate has voted for {:?}", self.voted);
    }
}

impl<V: Value> Process for Replica<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    /// # Panics
    ///
    /// If there are two leaders in one term, or if a leader wants to change a chosen entry. Then a node has broken a
    /// promise, and this node must stop.
    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match event {
            Event::Start => self.on_start(out),
            Event::Receive { from, message } if self.listens_to(from) => {
                self.check_leader(&message);
                if !self.answers_early(from, &message, out) {
                    self.receive(from, message, out);
                }
            }
            Event::Receive { .. } => {}
            Event::Timeout(timer) => self.timeout(timer, out),
            Event::Request(request) => self.request(request, out),
        }
        self.check_invariants();
    }

    /// The leader appends successive commands with one message: see [`Message::AppendAll`].
    fn step_all(&mut self, events: impl IntoIterator<Item = Event<V>>, out: &mut Effects<V>) {
        step_together(self, events, out, Self::propose_all);
    }

    fn replay(&mut self, record: Record<V>) {
        self.restore(record);
        self.check_invariants();
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        self.records()
    }

    fn parts(message: &Message<V>) -> Option<impl Iterator<Item = Message<V>>> {
        message.parts()
    }

    fn record_parts(record: &Record<V>) -> Option<impl Iterator<Item = Record<V>>> {
        record.parts()
    }

    fn bulk(message: &Message<V>) -> Option<BulkId> {
        message.bulk()
    }

    fn awaited(&self, timer: Timer) -> Option<Awaited> {
        self.detector.awaited(timer)
    }

    fn wait(&self, timer: Timer) -> Option<Wait> {
        self.detector.wait(timer, matches!(self.role, Role::Candidate(_)))
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.detector.is_enough(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.past_of(node)
    }

    fn past_in(message: &Message<V>) -> Past {
        message.past()
    }
}
