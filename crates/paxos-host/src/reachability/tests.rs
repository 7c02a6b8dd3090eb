//! Tests of the reachability check, in which nodes call (connect to) each other's addresses before a membership change.
//! n1 is the leader. In the log, n1, n2 and n3 have the addresses a, b and c.

use paxos_quorums::Quorums;

use super::*;
use crate::routes::Presence;

#[test]
fn a_promotion_calls_all_connected_voters_and_a_move_only_the_moved_member() {
    for (voter_count, next_addresses, connected, expected_callees) in [
        (3, "a b c", node_set(&[2, 3]), None),
        (2, "a b c", node_set(&[2, 3]), Some(node_set(&[2, 3]))),
        (2, "a b c", node_set(&[3]), Some(node_set(&[3]))),
        (3, "a b z", node_set(&[2]), Some(node_set(&[3]))),
    ] {
        let calls = check_for_change(voter_count, next_addresses).map(|check| check.calls(0, &leader_roster("c")));
        assert_eq!(calls.map(|calls| calls.addresses::<String>(connected).into_keys().collect()), expected_callees);
    }
}

#[test]
fn a_member_can_move_if_it_responds_at_the_new_address_or_is_down() {
    // n3 moves from c to z. An expected objection is given as part of its reason, and the address at which the leader
    // finds n3 instead.
    for (at_new_address, at_old_address, expected) in [
        (accepted_by(3), no_response(), None),
        (no_response(), no_response(), None),
        (no_response(), accepted_by(3), Some(("silence", Some("c")))),
        (accepted_by(2), no_response(), Some(("n2 is running at that address", None))),
        (CallOutcome::Accepted(N3, Some(99)), no_response(), Some(("another cluster", None))),
        (CallOutcome::Rejected("wrong key".into()), no_response(), Some(("wrong key", None))),
    ] {
        let roster = leader_roster("c");
        let check = check_for_change(3, "a b z").unwrap();
        let results =
            check.calls(0, &roster).results([(N3, at_new_address)].into(), node_set(&[]), node_set(&[]), &roster);

        let results_by_caller = [(N1, Ok(results))].into();
        let objection =
            check.objection(&results_by_caller, &roster, &MisaddressedNodes::new(), |_| at_old_address.clone());

        match (objection, expected) {
            (None, None) => {}
            (Some(Objection::Unreachable { why, found, .. }), Some((expected_reason, expected_address))) => {
                assert!(why.contains(expected_reason) && found.as_deref() == expected_address, "{why}, {found:?}");
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn all_running_voters_must_be_connected_before_a_promotion() {
    let roster = leader_roster("c");
    let check = check_for_change(2, "a b c").unwrap();
    // A caller's results, given the peers that it was connected to before and after making its calls.
    let results_with_peers = |peers_before, peers_after| {
        Ok(check.calls(0, &roster).results(BTreeMap::new(), node_set(peers_before), node_set(peers_after), &roster))
    };

    // The last column is the link that the objection names, if there is one.
    for (case, leader_peers, n2_results, n3_actual_address, expected) in [
        ("all are linked", &[2, 3][..], results_with_peers(&[1, 3], &[1, 3]), None, None),
        ("n3 is down", &[2], results_with_peers(&[1], &[1]), None, None),
        ("n3 runs elsewhere", &[2], results_with_peers(&[1], &[1]), Some("z"), Some((N1, N3))),
        ("only the leader has n3", &[2, 3], results_with_peers(&[1], &[1]), None, Some((N2, N3))),
        ("the link came too late", &[2, 3], results_with_peers(&[1], &[1, 3]), None, Some((N2, N3))),
        ("n2 cannot be asked", &[2, 3], Err("silence".into()), None, Some((N1, N2))),
    ] {
        let results = [(N1, results_with_peers(leader_peers, leader_peers)), (N2, n2_results)].into();
        let misaddressed = n3_actual_address.map(|address| (N3, address.into())).into_iter().collect();

        let broken_link = check.objection(&results, &roster, &misaddressed, |_| no_response()).map(|objection| {
            let Objection::Unreachable { from, to, .. } = objection else { panic!("{objection:?}") };
            (from, to)
        });
        assert_eq!(broken_link, expected, "{case}");
    }
}

#[test]
fn a_move_must_not_make_the_leader_look_like_a_copy() {
    let roster = leader_roster("c");
    for (next_addresses, expected) in [("x y c", None), ("x y z", Some(Objection::NotStartedAt(N1, "x".into())))] {
        let check = check_for_change(3, next_addresses).unwrap();
        let results = check.calls(0, &roster).results(BTreeMap::new(), node_set(&[]), node_set(&[]), &roster);
        assert_eq!(
            check.objection(&[(N1, Ok(results))].into(), &roster, &MisaddressedNodes::new(), |_| no_response()),
            expected
        );
    }
}

#[test]
fn a_misaddressed_node_responds_only_at_its_claimed_address() {
    for (working_addresses, connected, is_misaddressed) in [
        ("z", node_set(&[]), true),
        ("z", node_set(&[3]), false),
        ("c z", node_set(&[]), false),
        ("", node_set(&[]), false),
    ] {
        let mut roster = leader_roster("z");
        let call = |address: &String| if working_addresses.contains(address) { accepted_by(3) } else { no_response() };
        let misaddressed = find_misaddressed_nodes(node_set(&[2, 3]), connected, &roster, call);
        assert_eq!(
            still_misaddressed(&misaddressed, &roster).contains_key(&N3),
            is_misaddressed,
            "{working_addresses}"
        );

        // A change that stores the actual address resolves the problem.
        roster.set_log_addresses(&address_map("a b z"));
        assert!(still_misaddressed(&misaddressed, &roster).is_empty());
    }
}

/// The roster of n1, to which n3 has claimed `claimed_address` in a handshake. Each node's run ID equals its node ID.
fn leader_roster(claimed_address: &str) -> Roster<String> {
    let mut roster = Roster::new(N1, address_map("a b c"), 1);
    roster.set_log_addresses(&address_map("a b c"));
    roster.on_handshake(N3, Some(claimed_address.into()), Some(Presence { run: 3, is_confirmed: false }));
    roster
}

/// The check for a change from `voter_count` voters to three voters at `next_addresses`.
fn check_for_change(voter_count: u8, next_addresses: &str) -> Option<ReachabilityCheck> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let next =
        Members { number: 2, quorums, learners: NodeSet::EMPTY, window: 1, addresses: address_map(next_addresses) };
    ReachabilityCheck::new(&next, NodeSet::first(voter_count), &leader_roster("c"))
}

fn accepted_by(id: u8) -> CallOutcome {
    CallOutcome::Accepted(NodeId(id), Some(id.into()))
}

fn no_response() -> CallOutcome {
    CallOutcome::Unreachable("silence".into())
}

fn node_set(nodes: &[u8]) -> NodeSet {
    nodes.iter().copied().map(NodeId).collect()
}

/// Assigns space-separated addresses to n1, n2 and so on.
fn address_map(texts: &str) -> BTreeMap<NodeId, String> {
    (1..).map(NodeId).zip(texts.split(' ').map(String::from)).collect()
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
