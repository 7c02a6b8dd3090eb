use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use crate::{Change, Commands, Configuration, Goal, Members, Membership, Objection, Report, Roles};

fn configuration(text: &str) -> Configuration {
    text.parse().unwrap()
}

fn set(nodes: &[u8]) -> NodeSet {
    nodes.iter().copied().map(NodeId).collect()
}

#[test]
fn texts_are_read_as_they_are_written() {
    for text in [
        "members 0: n1; since s0",
        "members 7: n2 n3 n4, learners n5 n6, quorums weighted 3 2:2,1,1, window 64, n5 at [::1]:7; since s9; removed n1",
        "members 1: n3 n4; since s6; removed n1 n2; old n1 n2 n3 by flexible 3 1",
    ] {
        assert_eq!(configuration(text).to_string(), text);
    }
    assert_eq!("settled below s7".parse(), Ok(Change::Settle(Slot(7))));
    for rest in ["", "n64", "n1, learners n1", "n1 n2, quorums flexible 1 1", "n1, window 0", "n1, n1 at a b", "n1; a"]
    {
        assert!(format!("members 1: {rest}").parse::<Change>().is_err(), "{rest}");
    }
}

/// Logs and snapshots store these texts, and nodes of other versions parse them.
#[test]
fn settlements_and_roles_keep_their_stored_form() {
    assert_eq!(Change::Settle(Slot(70)).to_string(), "settled below s70");
    let note = "roles/vote=4+6/stay=5/calls=9c01e7d2+01aa03f8";
    let roles = Roles::of(&format!("members 2: n1, learners n4 n5 n6, n0 at {note}").parse().unwrap());
    assert_eq!([4, 5, 7].map(|node| roles.should_vote(NodeId(node))), [Some(true), Some(false), None]);
    assert_eq!(roles.to_string(), note);
}

#[test]
fn a_change_counts_only_after_the_last_one_is_settled() {
    let mut log = Membership::<String>::new(configuration("members 0: n1 n2 n3; since s0"), Commands::text());
    let changes = [
        ("members 2: n1, window 2", false),
        ("members 1: n2 n3 n4, window 2", true),
        ("settled below s3", false), // the old voters have chosen it
        ("members 2: n2 n3, window 2", false),
        ("settled below s4", false),
        ("settled below s3", true),
        ("members 1: n2 n3 n4, window 2", false),
        ("members 2: n1 n2 n3, window 2", false),
        ("members 2: n2 n3", false),
        ("members 2: n2 n3 n4, learners n5, window 2", true),
        ("members 3: n2 n3 n4, window 2", true), // a change of learners is not settled
    ];
    for (slot, (text, counts)) in Slot(0).and_later().zip(changes) {
        assert_eq!(log.apply(slot, &log.recognise(&text.into()).unwrap()), counts, "{slot}: {text}");
    }
    assert_eq!([1, 2, 5, 6, 11].map(|upto| log.at(Slot(upto)).may_stop().len()), [0, 0, 0, 1, 2]);
    assert_eq!(log.for_snapshot(Slot(1)), None);
    let stored = Membership::<String>::of_snapshot(&log.for_snapshot(Slot(2)).unwrap());
    log.forget_from(Slot(5));
    assert_eq!(stored.as_ref(), Some(log.newest()));
    assert_eq!([2, 3].map(|slot| log.newest().voters(Slot(slot)).members()), [set(&[1, 2, 3]), set(&[2, 3, 4])]);
}

/// The changes that reach a goal, or the objection.
fn steps(from: &str, joins: Option<(u8, &str)>, leaves: Option<u8>) -> Result<Vec<String>, Objection> {
    let joins = joins.map(|(node, address)| (NodeId(node), address.into()));
    let goal = Goal { joins, leaves: leaves.map(NodeId), ..Goal::default() };
    let (mut now, mut steps) = (configuration(from), Vec::new());
    while let Some(next) = goal.next(&now)?.filter(|_| steps.len() < 3) {
        steps.push(next.to_string());
        now = Configuration { old: None, ..now.after(Slot(9), &Change::To(next)).unwrap() };
    }
    Ok(steps)
}

#[test]
fn a_goal_takes_at_most_two_changes() {
    let three = "members 4: n1 n2 n3, n3 at c; since s5; removed n9";
    let learns = "members 5: n1 n2 n3, learners n4, n3 at c, n4 at d";
    assert_eq!(steps(three, Some((4, "d")), None).unwrap(), [learns, "members 6: n1 n2 n3 n4, n3 at c, n4 at d"]);
    assert_eq!(steps(three, Some((4, "d")), Some(3)).unwrap(), [learns, "members 6: n1 n2 n4, n3 at c, n4 at d"]);
    assert_eq!(steps(three, None, Some(1)).unwrap(), ["members 5: n2 n3, n3 at c"]);
    assert_eq!(steps(three, Some((3, "c")), Some(9)), Ok(Vec::new()));
    for (joins, leaves, objection) in [
        (Some((9, "d")), None, Objection::Used(NodeId(9))),
        (Some((3, "c")), Some(3), Objection::Used(NodeId(3))),
        (Some((3, "d")), None, Objection::Address(NodeId(3), "c".into())),
        (Some((4, "c")), None, Objection::Address(NodeId(3), "c".into())),
        (Some((4, "d, window 9")), None, Objection::InvalidAddress("d, window 9".into())),
        (None, Some(4), Objection::Unknown(NodeId(4))),
    ] {
        assert_eq!(steps(three, joins, leaves), Err(objection));
    }
    assert_eq!(steps("members 0: n1; since s0", None, Some(1)), Err(Objection::LastVoter(NodeId(1))));
    assert_eq!(steps("members 1: n1; since s0; old n1 n2 by majority", None, None), Err(Objection::InProgress));
    for (rule, leaves) in [("flexible 3 1", None), ("weighted 3 2:2,1,1", Some(1))] {
        let from = format!("members 0: n1 n2 n3, quorums {rule}; since s0");
        assert!(matches!(steps(&from, Some((4, "d")), leaves), Err(Objection::Quorums(_))), "{rule}");
    }
}

#[test]
fn members_can_swap_addresses_but_not_share_one() {
    let now = configuration("members 4: n1 n2, n1 at a, n2 at b, n3 at c; since s5; removed n3");
    let moved = |to: &[(u8, &str)]| now.moved(&to.iter().map(|(node, at)| (NodeId(*node), (*at).into())).collect());
    assert_eq!(moved(&[(1, "b"), (2, "a")]).unwrap().to_string(), "members 5: n1 n2, n1 at b, n2 at a");
    assert_eq!(moved(&[(1, "c")]).unwrap().to_string(), "members 5: n1 n2, n1 at c, n2 at b");
    assert_eq!(moved(&[(1, "b")]), Err(Objection::Address(NodeId(2), "b".into())));
    assert_eq!(moved(&[(3, "d")]), Err(Objection::Unknown(NodeId(3))));
    assert_eq!(moved(&[(1, "d;")]), Err(Objection::InvalidAddress("d;".into())));
}

#[test]
fn a_node_is_replaced_once_and_the_ids_can_end() {
    let mut now = configuration("members 3: n1 n2 n4, learners n5; since s5; removed n3");
    let by = |new| Goal { joins: Some((NodeId(new), "d".into())), leaves: Some(NodeId(3)), ..Goal::default() };
    assert_eq!(by(4).check(&now), Ok(()));
    assert_eq!(by(5).check(&now), Err(Objection::Replaced { old: NodeId(3), new: NodeId(5) }));
    now.removed = now.removed.union(now.unused());
    assert_eq!(by(63).check(&now), Err(Objection::NoIdLeft));
}

#[test]
fn a_leader_refuses_what_would_stop_the_log() {
    // n3 is dead.
    let check = |next: &str, learned: u64, learner: u64| {
        let configuration = configuration("members 1: n1 n2 n3, learners n4; since s5");
        let progress = [(NodeId(2), Slot(learned)), (NodeId(4), Slot(learner))].into();
        let report =
            Report { node: NodeId(1), configuration, learned: Slot(learned), progress, alive: set(&[1, 2, 4]) };
        report.check(&next.parse::<Members>().unwrap())
    };
    assert_eq!(check("members 2: n1 n2 n4", 9, 6), Ok(()));
    assert_eq!(check("members 2: n1 n2 n4", 9, 5), Err(Objection::Behind(NodeId(4))));
    assert_eq!(check("members 2: n1 n2 n4", 2_000, 6), Err(Objection::Behind(NodeId(4))));
    assert_eq!(check("members 2: n1 n2", 9, 0), Ok(()));
    assert_eq!(check("members 2: n1 n3", 9, 0), Err(Objection::NoQuorum(set(&[3]))));
    assert_eq!(check("members 2: n1 n2, window 2", 9, 0), Err(Objection::Window(1)));
}

/// n3 is dead. n1 alone can choose values, but an election needs all three.
#[test]
fn a_change_with_old_slots_needs_an_election_by_the_old_voters() {
    for (window, expected) in [(64, Err(Objection::NoElection(set(&[3])))), (1, Ok(()))] {
        let configuration =
            configuration(&format!("members 0: n1 n2 n3, quorums flexible 3 1, window {window}; since s0"));
        let report =
            Report { node: NodeId(1), configuration, learned: Slot(0), progress: [].into(), alive: set(&[1, 2]) };
        assert_eq!(report.check(&format!("members 1: n1 n2, window {window}").parse().unwrap()), expected);
    }
}
