//! A node with its proposer, its acceptor and its learner. This file passes each message to the roles that need it.

use alloc::vec::Vec;

use paxos_acceptor::single::Acceptor;
use paxos_learner::single::Learner;
use paxos_messages::{
    Ballot,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, Past, Process, Value};
use paxos_quorums::Quorums;

use crate::Proposer;

/// A node of Fast Paxos: its own proposer, and the acceptor and the learner of Basic Paxos.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Replica<V> {
    id: NodeId,
    proposer: Proposer<V>,
    acceptor: Acceptor<V>,
    learner: Learner<V>,
}

impl<V: Value> Replica<V> {
    /// Creates node `id` of the cluster that `quorums` describes. Use [`Quorums::fast`]. After a restart, replay its
    /// records before you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self { id, proposer: Proposer::new(id, quorums), acceptor: Acceptor::new(), learner: Learner::new(id, quorums) }
    }

    /// Makes `node` the coordinator instead of the member with the lowest number. All nodes must use the same
    /// coordinator. If you make many decisions, each node can be the coordinator in turn.
    #[must_use]
    pub fn coordinated_by(self, node: NodeId) -> Self {
        Self { proposer: self.proposer.coordinated_by(node), ..self }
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

    /// In the fast ballot, this acceptor votes for the first value that arrives (§3.1). An acceptor of Basic Paxos does
    /// the same in every ballot, and sends its vote to the node that has proposed the value, because that node waits
    /// for the decision. Here the coordinator gets the vote too, because it must see the votes for all values (§3.2).
    fn vote(&mut self, event: Event<V>, out: &mut Effects<V>) {
        if self.learner.learned().is_none() {
            self.proposer.stand_by(out);
        }
        let before = out.sends_after_sync.len();
        self.acceptor.step(event, out);
        for vote in &mut out.sends_after_sync[before..] {
            vote.to.insert(self.proposer.coordinator());
        }
    }

    /// Passes a vote to the learner. When a value has enough votes, the proposer stops. Until then, the proposer gets
    /// each vote too, because the coordinator must see whether the votes are for different values.
    fn accepted(&mut self, event: Event<V>, out: &mut Effects<V>) {
        let knew = self.learner.learned().is_some();
        self.learner.step(event.clone(), out);
        match self.learner.learned() {
            Some(value) if !knew => {
                let message = Message::Learn { value: value.clone() };
                self.proposer.step(Event::Receive { from: self.id, message }, out);
            }
            Some(_) => {}
            None => self.proposer.step(event, out),
        }
    }
}

impl<V: Value> Process for Replica<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match &event {
            Event::Start => {}
            Event::Timeout(Timer::Retry) => self.proposer.step(event, out),
            Event::Request(_) if self.learner.learned().is_some() => self.learner.step(event, out),
            Event::Request(_) => self.proposer.step(event, out),
            Event::Receive { message, .. } => match message {
                Message::Accept { ballot: Ballot::FAST, .. } => self.vote(event, out),
                Message::Prepare { .. } | Message::Accept { .. } => self.acceptor.step(event, out),
                Message::Promise { .. } | Message::Refused { .. } => self.proposer.step(event, out),
                Message::Accepted { .. } => self.accepted(event, out),
                Message::Learn { .. } => {
                    self.proposer.step(event.clone(), out);
                    self.learner.step(event, out);
                }
            },
        }
    }

    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Round(_) => self.proposer.replay(record),
            Record::Promised(_) | Record::Accepted(_) => self.acceptor.replay(record),
        }
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        let mut records = self.proposer.checkpoint();
        records.extend(self.acceptor.checkpoint());
        records
    }

    fn past(&self, node: NodeId) -> Past {
        let opened = self.proposer.opened().map_or(Past::NONE, Ballot::as_opened);
        if node == self.id { self.acceptor.own_past().merge(opened) } else { self.acceptor.past_of(node) }
    }

    fn past_in(message: &Message<V>) -> Past {
        message.past()
    }
}
