//! Builds the scenarios for a failed test case of lab 1 or 2. A scenario is a script that steers a cluster into the
//! state of that case, and is written here as a *plan*: a list of [`Step`]s.
//!
//! One acceptor, the *middle* node, is steered into the state of the test case. The other nodes are split into two
//! halves, each of which forms a majority together with the middle node. Since the two majorities overlap only in that
//! node, its bug lets them choose different values.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{Ending, Scenario};
use crate::{large_cases::ballot, types::Vote};

use Group::{Left, Middle, Right};
use Step::{Accept, CrashLeft, DeliverVotes, DuplicateAccept, Elect, Prepare, RestartMiddle};

/// A part of the cluster.
#[derive(Clone, Copy, PartialEq)]
enum Group {
    Left,
    /// The acceptor under test.
    Middle,
    Right,
}

const LEFT_MAJORITY: &[Group] = &[Middle, Left];
const RIGHT_MAJORITY: &[Group] = &[Middle, Right];
const WITHOUT_MIDDLE: &[Group] = &[Left, Right];

/// A step in the plan for a scenario.
#[derive(Clone, Copy)]
enum Step {
    /// A proposer starts this ballot and receives the replies from these groups.
    Elect(Ballot, &'static [Group]),
    /// The `Prepare` for a ballot that has already started reaches the middle node.
    Prepare(Ballot),
    /// The `Accept` for this ballot reaches these groups.
    Accept(Ballot, &'static [Group]),
    /// The `Accept` reaches the middle node, and a copy stays in flight.
    DuplicateAccept(Ballot),
    /// The votes in this ballot reach its proposer.
    DeliverVotes(Ballot),
    /// The middle node crashes and restarts.
    RestartMiddle,
    /// The left half crashes.
    CrashLeft,
}

/// Returns scenarios in which an acceptor with the given promise and vote receives a message for `case_ballot`. The
/// message is an `Accept` if there is a `value`, and a `Prepare` otherwise. `only_refused` means that the rule's only
/// mistake was to refuse.
pub(crate) fn acceptor_scenarios(
    (promised, accepted): (Option<Ballot>, Option<&Vote>),
    case_ballot: Ballot,
    value: Option<char>,
    only_refused: bool,
) -> Vec<Scenario> {
    let voted_ballot = accepted.map(|vote| vote.ballot);
    let mut values_by_ballot = BTreeMap::from([(case_ballot, value.unwrap_or('c'))]);
    values_by_ballot.extend(accepted.map(|vote| (vote.ballot, vote.value)));

    let elect_all = |ballots: BTreeSet<Ballot>| ballots.into_iter().map(|ballot| Elect(ballot, WITHOUT_MIDDLE));
    let earlier_ballots = || voted_ballot.into_iter().chain(promised);
    let cast_vote = |ballot| if ballot == case_ballot { DuplicateAccept(ballot) } else { Accept(ballot, &[Middle]) };
    let setup_steps = voted_ballot.map(cast_vote).into_iter().chain(promised.map(Prepare));

    // The first plan just reaches the incorrect call.
    let call = if value.is_some() { Accept(case_ballot, &[Middle]) } else { Prepare(case_ballot) };
    let elections = elect_all(earlier_ballots().chain([case_ballot]).collect());
    let steps_to_call: Vec<Step> = elections.chain(setup_steps.clone()).chain([call]).collect();
    let consequence = if only_refused { REFUSAL_MESSAGE } else { UNSAFE_CALL_MESSAGE };
    let mut plans = vec![(steps_to_call, Ending::IncorrectCall(consequence))];

    // The other plans try to show the harm: a stall after a needless refusal, or else a violated invariant.
    if only_refused {
        let election_and_crash = if value.is_some() {
            [Elect(case_ballot, WITHOUT_MIDDLE), CrashLeft]
        } else {
            [CrashLeft, Elect(case_ballot, RIGHT_MAJORITY)]
        };
        // If the acceptor has promised `case_ballot`, it can reach its state only after that ballot has started, so the
        // setup steps appear twice.
        let steps = elect_all(earlier_ballots().filter(|ballot| *ballot != case_ballot).collect())
            .chain(setup_steps.clone())
            .chain(election_and_crash)
            .chain(setup_steps)
            .chain([Accept(case_ballot, RIGHT_MAJORITY), DeliverVotes(case_ballot)]);
        plans.push((steps.collect(), Ending::Stall(STALL_MESSAGE)));
    } else {
        let rival_ballot = promised.filter(|promised| *promised != case_ballot).unwrap_or(ballot(1, 1));
        let violations = broken_promise_plans(rival_ballot.min(case_ballot), rival_ballot.max(case_ballot))
            .into_iter()
            .chain(lost_vote_plans(voted_ballot, case_ballot));
        plans.extend(violations.map(|steps| (steps, Ending::Violation)));
    }

    let mut scenarios: Vec<Scenario> = plans
        .iter()
        .map(|(steps, ending)| build_scenario(steps, &values_by_ballot, case_ballot.node, *ending))
        .collect();
    for scenario in &mut scenarios {
        scenario.options.always_calls_rules = voted_ballot == Some(case_ballot);
    }
    scenarios
}

/// Returns plans in which the middle node takes part in the `low` ballot after the `high` one.
fn broken_promise_plans(low: Ballot, high: Ballot) -> [Vec<Step>; 5] {
    let votes = [Accept(low, LEFT_MAJORITY), Accept(high, RIGHT_MAJORITY)];
    let next = next_ballot(high);

    [
        [[Elect(low, LEFT_MAJORITY), Elect(high, RIGHT_MAJORITY)], votes].concat(),
        [[Elect(high, RIGHT_MAJORITY), Elect(low, LEFT_MAJORITY)], votes].concat(),
        [[Elect(low, WITHOUT_MIDDLE), Elect(high, RIGHT_MAJORITY)], votes].concat(),
        [&[Elect(low, WITHOUT_MIDDLE), Elect(high, RIGHT_MAJORITY), Prepare(low)][..], &votes].concat(),
        // The middle node promises the high ballot only by voting in it, and its vote in the low ballot then replaces
        // that vote.
        [
            [Elect(low, LEFT_MAJORITY), Elect(high, WITHOUT_MIDDLE), Accept(high, RIGHT_MAJORITY)],
            [Accept(low, &[Middle]), Elect(next, LEFT_MAJORITY), Accept(next, LEFT_MAJORITY)],
        ]
        .concat(),
    ]
}

/// Returns plans in which a value is chosen in `voted_ballot` or `case_ballot`, and only the middle node can report it
/// to the next proposer. Each plan is tried with and without restarting that node.
fn lost_vote_plans(voted_ballot: Option<Ballot>, case_ballot: Ballot) -> Vec<Vec<Step>> {
    let final_steps =
        [Elect(next_ballot(case_ballot), RIGHT_MAJORITY), Accept(next_ballot(case_ballot), RIGHT_MAJORITY)];
    let mut prefixes = vec![vec![Elect(case_ballot, WITHOUT_MIDDLE), Accept(case_ballot, LEFT_MAJORITY)]];

    // A duplicate message may make the middle node lose the vote that it has just cast.
    if voted_ballot == Some(case_ballot) {
        prefixes.push(vec![
            Elect(case_ballot, WITHOUT_MIDDLE),
            Accept(case_ballot, LEFT_MAJORITY),
            Prepare(case_ballot),
        ]);
        prefixes.push(vec![
            Elect(case_ballot, WITHOUT_MIDDLE),
            DuplicateAccept(case_ballot),
            Accept(case_ballot, LEFT_MAJORITY),
        ]);
    }

    // A later ballot may make the middle node lose its earlier vote, or fail to replace it.
    if let Some(voted) = voted_ballot.filter(|voted| *voted < case_ballot) {
        let first_election = Elect(voted, WITHOUT_MIDDLE);
        prefixes.push(vec![
            first_election,
            Accept(voted, LEFT_MAJORITY),
            Elect(case_ballot, RIGHT_MAJORITY),
            Accept(case_ballot, &[Right]),
        ]);
        prefixes.push(vec![
            first_election,
            Accept(voted, LEFT_MAJORITY),
            Elect(case_ballot, RIGHT_MAJORITY),
            Accept(case_ballot, RIGHT_MAJORITY),
        ]);
        prefixes.push(vec![
            first_election,
            Elect(case_ballot, WITHOUT_MIDDLE),
            Accept(voted, &[Middle]),
            Accept(case_ballot, LEFT_MAJORITY),
        ]);

        // If the middle node keeps an old vote for the chosen value, that vote loses to one for a different value in a
        // ballot in between.
        let intermediate = next_ballot(voted);
        let votes = [Accept(voted, &[Middle]), Elect(intermediate, WITHOUT_MIDDLE), Accept(intermediate, &[Right])];
        let choose_value = [Elect(case_ballot, LEFT_MAJORITY), Accept(case_ballot, LEFT_MAJORITY)];
        if intermediate < case_ballot {
            prefixes.push([&[first_election][..], &votes, &choose_value].concat());
        }
    }

    let mut plans = Vec::new();
    for prefix in &prefixes {
        plans.push([prefix, &final_steps[..]].concat());
        plans.push([prefix, &[RestartMiddle][..], &final_steps].concat());
    }
    plans
}

/// Returns the next higher ballot that belongs to n1 or n3.
const fn next_ballot(Ballot { round, node }: Ballot) -> Ballot {
    if node.0 < 3 { ballot(round, 3) } else { ballot(round + 1, 1) }
}

/// Translates `steps` into script commands. A ballot that has no entry in `values_by_ballot` gets a fresh value. The
/// node `survivor` is kept out of the left half, so it never stays down.
fn build_scenario(
    steps: &[Step],
    values_by_ballot: &BTreeMap<Ballot, char>,
    survivor: NodeId,
    ending: Ending,
) -> Scenario {
    let elected_ballots =
        || steps.iter().filter_map(|step| if let Elect(ballot, _) = step { Some(*ballot) } else { None });
    // The cluster must include the owner of every ballot, and have an odd size of at least 3.
    let node_count = elected_ballots().map(|ballot| ballot.node.0).fold(3, u8::max) | 1;

    // A proposer restarts before its second ballot, and recovering from disk could hide the bug, so prefer a middle
    // node that starts at most one ballot.
    let owns_at_most_one_ballot = |node: &NodeId| elected_ballots().filter(|ballot| ballot.node == *node).count() <= 1;
    let middle = [2, 1, 3].map(NodeId).into_iter().find(owns_at_most_one_ballot).unwrap_or(NodeId(2));
    let mut others: Vec<NodeId> = (1..=node_count).map(NodeId).filter(|node| *node != middle).collect();
    others.sort_by_key(|node| *node == survivor);
    let (left, right) = others.split_at(others.len() / 2);

    let nodes_of = |groups: &[Group]| -> Vec<NodeId> {
        let members = [(Middle, &[middle][..]), (Left, left), (Right, right)];
        members.iter().filter(|(group, _)| groups.contains(group)).flat_map(|(_, nodes)| nodes.to_vec()).collect()
    };

    let mut scenario = Scenario::new(node_count, elected_ballots(), ending);
    let mut fresh_values = 'd'..;
    for step in steps {
        match *step {
            Elect(ballot, groups) => {
                let value = values_by_ballot.get(&ballot).copied().or_else(|| fresh_values.next()).unwrap_or('z');
                scenario.elect(ballot, value, &nodes_of(groups));
            }
            Prepare(ballot) => scenario.deliver("Prepare", ballot, middle),
            Accept(ballot, groups) => {
                for node in nodes_of(groups) {
                    scenario.deliver("Accept", ballot, node);
                }
            }
            DuplicateAccept(ballot) => {
                scenario.push_command(&format!("duplicate {} {middle} Accept {ballot}", ballot.node));
            }
            DeliverVotes(ballot) => {
                for node in 1..=node_count {
                    scenario.push_command(&format!("deliver n{node} {} Accepted {ballot}", ballot.node));
                }
            }
            RestartMiddle => scenario.push_command(&format!("crash {middle}\nrestart {middle}")),
            CrashLeft => {
                for node in left {
                    scenario.push_command(&format!("crash {node}"));
                }
            }
        }
    }
    scenario
}

const STALL_MESSAGE: &str =
    "As a result, no value is chosen in this ballot, although a majority is running and its messages arrive.";
const REFUSAL_MESSAGE: &str =
    "A proposer that needs this node for its majority can't get a value chosen in this ballot.";
const UNSAFE_CALL_MESSAGE: &str =
    "Proposers rely on this node's promises and votes to find and preserve a chosen value.";
