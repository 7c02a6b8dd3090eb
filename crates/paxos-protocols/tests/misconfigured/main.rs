//! Tests that a Multi-Paxos or Raft replica with the wrong settings stops itself, and leaves a working cluster alone.
//!
//! The simulator and the model checker don't enable the comparison of settings, so these tests run it on `Driver`.

mod cluster;
mod seeded;

use paxos_protocols::{
    members::Goal,
    messages::multi::Request,
    multi,
    process::{NodeId, NodeSet},
    raft,
};

use crate::{
    cluster::{Cluster, Log, Settings},
    seeded::a_wrong_replica_is_harmless_among_other_faults,
};

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const N4: NodeId = NodeId(4);
const N5: NodeId = NodeId(5);

/// Runs each generic test against both protocols.
macro_rules! protocol_tests {
    ($($test:ident)*) => {
        $(mod $test {
            #[test]
            fn multi() {
                super::$test::<super::multi::Replica<String>>();
            }

            #[test]
            fn raft() {
                super::$test::<super::raft::Replica<String>>();
            }
        })*
    };
}

protocol_tests!(
    a_late_node_with_other_settings_stops_only_itself
    a_request_to_campaign_does_not_exempt_a_wrong_node
    a_restarted_node_ignores_peers_that_have_reported_other_settings
    a_new_cluster_needs_at_most_one_more_round_trip
    a_wrong_replica_is_harmless_among_other_faults
);

fn a_late_node_with_other_settings_stops_only_itself<P: Log>() {
    let five_members = Settings { members: NodeSet::first(5), ..Settings::FIXED };
    let cases = [
        (Settings::CHANGEABLE, Settings::FIXED),
        (Settings::FIXED, Settings::CHANGEABLE),
        (Settings::FIXED, five_members),
    ];
    for (correct, wrong) in cases {
        let mut cluster = Cluster::<P>::new(1);
        cluster.start(N1, correct);
        cluster.start(N2, correct);
        cluster.work(20);

        // A service manager restarts n3 after each panic.
        let chosen_before = cluster.chosen.len();
        for _ in 0..20 {
            cluster.start(N3, wrong);
            cluster.work(1);
        }

        assert_eq!(stopped_nodes(&cluster), [N3; 20], "{wrong:?}");
        assert!(cluster.chosen.len() >= chosen_before + 19, "{wrong:?}");
    }
}

/// If n3 promised its own ballot, it would no longer count as new, and wouldn't compare its settings after a restart.
fn a_request_to_campaign_does_not_exempt_a_wrong_node<P: Log>() {
    let mut cluster = Cluster::<P>::new(1);
    cluster.start(N1, Settings::CHANGEABLE);
    cluster.start(N2, Settings::CHANGEABLE);
    cluster.work(20);

    for _ in 0..2 {
        cluster.start(N3, Settings::FIXED);
        cluster.request(N3, Request::Campaign);
        cluster.work(10);
    }

    assert_eq!(stopped_nodes(&cluster), [N3, N3]);
}

/// n4 and n5 are a quorum of their wrong list, and start a log of their own while they can't reach n3.
fn a_restarted_node_ignores_peers_that_have_reported_other_settings<P: Log>() {
    let mut cluster = Cluster::<P>::new(1);
    for id in NodeSet::first(3) {
        cluster.start(id, Settings::CHANGEABLE);
    }
    cluster.run(2_000);
    cluster.start(N3, Settings::CHANGEABLE);
    cluster.crash(N1);
    cluster.crash(N2);

    // n3 receives their first `Hello`, but its replies are lost.
    let wrong = Settings { members: [N3, N4, N5].into_iter().collect(), ..Settings::CHANGEABLE };
    cluster.start(N4, wrong);
    cluster.start(N5, wrong);
    cluster.run(1);
    cluster.island = NodeSet::only(N3);
    cluster.run(2_000);

    cluster.chosen.clear();
    let records_before = cluster.machines[&N3].records.clone();
    cluster.island = NodeSet::EMPTY;
    cluster.work(20);

    assert!(cluster.chosen.len() > 10, "n4 and n5 choose values");
    assert_eq!(cluster.machines[&N3].records, records_before);
}

/// A message can overtake the `Hello` that was sent before it. Dropping that message would cost an election timeout.
fn a_new_cluster_needs_at_most_one_more_round_trip<P: Log>() {
    for seed in 0..100 {
        for (probes_at_start, kind) in [(true, Settings::FIXED), (true, Settings::CHANGEABLE), (false, Settings::FIXED)]
        {
            let members = NodeSet::first(if seed % 2 == 0 { 3 } else { 5 });
            let settings = Settings { members, ..kind };
            let mut cluster = Cluster::<P>::new(seed);

            // n1 starts last, so it has missed the `Hello` of the others.
            for id in members.without(N1) {
                cluster.start(id, settings);
            }
            cluster.run(cluster.max_delay + 1);
            cluster.start(N1, Settings { probes_at_start, ..settings });
            if !probes_at_start {
                cluster.request(N1, Request::Campaign);
            }

            // The probe and the election take a round trip each, and a Raft leader must also commit an entry.
            let round_trips_without_hello = u64::from(probes_at_start) + 1 + u64::from(!P::CAN_RECOVER);
            cluster.run(1 + (round_trips_without_hello + 1) * 2 * cluster.max_delay);
            assert!(cluster.has_leader(), "seed {seed}, probing: {probes_at_start}, {settings:?}");
        }
    }
}

/// A recovered node without `changeable` would count the three initial voters, and form a quorum with n1.
#[test]
fn a_recovered_node_with_the_wrong_settings_stops_and_can_be_corrected() {
    let current_members = Settings { members: NodeSet::first(5), ..Settings::CHANGEABLE };
    for wrong in [Settings::FIXED, current_members] {
        let mut cluster = cluster_grown_to_five();

        // Only n1, n3 and n4 know the newest values.
        cluster.island = [N2, N5].into_iter().collect();
        cluster.work(30);
        cluster.lose_disk(N3);
        cluster.start(N3, Settings { incarnation: Some(7), ..wrong });
        cluster.work(10);
        assert_eq!(stopped_nodes(&cluster), [N3]);
        assert!(cluster.panics[0].message.contains("remove only the `Identity` record"), "{:?}", cluster.panics);

        // After an ordinary start, n3 must still know that it can't form a quorum with n2 and n5.
        cluster.remove_identity(N3, wrong);
        cluster.start(N3, Settings::CHANGEABLE);
        cluster.island.insert(N3);
        cluster.work(30);
        assert!(cluster.running[&N3].process().acceptor().is_recovering());

        cluster.island = NodeSet::EMPTY;
        cluster.work(30);
        assert!(!cluster.running[&N3].process().acceptor().is_recovering());
    }
}

fn cluster_grown_to_five() -> Cluster<multi::Replica<String>> {
    let mut cluster = Cluster::new(1);
    for id in NodeSet::first(5) {
        cluster.start(id, Settings::CHANGEABLE);
    }

    for id in [N4, N5] {
        for _ in 0..30 {
            cluster.pursue(&adding(id));
            cluster.run(100);
        }
        assert!(cluster.pursue(&adding(id)));
    }
    cluster
}

fn adding(id: NodeId) -> Goal {
    Goal { joins: Some((id, format!("{id}:7001"))), ..Goal::default() }
}

/// The node of each panic so far, in order.
fn stopped_nodes<P: Log>(cluster: &Cluster<P>) -> Vec<NodeId> {
    cluster.panics.iter().map(|panic| panic.node).collect()
}
