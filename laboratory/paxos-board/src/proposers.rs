//! Tracks what each proposer knows in a single-decree protocol. The hints use this to explain why a proposer picks a
//! particular value, and what it is still waiting for.

use std::collections::BTreeMap;

use paxos_messages::{Ballot, Fact};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::phrases::list_nodes;

/// The proposers' requests and ballots, and the replies that they have received.
#[derive(Clone, Debug, Default)]
pub(crate) struct Proposers {
    pub(crate) last_request: Option<ProposeRequest>,
    pub(crate) last_proposal: Option<ExplainedProposal>,
    /// The value that each node has been asked to propose, until it learns the result or crashes.
    requested_values: BTreeMap<NodeId, String>,
    /// Each node's current ballot, until it learns the result or crashes.
    current_ballots: BTreeMap<NodeId, Ballot>,
    replies: BTreeMap<Ballot, Replies>,
    /// The earlier votes that acceptors have reported in their promises.
    reported_votes: Vec<ReportedVote>,
}

/// An application's request that a node propose a value.
#[derive(Clone, Debug)]
pub(crate) struct ProposeRequest {
    pub(crate) node: NodeId,
    pub(crate) value: String,
    /// Whether the node had already learned a value when the request arrived.
    pub(crate) had_learned: bool,
    /// The value of an earlier request that the node was still working on.
    pub(crate) unfinished_value: Option<String>,
    /// The script position of the request.
    pub(crate) position: usize,
}

/// The nodes whose promises and votes in a ballot have reached its proposer.
#[derive(Clone, Copy, Debug, Default)]
struct Replies {
    promises: NodeSet,
    votes: NodeSet,
}

/// An earlier vote that `voter` reported when it promised `promised_ballot`.
#[derive(Clone, Debug)]
struct ReportedVote {
    promised_ballot: Ballot,
    voter: NodeId,
    vote_ballot: Ballot,
    value: String,
}

/// A proposal, together with the facts that explain its value.
#[derive(Clone, Debug)]
pub(crate) struct ExplainedProposal {
    pub(crate) node: NodeId,
    pub(crate) ballot: Ballot,
    pub(crate) value: String,
    /// The voters and ballot of the highest vote that the promises reported, or `None` if they reported no votes. In
    /// Basic Paxos, the proposer must propose this vote's value.
    pub(crate) highest_vote: Option<(NodeSet, Ballot)>,
    /// What the proposer can infer about this value from the promises.
    pub(crate) inference: Inference,
    /// Whether the value had in fact already been chosen. The proposer often can't know this.
    pub(crate) was_chosen: bool,
    /// The script position of the proposal.
    pub(crate) position: usize,
}

/// What a quorum of promises reveals about the value that they report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Inference {
    /// The value is chosen.
    Chosen,
    /// The value may be chosen, depending on how these nodes voted. They aren't among the nodes that promised.
    MaybeChosen(NodeSet),
    /// Too few nodes can have voted for the value.
    NotChosen,
}

impl Proposers {
    /// Records that `node` was asked to propose `value`. `had_learned` is whether it had already learned a value.
    pub(crate) fn on_request(&mut self, node: NodeId, value: String, had_learned: bool, position: usize) {
        let unfinished_value = self.requested_values.get(&node).cloned();
        if !had_learned {
            self.requested_values.entry(node).or_insert_with(|| value.clone());
        }
        self.last_request = Some(ProposeRequest { node, value, had_learned, unfinished_value, position });
    }

    /// Records a delivered message if its `fact` is a promise or a vote in a ballot that belongs to the receiver.
    pub(crate) fn on_reply<V>(&mut self, from: NodeId, to: NodeId, fact: &Fact<V>) {
        match fact {
            Fact::Promised { ballot, .. } if ballot.node == to => {
                self.replies.entry(*ballot).or_default().promises.insert(from);
            }
            Fact::Voted { vote, .. } if vote.ballot.node == to => {
                self.replies.entry(vote.ballot).or_default().votes.insert(from);
            }
            _ => {}
        }
    }

    pub(crate) fn on_ballot_opened(&mut self, node: NodeId, ballot: Ballot) {
        self.current_ballots.insert(node, ballot);
    }

    pub(crate) fn on_vote_reported(
        &mut self,
        promised_ballot: Ballot,
        voter: NodeId,
        vote_ballot: Ballot,
        value: String,
    ) {
        self.reported_votes.push(ReportedVote { promised_ballot, voter, vote_ballot, value });
    }

    /// Records `proposal`, and fills in its `highest_vote` and `inference` from the promises of `quorum`.
    pub(crate) fn on_proposal(&mut self, proposal: ExplainedProposal, quorum: NodeSet, quorums: &Quorums) {
        let reports = self
            .reported_votes
            .iter()
            .filter(|report| report.promised_ballot == proposal.ballot && quorum.contains(report.voter));

        let highest_ballot = reports.clone().map(|report| report.vote_ballot).max();
        let voters_where = |predicate: &dyn Fn(&ReportedVote) -> bool| -> NodeSet {
            reports.clone().filter(|report| predicate(report)).map(|report| report.voter).collect()
        };
        let highest_vote = highest_ballot.map(|ballot| (voters_where(&|report| report.vote_ballot == ballot), ballot));

        // Any node that didn't promise may have voted for the value too.
        let non_promisers = quorums.members().difference(quorum);
        let possible_voters = voters_where(&|report| report.value == proposal.value).union(non_promisers);
        let inference = if highest_vote.is_some_and(|(voters, _)| quorums.is_phase2(voters)) {
            Inference::Chosen
        } else if quorums.is_phase2(possible_voters) {
            Inference::MaybeChosen(non_promisers)
        } else {
            Inference::NotChosen
        };

        self.last_proposal = Some(ExplainedProposal { highest_vote, inference, ..proposal });
    }

    /// Forgets the request and ballot of `node`, which has learned the result or crashed.
    pub(crate) fn on_stopped(&mut self, node: NodeId) {
        self.requested_values.remove(&node);
        self.current_ballots.remove(&node);
    }

    /// Describes what `node` still needs in its current ballot, such as `one more promise`. Returns `None` if it isn't
    /// waiting for anything.
    pub(crate) fn describe_missing_replies(&self, node: NodeId, quorums: &Quorums) -> Option<String> {
        let ballot = self.current_ballots.get(&node)?;
        let Replies { promises, votes } = self.replies.get(ballot).copied().unwrap_or_default();
        let is_in_phase2 = quorums.is_phase1(promises);
        let (repliers, noun) = if is_in_phase2 { (votes, "vote") } else { (promises, "promise") };
        let is_quorum = |nodes| if is_in_phase2 { quorums.is_phase2(nodes) } else { quorums.is_phase1(nodes) };

        // Add the nodes that haven't replied, one at a time, until there is a quorum.
        let silent_nodes: Vec<NodeId> = quorums.members().difference(repliers).iter().collect();
        let count = (1..=silent_nodes.len())
            .find(|count| is_quorum(silent_nodes[..*count].iter().copied().chain(repliers.iter()).collect()))?;
        Some(if count == 1 { format!("one more {noun}") } else { format!("{count} more {noun}s") })
    }
}

impl ExplainedProposal {
    /// Explains why the proposer is proposing this value.
    pub(crate) fn explain_value(&self) -> String {
        let Self { node, ballot, value, .. } = self;
        let Some(prior_votes) = self.describe_prior_votes("has", "have") else {
            return format!(
                "{node} has enough promises, and none of them reports a vote, so it is free to propose its own value. \
                 It asks all nodes to vote for {value} in {ballot}."
            );
        };

        let reason = match self.inference {
            Inference::Chosen => "Those votes form a quorum, so the value is already chosen.".to_owned(),
            Inference::MaybeChosen(non_promisers) if non_promisers.is_empty() => {
                "That value may already have been chosen.".to_owned()
            }
            Inference::MaybeChosen(non_promisers) => {
                format!(
                    "That value may already have been chosen, since {node} can't tell how {} voted.",
                    list_nodes(non_promisers)
                )
            }
            Inference::NotChosen => NOT_CHOSEN_MESSAGE.to_owned(),
        };
        format!("{prior_votes}, so {node} must propose {value} in {ballot}. {reason}")
    }

    /// Explains why the proposer didn't propose the `requested` value. Returns `None` if no promise reported a vote.
    pub(crate) fn explain_replacement(&self, requested: &str) -> Option<String> {
        let Self { node, value, .. } = self;
        let prior_votes = self.describe_prior_votes("had", "had")?;

        let reason = if self.was_chosen {
            "That value was already chosen, and a chosen value never changes.".to_owned()
        } else if self.inference == Inference::NotChosen {
            NOT_CHOSEN_MESSAGE.to_owned()
        } else {
            format!("That value had not been chosen yet, but {node} couldn't know that.")
        };
        Some(format!(
            "You asked {node} to propose {requested}, but {prior_votes}, so {node} had to propose {value}. {reason}"
        ))
    }

    /// Returns a clause such as `n1 and n2 have already voted for blue in b1.1`, or `None` if no promise reported a
    /// vote.
    fn describe_prior_votes(&self, singular_verb: &str, plural_verb: &str) -> Option<String> {
        let (voters, ballot) = self.highest_vote?;
        let verb = if voters.len() == 1 { singular_verb } else { plural_verb };
        Some(format!("{} {verb} already voted for {} in {ballot}", list_nodes(voters), self.value))
    }
}

/// Explains why a proposer adopts a reported value even though it can't have been chosen yet.
const NOT_CHOSEN_MESSAGE: &str =
    "That value can't have enough votes to be chosen yet, but the rule applies however few votes there are.";
