//! Compares our own roles with Lamport's specification `Paxos.tla`: both must have the same number of states.
//!
//! The specification (in the TLA+ examples, *How to win a Turing award*) contains only the acceptors and a growing set
//! of messages:
//!
//! - A message is never lost, and an acceptor can receive it again at any time.
//! - Any ballot can start at any time.
//! - The promises of any quorum can be combined.
//!
//! TLC, the model checker for TLA+, counts its states: 3,921 for three acceptors, two values and two ballots, and
//! 185,369 for three ballots.
//!
//! Here, the acceptors are `paxos_acceptor::single::Acceptor`. The value of a ballot is the one that
//! `paxos_proposer::single::Proposer` proposes after it has received the promises of a quorum. If the numbers are
//! equal, these roles allow as much as the specification:
//!
//! - Too few states would mean that a rule is too strict, or is never used.
//! - Too many states would mean that the roles allow something that the specification does not. Either a rule is too
//!   weak, or a message contains additional information, which is harmless.
//!
//! Two ballots cannot distinguish all rules: a proposer that adopts the vote with the *lowest* ballot also gives 3,921.
//! Three ballots can.

use std::collections::{BTreeSet, HashSet};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{
    Ballot,
    single::{Effects, Event, Message, Record, Request},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_proposer::single::Proposer;
use paxos_quorums::Quorums;

const ACCEPTORS: u8 = 3;
const VALUES: [char; 2] = ['a', 'b'];

/// The proposer of all ballots. The specification has no proposers, because it makes no difference which node proposes.
const PROPOSER: NodeId = NodeId(1);

/// The size of the state graph, as TLC counts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counted {
    /// Distinct states.
    pub states: usize,
    /// The depth of the state graph: the number of states on the shortest path to the farthest state. The initial state
    /// alone has depth 1.
    pub depth: usize,
}

/// A state of the specification.
#[derive(Clone, PartialEq, Eq, Hash)]
struct State {
    acceptors: [Acceptor<char>; ACCEPTORS as usize],
    /// All messages that were ever sent, each with its sender. Refusals are left out, because the specification has
    /// none.
    sent_messages: BTreeSet<(NodeId, Message<char>)>,
}

/// Counts the states that can be reached with this number of ballots. Stops soon after `limit` states, because rules
/// that are too weak lead to very many states.
#[must_use]
pub fn count(ballots: u64, limit: usize) -> Counted {
    let initial = State { acceptors: [const { Acceptor::new() }; ACCEPTORS as usize], sent_messages: BTreeSet::new() };
    let mut seen = HashSet::from([initial.clone()]);
    let (mut level, mut depth) = (vec![initial], 0);
    while !level.is_empty() && seen.len() <= limit {
        depth += 1;
        let successors = level.iter().flat_map(|state| state.successors(ballots));
        level = successors.filter(|state| !seen.contains(state) && seen.insert(state.clone())).collect();
    }
    Counted { states: seen.len(), depth }
}

impl State {
    /// Most steps only repeat an earlier one, and change nothing. They are left out, which saves copies of the state.
    fn successors(&self, ballots: u64) -> Vec<Self> {
        let mut all = Vec::new();
        for ballot in (1..=ballots).map(|round| Ballot { round, node: PROPOSER }) {
            // `Phase1a(b)` of the specification: any ballot can start at any time.
            all.extend(self.with(Message::Prepare { ballot }));
            all.extend(self.phase_2a(ballot).sends.into_iter().filter_map(|sent| self.with(sent.message)));
        }
        all.extend((0..self.acceptors.len()).flat_map(|acceptor| self.phase_1b_and_2b(acceptor)));
        all
    }

    /// The state after the proposer has sent `message`, if this message is new.
    fn with(&self, message: Message<char>) -> Option<Self> {
        let sent = (PROPOSER, message);
        let mut next = (!self.sent_messages.contains(&sent)).then(|| self.clone())?;
        next.sent_messages.insert(sent);
        Some(next)
    }

    /// `Phase1b(a)` and `Phase2b(a)` of the specification: an acceptor may answer any message that was ever sent. Here,
    /// our own acceptor answers.
    fn phase_1b_and_2b(&self, acceptor: usize) -> impl Iterator<Item = Self> {
        self.sent_messages.iter().filter_map(move |(from, message)| {
            let (mut after, mut out) = (self.acceptors[acceptor].clone(), Effects::new());
            after.step(Event::Receive { from: *from, message: message.clone() }, &mut out);
            let name = NodeId(acceptor as u8 + 1);
            let answers = out.sends_after_sync.into_iter().map(|sent| (name, sent.message));
            let new: Vec<_> = answers.filter(|answer| !self.sent_messages.contains(answer)).collect();
            let mut next = (after != self.acceptors[acceptor] || !new.is_empty()).then(|| self.clone())?;
            next.acceptors[acceptor] = after;
            next.sent_messages.extend(new);
            Some(next)
        })
    }

    /// `Phase2a(b, v)` of the specification: a ballot without a value gets one, based on the promises of any quorum.
    /// Here, our own proposer selects the value. It sends one `Accept` for each possibility.
    fn phase_2a(&self, ballot: Ballot) -> Effects<char> {
        let mut out = Effects::new();
        if VALUES.iter().any(|&value| self.sent_messages.contains(&(PROPOSER, Message::Accept { ballot, value }))) {
            return out;
        }
        for (quorum, value) in [[1, 2], [1, 3], [2, 3]].iter().flat_map(|quorum| VALUES.map(|value| (quorum, value))) {
            let mut proposer = proposer_in(ballot, value);
            for (from, message) in self.sent_messages.iter().filter(|(from, _)| quorum.contains(&from.0)) {
                proposer.step(Event::Receive { from: *from, message: message.clone() }, &mut out);
            }
        }
        out
    }
}

/// Creates a proposer that has just opened `ballot`. It will propose `value` if the promises report no vote.
fn proposer_in(ballot: Ballot, value: char) -> Proposer<char> {
    let quorums = Quorums::majority(NodeSet::first(ACCEPTORS)).expect("three acceptors");
    let mut proposer = Proposer::new(PROPOSER, quorums);
    if ballot.round > 1 {
        proposer.replay(Record::Round(Ballot { round: ballot.round - 1, node: PROPOSER }));
    }
    proposer.step(Event::Request(Request::Propose(value)), &mut Effects::new());
    assert_eq!(proposer.opened(), Some(ballot), "the proposer has opened the requested ballot");
    proposer
}
