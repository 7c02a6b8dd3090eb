//! The process that runs on every node. With no rules enabled it is the sketch, and with all six it is Paxos.
//!
//! Search for `self.rules.is_enabled(`, which marks every difference between the sketch and Paxos.

use std::{collections::BTreeMap, convert::Infallible};

use paxos_messages::{
    Ballot, Fact, Memory, Observed, Phase, Slot, Vote,
    single::{Message, Output, Record, Request},
};
use paxos_process::{Effects, Event, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::rules::{Rule, Rules};

type ToyEffects = Effects<Message<char>, Record<char>, Infallible, Output<char>>;

/// A node of the sketch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ToyNode {
    id: NodeId,
    rules: Rules,
    quorums: Quorums,
    /// The number of this node's latest proposal.
    proposed: Option<Ballot>,
    /// The election for the latest proposal. This is `None` before the first proposal, once the node is elected, and
    /// whenever the `PromiseAndRefuse` rule is disabled.
    election: Option<Election>,
    /// The last number that this node promised. Under the `PromiseAndRefuse` rule, it refuses all lower numbers.
    promised: Option<Ballot>,
    /// This node's latest vote.
    accepted: Option<Vote<char>>,
    /// The nodes that have voted for each value under each number, as far as this node knows.
    voters: BTreeMap<Vote<char>, NodeSet>,
    learned: Option<char>,
}

/// An election in progress: the node's own value, the nodes that have promised, and the highest vote they reported.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Election {
    value: char,
    promised_by: NodeSet,
    highest_vote: Option<Vote<char>>,
}

impl ToyNode {
    pub(crate) const fn new(id: NodeId, quorums: Quorums, rules: Rules) -> Self {
        Self {
            id,
            rules,
            quorums,
            proposed: None,
            election: None,
            promised: None,
            accepted: None,
            voters: BTreeMap::new(),
            learned: None,
        }
    }

    /// Starts a new proposal. In the sketch, each node numbers its proposals with its own counter.
    fn propose(&mut self, value: char, out: &mut ToyEffects) {
        let number = if self.rules.is_enabled(Rule::UniqueNumbers) {
            Ballot::above(self.proposed.max(self.promised), self.id).expect("a short run cannot use up all rounds")
        } else {
            Ballot { round: self.proposed.map_or(1, |last| last.round + 1), node: NO_PROPOSER }
        };
        self.proposed = Some(number);

        let message = if self.rules.is_enabled(Rule::PromiseAndRefuse) {
            self.election = Some(Election { value, promised_by: NodeSet::EMPTY, highest_vote: None });
            Message::Prepare { ballot: number }
        } else {
            Message::Accept { ballot: number, value }
        };
        self.persist_and_send(Record::Round(number), self.quorums.members(), message, out);
    }

    /// Promises to refuse all numbers below `number`. The sketch has no such step, so any node can make itself the
    /// leader.
    fn on_prepare(&mut self, from: NodeId, number: Ballot, out: &mut ToyEffects) {
        if self.promised > Some(number) {
            return; // refused
        }

        self.promised = Some(number);
        let message = Message::Promise { ballot: number, accepted: self.accepted.clone() };
        self.persist_and_send(Record::Promised(number), NodeSet::only(from), message, out);
    }

    /// Counts a promise. Once a quorum has promised, asks all nodes to vote for a value.
    fn on_promise(&mut self, from: NodeId, number: Ballot, accepted: Option<Vote<char>>, out: &mut ToyEffects) {
        let Some(election) = self.election.as_mut().filter(|_| self.proposed == Some(number)) else { return };

        election.promised_by.insert(from);
        if accepted.as_ref().map(|vote| vote.ballot) > election.highest_vote.as_ref().map(|vote| vote.ballot) {
            election.highest_vote = accepted;
        }
        if !self.quorums.is_phase1(election.promised_by) {
            return;
        }

        let value = match &election.highest_vote {
            Some(vote) if self.rules.is_enabled(Rule::AdoptHighestVote) => vote.value,
            _ => election.value,
        };
        self.election = None;
        out.send(self.quorums.members(), Message::Accept { ballot: number, value });
    }

    /// Votes for a value. The sketch accepts any value that it is sent.
    fn decide(&mut self, from: NodeId, value: char, number: Ballot, out: &mut ToyEffects) {
        if self.rules.is_enabled(Rule::PromiseAndRefuse) && self.promised > Some(number) {
            return; // refused
        }
        if self.rules.is_enabled(Rule::VotesRaisePromise) {
            self.promised = Some(number);
        }

        // This vote replaces the previous one. Without the fifth fix its number may be lower, in which case the
        // higher-numbered vote is lost. (If you keep the highest vote instead, the promise can still decrease, but the
        // checker finds no run that chooses a second value.)
        let vote = Vote { ballot: number, value };
        self.accepted = Some(vote.clone());
        let message = Message::Accepted { ballot: number, value };
        self.persist_and_send(Record::Accepted(vote), NodeSet::only(from), message, out);
    }

    /// Counts a vote, and announces the value once this node considers it chosen. The sketch doesn't wait for a
    /// majority.
    fn on_accepted(&mut self, from: NodeId, value: char, number: Ballot, out: &mut ToyEffects) {
        if self.learned.is_some() {
            return;
        }

        if self.rules.is_enabled(Rule::LearnFromQuorum) {
            let voters = self.voters.entry(Vote { ballot: number, value }).or_default();
            voters.insert(from);
            if !self.quorums.is_phase2(*voters) {
                return;
            }
        }

        self.learn(value, out);
        out.send(self.quorums.members().without(self.id), Message::Learn { value });
    }

    /// Reports the chosen value to the application.
    fn learn(&mut self, value: char, out: &mut ToyEffects) {
        self.voters.clear();
        self.learned = Some(value);
        out.emit(Output::Learned(value));
    }

    /// Writes `record` and sends `message` once the record is durable. The sketch never writes to disk, so it sends the
    /// message immediately.
    fn persist_and_send(&self, record: Record<char>, to: NodeSet, message: Message<char>, out: &mut ToyEffects) {
        if self.rules.is_enabled(Rule::SyncBeforeSending) {
            out.persist(record);
            out.send_after_sync(to, message);
        } else {
            out.send(to, message);
        }
    }
}

impl Process for ToyNode {
    type Message = Message<char>;
    type Record = Record<char>;
    type Timer = Infallible; // there are no timers, so the application retries by resending its request
    type Request = Request<char>;
    type Output = Output<char>;

    fn step(&mut self, event: Event<Message<char>, Infallible, Request<char>>, out: &mut ToyEffects) {
        match event {
            Event::Request(Request::Propose(value)) => self.propose(value, out),
            Event::Receive { from, message } => match message {
                Message::Prepare { ballot } => self.on_prepare(from, ballot, out),
                Message::Promise { ballot, accepted } => self.on_promise(from, ballot, accepted, out),
                Message::Accept { ballot, value } => self.decide(from, value, ballot, out),
                Message::Accepted { ballot, value } => self.on_accepted(from, value, ballot, out),
                Message::Learn { value } => self.learn(value, out),
                Message::Refused { .. } => {} // a node that refuses doesn't reply
            },
            Event::Request(Request::Learn) | Event::Start => {}
            Event::Timeout(never) => match never {},
        }
    }

    fn replay(&mut self, record: Record<char>) {
        match record {
            Record::Round(number) => self.proposed = Some(number),
            Record::Promised(number) => self.promised = Some(number),
            Record::Accepted(vote) => {
                if self.rules.is_enabled(Rule::VotesRaisePromise) {
                    self.promised = Some(vote.ballot);
                }
                self.accepted = Some(vote);
            }
        }
    }

    fn checkpoint(&self) -> Vec<Record<char>> {
        let accepted = self.accepted.clone().map(Record::Accepted);
        let promised = self.promised.map(Record::Promised);
        self.proposed.map(Record::Round).into_iter().chain(accepted).chain(promised).collect()
    }
}

/// Tells the checker how to interpret a node's messages and state.
impl Observed for ToyNode {
    type Decree = char;

    fn said(&self, message: &Message<char>) -> Option<Fact<char>> {
        // The invariants don't use the quorum that elected the proposer. Only the trace checkers need it.
        message.fact(NodeSet::EMPTY)
    }

    fn told(&self, output: &Output<char>) -> Option<Fact<char>> {
        output.fact()
    }

    fn wanted(request: &Request<char>) -> Option<char> {
        request.wanted()
    }

    fn memory(&self) -> Memory<char> {
        let votes = self.accepted.iter().map(|vote| (Slot::ONLY, vote.clone())).collect();
        let promised = self.promised.max(self.accepted.as_ref().map(|vote| vote.ballot));
        Memory { promised, promises: Vec::new(), from: Slot::ONLY, votes }
    }

    fn phase(message: &Message<char>) -> Phase {
        message.phase()
    }
}

/// The node ID used in proposal numbers that don't belong to any one proposer.
const NO_PROPOSER: NodeId = NodeId(0);
