//! Tests with all possible votes of a small cluster in the fast ballot, and with every quorum that can report them.

use alloc::{vec, vec::Vec};

use super::*;

const VALUES: [char; 3] = ['a', 'b', 'c'];

/// The vote of each acceptor in the fast ballot, in the order of their numbers. `None` if it has not voted.
type Votes = Vec<Option<char>>;

fn all_votes(nodes: u8, values: &[char]) -> Vec<Votes> {
    let each = || values.iter().copied().map(Some).chain([None]);
    (0..nodes).fold(vec![Votes::new()], |all, _| {
        all.iter().flat_map(|votes| each().map(|vote| [votes.as_slice(), &[vote]].concat())).collect()
    })
}

fn voters(votes: &Votes, value: char) -> NodeSet {
    (1..).zip(votes).filter(|(_, vote)| **vote == Some(value)).map(|(id, _)| NodeId(id)).collect()
}

fn reports(votes: &Votes, heard: NodeSet) -> Reports<char> {
    let mut reports = Reports::new();
    for id in heard {
        reports.add(id, votes[usize::from(id.0) - 1].map(|value| Vote { ballot: Ballot::FAST, value }));
    }
    reports
}

/// The sizes of a cluster and of its quorums.
#[derive(Clone, Copy)]
struct Sizes {
    /// The number of acceptors.
    nodes: u8,
    /// How many acceptors must promise for an election.
    classic: usize,
    /// How many acceptors must vote for a value to choose it in the fast ballot.
    fast: usize,
}

/// Searches for votes that have chosen a value, and for a quorum from whose reports `rule` selects another value.
fn overturned(sizes: Sizes, rule: impl Fn(&Reports<char>) -> Option<char>) -> Option<(Votes, NodeSet)> {
    let Sizes { nodes, classic, fast } = sizes;
    let values = if nodes < 6 { &VALUES[..] } else { &VALUES[..2] };
    all_votes(nodes, values).into_iter().find_map(|votes| {
        let chosen = values.iter().copied().find(|value| fast <= voters(&votes, *value).len())?;
        let mut asked = NodeSet::first(nodes).subsets().filter(|heard| classic <= heard.len());
        let heard = asked.find(|heard| rule(&reports(&votes, *heard)) != Some(chosen))?;
        Some((votes, heard))
    })
}

/// All clusters of up to seven nodes in which one classic quorum and two fast quorums always share a node.
fn clusters() -> impl Iterator<Item = (Sizes, Quorums)> {
    let sizes = (1..=7)
        .flat_map(|nodes| (1..=nodes).flat_map(move |classic| (1..=nodes).map(move |fast| (nodes, classic, fast))));
    sizes.filter_map(|(nodes, classic, fast)| {
        let quorums = Quorums::fast_of(NodeSet::first(nodes), classic, fast).ok()?;
        Some((Sizes { nodes, classic: classic.into(), fast: fast.into() }, quorums))
    })
}

#[test]
fn every_classic_quorum_finds_the_chosen_value() {
    for (sizes, quorums) in clusters() {
        assert_eq!(overturned(sizes, |reports| reports.safe(&quorums).copied()), None, "{quorums}");
    }
}

/// The search must find a wrong choice for each of these other rules. This shows that the search can detect mistakes.
#[test]
fn other_rules_replace_a_chosen_value() {
    let five = Sizes { nodes: 5, classic: 3, fast: 4 };
    let by_votes = |reports: &Reports<char>, enough: usize| {
        let value = reports.voters.iter().find(|(_, voters)| enough <= voters.len()).map(|(value, _)| *value);
        value.or_else(|| reports.voters.keys().next().copied())
    };
    let overturns = |sizes, enough: fn(usize) -> usize| {
        overturned(sizes, |reports| by_votes(reports, enough(reports.heard.len()))).is_some()
    };
    assert!(!overturns(five, |heard| heard + 4 - 5), "the rule, in numbers");
    assert!(overturns(five, |_| 1), "any vote of the highest ballot, as in Basic Paxos");
    assert!(overturns(five, |_| 4), "a fast quorum of votes, without the silent acceptors");
    assert!(overturns(five, |_| 5 / 2 + 1), "a majority of the cluster");
    // Three quarters of five nodes, rounded down, are three. If three votes chose a value, a classic quorum could
    // report votes for two values, and no rule could find out which of them is chosen.
    assert!(overturns(Sizes { fast: 3, ..five }, |heard| heard + 3 - 5));
}

/// If every set of a certain size is a quorum, there is a simpler rule: a chosen value has more than half of the
/// answers. This is because Q + 2F > 2N, where N is the number of acceptors, and Q and F are the sizes of a classic and
/// a fast quorum. The rule of the paper works with all kinds of quorums.
#[test]
fn a_chosen_value_has_more_than_half_of_the_answers() {
    for (sizes, quorums) in clusters() {
        let most = |reports: &Reports<char>| {
            let mut values = reports.voters.iter();
            values.find(|(_, voters)| reports.heard.len() < 2 * voters.len()).map(|(value, _)| *value)
        };
        assert_eq!(overturned(sizes, most), None, "{quorums}");
    }
}

#[test]
fn the_safe_value_was_reported() {
    for (Sizes { nodes, .. }, quorums) in clusters().filter(|(sizes, _)| sizes.nodes < 6) {
        for votes in all_votes(nodes, &VALUES[..2]) {
            for heard in quorums.members().subsets().filter(|heard| quorums.is_phase1(*heard)) {
                let reported: Vec<char> = heard.iter().filter_map(|id| votes[usize::from(id.0) - 1]).collect();
                let safe = reports(&votes, heard).safe(&quorums).copied();
                assert!(safe.map_or(reported.is_empty(), |value| reported.contains(&value)), "{votes:?} {heard}");
            }
        }
    }
}

#[test]
fn only_the_first_answer_of_an_acceptor_counts() {
    let quorums = Quorums::fast(NodeSet::first(5)).unwrap();
    let vote = |round, value| Some(Vote { ballot: Ballot { round, node: NodeId(0) }, value });
    let mut reports = Reports::new();
    reports.add(NodeId(1), vote(0, 'a'));
    reports.add(NodeId(2), vote(0, 'a'));
    reports.add(NodeId(2), vote(7, 'c'));
    assert_eq!((reports.safe(&quorums), reports.differ()), (Some(&'a'), false));
    // One vote in a classic ballot counts more than all fast votes, because its proposer has already considered them.
    reports.add(NodeId(3), vote(1, 'b'));
    reports.add(NodeId(4), vote(0, 'a'));
    assert_eq!((reports.safe(&quorums), reports.differ()), (Some(&'b'), false));
    assert_eq!(reports.heard(), NodeSet::first(4));
}
