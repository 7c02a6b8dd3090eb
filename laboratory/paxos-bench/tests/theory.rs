//! Checks that the simulated protocols use as many messages, message delays and disk syncs as their papers state. To
//! print the measurements, run:
//!
//! ```text
//! cargo test -p paxos-bench --test theory -- --nocapture
//! ```
//!
//! Only two things take time in most of these runs: a message takes a millisecond, and a disk sync takes a microsecond.
//! One latency therefore encodes two counts: its milliseconds are message delays, and its microseconds are syncs. The
//! tests of regional latency use the delays between five cloud regions instead.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::{Fault, MICROSECOND, MILLISECOND, Network, Region, SECOND, Setting, Time, Timing, Traffic};

/// The cost of one command.
#[derive(Debug, PartialEq)]
struct Cost {
    /// The number of messages, including the client's request and its response.
    messages: u64,
    /// The message delays on the critical path of the fastest and of the slowest command.
    delays: [u64; 2],
    /// The syncs on the critical path.
    awaited_syncs: u64,
    /// The syncs on all disks together.
    total_syncs: u64,
}

/// The client's request and its response.
const CLIENT_MESSAGES: u64 = 2;

/// The number of commands to count costs over. It is a multiple of 3, 5 and 7, so that in Fast Paxos every node of a
/// cluster of those sizes coordinates the same number of slots.
const COMMANDS: u64 = 105;

/// So many keys that no command reuses an earlier one's key.
const MANY_KEYS: u64 = 10_000_000;

/// What [`measure`] observed.
struct Measurement {
    /// The latencies of all `2 * COMMANDS` commands.
    latencies: Vec<Time>,
    /// The messages between nodes for the last `COMMANDS` commands.
    messages: u64,
    /// The syncs on all disks for the last `COMMANDS` commands.
    syncs: u64,
}

/// Simulates a single client that sends `2 * COMMANDS` commands, one at a time.
fn measure(protocol: &str, nodes: u8, keys: u64, read_percent: f64) -> Measurement {
    let [half_run, whole_run] = [COMMANDS, 2 * COMMANDS].map(|commands| {
        // Election timers must not fire during the measurement. They do have to fire after the crash that ends every
        // run, so that the nodes recover the chosen values.
        let timing = Timing { election: (10 * SECOND, 20 * SECOND), ..Timing::NEVER };
        let changes = format!(
            "nodes={nodes} network=1ms costs.sync=1us..1us workload.arrivals=counted:{commands} workload.keys={keys} \
             reads={read_percent} warm_up=0"
        );
        simulate_checked(protocol, &Setting { timing, ..setting_with(&changes) }, 1)
    });

    // Both runs end with the same number of messages in flight, so their difference counts exactly the messages for the
    // second half of the commands.
    let count_second_half = |counter: fn(&Traffic) -> u64| {
        let [half_total, whole_total] =
            [&half_run, &whole_run].map(|outcome| outcome.did.traffic.iter().map(counter).sum::<u64>());
        whole_total - half_total
    };

    Measurement {
        latencies: whole_run.measured_operations().map(|operation| operation.latency().expect("answered")).collect(),
        messages: count_second_half(Traffic::messages),
        syncs: count_second_half(|node| node.syncs),
    }
}

/// Measures the cost of a write, and asserts that the counts divide evenly among the commands.
fn write_cost(protocol: &str, nodes: u8) -> Cost {
    let Measurement { latencies, messages, syncs } = measure(protocol, nodes, MANY_KEYS, 0.0);
    assert_eq!(latencies.len() as u64, 2 * COMMANDS);

    let message_delays =
        [latencies.iter().min(), latencies.iter().max()].map(|latency| latency.expect("commands") / MILLISECOND);

    let syncs_in = |latency: Time| latency % MILLISECOND / MICROSECOND;
    let awaited_syncs = syncs_in(latencies[0]);
    assert!(
        latencies.iter().all(|latency| syncs_in(*latency) == awaited_syncs),
        "{protocol} of {nodes}: {latencies:?}"
    );

    assert_eq!(
        [messages, syncs].map(|total| total % COMMANDS),
        [0, 0],
        "{protocol} of {nodes}: {messages} messages, {syncs} syncs"
    );

    Cost {
        messages: messages / COMMANDS + CLIENT_MESSAGES,
        delays: message_delays,
        awaited_syncs,
        total_syncs: syncs / COMMANDS,
    }
}

/// Asserts that a write costs what `formula` predicts from the number of nodes, for clusters of 3, 5 and 7.
fn assert_write_cost(protocol: &str, formula: impl Fn(u64) -> Cost) {
    let measured_costs = [3, 5, 7].map(|nodes| write_cost(protocol, nodes));
    println!("{protocol:12} {measured_costs:?}");
    assert_eq!(measured_costs, [3, 5, 7].map(formula), "{protocol}");
}

#[test]
fn write_costs_match_the_papers() {
    let with_stable_leader: fn(u64) -> Cost = |nodes| Cost {
        messages: 2 * (nodes - 1) + CLIENT_MESSAGES,
        delays: [4, 4],
        awaited_syncs: 1,
        total_syncs: nodes,
    };
    assert_write_cost("multi", with_stable_leader);
    assert_write_cost("raft", with_stable_leader);

    // A thrifty leader contacts only one quorum.
    assert_write_cost("thrifty", |nodes| Cost {
        messages: 2 * (nodes / 2) + CLIENT_MESSAGES,
        delays: [4, 4],
        awaited_syncs: 1,
        total_syncs: nodes / 2 + 1,
    });
    assert_write_cost("flexible", |_| Cost {
        messages: 2 + CLIENT_MESSAGES,
        delays: [4, 4],
        awaited_syncs: 1,
        total_syncs: 2,
    });

    // Without a leader, each command needs both phases, a sync for its ballot, and a broadcast of the chosen value.
    assert_write_cost("basic", |nodes| Cost {
        messages: 5 * (nodes - 1) + CLIENT_MESSAGES,
        delays: [6, 6],
        awaited_syncs: 3,
        total_syncs: 2 * nodes + 1,
    });

    // The first change to a CASPaxos register needs both phases too.
    assert_write_cost("cas", |nodes| Cost {
        messages: 4 * (nodes - 1) + CLIENT_MESSAGES,
        delays: [6, 6],
        awaited_syncs: 2,
        total_syncs: 2 * nodes,
    });

    // The EPaxos fast path takes one round trip, but the command's owner syncs both before and after it.
    assert_write_cost("epaxos", |nodes| Cost {
        messages: 3 * (nodes - 1) + CLIENT_MESSAGES,
        delays: [4, 4],
        awaited_syncs: 3,
        total_syncs: nodes + 1,
    });
}

/// Before a node serves a read, it asks the others whether it is still the leader or, in a leaderless log, which slots
/// they know. In a leaderless log, the first read after startup needs a sync, because the node records its incarnation
/// number.
#[test]
fn read_costs_one_round_trip_and_no_sync() {
    for protocol in ["multi", "raft", "basic"] {
        for nodes in [3, 5, 7] {
            let Measurement { latencies, messages, syncs } = measure(protocol, nodes, MANY_KEYS, 100.0);

            let peers = u64::from(nodes) - 1;
            assert_eq!(latencies.last(), Some(&(4 * MILLISECOND)), "{protocol} of {nodes}");
            assert_eq!((messages, syncs), (2 * peers * COMMANDS, 0), "{protocol} of {nodes}");
        }
    }
}

/// A thrifty leader sends each value later, in a separate message, to the nodes that it didn't ask to vote. The count
/// also includes heartbeats. A leader that asks all nodes sends about as many of those, so the test subtracts that
/// number.
#[test]
fn nodes_that_were_not_asked_get_the_value_later() {
    let messages_per_command = |protocol: &str, nodes: u8| {
        let changes = format!("nodes={nodes} network=1ms workload.arrivals=counted:1000 warm_up=0");
        let outcome = simulate_checked(protocol, &setting_with(&changes), 1);
        outcome.did.traffic.iter().map(Traffic::messages).sum::<u64>() as f64 / 1_000.0
    };

    for nodes in [3, 5, 7] {
        let heartbeats = messages_per_command("multi", nodes) - f64::from(2 * (nodes - 1));
        for (protocol, voters) in [("thrifty", nodes / 2), ("flexible", 1)] {
            let messages = messages_per_command(protocol, nodes) - heartbeats;
            let non_voters = f64::from(nodes - 1 - voters);
            println!(
                "{protocol} of {nodes}: {messages:.2} messages between nodes; {non_voters} of them tell nodes that \
                 were not asked"
            );

            let deviation = messages - 2.0 * f64::from(voters) - non_voters;
            assert!(deviation.abs() < 0.15 * non_voters, "{protocol} of {nodes}: {messages}");
        }
    }
}

/// Returns the latencies of a single client in `region`, when each of five regions has one node. The node `crashed`, if
/// any, is down from the start.
fn latencies_from(protocol: &str, leader: u8, region: Region, crashed: Option<u8>) -> Vec<Time> {
    let changes = format!("nodes=5 network=regions leader={leader} workload.arrivals=counted:20 warm_up=0");
    let faults = crashed.into_iter().map(|node| (0, Fault::Crash(node))).collect();
    let outcome = simulate_checked(protocol, &Setting { clients: vec![region], faults, ..setting_with(&changes) }, 1);
    outcome.measured_operations().map(|operation| operation.latency().expect("answered")).collect()
}

/// Returns the time for two round trips: from the client to the node that serves it, and from that node to the farthest
/// of its `peers_needed` nearest running peers.
fn two_round_trips(client: Region, server: Region, peers_needed: usize, crashed: Option<u8>) -> Time {
    let network = Network::five_regions(5);
    let running_peers = (0..5).filter(|peer| *peer != server && crashed != Some(*peer as u8 + 1));
    let mut delays: Vec<_> = running_peers.map(|peer| network.way(server, peer)).collect();
    delays.sort_unstable();

    2 * (network.way(client, server) + delays[peers_needed - 1])
}

/// Prints each region's latency in milliseconds, and returns their mean.
fn print_mean_ms(label: &str, latencies: &[Time]) -> f64 {
    let milliseconds: Vec<f64> = latencies.iter().map(|latency| *latency as f64 / MILLISECOND as f64).collect();
    let mean = milliseconds.iter().sum::<f64>() / milliseconds.len() as f64;
    println!("{label:26} {milliseconds:.1?}, mean {mean:.1} ms");
    mean
}

/// A region's latency depends on its distance from the leader, and on the leader's distance from its quorum. The mean
/// latency is twice as high with the leader in Singapore as in Montreal. If two nodes can choose a value, the leader
/// needs only one nearby peer.
#[test]
fn regional_latency_depends_on_the_leader_and_its_quorum() {
    // Each case gives the protocol, the leader, the peers that it needs for a quorum, and the mean latency in ms.
    let majority_cases = |protocol| [(protocol, 2, 2, 174.9), (protocol, 1, 2, 248.8), (protocol, 4, 2, 350.9)];
    let flexible_cases = [("flexible", 2, 1, 168.5), ("flexible", 1, 1, 185.2)];

    let cases = [&majority_cases("multi")[..], &majority_cases("raft"), &flexible_cases].concat();
    for (protocol, leader, peers_needed, expected_mean_ms) in cases {
        let by_region = [0, 1, 2, 3, 4].map(|client| {
            let predicted = two_round_trips(client, usize::from(leader) - 1, peers_needed, None);
            let latencies = latencies_from(protocol, leader, client, None);
            // Skip the first command, which the client uses to find the leader.
            assert_eq!(latencies[1..], [predicted; 19], "{protocol}, n{leader}, from {client}");
            predicted
        });

        let mean = print_mean_ms(&format!("{protocol} led by n{leader}"), &by_region);
        assert!((mean - expected_mean_ms).abs() < 0.05, "{protocol}, n{leader}: {mean}");
    }
}

/// A Fast Paxos client waits for its own node to collect four of the five votes, and doesn't depend on a distant
/// coordinator. If one node is down, the other four still suffice, so no command waits for a timeout. Once a proposer
/// has noticed that a node is missing, it runs both phases in the slots which that node coordinates (every fifth slot).
#[test]
fn fast_paxos_latency_depends_on_the_nearest_fast_quorum() {
    for crashed in [None, Some(1), Some(2), Some(3), Some(4), Some(5)] {
        let running_regions = (0..5).filter(|region| crashed != Some(*region as u8 + 1));
        let by_region = running_regions.map(|region| {
            let fast_path = two_round_trips(region, region, 3, crashed);
            // Two round trips to a majority, but only one between the client and its node.
            let both_phases =
                2 * two_round_trips(region, region, 2, crashed) - 2 * Network::five_regions(5).way(region, region);

            let mut other_latencies = latencies_from("fast", 1, region, crashed);
            other_latencies.retain(|latency| *latency != fast_path);

            let expected_count = if crashed.is_some() { 1..=4 } else { 0..=0 };
            let is_as_expected = expected_count.contains(&other_latencies.len())
                && other_latencies.iter().all(|latency| *latency == both_phases);
            assert!(is_as_expected, "from {region} without {crashed:?}: {other_latencies:?}");
            fast_path
        });
        print_mean_ms(&format!("fast without {crashed:?}"), &by_region.collect::<Vec<_>>());
    }
}

/// Both the node that receives the client's request and the slot's coordinator count the votes, and the coordinator
/// changes from slot to slot. If they are different nodes, both receive all the votes and both broadcast the chosen
/// value.
#[test]
fn fast_paxos_slot_needs_one_phase() {
    for nodes in [3, 5, 7] {
        let Measurement { latencies, messages, syncs } = measure("fast", nodes, MANY_KEYS, 0.0);
        assert_eq!(latencies, [4 * MILLISECOND + MICROSECOND; 2 * COMMANDS as usize], "of {nodes}");

        let nodes = u64::from(nodes);
        let peers = nodes - 1;
        // The messages per command, depending on whether the client's node coordinates the slot.
        let if_coordinator = 3 * peers;
        let if_not_coordinator = 5 * peers;

        // Every node coordinates the same number of slots.
        assert_eq!(messages, COMMANDS / nodes * (if_coordinator + peers * if_not_coordinator), "of {nodes}");
        assert_eq!(syncs, COMMANDS * nodes, "of {nodes}");
        println!(
            "fast of {nodes}    {} messages at the coordinator, {} at another node",
            if_coordinator + CLIENT_MESSAGES,
            if_not_coordinator + CLIENT_MESSAGES
        );
    }
}

/// When the same node changes a CASPaxos register again, it skips phase 1.
#[test]
fn register_needs_phase_1_only_once() {
    for nodes in [3, 5, 7] {
        let Measurement { latencies, messages, syncs } = measure("cas", nodes, 1, 0.0);
        let both_phases = 6 * MILLISECOND + 2 * MICROSECOND;
        let phase_2_only = 4 * MILLISECOND + MICROSECOND;
        assert_eq!(latencies[0], both_phases);
        assert_eq!(latencies[1..], [phase_2_only; 2 * COMMANDS as usize - 1]);

        let peers = u64::from(nodes) - 1;
        assert_eq!(messages, COMMANDS * 2 * peers, "of {nodes}");
        assert_eq!(syncs, COMMANDS * u64::from(nodes), "of {nodes}");
    }
}
