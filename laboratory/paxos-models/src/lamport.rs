//! Compares our acceptor and proposer with Lamport's specification `Paxos.tla` by counting their reachable states.
//!
//! The specification (*How to win a Turing award* in the TLA+ examples) models only the acceptors and a growing set of
//! messages:
//!
//! - A message is never lost, and an acceptor can receive it again at any time.
//! - Any ballot can start at any time.
//! - The promises of any quorum can be combined.
//!
//! TLC, the TLA+ model checker, finds 3,921 states for three acceptors, two values and two ballots, and 185,369 for
//! three ballots.
//!
//! This model uses `paxos_acceptor::single::Acceptor` for the acceptors. A ballot's value is whatever
//! `paxos_proposer::single::Proposer` proposes after receiving promises from a quorum. If the counts match, our roles
//! allow as much as the specification does:
//!
//! - Too few states would mean that a rule is too strict, or is never used.
//! - Too many states would mean that the roles allow something that the specification does not. Either a rule is too
//!   weak, or a message contains additional information, which is harmless.
//!
//! Two ballots aren't enough to expose every incorrect rule. For example, a proposer that adopts the vote with the
//! *lowest* ballot also gives 3,921 states. Three ballots expose it.

use std::collections::{BTreeSet, HashSet};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{
    Ballot,
    single::{Effects, Event, Message, Record, Request},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_proposer::single::Proposer;
use paxos_quorums::Quorums;

const ACCEPTOR_COUNT: u8 = 3;
const VALUES: [char; 2] = ['a', 'b'];

/// The node IDs in each majority of the acceptors.
const MAJORITIES: [[u8; 2]; 3] = [[1, 2], [1, 3], [2, 3]];

/// The node that proposes in every ballot. The specification has no proposers, because it doesn't matter which node
/// proposes.
const PROPOSER: NodeId = NodeId(1);

/// The size of the state graph, as TLC counts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GraphSize {
    /// The number of distinct states.
    pub states: usize,
    /// The depth of the state graph: the number of states on the shortest path to the farthest state. The initial state
    /// alone has depth 1.
    pub depth: usize,
}

/// A state of the specification.
#[derive(Clone, PartialEq, Eq, Hash)]
struct State {
    acceptors: [Acceptor<char>; ACCEPTOR_COUNT as usize],
    /// Every message that has ever been sent, with its sender. Refusals are omitted because the specification has none.
    sent_messages: BTreeSet<(NodeId, Message<char>)>,
}

/// Counts the states that are reachable with the given number of ballots, using a breadth-first search. Stops soon
/// after exceeding `max_states`, because a rule that is too weak can produce a huge number of states.
#[must_use]
pub fn count(ballots: u64, max_states: usize) -> GraphSize {
    let initial =
        State { acceptors: [const { Acceptor::new() }; ACCEPTOR_COUNT as usize], sent_messages: BTreeSet::new() };
    let mut visited = HashSet::from([initial.clone()]);
    let mut frontier = vec![initial];
    let mut depth = 0;

    while !frontier.is_empty() && visited.len() <= max_states {
        depth += 1;
        let successors = frontier.iter().flat_map(|state| state.successors(ballots));
        frontier = successors.filter(|state| !visited.contains(state) && visited.insert(state.clone())).collect();
    }

    GraphSize { states: visited.len(), depth }
}

impl State {
    /// Returns the states that can be reached in one step. Most steps only repeat an earlier one and change nothing, so
    /// they are skipped to avoid cloning the state.
    fn successors(&self, ballots: u64) -> Vec<Self> {
        let mut successors = Vec::new();
        for ballot in (1..=ballots).map(|round| Ballot { round, node: PROPOSER }) {
            // The specification's `Phase1a(b)`: any ballot can start at any time.
            successors.extend(self.after_sending(Message::Prepare { ballot }));

            for accept in self.phase_2a(ballot).sends {
                successors.extend(self.after_sending(accept.message));
            }
        }

        successors.extend((0..self.acceptors.len()).flat_map(|index| self.phase_1b_and_2b(index)));
        successors
    }

    /// Returns the state after the proposer sends `message`, or `None` if it has already sent that message.
    fn after_sending(&self, message: Message<char>) -> Option<Self> {
        let sent = (PROPOSER, message);
        if self.sent_messages.contains(&sent) {
            return None;
        }

        let mut next = self.clone();
        next.sent_messages.insert(sent);
        Some(next)
    }

    /// The specification's `Phase1b(a)` and `Phase2b(a)`: an acceptor may reply to any message that has ever been sent.
    /// Returns the new states that result when our own acceptor at `index` does so.
    fn phase_1b_and_2b(&self, index: usize) -> impl Iterator<Item = Self> {
        self.sent_messages.iter().filter_map(move |(from, message)| {
            let mut acceptor = self.acceptors[index].clone();
            let mut out = Effects::new();
            acceptor.step(Event::Receive { from: *from, message: message.clone() }, &mut out);

            let id = NodeId(index as u8 + 1);
            let replies = out.sends_after_sync.into_iter().map(|sent| (id, sent.message));
            let new_replies: Vec<_> = replies.filter(|reply| !self.sent_messages.contains(reply)).collect();
            if acceptor == self.acceptors[index] && new_replies.is_empty() {
                return None;
            }

            let mut next = self.clone();
            next.acceptors[index] = acceptor;
            next.sent_messages.extend(new_replies);
            Some(next)
        })
    }

    /// The specification's `Phase2a(b, v)`: a ballot that has no value yet is given one, based on the promises of any
    /// quorum. Our own proposer selects the value, and the result contains its `Accept` for each combination of a
    /// quorum and a requested value.
    fn phase_2a(&self, ballot: Ballot) -> Effects<char> {
        let mut out = Effects::new();
        if VALUES.iter().any(|&value| self.sent_messages.contains(&(PROPOSER, Message::Accept { ballot, value }))) {
            return out;
        }

        for quorum in MAJORITIES {
            for value in VALUES {
                let mut proposer = proposer_for_ballot(ballot, value);
                for (from, message) in self.sent_messages.iter().filter(|(NodeId(id), _)| quorum.contains(id)) {
                    proposer.step(Event::Receive { from: *from, message: message.clone() }, &mut out);
                }
            }
        }
        out
    }
}

/// Creates a proposer that has just opened `ballot`. It will propose `value` if the promises report no votes.
fn proposer_for_ballot(ballot: Ballot, value: char) -> Proposer<char> {
    let quorums = Quorums::majority(NodeSet::first(ACCEPTOR_COUNT)).expect("three acceptors");
    let mut proposer = Proposer::new(PROPOSER, quorums);

    // Replaying the previous round makes the proposer pick `ballot` next.
    if ballot.round > 1 {
        proposer.replay(Record::Round(Ballot { round: ballot.round - 1, node: PROPOSER }));
    }

    proposer.step(Event::Request(Request::Propose(value)), &mut Effects::new());
    assert_eq!(proposer.opened(), Some(ballot), "the proposer has opened the requested ballot");
    proposer
}
