//! A node with three roles, a failure detector and reads. This file only passes each event to these parts, in the right
//! order.

use alloc::{sync::Arc, vec::Vec};

use paxos_acceptor::multi::Acceptor;
use paxos_leader::{Detector, Reads, step_together};
use paxos_learner::multi::Learner;
use paxos_members::Membership;
use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Event, Message, Output, Record, Refusal, Request, Timer, Until},
};
use paxos_process::{Awaited, BulkId, NodeId, NodeSet, Past, Process, Value};
use paxos_proposer::multi::Proposer;
use paxos_quorums::Quorums;

use crate::{Options, progress::ProgressTracker, recovery::Recovery};

/// A node of Multi-Paxos: a proposer, an acceptor and a learner that share one log on disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Replica<V> {
    pub(crate) id: NodeId,
    /// The first members.
    pub(crate) quorums: Quorums,
    /// The later ones. `None` if the members cannot change.
    pub(crate) members: Option<Arc<Membership<V>>>,
    /// The last ballot in which this node has proposed that the old voters may stop.
    pub(crate) settles: Option<Ballot>,
    /// With leases and members that can change: the highest ballot whose heartbeat this node has answered.
    pub(crate) followed: Option<Ballot>,
    pub(crate) options: Options,
    /// Whether this node, as the leader, asks only as many acceptors for votes as it needs.
    pub(crate) thrifty: bool,
    pub(crate) proposer: Proposer<V>,
    pub(crate) acceptor: Acceptor<V>,
    pub(crate) learner: Learner<V>,
    pub(crate) detector: Detector,
    pub(crate) reads: Reads,
    /// What this node, as the leader, knows about the logs of the other nodes.
    pub(crate) progress: ProgressTracker,
    /// The progress of the recovery. `None` unless this node has lost its disk and may not vote yet.
    pub(crate) recall: Option<Recovery>,
    /// Whether this node leads and has reported this to its application.
    pub(crate) serves: bool,
    /// The `Prepare` with the highest ballot that this node has not answered: its ballot, its sender and its first
    /// slot. The answer must wait as long as the leader that this node follows may have a lease.
    pub(crate) unanswered: Option<(Ballot, NodeId, Slot)>,
}

impl<V: Value> Replica<V> {
    /// Creates a node of the cluster that `quorums` describes. Call this at the first start of a node, and after each
    /// restart. After a restart, replay the records of the node before you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self {
            id,
            quorums,
            members: None,
            settles: None,
            followed: None,
            options,
            thrifty: false,
            proposer: Proposer::new(id, quorums, options.window),
            acceptor: Acceptor::new(),
            learner: Learner::new(quorums, options.retain),
            detector: Detector::new(id, quorums),
            reads: Reads::new(),
            progress: ProgressTracker::new(),
            recall: None,
            serves: false,
            unanswered: None,
        }
    }

    /// Sets whether this node has leases: as the leader, it can then answer most reads at once, and as a follower, it
    /// waits with its votes. By default, a leader asks a quorum before it answers a read.
    ///
    /// With leases, reads are only correct if the clocks of two nodes never run at very different speeds: the timer
    /// `Lease` of a leader must fire before the timer `Suspicion` of a follower that was set at the same time. If a
    /// follower has no leases, the timer `Lease` must fire at once. `Leases` of `paxos-node` takes care of both. The
    /// followers vote for no other node before this timer fires. So `Request::Transfer` takes as long as an election
    /// after a crash, and a follower ignores `Request::Campaign` while it receives heartbeats.
    #[must_use]
    pub fn leased(mut self, leased: bool) -> Self {
        self.detector.set_leased(leased);
        self.reads.set_leased(leased);
        self
    }

    /// Creates a node that has lost its disk. It knows that it was a member, but not what it has promised. It does not
    /// vote until every other member has answered (see [`Recovery`]). `life` is a number that this node has not used
    /// before, such as a random number. Each restart during the recovery adds one to it.
    #[must_use]
    pub fn without_memory(id: NodeId, quorums: Quorums, options: Options, life: u64) -> Self {
        let recall = Some(Recovery::new(life.wrapping_sub(1))); // `start` adds one
        Self { acceptor: Acceptor::without_memory(), recall, ..Self::new(id, quorums, options) }
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The proposer of this node.
    #[must_use]
    pub const fn proposer(&self) -> &Proposer<V> {
        &self.proposer
    }

    /// The acceptor of this node.
    #[must_use]
    pub const fn acceptor(&self) -> &Acceptor<V> {
        &self.acceptor
    }

    /// The learner of this node.
    #[must_use]
    pub const fn learner(&self) -> &Learner<V> {
        &self.learner
    }

    /// The leader, as far as this node knows. This can be wrong.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        self.detector.leader()
    }

    /// Whether this node accepts commands and reads. It does so if it believes that it is the leader, and if it knows
    /// the chosen value of every slot that may have been decided in a lower ballot.
    #[must_use]
    pub const fn serves(&self) -> bool {
        self.serves
    }

    /// The ballot in which this node believes that it is the leader.
    #[must_use]
    pub const fn leads(&self) -> Option<Ballot> {
        self.proposer.leads()
    }

    // ANCHOR: routing
    pub(crate) fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let event = |message| Event::Receive { from, message };
        match message {
            Message::Prepare { ballot, from: slot } if !self.may_promise(from, ballot) => {
                self.unanswered = self.unanswered.max(Some((ballot, from, slot)));
            }
            Message::Prepare { ballot, .. } => {
                let goes_on = from != self.id && self.acceptor.promised() == Some(ballot);
                self.acceptor.step(event(message), out);
                self.yield_to(self.acceptor.promised(), out);
                if goes_on {
                    self.detector.election_goes_on(out);
                }
            }
            Message::Promise { ballot, until, chosen, .. } => {
                self.promised(from, ballot, chosen, event(message), out);
                // The answer of this acceptor has more pages. A new election now would start the transfer from the
                // beginning.
                if matches!(until, Until::Ask(_)) && self.proposer.is_electing() {
                    out.set_timer(Timer::Election);
                }
            }
            Message::Accept { ref value, .. } if !self.may_vote_for(value, out) => {}
            Message::Accept { ballot, slot, value, chosen } => {
                let voted = self.acceptor.accept(from, slot, ballot, &value, out);
                // If the acceptor refuses a proposal, the learner ignores it too: the leader of the higher ballot will
                // report the chosen value. While this node recovers from the loss of its disk, its acceptor does not
                // vote, but its learner must still learn the values.
                if voted || self.acceptor.is_recovering() {
                    self.learner.proposal(slot, ballot, value, voted);
                }
                self.proposed(from, ballot, voted, chosen, out);
            }
            Message::AcceptAll { ref proposals, .. } if !self.may_vote_for_all(proposals, out) => {}
            Message::AcceptAll { proposals, chosen } => {
                let voted = self.acceptor.accept_all(from, &proposals, out);
                if voted || self.acceptor.is_recovering() {
                    self.learner.proposals(&proposals, voted);
                }
                self.proposed(from, proposals.ballot(), voted, chosen, out);
            }
            Message::Accepted { slot, .. } if self.counts_below() <= slot => {}
            Message::Accepted { ballot, slot } => {
                self.voted(from, ballot, slot);
                self.learn(out, |learner, out| learner.vote(from, slot, ballot, out));
            }
            Message::AcceptedAll { ballot, from: first, until } => {
                self.voted(from, ballot, first);
                let slots = first..until.min(self.counts_below());
                self.learn(out, |learner, out| learner.votes(from, slots, ballot, out));
            }
            Message::Learn { .. } | Message::Snapshot(_) => {
                self.learn(out, |learner, out| learner.receive(from, message, out));
            }
            Message::SnapshotAndMembers(part, members) => {
                let before = self.learner.learned();
                self.install(Some(from), part, &members, out);
                if before < self.learner.learned() {
                    self.learned(before, out);
                }
            }
            Message::Fetch { .. } => self.teach(from, message, out),
            Message::Refused { .. } => {
                self.proposer.step(event(message), out);
                self.follow(out);
            }
            Message::Heartbeat { ballot, round, .. } => self.heartbeat(from, ballot, round, message, out),
            Message::Alive { ballot, round, learned } => self.alive(from, ballot, round, learned, out),
            Message::Probe { round } => {
                if self.recall.is_none() && self.detector.is_willing() {
                    let promised = self.acceptor.promised();
                    out.send(NodeSet::only(from), Message::Willing { round, promised });
                }
            }
            Message::Willing { round, promised } => {
                self.proposer.heard_of(promised);
                if self.detector.on_pre_vote(from, round) {
                    self.campaign(out);
                }
            }
            // Only the current leader may hand over its role. The message is useless after another node was elected.
            Message::Campaign if self.detector.leader() == Some(from) => self.campaign(out),
            Message::Campaign => {}
            Message::Recall { life } => {
                if self.recall.is_none() {
                    let (to, learned) = (NodeSet::only(from), self.learner.learned());
                    let highest = self.acceptor.promised().max(self.proposer.opened());
                    // The other node first learns what it has missed, so it must know how much this is.
                    if let Some(ballot) = highest.filter(|_| Slot(0) < learned) {
                        out.send(to, Message::Alive { ballot, round: 0, learned });
                    }
                    out.send(to, Message::Remind { life, highest });
                }
            }
            Message::Remind { life, highest } => {
                if let Some(recall) = &mut self.recall {
                    recall.answer(from, life, highest);
                    if !self.learner.is_fetching() {
                        self.learner.fetch(NodeSet::only(from), out);
                    }
                    self.recollect(out);
                }
            }
        }
    }
    // ANCHOR_END: routing

    pub(crate) fn request(&mut self, request: Request<V>, out: &mut Effects<V>) {
        match request {
            Request::Propose(value) if self.proposer.leads().is_none() => {
                out.emit(Output::Refused { value, why: Refusal::NotLeader(self.detector.other_leader()) });
            }
            Request::Propose(value) if self.is_void(&value) => out.emit(Output::Refused { value, why: Refusal::Busy }),
            Request::Propose(value) => self.proposer.step(Event::Request(Request::Propose(value)), out),
            Request::Read(read) if !self.serves => {
                out.emit(Output::Unreadable { read, why: Refusal::NotLeader(self.detector.other_leader()) });
            }
            Request::Read(read) if self.reads.has_lease() => out.emit(Output::Readable(read)),
            Request::Read(read) => {
                if self.reads.ask(read) {
                    self.question(out);
                }
            }
            Request::Compact { .. } => self.learner.step(Event::Request(request), out),
            Request::Campaign => self.campaign(out),
            Request::Transfer(node) => self.transfer(node, out),
        }
    }

    /// `step` and `replay` are the only functions that change a replica, and both end with this check. It covers what
    /// the parts of a node must agree on. Each part checks its own state.
    pub(crate) fn check_invariants(&self) {
        let last = self.learner.learned().0.checked_sub(1).map(Slot);
        let is_removed = |last| self.acceptor.accepted(last).is_none();
        debug_assert!(last.is_none_or(is_removed), "{last:?} is learned, but its vote is still stored");
        debug_assert_eq!(self.recall.is_some(), self.acceptor.is_recovering(), "only a recovering node does not vote");
    }
}

impl<V: Value> Process for Replica<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    #[inline(always)]
    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match event {
            Event::Start => self.start(out),
            Event::Receive { from, message } if self.members.is_some() || self.quorums.members().contains(from) => {
                self.receive(from, message, out);
            }
            Event::Receive { .. } => {} // the sender is not a member
            Event::Timeout(timer) => self.timeout(timer, out),
            Event::Request(request) => self.request(request, out),
        }
        self.check_invariants();
    }

    /// The leader proposes successive commands with one message: see [`Message::AcceptAll`].
    fn step_all(&mut self, events: impl IntoIterator<Item = Event<V>>, out: &mut Effects<V>) {
        step_together(self, events, out, Self::propose_all);
    }

    fn replay(&mut self, record: Record<V>) {
        let before = self.learner.learned();
        match record {
            Record::Round(_) => self.proposer.replay(record),
            Record::Promised(_) => self.acceptor.replay(record),
            Record::Accepted(..) | Record::AcceptedAll(..) => {
                self.acceptor.replay(record.clone());
                self.learner.replay(record);
            }
            Record::Chosen(..) | Record::Learned(..) | Record::Snapshot(_) | Record::Settled(_) => {
                self.learner.replay(record);
            }
            Record::SnapshotAndMembers(part, members) => self.install(None, part, &members, &mut Effects::new()),
            Record::Forgotten(life) => {
                self.acceptor.replay(record);
                self.recall = Some(Recovery::new(life));
            }
            Record::Recalled(_, from) => {
                assert!(from <= self.learner.learned(), "the chosen values below {from} are not all known");
                self.acceptor.replay(record.clone());
                self.proposer.replay(record);
                self.recall = None;
            }
        }
        self.apply_changes(before);
        self.acceptor.forget_below(self.learner.learned());
        let learned = self.learner.learned();
        self.proposer.learned(learned, |slot| self.learner.chosen(slot), &mut Effects::new());
        self.check_invariants();
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        let mut records: Vec<_> = self.recall.iter().map(|recall| Record::Forgotten(recall.life())).collect();
        // A recovery ends with a ballot of this node, so `opened` is also above the ballots on a lost disk.
        records.extend(self.proposer.opened().map(Record::Round));
        records.extend(self.learner_checkpoint());
        // A recovering acceptor has no promise and no vote, and its `Forgotten` would not have the number of this start.
        if self.recall.is_none() {
            records.extend(self.acceptor.checkpoint());
        }
        records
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

    fn past(&self, node: NodeId) -> Past {
        let opened = self.proposer.opened().map_or(Past::NONE, Ballot::as_opened);
        if node == self.id { self.acceptor.own_past().merge(opened) } else { self.acceptor.past_of(node) }
    }

    fn past_in(message: &Message<V>) -> Past {
        message.past()
    }
}
