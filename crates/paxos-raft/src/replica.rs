//! A node of Raft. This file passes each message to the parts that need it, in the right order.

use alloc::{sync::Arc, vec::Vec};

use paxos_leader::{Detector, Reads, step_together};
use paxos_members::Membership;
use paxos_messages::{
    Ballot, Phase, Slot,
    multi::{Output, Refusal, Request, Timer},
};
use paxos_process::{Awaited, BulkId, NodeId, NodeSet, Past, Process, Value};
use paxos_quorums::Quorums;

use crate::{Effects, Event, Leading, Log, Message, Options, Position, Record, Term};

/// A node of Raft. It is a follower, a candidate or the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Replica<V> {
    pub(crate) id: NodeId,
    /// The first voters. [`voters`](Self::voters) returns those that count now.
    pub(crate) quorums: Quorums,
    /// The results of the changes in the log. `None` if the members are fixed.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    pub(crate) members: Option<Arc<Membership<V>>>,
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
    /// The `RequestVote` with the highest term that this node has not answered: its term, its sender, and the end of
    /// the sender's log. The answer must wait as long as the leader that this node follows may have a lease.
    pub(crate) unanswered: Option<(Term, NodeId, Position)>,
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
    /// An entry is chosen when a phase-2 quorum has stored it. To be elected, a candidate needs the votes of a phase-1
    /// quorum, and the remaining nodes must not be a phase-1 quorum. Otherwise one term could have two leaders, and two
    /// logs.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self {
            id,
            quorums,
            members: None,
            options,
            term: Term(0),
            voted: None,
            log: Log::new(options.retain),
            chosen: Slot(0),
            role: Role::Follower,
            detector: Detector::new(id, quorums),
            reads: Reads::new(),
            unanswered: None,
        }
    }

    /// Sets whether this node has leases: see `leased` of `paxos_multi::Replica`.
    #[must_use]
    pub fn leased(mut self, leased: bool) -> Self {
        self.detector.set_leased(leased);
        self.reads.set_leased(leased);
        self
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

    // ANCHOR: routing
    fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        if let Message::RequestVote { term, last } = message
            && !(self.detector.may_vote() || self.has_removed_leader())
        {
            self.unanswered = self.unanswered.max(Some((term, from, last)));
            return;
        }
        match message.term() {
            Some(term) if self.term < term => self.rise(term, out),
            Some(term) if term < self.term => return self.refuse(from, &message, out),
            Some(_) | None => {}
        }
        match message {
            Message::PreVote { round, last } => {
                self.asked_before(from, round, last, out);
                self.add_follower(from, out); // the sender may have missed its removal
            }
            Message::Willing { round, term } => {
                if self.term < term {
                    self.rise(term, out);
                }
                if self.detector.on_pre_vote(from, round) {
                    self.campaign(out);
                }
            }
            Message::RequestVote { last, .. } => self.asked(from, last, out),
            Message::Vote { .. } => self.vote(from, out),
            Message::Refused { .. } => {} // the message only reports its term
            Message::TimeoutNow { .. } => {
                // The leader has no lease any more, or never had one. So this node need not wait. It must not, because
                // a leader without leases continues to send heartbeats until there is a higher term.
                if self.detector.is_leased() {
                    self.detector.suspect();
                }
                self.campaign(out);
            }
            Message::AppendEntries { before, entry, chosen, everywhere, round, .. } => {
                self.follow(from, out);
                let matched = self.append(from, before, round, out, |node, out| node.write(before.end, entry, out));
                self.appended_to(matched, chosen, everywhere, out);
            }
            Message::AppendAll { before, entries, chosen, everywhere, round, .. } => {
                self.follow(from, out);
                let matched =
                    self.append(from, before, round, out, |node, out| node.write_all(before.end, &entries, out));
                self.appended_to(matched, chosen, everywhere, out);
            }
            Message::Appended { matched, round, .. } => {
                self.appended(from, matched, out);
                self.answered(from, round, out);
            }
            Message::Behind { refused, hint, round, .. } => {
                self.behind(from, refused, hint, out);
                self.answered(from, round, out);
            }
            Message::InstallSnapshot { last, part, .. } => self.install(from, (last, part, None), out),
            Message::InstallSnapshotAndMembers { last, part, members, .. } => {
                self.install(from, (last, part, Some(members)), out);
            }
            Message::Received { upto, bytes, .. } => self.received(from, upto, bytes, out),
        }
    }
    // ANCHOR_END: routing

    /// This log has the leader's entries in all slots below `matched`. From there on, it may contain entries of another
    /// leader (§5.3: the smaller of `leaderCommit` and the last new entry).
    fn appended_to(&mut self, matched: Slot, chosen: Slot, everywhere: Slot, out: &mut Effects<V>) {
        self.log.learned_by_all(everywhere);
        self.learn(chosen.min(matched), out);
    }

    // ANCHOR: rise
    /// There is a higher term (Figure 2, *Rules for Servers*), so this node gives up its role in the lower one.
    pub(crate) fn rise(&mut self, term: Term, out: &mut Effects<V>) {
        (self.term, self.voted) = (term, None);
        out.persist(Record::Term(term));
        self.step_down(out);
    }

    /// The message belongs to an earlier term. If it is a request, the sender gets an answer with the current term. An
    /// answer from an earlier term is ignored.
    fn refuse(&self, from: NodeId, message: &Message<V>, out: &mut Effects<V>) {
        let asks = matches!(
            message,
            Message::RequestVote { .. }
                | Message::AppendEntries { .. }
                | Message::AppendAll { .. }
                | Message::InstallSnapshot { .. }
                | Message::InstallSnapshotAndMembers { .. }
        );
        if asks {
            let phase = if message.phase() == Phase::Propose { Phase::Decide } else { message.phase() };
            out.send(NodeSet::only(from), Message::Refused { term: self.term, phase });
        }
    }
    // ANCHOR_END: rise

    fn request(&mut self, request: Request<V>, out: &mut Effects<V>) {
        match request {
            Request::Propose(value) => self.propose(value, out),
            Request::Read(read) if !self.serves() => {
                out.emit(Output::Unreadable { read, why: Refusal::NotLeader(self.detector.other_leader()) });
            }
            Request::Read(read) if self.reads.has_lease() => out.emit(Output::Readable(read)),
            Request::Read(read) => {
                if self.reads.ask(read) {
                    self.question(out);
                }
            }
            Request::Compact { upto, state } if upto <= self.chosen => self.log.compact(upto, state),
            Request::Compact { .. } => {}
            Request::Campaign => {
                if self.leads().is_none() {
                    self.campaign(out);
                }
            }
            Request::Transfer(node) => self.transfer(node, out),
        }
    }

    fn timeout(&mut self, timer: Timer, out: &mut Effects<V>) {
        match timer {
            Timer::Heartbeat => self.tick(out),
            Timer::Suspicion => {
                if self.detector.suspect() {
                    self.campaign(out);
                }
                if let Some((term, candidate, last)) = self.unanswered.take() {
                    self.receive(candidate, Message::RequestVote { term, last }, out);
                }
            }
            Timer::Lease(lease) => self.reads.end_lease(lease),
            Timer::Election if self.leads().is_some() => {
                self.dismiss_followers();
                if self.detector.has_quorum(out) {
                    self.give_up_transfer();
                } else {
                    self.step_down(out);
                }
            }
            Timer::Election => self.ask_before(out),
        }
    }

    /// `step` and `replay` are the only functions that change a replica, and both end with this check.
    fn check_invariants(&self) {
        let (covered, chosen, end) = (self.log.covered(), self.chosen, self.log.end());
        debug_assert!(covered <= chosen && chosen <= end, "the log ends at {end}, but {chosen} is chosen");
        let has_own_vote = matches!(self.role, Role::Follower) || self.voted == Some(self.id);
        debug_assert!(has_own_vote, "Election Safety: a candidate has voted for {:?}", self.voted);
    }

    // ANCHOR: learn
    /// All slots below `upto` are chosen and stored here. Delivers their entries to the application in order. A new
    /// leader also reports that it accepts requests, as soon as an entry of its own term is chosen.
    pub(crate) fn learn(&mut self, upto: Slot, out: &mut Effects<V>) {
        let served = self.serves();
        let upto = upto.min(self.log.end());
        if self.chosen < upto {
            for (first, entries) in self.log.lists(self.chosen..upto) {
                let slots = first.and_later().zip(entries);
                out.outputs.extend(slots.map(|(slot, (_, value))| Output::Chosen { slot, value: value.clone() }));
            }
            self.chosen = upto;
        }
        if let (false, true, Some(ballot)) = (served, self.serves(), self.leads()) {
            out.emit(Output::Leads { ballot });
        }
    }
    // ANCHOR_END: learn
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
            Event::Start => {
                self.log.tell(out);
                self.detector.start(out);
            }
            Event::Receive { from, message } if self.members.is_some() || self.quorums.members().contains(from) => {
                self.receive(from, message, out);
            }
            Event::Receive { .. } => {} // the sender is not one of the fixed members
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
        match record {
            Record::Term(term) => {
                assert!(self.term < term, "{term} is recorded after {}", self.term);
                (self.term, self.voted) = (term, None);
            }
            Record::Voted(term, node) => {
                let first = self.term < term || self.term == term && self.voted.is_none_or(|voted| voted == node);
                assert!(first, "a vote in {term} for {node} is recorded after one in {}", self.term);
                (self.term, self.voted) = (term, Some(node));
            }
            Record::Appended(slot, term, entry) => {
                assert!(self.chosen <= slot && term <= self.term, "{slot} of {term} is recorded in {}", self.term);
                self.log.write(slot, term, entry);
                self.apply_changes(slot);
            }
            Record::AppendedAll(slot, entries) => {
                let records = slot.and_later().zip(entries.iter().cloned());
                records.for_each(|(slot, (term, entry))| self.replay(Record::Appended(slot, term, entry)));
            }
            Record::Snapshot(last, part) => self.replay_part(last, &part, None),
            Record::SnapshotAndMembers(last, part, members) => self.replay_part(last, &part, Some(&members)),
        }
        self.check_invariants();
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        let term = match self.voted {
            Some(node) => Some(Record::Voted(self.term, node)),
            None => (Term(0) < self.term).then_some(Record::Term(self.term)),
        };
        term.into_iter().chain(self.log_checkpoint()).collect()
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
        self.past_of(node)
    }

    fn past_in(message: &Message<V>) -> Past {
        message.past()
    }
}
