//! Asks the real roles what they do: those of Basic Paxos for one decision, and `paxos-small` for a log.

use std::collections::BTreeMap;

use paxos_acceptor::single::Acceptor;
use paxos_learner::single::Learner;
use paxos_messages::{Ballot, Slot, Vote, multi, multi::Entry, single};
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Process};
use paxos_proposer::single::Proposer;
use paxos_quorums::Quorums;
use paxos_small::{Message, Replica};

/// A command, or [`NOOP`].
pub(crate) type Value = &'static str;

/// The votes that a promise reports. One decision has only the slot 0.
pub(crate) type Report = BTreeMap<usize, Vote<Value>>;

/// An acceptor and its report.
pub(crate) type Promise = (NodeId, Report);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Basic,
    Log,
}

/// A vote that an acceptor has cast.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cast {
    pub(crate) slot: usize,
    pub(crate) vote: Vote<Value>,
    pub(crate) node: NodeId,
}

/// What the acceptors of a cluster have done.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) protocol: Protocol,
    pub(crate) nodes: NodeSet,
    pub(crate) promised: Vec<(NodeId, Ballot)>,
    pub(crate) votes: Vec<Cast>,
}

impl Cluster {
    pub(crate) const fn new(protocol: Protocol, nodes: u8) -> Self {
        Self { protocol, nodes: NodeSet::first(nodes), promised: Vec::new(), votes: Vec::new() }
    }

    /// The smallest quorums.
    pub(crate) fn majorities(&self) -> Vec<NodeSet> {
        let mut all: Vec<_> = self.nodes.subsets().filter(|set| set.len() == self.nodes.len() / 2 + 1).collect();
        all.sort_by_key(|set| set.iter().collect::<Vec<_>>());
        all
    }

    /// What `node` reports if it receives a `Prepare`, or `None` if it refuses.
    pub(crate) fn report(&self, node: NodeId, ballot: Ballot) -> Option<Report> {
        match self.protocol {
            Protocol::Basic => match self.answer_of_basic(node, single::Message::Prepare { ballot })? {
                single::Message::Promise { accepted, .. } => Some(accepted.into_iter().map(|vote| (0, vote)).collect()),
                _ => None,
            },
            Protocol::Log => match self.answer_of_log(node, Message::Prepare { ballot, first: Slot(0) })? {
                Message::Promise { votes, .. } => {
                    let plain = |vote: Vote<_>| Vote { ballot: vote.ballot, value: value_of(&vote.value) };
                    Some(votes.into_iter().map(|(slot, vote)| (slot.0 as usize, plain(vote))).collect())
                }
                _ => None,
            },
        }
    }

    /// Whether the acceptor casts this vote if it is asked to.
    pub(crate) fn accepts(&self, cast: &Cast) -> bool {
        match self.protocol {
            Protocol::Basic => {
                matches!(self.answer_of_basic(cast.node, basic_accept(cast)), Some(single::Message::Accepted { .. }))
            }
            Protocol::Log => matches!(self.answer_of_log(cast.node, log_accept(cast)), Some(Message::Accepted { .. })),
        }
    }

    /// What the proposer of `ballot` proposes in each slot after these promises. If it is free in a slot, a client asks
    /// for the value that `wanted` has there. Also returns the number of slots that a leader fills before any client
    /// asks.
    pub(crate) fn proposals(&self, ballot: Ballot, promises: &[Promise], wanted: &[Value]) -> (Vec<Value>, usize) {
        if self.protocol == Protocol::Basic {
            let mut proposer = Proposer::new(ballot.node, self.quorums());
            let mut all = sent(&mut proposer, Event::Request(single::Request::Propose(wanted[0])));
            for (from, report) in promises {
                let message = single::Message::Promise { ballot, accepted: report.get(&0).cloned() };
                all.extend(sent(&mut proposer, Event::Receive { from: *from, message }));
            }
            let value = |message| if let single::Message::Accept { value, .. } = message { Some(value) } else { None };
            return (all.into_iter().filter_map(value).collect(), 0);
        }
        let value = |message| if let Message::Accept { value, .. } = message { Some(value_of(&value)) } else { None };
        let (mut leader, mut values) = (Replica::new(ballot.node, self.quorums()), Vec::new());
        sent(&mut leader, Event::Request(multi::Request::Campaign));
        for (from, report) in promises {
            let in_log = |vote: &Vote<_>| Vote { ballot: vote.ballot, value: entry_of(vote.value) };
            let votes = report.iter().map(|(slot, vote)| (Slot(*slot as u64), in_log(vote))).collect();
            let event = Event::Receive { from: *from, message: Message::Promise { ballot, votes } };
            values.extend(sent(&mut leader, event).into_iter().filter_map(value));
        }
        let taken = values.len();
        for command in wanted.iter().skip(taken) {
            let event = Event::Request(multi::Request::Propose(*command));
            values.extend(sent(&mut leader, event).into_iter().filter_map(value));
        }
        (values, taken)
    }

    /// Whether a learner learns `value` from all votes for it in `slot`.
    pub(crate) fn is_chosen(&self, slot: usize, value: Value) -> bool {
        let mut learner = Learner::new(NodeId(1), self.quorums());
        for cast in self.votes_for(slot, value) {
            let message = single::Message::Accepted { ballot: cast.vote.ballot, value };
            sent(&mut learner, Event::Receive { from: cast.node, message });
        }
        learner.learned().is_some()
    }

    pub(crate) fn votes_for(&self, slot: usize, value: Value) -> impl Iterator<Item = &Cast> {
        self.votes.iter().filter(move |cast| cast.slot == slot && cast.vote.value == value)
    }

    fn answer_of_basic(&self, node: NodeId, message: single::Message<Value>) -> Option<single::Message<Value>> {
        let past = self.past(node, basic_accept, |ballot| single::Message::Prepare { ballot });
        last_answer(Acceptor::new(), past, message)
    }

    fn answer_of_log(&self, node: NodeId, message: Message<Value>) -> Option<Message<Value>> {
        let past = self.past(node, log_accept, |ballot| Message::Prepare { ballot, first: Slot(0) });
        last_answer(Replica::new(node, self.quorums()), past, message)
    }

    /// The messages that give a new acceptor the votes and promises of `node`. The votes come first, in the order of
    /// their ballots. So the acceptor also takes a vote that has broken a promise.
    fn past<M>(&self, node: NodeId, accept: fn(&Cast) -> M, prepare: fn(Ballot) -> M) -> Vec<M> {
        let mut votes: Vec<_> = self.votes.iter().filter(|cast| cast.node == node).collect();
        votes.sort_by_key(|cast| cast.vote.ballot);
        let promises = self.promised.iter().filter(|(by, _)| *by == node).map(|(_, ballot)| prepare(*ballot));
        votes.into_iter().map(accept).chain(promises).collect()
    }

    fn quorums(&self) -> Quorums {
        Quorums::majority(self.nodes).expect("a cluster has nodes")
    }
}

/// The first ballot of node `number`. The ballots of a problem belong to n1, n2 and so on.
pub(crate) const fn ballot(number: u8) -> Ballot {
    Ballot { round: 1, node: NodeId(number) }
}

fn last_answer<P: Process>(mut acceptor: P, past: Vec<P::Message>, message: P::Message) -> Option<P::Message> {
    let mut receive = |message| sent(&mut acceptor, Event::Receive { from: NodeId(1), message });
    past.into_iter().for_each(|message| _ = receive(message));
    receive(message).pop()
}

/// The messages that a process sends after this event.
fn sent<P: Process>(process: &mut P, event: EventOf<P>) -> Vec<P::Message> {
    let mut out = Effects::new();
    process.step(event, &mut out);
    out.sends.into_iter().chain(out.sends_after_sync).map(|send| send.message).collect()
}

fn basic_accept(cast: &Cast) -> single::Message<Value> {
    single::Message::Accept { ballot: cast.vote.ballot, value: cast.vote.value }
}

fn log_accept(cast: &Cast) -> Message<Value> {
    Message::Accept { ballot: cast.vote.ballot, slot: Slot(cast.slot as u64), value: entry_of(cast.vote.value) }
}

fn entry_of(value: Value) -> Entry<Value> {
    if value == NOOP { Entry::Noop } else { Entry::Command(value) }
}

fn value_of(entry: &Entry<Value>) -> Value {
    match entry {
        Entry::Noop => NOOP,
        Entry::Command(value) => value,
    }
}

pub(crate) const NOOP: Value = "no-op";
