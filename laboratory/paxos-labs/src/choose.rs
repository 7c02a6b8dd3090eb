//! Lab 3: which value a proposer may propose. This module defines the rule's type, its checks and its test cases.

use paxos_process::NodeId;

pub use crate::types::Vote;
pub use paxos_messages::Ballot;

use crate::{
    diagnostics::{CaseResults, fault_if_any, format_vote, join_or},
    large_cases::{self, SeededRng},
    scenario::Scenario,
};

/// The rule that the student writes. Given the reported votes and the proposer's own value, it returns the value to
/// propose.
pub type Choose = fn(&[Vote], char) -> char;

/// The correct rule. If several reported votes have the highest ballot, the first one wins, as it does in
/// `paxos-mutants`. Their values can differ only if another rule has a bug.
pub(crate) fn highest_ballot_value(reports: &[Vote], own_value: char) -> char {
    reports.iter().rev().max_by_key(|vote| vote.ballot).map_or(own_value, |vote| vote.value)
}

/// Describes what is wrong with the value that `node` proposed in `ballot`, or returns `None` if the value is correct.
/// `reports` holds the votes that a quorum has reported.
pub(crate) fn find_fault(
    node: NodeId,
    ballot: Ballot,
    reports: &[Vote],
    own_value: char,
    proposed: char,
) -> Option<String> {
    let Some(Vote { ballot: highest_ballot, value }) = reports.iter().max_by_key(|vote| vote.ballot) else {
        let reason = "although no vote was reported and its client had asked for";
        return (proposed != own_value)
            .then(|| format!("{node} proposed `{proposed}` in {ballot}, {reason} `{own_value}`"));
    };

    // If a node has reused a ballot, two votes can have the highest ballot. Either value is then correct.
    if reports.iter().any(|vote| vote.ballot == *highest_ballot && vote.value == proposed) {
        return None;
    }

    let has_one_ballot = reports.iter().all(|vote| vote.ballot == *highest_ballot);
    let reason = if has_one_ballot { "a promise had reported a vote" } else { "the highest-ballot vote reported was" };
    Some(format!("{node} proposed `{proposed}` in {ballot}, although {reason} for `{value}` in {highest_ballot}"))
}

/// Tests the rule on every short list of votes, and on some long random lists.
pub(crate) fn run_cases(choose: Choose, results: &mut CaseResults) {
    let ballots = [(1, 1), (1, 2), (2, 1), (5, 3)].map(|(round, node)| Ballot { round, node: NodeId(node) });

    // A ballot has only one value, so each assignment of values to ballots is a separate history. An assignment is
    // encoded as one base-3 digit per ballot.
    for assignment in 0..3_usize.pow(ballots.len() as u32) {
        let value_at = |index: usize| ['a', 'b', 'x'][assignment / 3_usize.pow(index as u32) % 3];
        let vote_at = |index: usize| Vote { ballot: ballots[index], value: value_at(index) };
        for indices in short_index_lists(ballots.len()) {
            let reports: Vec<Vote> = indices.iter().map(|index| vote_at(*index)).collect();
            test_reports(choose, &reports, results);
        }
    }

    let all_ballots = [&ballots[..3], &large_cases::BALLOTS].concat();
    for (length, mut rng) in SeededRng::for_lengths(60) {
        let values: Vec<char> = all_ballots.iter().map(|_| rng.pick(&['a', 'b', 'x', 'y'])).collect();

        // Exactly one vote has the highest ballot, and it can be anywhere in the list.
        let highest_index = 1 + rng.below(all_ballots.len() - 1);
        let mut indices: Vec<usize> = (0..=rng.below(length.min(20))).map(|_| rng.below(highest_index)).collect();
        indices.insert(rng.below(indices.len() + 1), highest_index);

        let reports: Vec<Vote> =
            indices.iter().map(|index| Vote { ballot: all_ballots[*index], value: values[*index] }).collect();
        test_reports(choose, &reports, results);
    }
}

/// Tests the rule on one list of reported votes.
fn test_reports(choose: Choose, reports: &[Vote], results: &mut CaseResults) {
    let highest_round = reports.iter().map(|vote| vote.ballot.round).fold(5, u64::max);
    let ballot = large_cases::ballot(highest_round + 1, 1);

    // The proposer's own value may be among the reported ones (`a`) or not (`c`).
    for own_value in ['a', 'c'] {
        let format_reports = || join_or(reports.iter().map(format_vote), ", ", "none");
        let describe =
            || format!("the proposer's own value is `{own_value}` and the reported votes are: {}", format_reports());
        let find_faults = |proposed: &char| fault_if_any(find_fault(NodeId(1), ballot, reports, own_value, *proposed));
        let build_scenarios = |_: &char| Vec::from_iter(Scenario::for_proposer(reports, own_value));
        results.run_case(describe, || choose(reports, own_value), find_faults, build_scenarios);
    }
}

/// Returns every list of at most three indices below `limit`, shortest first.
fn short_index_lists(limit: usize) -> Vec<Vec<usize>> {
    let mut all_lists = vec![Vec::new()];
    let mut longest_lists: Vec<Vec<usize>> = vec![Vec::new()];

    for _ in 0..3 {
        let extensions = |list: &Vec<usize>| (0..limit).map(|index| [&list[..], &[index]].concat()).collect::<Vec<_>>();
        longest_lists = longest_lists.iter().flat_map(extensions).collect();
        all_lists.extend_from_slice(&longest_lists);
    }
    all_lists
}
