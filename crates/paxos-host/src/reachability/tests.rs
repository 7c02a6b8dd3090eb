//! Tests of the leader n1. The log has n1, n2 and n3 at the addresses a, b and c.

use paxos_quorums::Quorums;

use super::*;
use crate::routes::Presence;

#[test]
fn a_new_voter_needs_calls_to_all_linked_voters_and_a_move_only_to_the_member() {
    for (voters, next, linked, called) in [
        (3, "a b c", set(&[2, 3]), None),
        (2, "a b c", set(&[2, 3]), Some(set(&[2, 3]))),
        (2, "a b c", set(&[3]), Some(set(&[3]))),
        (3, "a b z", set(&[2]), Some(set(&[3]))),
    ] {
        let calls = check(voters, next).map(|check| check.calls(0, &roster("c")));
        assert_eq!(calls.map(|calls| calls.addresses::<String>(linked).into_keys().collect()), called);
    }
}

#[test]
fn a_member_can_move_to_where_it_answers_or_while_it_is_down() {
    for (at_new, at_old, objection) in [
        (member(3), no_answer(), None),
        (no_answer(), no_answer(), None),
        (no_answer(), member(3), Some(("silence", Some("c")))),
        (member(2), no_answer(), Some(("n2 is running at that address", None))),
        (Answer::Node(N3, Some(99)), no_answer(), Some(("another cluster", None))),
        (Answer::Refusal("wrong key".into()), no_answer(), Some(("wrong key", None))),
    ] {
        let roster = roster("c");
        let check = check(3, "a b z").unwrap();
        let results = check.calls(0, &roster).results([(N3, at_new)].into(), set(&[]), set(&[]), &roster);
        match (check.objection(&[(N1, Ok(results))].into(), &roster, &Strays::new(), |_| at_old.clone()), objection) {
            (None, None) => {}
            (Some(Objection::Unreachable { why, found, .. }), Some((words, at))) => {
                assert!(why.contains(words) && found.as_deref() == at, "{why}, {found:?}");
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn before_a_promotion_all_running_voters_must_be_linked() {
    let roster = roster("c");
    let check = check(2, "a b c").unwrap();
    let links = |before, after| Ok(check.calls(0, &roster).results(BTreeMap::new(), set(before), set(after), &roster));
    for (case, of_leader, of_second, stray, expected) in [
        ("all are linked", &[2, 3][..], links(&[1, 3], &[1, 3]), None, None),
        ("n3 is down", &[2], links(&[1], &[1]), None, None),
        ("n3 runs elsewhere", &[2], links(&[1], &[1]), Some("z"), Some((N1, N3))),
        ("only the leader has n3", &[2, 3], links(&[1], &[1]), None, Some((N2, N3))),
        ("the link came too late", &[2, 3], links(&[1], &[1, 3]), None, Some((N2, N3))),
        ("n2 cannot be asked", &[2, 3], Err("silence".into()), None, Some((N1, N2))),
    ] {
        let results = [(N1, links(of_leader, of_leader)), (N2, of_second)].into();
        let strays = stray.map(|at| (N3, at.into())).into_iter().collect();
        let link = check.objection(&results, &roster, &strays, |_| no_answer()).map(|objection| {
            let Objection::Unreachable { from, to, .. } = objection else { panic!("{objection:?}") };
            (from, to)
        });
        assert_eq!(link, expected, "{case}");
    }
}

#[test]
fn a_move_must_not_make_the_leader_look_like_a_copy() {
    let roster = roster("c");
    for (next, expected) in [("x y c", None), ("x y z", Some(Objection::NotStartedAt(N1, "x".into())))] {
        let check = check(3, next).unwrap();
        let results = check.calls(0, &roster).results(BTreeMap::new(), set(&[]), set(&[]), &roster);
        assert_eq!(check.objection(&[(N1, Ok(results))].into(), &roster, &Strays::new(), |_| no_answer()), expected);
    }
}

#[test]
fn a_stray_answers_only_at_the_address_in_its_hello() {
    for (answers_at, linked, is_stray) in
        [("z", set(&[]), true), ("z", set(&[3]), false), ("c z", set(&[]), false), ("", set(&[]), false)]
    {
        let mut roster = roster("z");
        let call = |at: &String| if answers_at.contains(at) { member(3) } else { no_answer() };
        let strays = find_strays(set(&[2, 3]), linked, &roster, call);
        assert_eq!(uncorrected(&strays, &roster).contains_key(&N3), is_stray, "{answers_at}");
        roster.relocate(&addresses("a b z"));
        assert!(uncorrected(&strays, &roster).is_empty());
    }
}

/// The hello of n3 has the address `claimed`. The run of each node is its number.
fn roster(claimed: &str) -> Roster<String> {
    let mut roster = Roster::new(N1, addresses("a b c"), 1);
    roster.relocate(&addresses("a b c"));
    roster.met(N3, true, Some(claimed.into()), Some(Presence { run: 3, is_confirmed: false }));
    roster
}

/// The check for a change from this number of voters to three.
fn check(voters: u8, next: &str) -> Option<Check> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let next = Members { number: 2, quorums, learners: NodeSet::EMPTY, window: 1, addresses: addresses(next) };
    Check::new(&next, NodeSet::first(voters), &roster("c"))
}

fn member(id: u8) -> Answer {
    Answer::Node(NodeId(id), Some(id.into()))
}

fn no_answer() -> Answer {
    Answer::Unreachable("silence".into())
}

fn set(nodes: &[u8]) -> NodeSet {
    nodes.iter().copied().map(NodeId).collect()
}

/// The addresses of n1, n2 and so on.
fn addresses(texts: &str) -> BTreeMap<NodeId, String> {
    (1..).map(NodeId).zip(texts.split(' ').map(String::from)).collect()
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
