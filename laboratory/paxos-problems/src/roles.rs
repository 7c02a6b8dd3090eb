//! Runs the real protocol code to find out what an acceptor, proposer or learner does in a given situation.
//!
//! Single-decree problems use the Basic Paxos roles, and problems about a log use `paxos-small`. Each query creates a
//! new process and replays the relevant messages to it.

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

/// The votes that a promise reports, by slot. Basic Paxos uses only slot 0.
pub(crate) type Report = BTreeMap<usize, Vote<Value>>;

/// An acceptor and the votes that it reported.
pub(crate) type Promise = (NodeId, Report);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Basic,
    Log,
}

/// A vote that an acceptor has cast.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CastVote {
    pub(crate) slot: usize,
    pub(crate) vote: Vote<Value>,
    pub(crate) node: NodeId,
}

/// The promises and votes that a cluster's acceptors have made so far.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) protocol: Protocol,
    pub(crate) nodes: NodeSet,
    pub(crate) promised: Vec<(NodeId, Ballot)>,
    pub(crate) votes: Vec<CastVote>,
}

impl Cluster {
    pub(crate) const fn new(protocol: Protocol, node_count: u8) -> Self {
        Self { protocol, nodes: NodeSet::first(node_count), promised: Vec::new(), votes: Vec::new() }
    }

    /// Returns all minimal majorities, in lexicographic order.
    pub(crate) fn majorities(&self) -> Vec<NodeSet> {
        let majority_size = self.nodes.len() / 2 + 1;
        let mut majorities: Vec<_> = self.nodes.subsets().filter(|set| set.len() == majority_size).collect();
        majorities.sort_by_key(|set| set.iter().collect::<Vec<_>>());
        majorities
    }

    /// Returns the votes that `node` would report in reply to a `Prepare`, or `None` if it would refuse.
    pub(crate) fn report(&self, node: NodeId, ballot: Ballot) -> Option<Report> {
        match self.protocol {
            Protocol::Basic => match self.basic_reply(node, single::Message::Prepare { ballot })? {
                single::Message::Promise { accepted, .. } => Some(accepted.into_iter().map(|vote| (0, vote)).collect()),
                _ => None,
            },
            Protocol::Log => match self.log_reply(node, Message::Prepare { ballot, first: Slot(0) })? {
                Message::Promise { votes, .. } => {
                    let from_log_vote = |vote: Vote<_>| Vote { ballot: vote.ballot, value: to_value(&vote.value) };
                    Some(votes.into_iter().map(|(slot, vote)| (slot.0 as usize, from_log_vote(vote))).collect())
                }
                _ => None,
            },
        }
    }

    /// Whether the acceptor would cast this vote if it received the corresponding `Accept`.
    pub(crate) fn would_accept(&self, cast: &CastVote) -> bool {
        match self.protocol {
            Protocol::Basic => {
                matches!(self.basic_reply(cast.node, basic_accept(cast)), Some(single::Message::Accepted { .. }))
            }
            Protocol::Log => matches!(self.log_reply(cast.node, log_accept(cast)), Some(Message::Accepted { .. })),
        }
    }

    /// Returns the value that the proposer of `ballot` proposes in each slot after receiving `promises`. Where it is
    /// free to choose, a client requests that slot's entry in `client_values`.
    ///
    /// Also returns the number of slots that a Multi-Paxos leader fills before any client request.
    pub(crate) fn proposals(
        &self,
        ballot: Ballot,
        promises: &[Promise],
        client_values: &[Value],
    ) -> (Vec<Value>, usize) {
        match self.protocol {
            Protocol::Basic => (self.basic_proposals(ballot, promises, client_values[0]), 0),
            Protocol::Log => self.log_proposals(ballot, promises, client_values),
        }
    }

    fn basic_proposals(&self, ballot: Ballot, promises: &[Promise], client_value: Value) -> Vec<Value> {
        let mut proposer = Proposer::new(ballot.node, self.quorums());
        let mut messages = step_and_collect(&mut proposer, Event::Request(single::Request::Propose(client_value)));
        for (from, report) in promises {
            let message = single::Message::Promise { ballot, accepted: report.get(&0).cloned() };
            messages.extend(step_and_collect(&mut proposer, Event::Receive { from: *from, message }));
        }

        let proposed_value =
            |message| if let single::Message::Accept { value, .. } = message { Some(value) } else { None };
        messages.into_iter().filter_map(proposed_value).collect()
    }

    fn log_proposals(&self, ballot: Ballot, promises: &[Promise], client_values: &[Value]) -> (Vec<Value>, usize) {
        let proposed_value =
            |message| if let Message::Accept { value, .. } = message { Some(to_value(&value)) } else { None };
        let mut leader = Replica::new(ballot.node, self.quorums());
        let mut values = Vec::new();

        step_and_collect(&mut leader, Event::Request(multi::Request::Campaign));
        for (from, report) in promises {
            let to_log_vote = |vote: &Vote<_>| Vote { ballot: vote.ballot, value: to_entry(vote.value) };
            let votes = report.iter().map(|(slot, vote)| (Slot(*slot as u64), to_log_vote(vote))).collect();
            let event = Event::Receive { from: *from, message: Message::Promise { ballot, votes } };
            values.extend(step_and_collect(&mut leader, event).into_iter().filter_map(proposed_value));
        }

        let recovered_slot_count = values.len();
        for command in client_values.iter().skip(recovered_slot_count) {
            let event = Event::Request(multi::Request::Propose(*command));
            values.extend(step_and_collect(&mut leader, event).into_iter().filter_map(proposed_value));
        }
        (values, recovered_slot_count)
    }

    /// Whether a learner that received every vote for `value` in `slot` would learn it.
    pub(crate) fn is_chosen(&self, slot: usize, value: Value) -> bool {
        let mut learner = Learner::new(NodeId(1), self.quorums());
        for cast in self.votes_for(slot, value) {
            let message = single::Message::Accepted { ballot: cast.vote.ballot, value };
            step_and_collect(&mut learner, Event::Receive { from: cast.node, message });
        }
        learner.learned().is_some()
    }

    pub(crate) fn votes_for(&self, slot: usize, value: Value) -> impl Iterator<Item = &CastVote> {
        self.votes.iter().filter(move |cast| cast.slot == slot && cast.vote.value == value)
    }

    /// Returns the reply that `node` would send to `message` as a Basic Paxos acceptor.
    fn basic_reply(&self, node: NodeId, message: single::Message<Value>) -> Option<single::Message<Value>> {
        let history = self.history_messages(node, basic_accept, |ballot| single::Message::Prepare { ballot });
        reply_after(Acceptor::new(), history, message)
    }

    /// Returns the reply that `node` would send to `message` as a `paxos-small` replica.
    fn log_reply(&self, node: NodeId, message: Message<Value>) -> Option<Message<Value>> {
        let history = self.history_messages(node, log_accept, |ballot| Message::Prepare { ballot, first: Slot(0) });
        reply_after(Replica::new(node, self.quorums()), history, message)
    }

    /// Returns the messages that recreate the votes and promises of `node` in a new acceptor. The votes come first, in
    /// ballot order, so that the acceptor also accepts a vote that broke a promise.
    fn history_messages<M>(&self, node: NodeId, accept: fn(&CastVote) -> M, prepare: fn(Ballot) -> M) -> Vec<M> {
        let mut votes: Vec<_> = self.votes.iter().filter(|cast| cast.node == node).collect();
        votes.sort_by_key(|cast| cast.vote.ballot);

        let promises =
            self.promised.iter().filter(|(acceptor, _)| *acceptor == node).map(|(_, ballot)| prepare(*ballot));
        votes.into_iter().map(accept).chain(promises).collect()
    }

    fn quorums(&self) -> Quorums {
        Quorums::majority(self.nodes).expect("a cluster has nodes")
    }
}

/// Returns the first ballot of node `number`. A problem's ballots belong to n1, n2 and so on, in that order.
pub(crate) const fn nth_ballot(number: u8) -> Ballot {
    Ballot { round: 1, node: NodeId(number) }
}

/// Delivers `history` and then `message` to an acceptor, and returns the last message that it sends in reply.
fn reply_after<P: Process>(mut acceptor: P, history: Vec<P::Message>, message: P::Message) -> Option<P::Message> {
    let mut receive = |message| step_and_collect(&mut acceptor, Event::Receive { from: NodeId(1), message });
    for earlier_message in history {
        receive(earlier_message);
    }
    receive(message).pop()
}

/// Passes `event` to a process and returns the messages that it sends.
fn step_and_collect<P: Process>(process: &mut P, event: EventOf<P>) -> Vec<P::Message> {
    let mut out = Effects::new();
    process.step(event, &mut out);
    out.sends.into_iter().chain(out.sends_after_sync).map(|send| send.message).collect()
}

fn basic_accept(cast: &CastVote) -> single::Message<Value> {
    single::Message::Accept { ballot: cast.vote.ballot, value: cast.vote.value }
}

fn log_accept(cast: &CastVote) -> Message<Value> {
    Message::Accept { ballot: cast.vote.ballot, slot: Slot(cast.slot as u64), value: to_entry(cast.vote.value) }
}

fn to_entry(value: Value) -> Entry<Value> {
    if value == NOOP { Entry::Noop } else { Entry::Command(value) }
}

fn to_value(entry: &Entry<Value>) -> Value {
    match entry {
        Entry::Noop => NOOP,
        Entry::Command(value) => value,
    }
}

pub(crate) const NOOP: Value = "no-op";
