//! Tests when a node is suspended and when it resumes.

use alloc::collections::BTreeSet;

use paxos_quorums::Rule;

use super::*;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
/// The digest of n1 in the tests of three nodes.
const OWN: u64 = 0;

/// Records that `peer` has `digest` at `slot`.
fn report(tracker: &mut DivergenceTracker, peer: NodeId, slot: u64, digest: u64) {
    tracker.record(peer, Comparison { slot: Slot(slot), is_equal: digest == OWN });
}

/// Ends a round in a cluster of three voters, in which the given peers are connected.
fn end_round(tracker: &mut DivergenceTracker, connected: &[NodeId]) -> Decision {
    end_round_at(tracker, connected, Duration::ZERO)
}

fn end_round_at(tracker: &mut DivergenceTracker, connected: &[NodeId], now: Duration) -> Decision {
    tracker.end_round(&Quorums::majority(NodeSet::first(3)).unwrap(), connected.iter().copied().collect(), now)
}

const fn suspended_since(slot: u64) -> Decision {
    Decision::Suspend { since: Slot(slot) }
}

#[test]
fn exactly_the_nodes_whose_state_a_quorum_shares_serve() {
    for (rule, voter_count) in
        [("majority", 2), ("majority", 4), ("flexible:4,2", 5), ("grid:2", 4), ("weighted:3,3:1,1,3", 3)]
    {
        let quorums = rule.parse::<Rule>().unwrap().of(NodeSet::first(voter_count)).unwrap();
        let nodes = NodeSet::first(voter_count + 1); // the last node is a learner

        // Each base-3 digit of `states` is one node's digest.
        for states in 0..3_u64.pow(nodes.len() as u32) {
            let digest = |node: NodeId| states / 3_u64.pow(u32::from(node.0) - 1) % 3;
            let holders = |state| nodes.iter().filter(|node| digest(*node) == state).collect::<NodeSet>();
            let healthy_nodes =
                (0..3).map(holders).find(|group| quorums.is_phase1(*group) && quorums.is_phase2(*group));
            let healthy_nodes = healthy_nodes.unwrap_or_default();
            let mut served_states = BTreeSet::new();

            for node in nodes {
                let mut tracker = DivergenceTracker::new(node, None);
                for peer in nodes.without(node) {
                    let is_equal = digest(peer) == digest(node);
                    tracker.record(peer, Comparison { slot: Slot(7), is_equal });
                }

                let decision = tracker.end_round(&quorums, nodes.without(node), Duration::ZERO);
                if healthy_nodes.contains(node) {
                    assert_eq!(decision, Decision::Serve, "{node} in {states} with {rule}");
                    served_states.insert(digest(node));
                } else {
                    assert_eq!(decision, suspended_since(7), "{node} in {states} with {rule}");
                }
            }
            assert!(served_states.len() <= 1);
        }
    }
}

#[test]
fn a_node_that_knows_of_no_difference_serves_without_a_quorum() {
    assert_eq!(end_round(&mut DivergenceTracker::new(N1, None), &[]), Decision::Serve);
}

#[test]
fn a_late_peer_gets_a_grace_period_and_its_earlier_match_does_not_count() {
    let mut tracker = DivergenceTracker::new(N1, None);
    report(&mut tracker, N2, 4, OWN);
    report(&mut tracker, N3, 8, 3);
    assert_eq!(end_round(&mut tracker, &[N2, N3]), Decision::Serve);
    assert_eq!(end_round_at(&mut tracker, &[N2, N3], GRACE_PERIOD / 2), Decision::Serve);
    assert_eq!(end_round_at(&mut tracker, &[N2, N3], GRACE_PERIOD), suspended_since(8));

    report(&mut tracker, N2, 8, OWN);
    assert_eq!(end_round(&mut tracker, &[N2, N3]), Decision::Serve);
}

#[test]
fn a_confirmed_node_keeps_serving_beside_a_diverged_peer() {
    let mut tracker = DivergenceTracker::new(N1, None);
    report(&mut tracker, N2, 8, OWN);
    report(&mut tracker, N3, 8, 3);
    assert_eq!(end_round(&mut tracker, &[N2, N3]), Decision::Serve);

    tracker.forget(N2);
    report(&mut tracker, N3, 16, 4);
    assert_eq!(end_round(&mut tracker, &[N3]), Decision::Serve);

    // If the other peer comes back with a different state, the node's own is in doubt again.
    report(&mut tracker, N2, 16, 5);
    assert_eq!(end_round(&mut tracker, &[N2, N3]), suspended_since(16));
}

#[test]
fn only_a_match_at_a_late_enough_slot_ends_a_suspension() {
    let mut running = DivergenceTracker::new(N1, None);
    report(&mut running, N3, 8, 3);
    assert_eq!(end_round(&mut running, &[N3]), suspended_since(8));
    running.forget(N3);
    let restarted = DivergenceTracker::new(N1, Some(Slot(8)));

    for mut tracker in [running, restarted] {
        assert_eq!(end_round(&mut tracker, &[N2, N3]), suspended_since(8));
        assert_eq!(end_round(&mut tracker, &[]), suspended_since(8));

        report(&mut tracker, N3, 4, OWN);
        assert_eq!(end_round(&mut tracker, &[N3]), suspended_since(8));

        report(&mut tracker, N3, 8, OWN);
        assert_eq!(end_round(&mut tracker, &[N3]), Decision::Serve);
    }
}

#[test]
fn a_stale_report_changes_nothing() {
    let mut tracker = DivergenceTracker::new(N1, None);
    report(&mut tracker, N2, 8, OWN);
    report(&mut tracker, N2, 4, 2);
    assert_eq!(tracker.different_peers(), NodeSet::EMPTY);

    report(&mut tracker, N2, 16, 2);
    report(&mut tracker, N2, 8, OWN);
    assert_eq!(end_round(&mut tracker, &[N2]), suspended_since(16));
}
