//! Computes how many more voter failures a cluster can tolerate.

use alloc::vec::Vec;

use paxos_members::Configuration;
use paxos_process::NodeSet;
use paxos_quorums::{Quorums, Rule};

/// Returns the cluster's remaining fault tolerance: how many of the nodes in `can_vote` can fail, in the worst case,
/// while the rest can still elect a leader and choose values.
///
/// Returns `None` if the nodes in `can_vote` already can't do so. During a membership change, a quorum of the old
/// voters is needed too.
#[must_use]
pub fn tolerated(configuration: &Configuration, can_vote: NodeSet) -> Option<usize> {
    let all_quorums = configuration.old.iter().chain([&configuration.members.quorums]);
    let fatal_failures = all_quorums.map(|quorums| min_fatal_failures(quorums, can_vote)).min()?;
    fatal_failures.checked_sub(1)
}

/// The smallest number of failures that can leave the nodes in `can_vote` without a quorum for phase 1 (elections) or
/// phase 2 (choosing values).
fn min_fatal_failures(quorums: &Quorums, can_vote: NodeSet) -> usize {
    let voters = quorums.members().intersection(can_vote);
    let loses_quorum = |failed: &NodeSet| {
        let running = voters.difference(*failed);
        !(quorums.is_phase1(running) && quorums.is_phase2(running))
    };

    let min_failures = match quorums.rule() {
        Rule::Grid(columns) => {
            // One failure in each complete row, or in each complete column, is enough.
            let width = usize::from(columns);
            let cell_can_vote: Vec<_> = quorums.members().iter().map(|node| voters.contains(node)).collect();
            let full_rows = cell_can_vote.chunks(width).filter(|row| !row.contains(&false));
            let full_columns = (0..width).filter(|column| cell_can_vote.chunks(width).all(|row| row[*column]));
            Some(full_rows.count().min(full_columns.count()))
        }
        // Weights differ between nodes, so try every set of failures.
        Rule::Weighted(..) => voters.subsets().filter(loses_quorum).map(NodeSet::len).min(),
        // Under the other rules, only the number of failures matters.
        _ => (0..=voters.len()).find(|count| loses_quorum(&voters.iter().take(*count).collect())),
    };
    min_failures.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tolerance_assumes_the_worst_combination_of_failures() {
        for (rule, voter_count, expected) in [
            ("majority", 1, 0),
            ("majority", 4, 1),
            ("majority", 5, 2),
            ("flexible:4,2", 5, 1),
            ("grid:3", 6, 1),
            ("weighted:3,3:1,1,3", 3, 0),
        ] {
            let quorums = rule.parse::<Rule>().unwrap().of(NodeSet::first(voter_count)).unwrap();
            let configuration = Configuration::first(quorums, 1);
            assert_eq!(tolerated(&configuration, configuration.nodes()), Some(expected), "{rule} of {voter_count}");

            // Compare the result with a brute-force search, for every set of nodes that can vote.
            for can_vote in configuration.nodes().subsets() {
                let non_quorums =
                    can_vote.subsets().filter(|nodes| !(quorums.is_phase1(*nodes) && quorums.is_phase2(*nodes)));
                let fatal_failures = can_vote.len() - non_quorums.map(NodeSet::len).max().unwrap();
                assert_eq!(
                    tolerated(&configuration, can_vote),
                    fatal_failures.checked_sub(1),
                    "{rule} with {can_vote}"
                );
            }
        }
    }
}
