//! Lab 3: the value that a proposer may propose.

use std::iter::successors;

use paxos_process::NodeId;

pub use crate::types::Vote;
pub use paxos_messages::Ballot;

use crate::{
    far::{self, Draw},
    notes::{Cases, listed, named, only},
    story::Story,
};

/// The rule of this lab.
pub type Choose = fn(&[Vote], char) -> char;

/// The correct rule. Two reported votes can have the same ballot only if an acceptor is wrong. Then the first one
/// counts, as in `paxos-mutants`.
pub(crate) fn highest(reports: &[Vote], own: char) -> char {
    reports.iter().rev().max_by_key(|vote| vote.ballot).map_or(own, |vote| vote.value)
}

/// The mistake in the value that `node` proposes in `ballot`, if there is one. `reports` are the votes that a quorum
/// has reported.
pub(crate) fn fault(node: NodeId, ballot: Ballot, reports: &[Vote], own: char, proposed: char) -> Option<String> {
    let Some(Vote { ballot: voted, value }) = reports.iter().max_by_key(|vote| vote.ballot) else {
        let free = "although no vote was reported and its client had asked for";
        return (proposed != own).then(|| format!("{node} proposed `{proposed}` in {ballot}, {free} `{own}`"));
    };
    // If a node has used a ballot twice, two votes can have the highest ballot. Then both values are right.
    let is_right = reports.iter().any(|vote| vote.ballot == *voted && vote.value == proposed);
    (!is_right).then(|| {
        let is_only = reports.iter().all(|vote| vote.ballot == *voted);
        let reported = if is_only { "a promise had reported a vote" } else { "the highest-ballot vote reported was" };
        format!("{node} proposed `{proposed}` in {ballot}, although {reported} for `{value}` in {voted}")
    })
}

/// Calls the rule with every short list of votes, and with some long ones.
pub(crate) fn cases(choose: Choose, cases: &mut Cases) {
    let ballots = [(1, 1), (1, 2), (2, 1), (5, 3)].map(|(round, node)| Ballot { round, node: NodeId(node) });
    // A ballot has only one value, so each assignment of values to ballots is a separate history.
    for values in 0..81_usize {
        let value = |position: usize| ['a', 'b', 'x'][values / 3_usize.pow(position as u32) % 3];
        let votes = |position: usize| Vote { ballot: ballots[position], value: value(position) };
        for list in lists(ballots.len()) {
            let reports: Vec<Vote> = list.iter().map(|position| votes(*position)).collect();
            ask(choose, &reports, cases);
        }
    }
    let ballots = [&ballots[..3], &far::BALLOTS].concat();
    for (length, mut draw) in Draw::for_lengths(60) {
        let values: Vec<char> = ballots.iter().map(|_| draw.pick(&['a', 'b', 'x', 'y'])).collect();
        // Most votes are low, so that the only highest one can be anywhere in the list.
        let highest = 1 + draw.below(ballots.len() - 1);
        let mut list: Vec<usize> = (0..=draw.below(length.min(20))).map(|_| draw.below(highest)).collect();
        list.insert(draw.below(list.len() + 1), highest);
        ask(
            choose,
            &list.iter().map(|at| Vote { ballot: ballots[*at], value: values[*at] }).collect::<Vec<_>>(),
            cases,
        );
    }
}

fn ask(choose: Choose, reports: &[Vote], cases: &mut Cases) {
    let ballot = far::ballot(reports.iter().map(|vote| vote.ballot.round).fold(5, u64::max) + 1, 1);
    // Other nodes can have voted for the own value of the proposer too.
    for own in ['a', 'c'] {
        let reported = || listed(reports.iter().map(named), ", ", "none");
        let describe = || format!("the proposer's own value is `{own}` and the reported votes are: {}", reported());
        let faults = |proposed: &char| only(fault(NodeId(1), ballot, reports, own, *proposed));
        cases.ask(describe, || choose(reports, own), faults, |_| Vec::from_iter(Story::of_proposer(reports, own)));
    }
}

/// Every list of at most three positions below `many`.
fn lists(many: usize) -> Vec<Vec<usize>> {
    let longer = |list: &Vec<usize>| (0..many).map(|position| [&list[..], &[position]].concat()).collect::<Vec<_>>();
    successors(Some(vec![Vec::new()]), |lists| Some(lists.iter().flat_map(longer).collect()))
        .take(4)
        .flatten()
        .collect()
}
