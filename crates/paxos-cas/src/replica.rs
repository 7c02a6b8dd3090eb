//! A node with its proposer and its acceptors. This file passes each message to the role that needs it.

use alloc::vec::Vec;

use paxos_process::{NodeId, NodeSet, Past, Process, Value, Wait};
use paxos_quorums::Quorums;

use crate::{
    Acceptors, Change, Lineage,
    message::{Effects, Event, Message, Output, Record, RegisterOf, Request, Timer},
    proposer::Proposer,
    round::Job,
};

/// A node of CASPaxos. `K` is the type of keys, and `C` the type of changes. For `H` see [`Lineage`]; applications use
/// the default.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica<K, C: Change, H = ()> {
    id: NodeId,
    pub(crate) proposer: Proposer<K, C, H>,
    acceptors: Acceptors<K, RegisterOf<C, H>>,
    /// The last recorded set of acceptors, if it has ever changed.
    recorded: Option<NodeSet>,
}

impl<K: Value, C: Change, H: Lineage<C>> Replica<K, C, H> {
    /// Creates node `id` of the cluster whose acceptors `quorums` describes. After a restart, replay its records before
    /// you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self { id, proposer: Proposer::new(id, quorums), acceptors: Acceptors::new(), recorded: None }
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The promises and votes of this node.
    #[must_use]
    pub const fn acceptors(&self) -> &Acceptors<K, RegisterOf<C, H>> {
        &self.acceptors
    }

    /// The acceptors that the proposer of this node asks.
    #[must_use]
    pub const fn members(&self) -> NodeSet {
        self.proposer.quorums.members()
    }
}

impl<K: Value, C: Change, H: Lineage<C>> Process for Replica<K, C, H> {
    type Message = Message<K, RegisterOf<C, H>>;
    type Record = Record<K, RegisterOf<C, H>>;
    type Timer = Timer;
    type Request = Request<K, C>;
    type Output = Output<K, C, C::State, RegisterOf<C, H>>;

    fn step(&mut self, event: Event<K, C, H>, out: &mut Effects<K, C, H>) {
        let Self { id, proposer, acceptors, recorded } = self;
        match event {
            // No record shows whether the last change of acceptors was finished, so the node repeats it.
            Event::Start if recorded.is_some() => proposer.settle(proposer.quorums, acceptors, out),
            Event::Start => {}
            Event::Timeout(Timer::Retry) => proposer.retry(acceptors, out),
            Event::Request(Request::Change(key, change)) => proposer.ask(key, Job::Change(change), acceptors, out),
            Event::Request(Request::Collect(key))
                if proposer.is_rewriting()
                    || recorded.is_some_and(|recorded| recorded != proposer.quorums.members()) =>
            {
                out.emit(Output::Kept(key));
            }
            Event::Request(Request::Collect(key)) => proposer.ask(key, Job::Collect(*recorded), acceptors, out),
            Event::Request(Request::Members(members)) if !proposer.may_become(members, *recorded) => {
                out.emit(Output::Refused(members));
            }
            Event::Request(Request::Members(members)) => {
                *recorded = Some(members);
                proposer.keep(acceptors, out);
                out.persist(Record::Members(members));
                out.send_after_sync(NodeSet::only(*id), Message::Settled { members });
            }
            Event::Receive { from, message } => match message {
                // Do not answer a new node that is not yet in this node's set of acceptors. When this node removes a
                // register, the new node does not take part. So the new node could keep the old value, and the deleted
                // value would return.
                Message::Prepare { .. } | Message::Accept { .. } if !proposer.quorums.members().contains(from) => {}
                // For the same reason, do not vote for a removal if the proposer has other acceptors, or does not know
                // that the acceptors have changed.
                Message::Accept { next: None, register, .. } if recorded.is_some() && register.value.is_none() => {}
                Message::AcceptEmpty { members, .. }
                    if *recorded != Some(members) || proposer.quorums.members() != members => {}
                Message::Prepare { ref key, .. }
                | Message::Accept { ref key, .. }
                | Message::AcceptEmpty { ref key, .. } => {
                    let key = key.clone();
                    acceptors.receive(from, message, out);
                    proposer.outbid(&key, acceptors);
                }
                Message::Forget { key, ballot } => {
                    proposer.forget(&key);
                    acceptors.forget(key, ballot, out);
                }
                Message::Promise { .. } | Message::Accepted { .. } | Message::Refused { .. } => {
                    proposer.receive(from, message, acceptors, out);
                }
                Message::Settled { members }
                    if from != *id || *recorded != Some(members) || proposer.is_rewriting() => {}
                Message::Settled { members } => {
                    let quorums = Quorums::majority(members).expect("a member set is never empty");
                    proposer.settle(quorums, acceptors, out);
                }
            },
        }
    }

    fn replay(&mut self, record: Self::Record) {
        if let Record::Members(members) = record {
            self.recorded = Some(members);
            self.proposer.quorums = Quorums::majority(members).expect("a recorded member set is never empty");
        } else {
            self.acceptors.replay(record);
        }
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.acceptors.checkpoint().into_iter().chain(self.recorded.map(Record::Members)).collect()
    }

    fn wait(&self, _: Timer) -> Option<Wait> {
        Some(Wait::Decision)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.proposer.quorums.is_phase1(nodes) && self.proposer.quorums.is_phase2(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        if node == self.id { self.acceptors.own_past() } else { self.acceptors.past_of(node) }
    }

    fn past_in(message: &Self::Message) -> Past {
        message.past()
    }
}
