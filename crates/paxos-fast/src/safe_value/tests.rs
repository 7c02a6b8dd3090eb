//! Exhaustive tests of the rule for selecting a safe value. They try every way in which a small cluster can vote in the
//! fast ballot, and every quorum that can report those votes.

use alloc::{vec, vec::Vec};

use super::*;

const VALUES: [char; 3] = ['a', 'b', 'c'];

/// Each acceptor's vote in the fast ballot, ordered by node ID. `None` means that the acceptor hasn't voted.
type Votes = Vec<Option<char>>;

/// Every way in which `node_count` acceptors can each vote for one of `values` or not vote at all.
fn all_vote_combinations(node_count: u8, values: &[char]) -> Vec<Votes> {
    let possible_votes = || values.iter().copied().map(Some).chain([None]);
    // Add one acceptor at a time, extending every combination so far with each vote that it can cast.
    (0..node_count).fold(vec![Votes::new()], |prefixes, _| {
        prefixes.iter().flat_map(|votes| possible_votes().map(|vote| [votes.as_slice(), &[vote]].concat())).collect()
    })
}

/// The acceptors that have voted for `value`.
fn voters_for(votes: &Votes, value: char) -> NodeSet {
    (1..).zip(votes).filter(|(_, vote)| **vote == Some(value)).map(|(id, _)| NodeId(id)).collect()
}

/// The reports that a proposer has once the acceptors in `repliers` have replied.
fn collect_reports(votes: &Votes, repliers: NodeSet) -> Reports<char> {
    let mut reports = Reports::new();
    for id in repliers {
        reports.add(id, votes[usize::from(id.0) - 1].map(|value| Vote { ballot: Ballot::FAST, value }));
    }
    reports
}

/// The sizes of a cluster and of its quorums.
#[derive(Clone, Copy)]
struct Sizes {
    /// The number of acceptors.
    node_count: u8,
    /// The number of promises needed to win an election.
    classic_size: usize,
    /// The number of votes needed to choose a value in the fast ballot.
    fast_size: usize,
}

/// Searches for votes that choose a value, together with a quorum whose reports make `select_value` miss that value.
fn find_counterexample(
    sizes: Sizes,
    select_value: impl Fn(&Reports<char>) -> Option<char>,
) -> Option<(Votes, NodeSet)> {
    let Sizes { node_count, classic_size, fast_size } = sizes;
    // Use only two values in large clusters, to keep the number of combinations small.
    let values = if node_count < 6 { &VALUES[..] } else { &VALUES[..2] };

    all_vote_combinations(node_count, values).into_iter().find_map(|votes| {
        let chosen = values.iter().copied().find(|value| voters_for(&votes, *value).len() >= fast_size)?;
        let mut classic_quorums = NodeSet::first(node_count).subsets().filter(|subset| subset.len() >= classic_size);
        let quorum = classic_quorums.find(|quorum| select_value(&collect_reports(&votes, *quorum)) != Some(chosen))?;
        Some((votes, quorum))
    })
}

/// All clusters of up to seven nodes in which any classic quorum and any two fast quorums have a node in common.
fn valid_clusters() -> impl Iterator<Item = (Sizes, Quorums)> {
    let sizes = (1..=7).flat_map(|node_count| {
        (1..=node_count)
            .flat_map(move |classic_size| (1..=node_count).map(move |fast_size| (node_count, classic_size, fast_size)))
    });
    sizes.filter_map(|(node_count, classic_size, fast_size)| {
        let quorums = Quorums::fast_with_sizes(NodeSet::first(node_count), classic_size, fast_size).ok()?;
        Some((Sizes { node_count, classic_size: classic_size.into(), fast_size: fast_size.into() }, quorums))
    })
}

#[test]
fn every_classic_quorum_finds_the_chosen_value() {
    for (sizes, quorums) in valid_clusters() {
        assert_eq!(find_counterexample(sizes, |reports| reports.safe(&quorums).copied()), None, "{quorums}");
    }
}

/// Shows that the search can detect bugs: it must find a counterexample for each of these incorrect rules.
#[test]
fn incorrect_rules_lose_a_chosen_value() {
    let five_nodes = Sizes { node_count: 5, classic_size: 3, fast_size: 4 };

    // Selects a value that has at least `min_votes` votes or, failing that, any reported value.
    let select_value = |reports: &Reports<char>, min_votes: usize| {
        let value = reports.voters.iter().find(|(_, voters)| voters.len() >= min_votes).map(|(value, _)| *value);
        value.or_else(|| reports.voters.keys().next().copied())
    };

    // `threshold` maps the number of replies to the number of votes that a value needs.
    let loses_chosen_value = |sizes, threshold: fn(usize) -> usize| {
        find_counterexample(sizes, |reports| select_value(reports, threshold(reports.heard.len()))).is_some()
    };

    // The correct threshold is the number of replies, plus the size of a fast quorum, minus the number of nodes.
    assert!(!loses_chosen_value(five_nodes, |reply_count| reply_count + 4 - 5), "the rule, in numbers");
    assert!(loses_chosen_value(five_nodes, |_| 1), "any vote of the highest ballot, as in Basic Paxos");
    assert!(loses_chosen_value(five_nodes, |_| 4), "a fast quorum of votes, without the silent acceptors");
    assert!(loses_chosen_value(five_nodes, |_| 5 / 2 + 1), "a majority of the cluster");

    // Three quarters of five nodes, rounded down, is three. If three votes were enough to choose a value, a classic
    // quorum could report votes for two values, and no rule could tell which of them was chosen.
    assert!(loses_chosen_value(Sizes { fast_size: 3, ..five_nodes }, |reply_count| reply_count + 3 - 5));
}

/// If quorums are defined by size alone, there is a simpler rule: a chosen value appears in more than half of the
/// replies. This follows from Q + 2F > 2N, where N is the number of acceptors, and Q and F are the sizes of a classic
/// and a fast quorum. The paper's rule works for every kind of quorum.
#[test]
fn a_chosen_value_appears_in_a_majority_of_the_replies() {
    for (sizes, quorums) in valid_clusters() {
        let majority_value = |reports: &Reports<char>| {
            let mut values = reports.voters.iter();
            values.find(|(_, voters)| 2 * voters.len() > reports.heard.len()).map(|(value, _)| *value)
        };
        assert_eq!(find_counterexample(sizes, majority_value), None, "{quorums}");
    }
}

#[test]
fn the_safe_value_is_one_of_the_reported_values() {
    for (Sizes { node_count, .. }, quorums) in valid_clusters().filter(|(sizes, _)| sizes.node_count < 6) {
        for votes in all_vote_combinations(node_count, &VALUES[..2]) {
            for quorum in quorums.members().subsets().filter(|subset| quorums.is_phase1(*subset)) {
                let reported_values: Vec<char> = quorum.iter().filter_map(|id| votes[usize::from(id.0) - 1]).collect();
                let safe_value = collect_reports(&votes, quorum).safe(&quorums).copied();

                assert!(
                    safe_value.map_or(reported_values.is_empty(), |value| reported_values.contains(&value)),
                    "{votes:?} {quorum}"
                );
            }
        }
    }
}

#[test]
fn only_the_first_reply_from_an_acceptor_counts() {
    let quorums = Quorums::fast(NodeSet::first(5)).unwrap();
    // Round 0 of node 0 is the fast ballot, and higher rounds are classic ballots.
    let vote = |round, value| Some(Vote { ballot: Ballot { round, node: NodeId(0) }, value });
    let mut reports = Reports::new();

    reports.add(NodeId(1), vote(0, 'a'));
    reports.add(NodeId(2), vote(0, 'a'));
    reports.add(NodeId(2), vote(7, 'c'));
    assert_eq!((reports.safe(&quorums), reports.differ()), (Some(&'a'), false));

    // A single vote in a classic ballot outweighs all fast votes, because its proposer has already taken them into
    // account.
    reports.add(NodeId(3), vote(1, 'b'));
    reports.add(NodeId(4), vote(0, 'a'));
    assert_eq!((reports.safe(&quorums), reports.differ()), (Some(&'b'), false));
    assert_eq!(reports.heard(), NodeSet::first(4));
}
