//! Lab 4: when a learner may report a value as chosen. This module defines the rule's type, its checks and its test
//! cases.

use std::collections::BTreeMap;

use paxos_process::NodeSet;

pub use crate::types::Vote;
pub use paxos_messages::Ballot;
pub use paxos_process::NodeId;

use crate::{
    diagnostics::{CaseResults, fault_if_any, format_node_set, format_vote, join_or},
    large_cases::{self, SeededRng},
    scenario::Scenario,
};

/// The rule that the student writes. Given the votes received and the number of nodes, it returns the chosen value, if
/// any.
pub type Count = fn(&[(NodeId, Vote)], usize) -> Option<char>;

/// Describes what is wrong with the value that `node` reported as `chosen`, or returns `None` if the report is correct.
/// Each of the `received_votes` comes with its sender.
pub(crate) fn find_fault(
    node: NodeId,
    received_votes: &[(NodeId, Vote)],
    node_count: usize,
    chosen: Option<char>,
) -> Option<String> {
    let mut voters_by_vote = BTreeMap::<&Vote, NodeSet>::new();
    for (from, vote) in received_votes {
        voters_by_vote.entry(vote).or_insert(NodeSet::EMPTY).insert(*from);
    }

    let best_supported_vote = |value: char| {
        voters_by_vote.iter().filter(|(vote, _)| vote.value == value).max_by_key(|(_, voters)| voters.len())
    };
    let mut majorities = voters_by_vote.iter().filter(|(_, voters)| 2 * voters.len() > node_count);

    match (chosen, majorities.next()) {
        (None, None) => None,
        (Some(value), Some((vote, _))) if vote.value == value || majorities.any(|(vote, _)| vote.value == value) => {
            None
        }
        (None, Some((Vote { ballot, value }, voters))) => {
            let reason = format!(
                "{} of {node_count} nodes ({}) had voted for it in {ballot}",
                voters.len(),
                format_node_set(*voters)
            );
            Some(format!("{node} did not report `{value}` as chosen, although {reason}"))
        }
        (Some(value), _) => {
            let reason =
                best_supported_vote(value).map_or("no vote for it had arrived".to_owned(), |(vote, voters)| {
                    let voter_count = voters.len();
                    let voter_names = format_node_set(*voters);
                    let message_count = received_votes.iter().filter(|(_, other)| other == *vote).count();
                    let note = if message_count > voter_count { ", and the same vote had arrived twice" } else { "" };
                    format!(
                        "it had votes from only {voter_count} of {node_count} nodes ({voter_names}) in {}{note}",
                        vote.ballot
                    )
                });
            Some(format!("{node} reported `{value}` as chosen, although {reason}"))
        }
    }
}

/// Tests the rule on short lists of messages in clusters of several sizes, and on some long random lists.
pub(crate) fn run_cases(count: Count, results: &mut CaseResults) {
    // Three of the ballots have the same value, and two of those also have the same round.
    let ballots = [(1, 1, 'a'), (2, 1, 'a'), (2, 2, 'a'), (9, 4, 'x')];
    let votes = ballots.map(|(round, node, value)| Vote { ballot: Ballot { round, node: NodeId(node) }, value });

    for node_count in [3, 4, 5, 7] {
        let messages: Vec<(NodeId, Vote)> =
            (1..=node_count).flat_map(|from| votes.iter().map(move |vote| (NodeId(from), vote.clone()))).collect();

        for indices in short_index_lists(messages.len(), node_count) {
            test_votes(count, indices.into_iter().map(|index| messages[index].clone()).collect(), node_count, results);
        }
    }

    for (length, mut rng) in SeededRng::for_lengths(80) {
        let node_count = 3 + rng.below(length.min(13)) as u8;
        // Some of the four fixed rounds collide if a rule keeps only 8, 16 or 32 bits of a round.
        let rounds =
            if rng.below(4) == 0 { vec![1, 257, 65_537, (1 << 32) + 1] } else { (1..=length as u64 / 6).collect() };

        // One ballot gets either a bare majority or one vote fewer. All the others get too few votes.
        let best_round = rng.pick(&rounds);
        let mut received_votes = Vec::new();
        for round in rounds {
            let voter_count = if round == best_round {
                node_count / 2 + rng.pick(&[0, 1])
            } else {
                rng.below(usize::from(node_count / 2 + 1)) as u8
            };

            let first_voter = rng.below(node_count.into()) as u8;
            let vote = Vote { ballot: large_cases::ballot(round, 1), value: 'a' };
            for from in (first_voter..first_voter + voter_count).map(|index| NodeId(1 + index % node_count)) {
                let copies = rng.pick(&[1, 1, 2, 4]);
                received_votes.extend(vec![(from, vote.clone()); copies]);
            }
        }

        test_votes(count, received_votes, node_count, results);
    }
}

/// Returns lists of up to four indices into the possible messages, which are grouped by sender in fours. An index can
/// repeat, because the same message can arrive twice.
fn short_index_lists(message_count: usize, node_count: u8) -> Vec<Vec<usize>> {
    let mut index_lists = vec![Vec::new()];

    for first in 0..message_count {
        for second in first..message_count {
            index_lists.push(vec![first, second]);
            for third in second..message_count.min(second + 9) {
                index_lists.push(vec![first, second, third]);
                // With three nodes, four messages could choose two values. No run reaches such a state, and two
                // correct rules can disagree about it.
                if node_count > 3 {
                    let same_vote_from_next_node = (third + 4) % message_count;
                    index_lists.push(vec![first, second, third, same_vote_from_next_node]);
                }
            }
        }
        index_lists.push(vec![first]);
    }
    index_lists
}

/// Tests the rule on one list of received votes.
fn test_votes(count: Count, mut received_votes: Vec<(NodeId, Vote)>, node_count: u8, results: &mut CaseResults) {
    received_votes.sort();
    let build_scenarios =
        |chosen: &Option<char>| Vec::from_iter(Scenario::for_learner(&received_votes, node_count, chosen.is_some()));

    let cluster_size = usize::from(node_count);
    let format_votes =
        || join_or(received_votes.iter().map(|(from, vote)| format!("{from} for {}", format_vote(vote))), ", ", "none");
    let describe = || format!("the cluster has {cluster_size} nodes and the votes received are: {}", format_votes());
    let find_faults =
        |chosen: &Option<char>| fault_if_any(find_fault(NodeId(1), &received_votes, cluster_size, *chosen));
    results.run_case(describe, || count(&received_votes, cluster_size), find_faults, build_scenarios);
}
