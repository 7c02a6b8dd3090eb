//! Unit tests for the text format, the effect of membership changes, and how changes are planned and checked.
//!
//! The tests use the format from `text.rs`, in which `n1` is a node and `s5` a slot. A change of voters is *settled* by
//! a second command, after which the old voters may stop.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use crate::{Change, Commands, Configuration, Goal, Members, Membership, Objection, Report, Roles};

fn parse_configuration(text: &str) -> Configuration {
    text.parse().unwrap()
}

fn node_set(nodes: &[u8]) -> NodeSet {
    nodes.iter().copied().map(NodeId).collect()
}

#[test]
fn configurations_round_trip_through_text() {
    for text in [
        "members 0: n1; since s0",
        "members 7: n2 n3 n4, learners n5 n6, quorums weighted 3 2:2,1,1, window 64, n5 at [::1]:7; since s9; removed n1",
        "members 1: n3 n4; since s6; removed n1 n2; old n1 n2 n3 by flexible 3 1",
    ] {
        assert_eq!(parse_configuration(text).to_string(), text);
    }
    assert_eq!("settled below s7".parse(), Ok(Change::Settle(Slot(7))));

    for invalid_text in
        ["", "n64", "n1, learners n1", "n1 n2, quorums flexible 1 1", "n1, window 0", "n1, n1 at a b", "n1; a"]
    {
        assert!(format!("members 1: {invalid_text}").parse::<Change>().is_err(), "{invalid_text}");
    }
}

/// Logs and snapshots store this text, and nodes running other versions parse it.
#[test]
fn settle_commands_and_roles_keep_their_stored_format() {
    assert_eq!(Change::Settle(Slot(70)).to_string(), "settled below s70");

    let note = "roles/vote=4+6/stay=5/calls=9c01e7d2+01aa03f8";
    let roles = Roles::of(&format!("members 2: n1, learners n4 n5 n6, n0 at {note}").parse().unwrap());
    assert_eq!([4, 5, 7].map(|node| roles.should_vote(NodeId(node))), [Some(true), Some(false), None]);
    assert_eq!(roles.to_string(), note);
}

#[test]
fn a_change_has_no_effect_until_the_previous_one_is_settled() {
    let mut membership =
        Membership::<String>::new(parse_configuration("members 0: n1 n2 n3; since s0"), Commands::text());
    // The change in each slot, starting at s0, and whether it should have an effect.
    let changes = [
        ("members 2: n1, window 2", false),
        ("members 1: n2 n3 n4, window 2", true),
        ("settled below s3", false), // this slot still belongs to the old voters
        ("members 2: n2 n3, window 2", false),
        ("settled below s4", false),
        ("settled below s3", true),
        ("members 1: n2 n3 n4, window 2", false),
        ("members 2: n1 n2 n3, window 2", false),
        ("members 2: n2 n3", false),
        ("members 2: n2 n3 n4, learners n5, window 2", true),
        ("members 3: n2 n3 n4, window 2", true), // a change that affects only learners needs no settling
    ];

    for (slot, (text, has_effect)) in Slot(0).and_later().zip(changes) {
        assert_eq!(
            membership.apply(slot, &membership.parse_change(&text.into()).unwrap()),
            has_effect,
            "{slot}: {text}"
        );
    }
    // n1 may stop once the first change is settled in s5, and the learner n5 once it is removed in s10.
    assert_eq!([1, 2, 5, 6, 11].map(|upto| membership.at(Slot(upto)).may_stop().len()), [0, 0, 0, 1, 2]);

    // Rolling back the settlement in s5 restores the configuration that a snapshot below s2 holds.
    assert_eq!(membership.for_snapshot(Slot(1)), None);
    let from_snapshot = Membership::<String>::of_snapshot(&membership.for_snapshot(Slot(2)).unwrap());
    membership.forget_from(Slot(5));
    assert_eq!(from_snapshot.as_ref(), Some(membership.newest()));
    assert_eq!(
        [2, 3].map(|slot| membership.newest().voters(Slot(slot)).members()),
        [node_set(&[1, 2, 3]), node_set(&[2, 3, 4])]
    );
}

/// Returns the changes that lead from the configuration `initial` to a goal, or the reason why the goal is rejected.
/// The goal adds the node and address in `joins`, and removes the node in `leaves`.
fn plan_changes(initial: &str, joins: Option<(u8, &str)>, leaves: Option<u8>) -> Result<Vec<String>, Objection> {
    let joins = joins.map(|(node, address)| (NodeId(node), address.into()));
    let goal = Goal { joins, leaves: leaves.map(NodeId), ..Goal::default() };

    let mut current = parse_configuration(initial);
    let mut changes = Vec::new();
    // Settle each change immediately. The limit of three changes keeps a faulty plan from looping forever.
    while let Some(next) = goal.next(&current)?.filter(|_| changes.len() < 3) {
        changes.push(next.to_string());
        current = Configuration { old: None, ..current.after(Slot(9), &Change::To(next)).unwrap() };
    }
    Ok(changes)
}

#[test]
fn a_goal_takes_at_most_two_changes() {
    let three_voters = "members 4: n1 n2 n3, n3 at c; since s5; removed n9";
    let add_learner = "members 5: n1 n2 n3, learners n4, n3 at c, n4 at d";
    assert_eq!(
        plan_changes(three_voters, Some((4, "d")), None).unwrap(),
        [add_learner, "members 6: n1 n2 n3 n4, n3 at c, n4 at d"]
    );
    assert_eq!(
        plan_changes(three_voters, Some((4, "d")), Some(3)).unwrap(),
        [add_learner, "members 6: n1 n2 n4, n3 at c, n4 at d"]
    );
    assert_eq!(plan_changes(three_voters, None, Some(1)).unwrap(), ["members 5: n2 n3, n3 at c"]);
    assert_eq!(plan_changes(three_voters, Some((3, "c")), Some(9)), Ok(Vec::new()));

    for (joins, leaves, rejection) in [
        (Some((9, "d")), None, Objection::Used(NodeId(9))),
        (Some((3, "c")), Some(3), Objection::Used(NodeId(3))),
        (Some((3, "d")), None, Objection::Address(NodeId(3), "c".into())),
        (Some((4, "c")), None, Objection::Address(NodeId(3), "c".into())),
        (Some((4, "d, window 9")), None, Objection::InvalidAddress("d, window 9".into())),
        (None, Some(4), Objection::Unknown(NodeId(4))),
    ] {
        assert_eq!(plan_changes(three_voters, joins, leaves), Err(rejection));
    }

    assert_eq!(plan_changes("members 0: n1; since s0", None, Some(1)), Err(Objection::LastVoter(NodeId(1))));
    assert_eq!(plan_changes("members 1: n1; since s0; old n1 n2 by majority", None, None), Err(Objection::InProgress));
    for (rule, leaves) in [("flexible 3 1", None), ("weighted 3 2:2,1,1", Some(1))] {
        let initial = format!("members 0: n1 n2 n3, quorums {rule}; since s0");
        assert!(matches!(plan_changes(&initial, Some((4, "d")), leaves), Err(Objection::Quorums(_))), "{rule}");
    }
}

#[test]
fn members_can_swap_addresses_but_not_share_one() {
    let current = parse_configuration("members 4: n1 n2, n1 at a, n2 at b, n3 at c; since s5; removed n3");
    let move_to = |addresses: &[(u8, &str)]| {
        current.moved(&addresses.iter().map(|(node, address)| (NodeId(*node), (*address).into())).collect())
    };

    assert_eq!(move_to(&[(1, "b"), (2, "a")]).unwrap().to_string(), "members 5: n1 n2, n1 at b, n2 at a");
    assert_eq!(move_to(&[(1, "c")]).unwrap().to_string(), "members 5: n1 n2, n1 at c, n2 at b");
    assert_eq!(move_to(&[(1, "b")]), Err(Objection::Address(NodeId(2), "b".into())));
    assert_eq!(move_to(&[(3, "d")]), Err(Objection::Unknown(NodeId(3))));
    assert_eq!(move_to(&[(1, "d;")]), Err(Objection::InvalidAddress("d;".into())));
}

#[test]
fn a_goal_is_rejected_if_the_node_was_replaced_or_no_ids_are_left() {
    let mut current = parse_configuration("members 3: n1 n2 n4, learners n5; since s5; removed n3");
    let replace_with =
        |new_id| Goal { joins: Some((NodeId(new_id), "d".into())), leaves: Some(NodeId(3)), ..Goal::default() };
    assert_eq!(replace_with(4).check(&current), Ok(()));
    assert_eq!(replace_with(5).check(&current), Err(Objection::Replaced { old: NodeId(3), new: NodeId(5) }));

    current.removed = current.removed.union(current.unused());
    assert_eq!(replace_with(63).check(&current), Err(Objection::NoIdLeft));
}

#[test]
fn a_leader_rejects_changes_that_would_stall_the_log() {
    // n1 leads, n3 is down, and n4 is a learner that has the slots below `learner_progress`.
    let check_change = |next_members: &str, learned: u64, learner_progress: u64| {
        let configuration = parse_configuration("members 1: n1 n2 n3, learners n4; since s5");
        let progress = [(NodeId(2), Slot(learned)), (NodeId(4), Slot(learner_progress))].into();
        let report =
            Report { node: NodeId(1), configuration, learned: Slot(learned), progress, alive: node_set(&[1, 2, 4]) };
        report.check(&next_members.parse::<Members>().unwrap())
    };

    assert_eq!(check_change("members 2: n1 n2 n4", 9, 6), Ok(()));
    assert_eq!(check_change("members 2: n1 n2 n4", 9, 5), Err(Objection::Behind(NodeId(4))));
    assert_eq!(check_change("members 2: n1 n2 n4", 2_000, 6), Err(Objection::Behind(NodeId(4))));
    assert_eq!(check_change("members 2: n1 n2", 9, 0), Ok(()));
    assert_eq!(check_change("members 2: n1 n3", 9, 0), Err(Objection::NoQuorum(node_set(&[3]))));
    assert_eq!(check_change("members 2: n1 n2, window 2", 9, 0), Err(Objection::Window(1)));
}

/// n3 is down. n1 can choose values by itself, but an election needs all three nodes.
#[test]
fn a_change_with_a_window_needs_an_election_quorum_of_old_voters() {
    for (window, expected) in [(64, Err(Objection::NoElection(node_set(&[3])))), (1, Ok(()))] {
        let configuration =
            parse_configuration(&format!("members 0: n1 n2 n3, quorums flexible 3 1, window {window}; since s0"));
        let report =
            Report { node: NodeId(1), configuration, learned: Slot(0), progress: [].into(), alive: node_set(&[1, 2]) };
        assert_eq!(report.check(&format!("members 1: n1 n2, window {window}").parse().unwrap()), expected);
    }
}
