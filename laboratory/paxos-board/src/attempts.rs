//! What the proposers of one decision know. The hints give these facts as reasons.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{Ballot, Fact};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::words::list;

/// The requests to propose a value, and what became of them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Attempts {
    /// The last request.
    pub(crate) asked: Option<Asked>,
    /// The last proposal.
    pub(crate) proposed: Option<Proposed>,
    /// The ballots in which a node has refused to vote, as text.
    pub(crate) refused: BTreeSet<String>,
    /// The value that a node must propose, and its current ballot. A crash ends both.
    wanted: BTreeMap<NodeId, String>,
    opened: BTreeMap<NodeId, Ballot>,
    /// The nodes whose promises, and whose votes, have reached the proposer of a ballot.
    answers: BTreeMap<Ballot, [NodeSet; 2]>,
    /// The votes that promises have reported.
    reports: Vec<Report>,
}

/// A request to propose a value.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    pub(crate) node: NodeId,
    pub(crate) value: String,
    /// Whether the node had already learned a value.
    pub(crate) is_late: bool,
    /// The value of an earlier request that the node has not finished.
    pub(crate) busy_with: Option<String>,
    /// The position of the command.
    pub(crate) at: usize,
}

/// A promise in `ballot` reports that `voter` has voted for `value` in the ballot `voted`.
#[derive(Clone, Debug)]
struct Report {
    ballot: Ballot,
    voter: NodeId,
    voted: Ballot,
    value: String,
}

/// A proposal, and the reason for its value.
#[derive(Clone, Debug)]
pub(crate) struct Proposed {
    pub(crate) node: NodeId,
    pub(crate) ballot: Ballot,
    pub(crate) value: String,
    /// The highest ballot with a vote that the promises have reported, and its voters. In Basic Paxos, the proposer
    /// must propose the value of this vote. `None` if they have reported no vote.
    pub(crate) vote: Option<(NodeSet, Ballot)>,
    /// What the promises show about this value.
    pub(crate) shows: Shows,
    /// Whether the value was already chosen. The proposer often cannot know this.
    pub(crate) was_chosen: bool,
    /// The position of the command.
    pub(crate) at: usize,
}

/// What the promises show about the value that they report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shows {
    /// It is chosen.
    Chosen,
    /// It is chosen if these nodes have voted for it. They are not among those that have promised.
    Perhaps(NodeSet),
    /// Too few nodes can have voted for it.
    NotChosen,
}

impl Attempts {
    /// The application of `node` has asked it to propose `value`. With `is_late`, the node had already learned a value.
    pub(crate) fn asked(&mut self, node: NodeId, value: String, is_late: bool, at: usize) {
        let busy_with = self.wanted.get(&node).cloned();
        if !is_late {
            self.wanted.entry(node).or_insert_with(|| value.clone());
        }
        self.asked = Some(Asked { node, value, is_late, busy_with, at });
    }

    /// A message with this fact has reached the proposer `to`.
    pub(crate) fn answered<V>(&mut self, from: NodeId, to: NodeId, fact: &Fact<V>) {
        let (ballot, phase) = match fact {
            Fact::Promised { ballot, .. } => (*ballot, 0),
            Fact::Voted { vote, .. } => (vote.ballot, 1),
            _ => return,
        };
        if ballot.node == to {
            self.answers.entry(ballot).or_insert([NodeSet::EMPTY; 2])[phase].insert(from);
        }
    }

    pub(crate) fn opens(&mut self, node: NodeId, ballot: Ballot) {
        self.opened.insert(node, ballot);
    }

    /// A promise in `ballot` reports this vote.
    pub(crate) fn reports(&mut self, ballot: Ballot, voter: NodeId, voted: Ballot, value: String) {
        self.reports.push(Report { ballot, voter, voted, value });
    }

    /// `node` proposes `value`, after the promises of `quorum`.
    pub(crate) fn proposes(&mut self, made: Proposed, quorum: NodeSet, quorums: &Quorums) {
        let reports = self.reports.iter().filter(|it| it.ballot == made.ballot && quorum.contains(it.voter));
        let highest = reports.clone().map(|report| report.voted).max();
        let voters = |is_meant: &dyn Fn(&Report) -> bool| -> NodeSet {
            reports.clone().filter(|report| is_meant(report)).map(|report| report.voter).collect()
        };
        let vote = highest.map(|highest| (voters(&|report| report.voted == highest), highest));
        let others = quorums.members().difference(quorum);
        let shows = if vote.is_some_and(|(voters, _)| quorums.is_phase2(voters)) {
            Shows::Chosen
        } else if quorums.is_phase2(voters(&|report| report.value == made.value).union(others)) {
            Shows::Perhaps(others)
        } else {
            Shows::NotChosen
        };
        self.proposed = Some(Proposed { vote, shows, ..made });
    }

    /// The node has learned the result, or has crashed.
    pub(crate) fn ended(&mut self, node: NodeId) {
        self.wanted.remove(&node);
        self.opened.remove(&node);
    }

    /// What the proposer `node` still needs in its ballot, such as `one more promise`. `None` if it waits for nothing.
    pub(crate) fn lacks(&self, node: NodeId, quorums: &Quorums) -> Option<String> {
        let ballot = self.opened.get(&node)?;
        let [promises, votes] = self.answers.get(ballot).copied().unwrap_or([NodeSet::EMPTY; 2]);
        let (have, what) = if quorums.is_phase1(promises) { (votes, "vote") } else { (promises, "promise") };
        let is_enough = |nodes| if what == "vote" { quorums.is_phase2(nodes) } else { quorums.is_phase1(nodes) };
        let others: Vec<NodeId> = quorums.members().difference(have).iter().collect();
        let count = (1..=others.len())
            .find(|count| is_enough(others[..*count].iter().copied().chain(have.iter()).collect()))?;
        Some(if count == 1 { format!("one more {what}") } else { format!("{count} more {what}s") })
    }
}

impl Proposed {
    /// Why the proposer proposes this value.
    pub(crate) fn reason(&self) -> String {
        let Self { node, ballot, value, .. } = self;
        let Some(voted) = self.voted("has", "have") else {
            return format!(
                "{node} has enough promises, and none of them reports a vote, so it is free to propose its own value. \
                 It asks all nodes to vote for {value} in {ballot}."
            );
        };
        let why = match self.shows {
            Shows::Chosen => "Those votes form a quorum, so the value is already chosen.".to_owned(),
            Shows::Perhaps(others) if others.is_empty() => "That value may already have been chosen.".to_owned(),
            Shows::Perhaps(others) => {
                format!("That value may already have been chosen, since {node} can't tell how {} voted.", list(others))
            }
            Shows::NotChosen => NOT_CHOSEN.to_owned(),
        };
        format!("{voted}, so {node} must propose {value} in {ballot}. {why}")
    }

    /// Why the proposer has not proposed the value that a client wanted. `None` if no promise has reported a vote.
    pub(crate) fn result(&self, wanted: &str) -> Option<String> {
        let (Self { node, value, .. }, voted) = (self, self.voted("had", "had")?);
        let why = match (self.was_chosen, self.shows) {
            (true, _) => "That value was already chosen, and a chosen value never changes.".to_owned(),
            (false, Shows::NotChosen) => NOT_CHOSEN.to_owned(),
            (false, _) => format!("That value had not been chosen yet, but {node} couldn't know that."),
        };
        Some(format!("You asked {node} to propose {wanted}, but {voted}, so {node} had to propose {value}. {why}"))
    }

    /// Names the nodes that have voted for the value before, as the beginning of a sentence.
    fn voted(&self, one: &str, several: &str) -> Option<String> {
        let (voters, ballot) = self.vote?;
        let verb = if voters.len() == 1 { one } else { several };
        Some(format!("{} {verb} already voted for {} in {ballot}", list(voters), self.value))
    }
}

/// Why a proposer takes a reported value that cannot be chosen yet.
const NOT_CHOSEN: &str =
    "That value can't have enough votes to be chosen yet, but the rule applies however few votes there are.";
