//! The runs for a failed case of the labs 1 and 2.
//!
//! One acceptor gets the state of the case. The other nodes form two halves, and each half is a majority with this
//! acceptor. So the two majorities meet only in this acceptor, and its mistake lets them choose different values.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{End, Story};
use crate::{far::ballot, types::Vote};

use Group::{Left, Middle, Right};
use Step::{Accept, Crash, Elect, Prepare, Repeat, Report, Restart};

#[derive(Clone, Copy, PartialEq)]
enum Group {
    Left,
    /// The acceptor of the case.
    Middle,
    Right,
}

const WITH_LEFT: &[Group] = &[Middle, Left];
const WITH_RIGHT: &[Group] = &[Middle, Right];
const WITHOUT: &[Group] = &[Left, Right];

#[derive(Clone, Copy)]
enum Step {
    /// A proposer opens this ballot, and gets the answers of these groups.
    Elect(Ballot, &'static [Group]),
    /// The `Prepare` of an open ballot reaches the acceptor.
    Prepare(Ballot),
    Accept(Ballot, &'static [Group]),
    /// The `Accept` reaches the acceptor, and a copy stays in flight.
    Repeat(Ballot),
    /// The votes in this ballot reach its proposer.
    Report(Ballot),
    /// The acceptor crashes and restarts.
    Restart,
    /// The left half crashes.
    Crash,
}

/// An acceptor has this promise and this vote. Then it gets the `Prepare` of the ballot `last`, or its `Accept` with a
/// value. With `refuses`, its only mistake is a refusal.
pub(crate) fn of_acceptor(
    (promised, accepted): (Option<Ballot>, Option<&Vote>),
    last: Ballot,
    value: Option<char>,
    refuses: bool,
) -> Vec<Story> {
    let voted = accepted.map(|vote| vote.ballot);
    let values = [(last, value.unwrap_or('c'))].into_iter().chain(accepted.map(|vote| (vote.ballot, vote.value)));
    let values: BTreeMap<Ballot, char> = values.collect();
    let elections = |ballots: BTreeSet<Ballot>| ballots.into_iter().map(|ballot| Elect(ballot, WITHOUT));
    let vote = |voted| if voted == last { Repeat(voted) } else { Accept(voted, &[Middle]) };
    let state = voted.map(vote).into_iter().chain(promised.map(Prepare));
    let earlier = || voted.into_iter().chain(promised);
    let call = if value.is_some() { Accept(last, &[Middle]) } else { Prepare(last) };
    let to_call: Vec<Step> = elections(earlier().chain([last]).collect()).chain(state.clone()).chain([call]).collect();
    let mut plans = vec![(to_call, End::Call(if refuses { REFUSES } else { RELIES }))];
    if refuses {
        let election = if value.is_some() { [Elect(last, WITHOUT), Crash] } else { [Crash, Elect(last, WITH_RIGHT)] };
        let before = elections(earlier().filter(|ballot| *ballot != last).collect());
        // If the acceptor has promised `last`, it gets its state only after this election.
        let steps =
            before.chain(state.clone()).chain(election).chain(state).chain([Accept(last, WITH_RIGHT), Report(last)]);
        plans.push((steps.collect(), End::Stall(STALLS)));
    } else {
        let other = promised.filter(|promised| *promised != last).unwrap_or(ballot(1, 1));
        let violations = broken_promises(other.min(last), other.max(last)).into_iter().chain(lost_votes(voted, last));
        plans.extend(violations.map(|steps| (steps, End::Violation)));
    }
    let mut stories: Vec<Story> = plans.iter().map(|(steps, end)| story(steps, &values, last.node, *end)).collect();
    stories.iter_mut().for_each(|story| story.options.asks_again = voted == Some(last));
    stories
}

/// The acceptor takes part in the `low` ballot after the `high` one.
fn broken_promises(low: Ballot, high: Ballot) -> [Vec<Step>; 5] {
    let (both, next) = ([Accept(low, WITH_LEFT), Accept(high, WITH_RIGHT)], above(high));
    [
        [[Elect(low, WITH_LEFT), Elect(high, WITH_RIGHT)], both].concat(),
        [[Elect(high, WITH_RIGHT), Elect(low, WITH_LEFT)], both].concat(),
        [[Elect(low, WITHOUT), Elect(high, WITH_RIGHT)], both].concat(),
        [&[Elect(low, WITHOUT), Elect(high, WITH_RIGHT), Prepare(low)][..], &both].concat(),
        // Only its vote promises the high ballot, and the low one replaces this vote.
        [
            [Elect(low, WITH_LEFT), Elect(high, WITHOUT), Accept(high, WITH_RIGHT)],
            [Accept(low, &[Middle]), Elect(next, WITH_LEFT), Accept(next, WITH_LEFT)],
        ]
        .concat(),
    ]
}

/// A value is chosen in `voted` or in `last`, and only the acceptor can report it to the next proposer.
fn lost_votes(voted: Option<Ballot>, last: Ballot) -> Vec<Vec<Step>> {
    let next = [Elect(above(last), WITH_RIGHT), Accept(above(last), WITH_RIGHT)];
    let mut beginnings = vec![vec![Elect(last, WITHOUT), Accept(last, WITH_LEFT)]];
    if voted == Some(last) {
        beginnings.push(vec![Elect(last, WITHOUT), Accept(last, WITH_LEFT), Prepare(last)]);
        beginnings.push(vec![Elect(last, WITHOUT), Repeat(last), Accept(last, WITH_LEFT)]);
    }
    if let Some(voted) = voted.filter(|voted| *voted < last) {
        let first = Elect(voted, WITHOUT);
        beginnings.push(vec![first, Accept(voted, WITH_LEFT), Elect(last, WITH_RIGHT), Accept(last, &[Right])]);
        beginnings.push(vec![first, Accept(voted, WITH_LEFT), Elect(last, WITH_RIGHT), Accept(last, WITH_RIGHT)]);
        beginnings.push(vec![first, Elect(last, WITHOUT), Accept(voted, &[Middle]), Accept(last, WITH_LEFT)]);
        // An old vote for the right value loses against a vote for another value between the two.
        let between = above(voted);
        let votes = [Accept(voted, &[Middle]), Elect(between, WITHOUT), Accept(between, &[Right])];
        let chosen = [Elect(last, WITH_LEFT), Accept(last, WITH_LEFT)];
        beginnings.extend((between < last).then(|| [&[first][..], &votes, &chosen].concat()));
    }
    beginnings.iter().flat_map(|steps| [[steps, &next[..]].concat(), [steps, &[Restart][..], &next].concat()]).collect()
}

/// The next ballot of n1 or n3.
const fn above(Ballot { round, node }: Ballot) -> Ballot {
    if node.0 < 3 { ballot(round, 3) } else { ballot(round + 1, 1) }
}

/// The steps as commands. Each ballot without one of the `values` gets a new value. The node `running` does not stay
/// down.
fn story(steps: &[Step], values: &BTreeMap<Ballot, char>, running: NodeId, end: End) -> Story {
    let ballots = || steps.iter().filter_map(|step| if let Elect(ballot, _) = step { Some(*ballot) } else { None });
    let nodes = ballots().map(|ballot| ballot.node.0).fold(3, u8::max) | 1;
    // A proposer restarts before its second ballot, and its disk could repair the mistake.
    let opens_at_most_one = |node: &NodeId| ballots().filter(|ballot| ballot.node == *node).count() <= 1;
    let middle = [2, 1, 3].map(NodeId).into_iter().find(opens_at_most_one).unwrap_or(NodeId(2));
    let mut others: Vec<NodeId> = (1..=nodes).map(NodeId).filter(|node| *node != middle).collect();
    others.sort_by_key(|node| *node == running);
    let (left, right) = others.split_at(others.len() / 2);
    let nodes_of = |groups: &[Group]| -> Vec<NodeId> {
        let all = [(Middle, &[middle][..]), (Left, left), (Right, right)];
        all.iter().filter(|(group, _)| groups.contains(group)).flat_map(|(_, nodes)| nodes.to_vec()).collect()
    };
    let (mut story, mut new) = (Story::new(nodes, ballots(), end), 'd'..);
    for step in steps {
        match *step {
            Elect(ballot, groups) => {
                let value = values.get(&ballot).copied().or_else(|| new.next()).unwrap_or('z');
                story.elect(ballot, value, &nodes_of(groups));
            }
            Prepare(ballot) => story.send("Prepare", ballot, middle),
            Accept(ballot, groups) => nodes_of(groups).into_iter().for_each(|node| story.send("Accept", ballot, node)),
            Repeat(ballot) => story.add(&format!("duplicate {} {middle} Accept {ballot}", ballot.node)),
            Report(ballot) => {
                (1..=nodes).for_each(|node| story.add(&format!("deliver n{node} {} Accepted {ballot}", ballot.node)));
            }
            Restart => story.add(&format!("crash {middle}\nrestart {middle}")),
            Crash => left.iter().for_each(|node| story.add(&format!("crash {node}"))),
        }
    }
    story
}

const STALLS: &str =
    "As a result, no value is chosen in this ballot, although a majority is running and its messages arrive.";
const REFUSES: &str = "A proposer that needs this node for its majority can't get a value chosen in this ballot.";
const RELIES: &str = "Proposers rely on this node's promises and votes to find and preserve a chosen value.";
