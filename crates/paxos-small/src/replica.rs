//! Multi-Paxos in one file. Section numbers (§) refer to Lamport's *Paxos Made Simple*.

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::multi::{Entry, Output, Refusal, Request, Timer};
use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{Event, EventOf, NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;

use crate::message::{Effects, Message, Record, Votes};

/// A node that plays all three roles. A message that it sends to all `nodes` also goes to the node itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica<V> {
    pub(crate) id: NodeId,
    pub(crate) nodes: NodeSet,
    pub(crate) quorums: Quorums,
    // The acceptor: one promise that covers all slots, and the latest vote in each slot.
    pub(crate) promised: Option<Ballot>,
    pub(crate) votes: Votes<V>,
    // The proposer, while this node is a candidate or the leader.
    pub(crate) lead: Option<Lead<V>>,
    // The learner: the values known to be chosen. All slots below `delivered` have been passed to the application.
    pub(crate) chosen: BTreeMap<Slot, Entry<V>>,
    pub(crate) delivered: Slot,
}

/// The proposer's state for one ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Lead<V> {
    pub(crate) ballot: Ballot,
    pub(crate) promises: BTreeMap<NodeId, Votes<V>>,
    pub(crate) is_elected: bool,
    // The slot for the next proposal, and the open (not yet chosen) proposals, each with its voters so far.
    pub(crate) next: Slot,
    pub(crate) open: BTreeMap<Slot, (Entry<V>, NodeSet)>,
}

impl<V: Value> Process for Replica<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    fn step(&mut self, event: EventOf<Self>, out: &mut Effects<V>) {
        match event {
            Event::Start => out.set_timer(Timer::Election),
            Event::Timeout(Timer::Election) | Event::Request(Request::Campaign) => self.campaign(out),
            Event::Timeout(Timer::Heartbeat) => self.send_heartbeat(out),
            Event::Request(Request::Propose(command)) => self.on_command(command, out),
            Event::Timeout(_) | Event::Request(_) => {} // these belong to extensions
            Event::Receive { from, message } => match message {
                Message::Prepare { ballot, first } => self.on_prepare(from, ballot, first, out),
                Message::Promise { ballot, votes } => self.on_promise(from, ballot, votes, out),
                Message::Accept { ballot, slot, value } => self.on_accept(from, slot, Vote { ballot, value }, out),
                Message::Accepted { ballot, slot } => self.on_accepted(from, ballot, slot, out),
                Message::Refused { promised } => self.promise(promised, out),
                Message::Heartbeat { ballot, chosen_below } => self.on_heartbeat(from, ballot, chosen_below, out),
                Message::Alive { missing } => self.on_alive(from, missing, out),
                Message::Learn { slot, value } => self.on_learn(slot, value, out),
            },
        }

        self.deliver(out);
    }

    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Promised(ballot) => self.promised = Some(ballot),
            Record::Accepted(slot, vote) => _ = self.votes.insert(slot, vote),
            Record::Learned(slot, value) => _ = self.chosen.insert(slot, value),
        }
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        let votes = self.votes.iter().map(|(slot, vote)| Record::Accepted(*slot, vote.clone()));
        let chosen = self.chosen.iter().map(|(slot, value)| Record::Learned(*slot, value.clone()));
        self.promised.map(Record::Promised).into_iter().chain(votes).chain(chosen).collect()
    }
}

impl<V: Value> Replica<V> {
    /// Creates a node. After a restart, replay its records before using it.
    ///
    /// `id` should be a member of `quorums`. Any other node receives no heartbeats, so it starts an election even if
    /// the leader is healthy. The members don't check who is asking, so it can win and then lead without a vote of its
    /// own.
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums) -> Self {
        let nodes = quorums.members();
        let votes = BTreeMap::new();
        let chosen = BTreeMap::new();
        Self { id, nodes, quorums, promised: None, votes, lead: None, chosen, delivered: Slot(0) }
    }

    /// The ballot in which this node believes it is the leader, if any.
    #[must_use]
    pub fn leads(&self) -> Option<Ballot> {
        self.lead.as_ref().filter(|lead| lead.is_elected).map(|lead| lead.ballot)
    }

    // ---- Elect: phase 1, once for all slots ----

    /// Phase 1a: opens a new ballot. `Prepare` carries no value, so one message covers all slots, even those that have
    /// no command yet (§3).
    fn campaign(&mut self, out: &mut Effects<V>) {
        let Some(ballot) = Ballot::above(self.promised, self.id) else { return };
        self.promise(ballot, out); // synced before `Prepare` is sent, so a restart never reuses the ballot

        let next = self.delivered;
        self.lead = Some(Lead { ballot, promises: BTreeMap::new(), is_elected: false, next, open: BTreeMap::new() });
        out.send_after_sync(self.nodes, Message::Prepare { ballot, first: next });
        out.set_timer(Timer::Election);
    }

    /// Phase 1b: promises the ballot if possible, and reports this acceptor's votes from slot `first` on.
    fn on_prepare(&mut self, from: NodeId, ballot: Ballot, first: Slot, out: &mut Effects<V>) {
        if self.promise_or_refuse(from, ballot, out) {
            let votes = self.votes.range(first..).map(|(slot, vote)| (*slot, vote.clone())).collect();
            out.send_after_sync(NodeSet::only(from), Message::Promise { ballot, votes });
        }
    }

    /// Promises `ballot` and returns true, or refuses it because a higher one has been promised (§2.2, P1a).
    fn promise_or_refuse(&mut self, from: NodeId, ballot: Ballot, out: &mut Effects<V>) -> bool {
        match self.promised {
            Some(promised) if ballot < promised => out.send(NodeSet::only(from), Message::Refused { promised }),
            _ => self.promise(ballot, out),
        }
        self.promised == Some(ballot)
    }

    /// Raises the promise to `ballot` if that is higher. This node's own proposer is then outbid and gives up.
    fn promise(&mut self, ballot: Ballot, out: &mut Effects<V>) {
        if self.promised < Some(ballot) {
            self.promised = Some(ballot);
            out.persist(Record::Promised(ballot));
            self.step_down(out);
        }
    }

    /// Abandons this node's ballot. A former leader becomes a follower.
    pub(crate) fn step_down(&mut self, out: &mut Effects<V>) {
        if self.lead.take().is_some_and(|lead| lead.is_elected) {
            out.emit(Output::Follows { leader: None });
            out.cancel_timer(Timer::Heartbeat);
            out.set_timer(Timer::Election);
        }
    }

    /// Counts a promise. With a quorum, this node becomes the leader and finishes the slots of earlier leaders.
    fn on_promise(&mut self, from: NodeId, ballot: Ballot, votes: Votes<V>, out: &mut Effects<V>) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.ballot == ballot && !lead.is_elected) else { return };
        lead.promises.insert(from, votes);

        if self.quorums.is_phase1(lead.promises.keys().copied().collect()) {
            Self::become_leader(lead, out);
            while let Some(value) = Self::take_over(lead.next, &lead.promises) {
                Self::propose(lead, self.nodes, value, out);
            }
        }
    }

    pub(crate) fn become_leader(lead: &mut Lead<V>, out: &mut Effects<V>) {
        lead.is_elected = true;
        out.emit(Output::Leads { ballot: lead.ballot });
        out.cancel_timer(Timer::Election);
        out.set_timer(Timer::Heartbeat);
    }

    // ---- Propose: phase 2a, for each slot ----

    /// The value that a new leader must propose in `slot`, or `None` if this slot and all later ones are free.
    pub(crate) fn take_over(slot: Slot, promises: &BTreeMap<NodeId, Votes<V>>) -> Option<Entry<V>> {
        let highest = promises.values().filter_map(|votes| votes.get(&slot)).max_by_key(|vote| vote.ballot);
        let has_later_vote = promises.values().any(|votes| votes.range(slot..).next().is_some());

        match highest {
            Some(vote) => Some(vote.value.clone()), // this value may already be chosen (§2.2, P2c)
            None if has_later_vote => Some(Entry::Noop), // a hole would block delivery of later slots (§3)
            None => None,
        }
    }

    fn on_command(&mut self, command: V, out: &mut Effects<V>) {
        match &mut self.lead {
            Some(lead) if lead.is_elected => Self::propose(lead, self.nodes, Entry::Command(command), out),
            _ => out.emit(Output::Refused { value: command, why: Refusal::NotLeader(None) }),
        }
    }

    /// Proposes `value` in the next slot. Each slot is used once, so a ballot never proposes two values in it.
    pub(crate) fn propose(lead: &mut Lead<V>, to: NodeSet, value: Entry<V>, out: &mut Effects<V>) {
        out.send(to, Message::Accept { ballot: lead.ballot, slot: lead.next, value: value.clone() });
        lead.open.insert(lead.next, (value, NodeSet::EMPTY));
        lead.next = lead.next.next();
    }

    // ---- Decide: phase 2b ----

    /// Votes unless a higher ballot is promised. Later leaders rely on the vote, so it is synced first (§2.5).
    fn on_accept(&mut self, from: NodeId, slot: Slot, vote: Vote<Entry<V>>, out: &mut Effects<V>) {
        if self.promise_or_refuse(from, vote.ballot, out) {
            out.persist(Record::Accepted(slot, vote.clone()));
            out.send_after_sync(NodeSet::only(from), Message::Accepted { ballot: vote.ballot, slot });
            self.votes.insert(slot, vote);
        }
    }

    /// Counts a vote. A value is chosen when a quorum has voted for it in the same ballot (§2.2).
    fn on_accepted(&mut self, from: NodeId, ballot: Ballot, slot: Slot, out: &mut Effects<V>) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.ballot == ballot) else { return };
        let Some((value, voters)) = lead.open.remove(&slot) else { return };
        if self.quorums.is_phase2(voters.with(from)) {
            self.learn(slot, value, out);
        } else {
            lead.open.insert(slot, (value, voters.with(from)));
        }
    }

    // ---- Learn: the leader informs the other nodes (§2.3) ----

    /// Tells the followers how much of the log is chosen, and retransmits the open proposals in case they were lost.
    fn send_heartbeat(&self, out: &mut Effects<V>) {
        let Some(Lead { ballot, ref open, .. }) = self.lead else { return };
        out.send(self.nodes.without(self.id), Message::Heartbeat { ballot, chosen_below: self.delivered });
        for (&slot, (value, voters)) in open {
            out.send(self.nodes.difference(*voters), Message::Accept { ballot, slot, value: value.clone() });
        }
        out.set_timer(Timer::Heartbeat);
    }

    /// Learns the slots that the leader reports as chosen, and replies with the first one that is still missing.
    fn on_heartbeat(&mut self, from: NodeId, ballot: Ballot, chosen_below: Slot, out: &mut Effects<V>) {
        if self.promise_or_refuse(from, ballot, out) {
            self.learn_own_votes(ballot, chosen_below, out);
            self.deliver(out);
            out.send(NodeSet::only(from), Message::Alive { missing: self.delivered });
            out.set_timer(Timer::Election); // the leader is alive, so postpone this node's next campaign
        }
    }

    /// Learns the values below `chosen_below` from this node's own votes. A vote in the leader's ballot is for the
    /// leader's value, but a vote in an earlier ballot may be for one that lost.
    fn learn_own_votes(&mut self, ballot: Ballot, chosen_below: Slot, out: &mut Effects<V>) {
        for slot in (self.delivered.0..chosen_below.0).map(Slot) {
            let Some(vote) = self.votes.get(&slot).filter(|vote| vote.ballot == ballot) else { return };
            self.learn(slot, vote.value.clone(), out);
        }
    }

    /// Sends a follower the chosen values from slot `missing` on.
    fn on_alive(&self, from: NodeId, missing: Slot, out: &mut Effects<V>) {
        for (&slot, value) in self.chosen.range(missing..) {
            out.send(NodeSet::only(from), Message::Learn { slot, value: value.clone() });
        }
    }

    /// Learns a value from another node, unless this node is a proposer. A higher ballot may have chosen a different
    /// value from the one it proposed, and its next heartbeat would then tell the followers that their votes for the
    /// losing value were chosen.
    fn on_learn(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        if self.lead.is_none() {
            self.learn(slot, value, out);
        }
    }

    fn learn(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        if self.chosen.insert(slot, value.clone()).is_none() {
            out.persist(Record::Learned(slot, value));
        }
    }

    /// Delivers the chosen values in slot order, up to the first gap. Slots can be chosen in any order (§3).
    fn deliver(&mut self, out: &mut Effects<V>) {
        while let Some(value) = self.chosen.get(&self.delivered) {
            out.emit(Output::Chosen { slot: self.delivered, value: value.clone() });
            self.delivered = self.delivered.next();
        }
    }
}
