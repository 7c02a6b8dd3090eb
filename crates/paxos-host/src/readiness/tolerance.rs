//! How many more voters may fail.

use alloc::vec::Vec;

use paxos_members::Configuration;
use paxos_process::NodeSet;
use paxos_quorums::{Quorums, Rule};

/// How many of the nodes that `can_vote` may fail, whichever they are, so that the others can still elect a leader and
/// choose values. `None` if they cannot do so now. During a change, the old voters are needed too.
#[must_use]
pub fn tolerated(now: &Configuration, can_vote: NodeSet) -> Option<usize> {
    now.old.iter().chain([&now.members.quorums]).map(|quorums| fatal(quorums, can_vote)).min()?.checked_sub(1)
}

/// The smallest number of failures that can cost a quorum.
fn fatal(quorums: &Quorums, can_vote: NodeSet) -> usize {
    let voters = quorums.members().intersection(can_vote);
    let stops = |failed: &NodeSet| {
        let running = voters.difference(*failed);
        !(quorums.is_phase1(running) && quorums.is_phase2(running))
    };
    let fewest = match quorums.rule() {
        Rule::Grid(columns) => {
            let (width, cells) = (usize::from(columns), quorums.members().iter().map(|node| voters.contains(node)));
            let cells: Vec<_> = cells.collect();
            let full_rows = cells.chunks(width).filter(|row| !row.contains(&false));
            let full_columns = (0..width).filter(|column| cells.chunks(width).all(|row| row[*column]));
            Some(full_rows.count().min(full_columns.count()))
        }
        Rule::Weighted(..) => voters.subsets().filter(stops).map(NodeSet::len).min(),
        _ => (0..=voters.len()).find(|count| stops(&voters.iter().take(*count).collect())),
    };
    fewest.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_failures_count() {
        for (rule, voters, expected) in [
            ("majority", 1, 0),
            ("majority", 4, 1),
            ("majority", 5, 2),
            ("flexible:4,2", 5, 1),
            ("grid:3", 6, 1),
            ("weighted:3,3:1,1,3", 3, 0),
        ] {
            let quorums = rule.parse::<Rule>().unwrap().of(NodeSet::first(voters)).unwrap();
            let now = Configuration::first(quorums, 1);
            assert_eq!(tolerated(&now, now.nodes()), Some(expected), "{rule} of {voters}");
            for able in now.nodes().subsets() {
                let too_few = able.subsets().filter(|rest| !(quorums.is_phase1(*rest) && quorums.is_phase2(*rest)));
                let fatal = able.len() - too_few.map(NodeSet::len).max().unwrap();
                assert_eq!(tolerated(&now, able), fatal.checked_sub(1), "{rule} with {able}");
            }
        }
    }
}
