//! Turns a failed test case from labs 1 to 5 into a *scenario*: a script that steers a cluster into the state of that
//! case. A scenario can use more nodes and ballots than a search could explore.

mod acceptor;

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::Ballot;
use paxos_process::NodeId;

pub(crate) use self::acceptor::acceptor_scenarios;
use crate::{config::Options, large_cases::ballot, types::Vote};

/// A script that leads to the state of a test case.
pub(crate) struct Scenario {
    pub(crate) node_count: u8,
    /// The script's commands. Some of them may be impossible with a buggy rule.
    pub(crate) commands: String,
    pub(crate) ending: Ending,
    /// The rounds that each proposer uses, in order. Empty if no rounds are skipped.
    rounds: Vec<u64>,
    /// The remaining options. Their `rounds` field is unused.
    options: Options,
    /// The number of ballots that each proposer has started.
    ballots_started: BTreeMap<NodeId, u64>,
}

/// What a scenario is meant to show. If its run violates an invariant, the violation takes precedence.
#[derive(Clone, Copy)]
pub(crate) enum Ending {
    /// An invariant violation. Without one, the run is discarded.
    Violation,
    /// A stall, in which no node learns a value. Holds the consequence to report.
    Stall(&'static str),
    /// Only the incorrect call itself. Holds the consequence to report.
    IncorrectCall(&'static str),
}

/// Reaching a round takes one command per earlier round. If a scenario uses a higher round than this, its proposers
/// skip the unused rounds.
const MAX_ROUND_WITHOUT_SKIPPING: u64 = 12;

impl Scenario {
    /// Builds a scenario for lab 3. The highest vote in `reports` is chosen. A later proposer then receives these
    /// reports, and a majority votes for whatever it proposes.
    pub(crate) fn for_proposer(reports: &[Vote], own_value: char) -> Option<Self> {
        let votes: BTreeSet<&Vote> = reports.iter().collect();
        let highest_vote = reports.iter().max_by_key(|vote| vote.ballot)?;
        let last_ballot = ballot(highest_vote.ballot.round + 1, 1);

        // The cluster needs a quorum with a node for each report, and must include the owner of each ballot.
        let min_quorum_size = reports.len().max(2) as u8;
        let quorum_size = votes.iter().map(|vote| vote.ballot.node.0 / 2 + 1).fold(min_quorum_size, u8::max);
        let ending =
            Ending::IncorrectCall("The reported value is already chosen, so every later ballot must propose it.");
        let mut scenario =
            Self::new(2 * quorum_size - 1, votes.iter().map(|vote| vote.ballot).chain([last_ballot]), ending);

        // The nodes in `majority` vote last, so their promises leave each earlier proposer free to propose its own
        // value.
        let reporters = || (1..).map(NodeId).zip(reports);
        let (highest_voter, _) = reporters().find(|(_, vote)| *vote == highest_vote)?;
        let majority: Vec<NodeId> = (quorum_size + 1..2 * quorum_size).map(NodeId).chain([highest_voter]).collect();

        for vote in votes {
            scenario.elect(vote.ballot, vote.value, &majority);
            for (node, _) in reporters().filter(|(_, reported)| *reported == vote) {
                scenario.deliver("Accept", vote.ballot, node);
            }
        }

        for node in majority {
            scenario.deliver("Accept", highest_vote.ballot, node);
        }

        let last_quorum: Vec<NodeId> = (1..=quorum_size).map(NodeId).collect();
        scenario.elect(last_ballot, own_value, &last_quorum);
        for node in last_quorum {
            scenario.deliver("Accept", last_ballot, node);
        }
        Some(scenario)
    }

    /// Builds a scenario for lab 4, in which exactly the `received_votes` are cast and reach a learner. `reports_value`
    /// says whether the student's rule reported a value as chosen.
    pub(crate) fn for_learner(received_votes: &[(NodeId, Vote)], node_count: u8, reports_value: bool) -> Option<Self> {
        let votes: BTreeSet<&Vote> = received_votes.iter().map(|(_, vote)| vote).collect();
        let learner = votes.first()?.ballot.node;
        if votes.iter().any(|vote| vote.ballot.node.0 > node_count) {
            return None;
        }

        let ending = if reports_value {
            Ending::IncorrectCall(
                "A client will rely on this report, although these votes don't prove that the value is chosen.",
            )
        } else {
            Ending::Stall("The value is chosen, but its client has to wait for more votes or a new ballot to find out.")
        };

        let mut scenario = Self::new(node_count, votes.iter().map(|vote| vote.ballot), ending);
        // A vote normally goes only to the proposer of its ballot, so votes in other nodes' ballots must be broadcast.
        scenario.options.broadcasts_votes = votes.iter().any(|vote| vote.ballot.node != learner);

        for vote in votes {
            scenario.elect(vote.ballot, vote.value, &(1..=node_count / 2 + 1).map(NodeId).collect::<Vec<_>>());
            for (node, _) in received_votes.iter().filter(|(_, other)| other == vote) {
                scenario.deliver("Accept", vote.ballot, *node);
            }
        }

        for (position, message @ (from, vote)) in received_votes.iter().enumerate() {
            let verb = if received_votes[position + 1..].contains(message) { "duplicate" } else { "deliver" };
            scenario.push_command(&format!("{verb} {from} {learner} Accepted {}", vote.ballot));
        }
        Some(scenario)
    }

    /// Builds a scenario for lab 5. n1 is elected in `first_ballot` and, if `is_value_chosen`, gets `value` chosen and
    /// learned. All the nodes then restart, and n1 is asked to propose a different value.
    pub(crate) fn for_node(
        first_ballot: Ballot,
        value: char,
        is_value_chosen: bool,
        consequence: &'static str,
    ) -> Self {
        let second_ballot = ballot(first_ballot.round + 1, 1);
        let others = [NodeId(2), NodeId(3)];
        let mut scenario = Self::new(3, [first_ballot, second_ballot], Ending::IncorrectCall(consequence));

        scenario.elect(first_ballot, value, &others);
        if is_value_chosen {
            for node in others {
                scenario.deliver("Accept", first_ballot, node);
                scenario.push_command(&format!("deliver {node} n1 Accepted"));
            }
        }
        scenario.push_command("deliver n1 n2 Learn\ncrash n2\nrestart n2\ncrash n3\nrestart n3");

        // If n1 has forgotten its last ballot, it uses the first ballot again. Otherwise it moves on to the second.
        scenario.elect(first_ballot, 'k', &others);
        for node in others {
            scenario.deliver("Prepare", second_ballot, node);
            scenario.push_command(&format!("deliver {node} n1 Promise {second_ballot}"));
        }
        for node in others {
            scenario.deliver("Accept", second_ballot, node);
        }
        scenario
    }

    /// Returns the options that the scenario's nodes need.
    pub(crate) fn options(&self) -> Options {
        Options { rounds: self.rounds.clone().leak(), ..self.options }
    }

    /// Creates an empty scenario that will use `ballots`.
    fn new(node_count: u8, ballots: impl IntoIterator<Item = Ballot>, ending: Ending) -> Self {
        let rounds: BTreeSet<u64> = ballots.into_iter().map(|ballot| ballot.round).collect();
        let rounds =
            if rounds.last() <= Some(&MAX_ROUND_WITHOUT_SKIPPING) { Vec::new() } else { Vec::from_iter(rounds) };
        Self {
            node_count,
            commands: String::new(),
            ending,
            rounds,
            options: Options::NONE,
            ballots_started: BTreeMap::new(),
        }
    }

    /// Has the owner of `ballot` start it with `value` and collect replies from `majority`. A proposer that already has
    /// a value is restarted first, because it would ignore a new one.
    fn elect(&mut self, ballot @ Ballot { round, node }: Ballot, value: char, majority: &[NodeId]) {
        // A proposer uses one round per ballot, so `ballot_count` ballots take it to `round`.
        let ballot_count = self.rounds.binary_search(&round).map_or(round, |position| position as u64 + 1);
        let previous_count = self.ballots_started.insert(node, ballot_count);
        if previous_count.is_some() {
            self.push_command(&format!("crash {node}\nrestart {node}"));
        }

        self.push_command(&format!("request {node} propose {value}"));
        for _ in previous_count.unwrap_or(0) + 1..ballot_count {
            self.push_command(&format!("fire {node} Retry"));
        }

        for acceptor in majority {
            self.deliver("Prepare", ballot, *acceptor);
            self.push_command(&format!("deliver {acceptor} {node} Promise {ballot}"));
        }
    }

    /// Delivers a message from the proposer of `ballot` to node `to`.
    fn deliver(&mut self, message_type: &str, ballot: Ballot, to: NodeId) {
        self.push_command(&format!("deliver {} {to} {message_type} {ballot}", ballot.node));
    }

    fn push_command(&mut self, command: &str) {
        self.commands.extend([command, "\n"]);
    }
}
