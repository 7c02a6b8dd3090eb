//! Makes a run from a failed case of the labs 1 to 5. Such a run can have more nodes and ballots than a search reaches.

mod acceptor;

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::Ballot;
use paxos_process::NodeId;

pub(crate) use self::acceptor::of_acceptor;
use crate::{far::ballot, site::Options, types::Vote};

/// A run that leads to a case.
pub(crate) struct Story {
    /// The size of its cluster.
    pub(crate) nodes: u8,
    /// Its commands. With a wrong rule, some of them can be impossible.
    pub(crate) commands: String,
    pub(crate) end: End,
    /// The rounds of each proposer, in order. Empty if it skips none.
    rounds: Vec<u64>,
    /// The options, without the rounds.
    options: Options,
    /// The number of ballots that each proposer has opened.
    opened: BTreeMap<NodeId, u64>,
}

/// What a run shows if it violates no invariant.
#[derive(Clone, Copy)]
pub(crate) enum End {
    /// Nothing.
    Violation,
    /// This consequence, if no node has learned a value.
    Stall(&'static str),
    /// Only the wrong call, which has this consequence.
    Call(&'static str),
}

/// A proposer needs one step for each round. If a run has a higher round than this, its proposers skip the unused ones.
const ROUNDS: u64 = 12;

impl Story {
    /// The highest of `reports` is chosen. Then a proposer gets these reports, and a majority votes for its value.
    pub(crate) fn of_proposer(reports: &[Vote], own: char) -> Option<Self> {
        let (votes, highest) = (reports.iter().collect::<BTreeSet<_>>(), reports.iter().max_by_key(|it| it.ballot)?);
        let quorum = votes.iter().map(|vote| vote.ballot.node.0 / 2 + 1).fold(reports.len().max(2) as u8, u8::max);
        let end = End::Call("The reported value is already chosen, so every later ballot must propose it.");
        let last = ballot(highest.ballot.round + 1, 1);
        let mut story = Self::new(2 * quorum - 1, votes.iter().map(|vote| vote.ballot).chain([last]), end);
        let reporters = || (1..).map(NodeId).zip(reports);
        // These nodes vote last, so they leave each earlier proposer free to propose its own value.
        let (witness, _) = reporters().find(|(_, vote)| *vote == highest)?;
        let majority: Vec<NodeId> = (quorum + 1..2 * quorum).map(NodeId).chain([witness]).collect();
        for vote in votes {
            story.elect(vote.ballot, vote.value, &majority);
            let voters = reporters().filter(|(_, reported)| *reported == vote);
            voters.for_each(|(node, _)| story.send("Accept", vote.ballot, node));
        }
        majority.iter().for_each(|node| story.send("Accept", highest.ballot, *node));
        let first: Vec<NodeId> = (1..=quorum).map(NodeId).collect();
        story.elect(last, own, &first);
        for node in first {
            story.send("Accept", last, node);
        }
        Some(story)
    }

    /// These votes arrive at a learner, and no others are cast.
    pub(crate) fn of_learner(arrived: &[(NodeId, Vote)], nodes: u8, reports: bool) -> Option<Self> {
        let votes: BTreeSet<&Vote> = arrived.iter().map(|(_, vote)| vote).collect();
        let learner = votes.first()?.ballot.node;
        if votes.iter().any(|vote| nodes < vote.ballot.node.0) {
            return None;
        }
        let end = if reports {
            End::Call("A client will rely on this report, although these votes don't prove that the value is chosen.")
        } else {
            End::Stall("The value is chosen, but its client has to wait for more votes or a new ballot to find out.")
        };
        let mut story = Self::new(nodes, votes.iter().map(|vote| vote.ballot), end);
        // Usually, a vote goes only to the proposer of its ballot.
        story.options.broadcasts = votes.iter().any(|vote| vote.ballot.node != learner);
        for vote in votes {
            story.elect(vote.ballot, vote.value, &(1..=nodes / 2 + 1).map(NodeId).collect::<Vec<_>>());
            let voters = arrived.iter().filter(|(_, cast)| cast == vote);
            voters.for_each(|(node, _)| story.send("Accept", vote.ballot, *node));
        }
        for (position, message @ (from, vote)) in arrived.iter().enumerate() {
            let verb = if arrived[position + 1..].contains(message) { "duplicate" } else { "deliver" };
            story.add(&format!("{verb} {from} {learner} Accepted {}", vote.ballot));
        }
        Some(story)
    }

    /// n1 is elected in `first`. If `chooses`, its value is chosen and learned. Then all nodes restart, and n1 gets
    /// another value.
    pub(crate) fn of_node(first: Ballot, value: char, chooses: bool, consequence: &'static str) -> Self {
        let (second, others) = (ballot(first.round + 1, 1), [NodeId(2), NodeId(3)]);
        let mut story = Self::new(3, [first, second], End::Call(consequence));
        story.elect(first, value, &others);
        for node in others.into_iter().filter(|_| chooses) {
            story.send("Accept", first, node);
            story.add(&format!("deliver {node} n1 Accepted"));
        }
        story.add("deliver n1 n2 Learn\ncrash n2\nrestart n2\ncrash n3\nrestart n3");
        // A node that has forgotten its last ballot opens it again.
        story.elect(first, 'k', &others);
        for node in others {
            story.send("Prepare", second, node);
            story.add(&format!("deliver {node} n1 Promise {second}"));
        }
        for node in others {
            story.send("Accept", second, node);
        }
        story
    }

    pub(crate) fn options(&self) -> Options {
        Options { rounds: self.rounds.clone().leak(), ..self.options }
    }

    /// A run without commands, which will open these ballots.
    fn new(nodes: u8, ballots: impl IntoIterator<Item = Ballot>, end: End) -> Self {
        let rounds: BTreeSet<u64> = ballots.into_iter().map(|ballot| ballot.round).collect();
        let rounds = if rounds.last() <= Some(&ROUNDS) { Vec::new() } else { Vec::from_iter(rounds) };
        Self { nodes, commands: String::new(), end, rounds, options: Options::NONE, opened: BTreeMap::new() }
    }

    /// Opens a ballot, which these nodes promise. A proposer takes another value only after a restart.
    fn elect(&mut self, ballot @ Ballot { round, node }: Ballot, value: char, majority: &[NodeId]) {
        let number = self.rounds.binary_search(&round).map_or(round, |position| position as u64 + 1);
        let last = self.opened.insert(node, number);
        if last.is_some() {
            self.add(&format!("crash {node}\nrestart {node}"));
        }
        self.add(&format!("request {node} propose {value}"));
        (last.unwrap_or(0) + 1..number).for_each(|_| self.add(&format!("fire {node} Retry")));
        for acceptor in majority {
            self.send("Prepare", ballot, *acceptor);
            self.add(&format!("deliver {acceptor} {node} Promise {ballot}"));
        }
    }

    fn send(&mut self, message: &str, ballot: Ballot, to: NodeId) {
        self.add(&format!("deliver {} {to} {message} {ballot}", ballot.node));
    }

    fn add(&mut self, command: &str) {
        self.commands.extend([command, "\n"]);
    }
}
