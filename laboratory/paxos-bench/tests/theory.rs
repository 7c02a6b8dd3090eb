//! Compares measured costs with those in the papers. This command prints them:
//!
//! ```text
//! cargo test -p paxos-bench --test theory -- --nocapture
//! ```
//!
//! Only two things take time: a message needs a millisecond, and a disk sync needs a microsecond. So a latency shows
//! two numbers at once: its milliseconds are message delays, and its microseconds are syncs.

mod common;

use common::{usual, valid};
use paxos_bench::{Fault, MICROSECOND, MILLISECOND, Network, Region, SECOND, Setting, Time, Timing, Traffic};

/// The costs of a command:
///
/// - its messages, including the request and the answer of its client,
/// - the message delays that the fastest and the slowest command wait for,
/// - the syncs that it waits for,
/// - the syncs of all disks.
type Price = (u64, [u64; 2], u64, u64);

/// A multiple of 3, 5 and 7. So each node of a cluster with 3, 5 or 7 nodes coordinates the same number of slots in
/// Fast Paxos.
const COMMANDS: u64 = 105;

/// The number of keys. It is so large that no command uses the key of an earlier one.
const MANY: u64 = 10_000_000;

/// One client sends `2 * COMMANDS` commands, one after the other. Returns their latencies, and the numbers of messages
/// between nodes and of syncs that the second half of the commands needs. `reads` is the percentage of reads.
fn run(name: &str, nodes: u8, keys: u64, reads: f64) -> (Vec<Time>, u64, u64) {
    let [half, whole] = [COMMANDS, 2 * COMMANDS].map(|commands| {
        // Election timers must not fire during the measurement. But they must fire after the crash at the end, so that
        // the nodes find the chosen values again.
        let timing = Timing { election: (10 * SECOND, 20 * SECOND), ..Timing::NEVER };
        let changes = format!(
            "nodes={nodes} network=1ms costs.sync=1us..1us workload.arrivals=counted:{commands} workload.keys={keys} \
             reads={reads} warm_up=0"
        );
        valid(name, &Setting { timing, ..usual(&changes) }, 1)
    });
    // At the end of both runs, the same number of messages is still on its way. So the difference contains all messages
    // of the second half.
    let second_half = |of: fn(&Traffic) -> u64| {
        let [half, whole] = [&half, &whole].map(|outcome| outcome.did.traffic.iter().map(of).sum::<u64>());
        whole - half
    };
    let latencies = whole.measured_operations().map(|operation| operation.latency().expect("answered"));
    (latencies.collect(), second_half(Traffic::messages), second_half(|node| node.syncs))
}

fn price(name: &str, nodes: u8) -> Price {
    let (all, messages, syncs) = run(name, nodes, MANY, 0.0);
    assert_eq!(all.len() as u64, 2 * COMMANDS);
    let delays = [all.iter().min(), all.iter().max()].map(|latency| latency.expect("commands") / MILLISECOND);
    let waits = all[0] % MILLISECOND / MICROSECOND;
    assert!(all.iter().all(|latency| latency % MILLISECOND / MICROSECOND == waits), "{name} of {nodes}: {all:?}");
    assert_eq!(
        [messages, syncs].map(|all| all % COMMANDS),
        [0, 0],
        "{name} of {nodes}: {messages} messages, {syncs} syncs"
    );
    (messages / COMMANDS + 2, delays, waits, syncs / COMMANDS)
}

fn check(name: &str, theory: impl Fn(u64) -> Price) {
    let found = [3, 5, 7].map(|nodes| price(name, nodes));
    println!("{name:12} {found:?}");
    assert_eq!(found, [3, 5, 7].map(theory), "{name}");
}

#[test]
fn a_command_costs_what_the_papers_say() {
    let stable: fn(u64) -> Price = |nodes| (2 * (nodes - 1) + 2, [4, 4], 1, nodes);
    check("multi", stable);
    check("raft", stable);
    // A thrifty leader uses only a quorum.
    check("thrifty", |nodes| (2 * (nodes / 2) + 2, [4, 4], 1, nodes / 2 + 1));
    check("flexible", |_| (4, [4, 4], 1, 2));
    // Without a leader, each command needs both phases, a sync for its ballot, and a message to all nodes with the
    // chosen value.
    check("basic", |nodes| (5 * (nodes - 1) + 2, [6, 6], 3, 2 * nodes + 1));
    // So does the first change of a register.
    check("cas", |nodes| (4 * (nodes - 1) + 2, [6, 6], 2, 2 * nodes));
    // The fast path has one round trip, but the owner syncs before it and after it.
    check("epaxos", |nodes| (3 * (nodes - 1) + 2, [4, 4], 3, nodes + 1));
}

/// The node that answers a read first asks the others: whether it still leads, or which slots they know. Without a
/// leader, the first read after a start needs a sync, because the node records the number of this start.
#[test]
fn a_read_costs_one_round_trip_and_no_sync() {
    for (name, nodes) in ["multi", "raft", "basic"].into_iter().flat_map(|name| [3, 5, 7].map(|nodes| (name, nodes))) {
        let (latencies, messages, syncs) = run(name, nodes, MANY, 100.0);
        let theory = (Some(&(4 * MILLISECOND)), 2 * (u64::from(nodes) - 1) * COMMANDS, 0);
        assert_eq!((latencies.last(), messages, syncs), theory, "{name} of {nodes}");
    }
}

/// The nodes that a thrifty leader does not ask for votes get each value later, in a message of its own. The leader
/// also sends heartbeats. A leader that asks all nodes sends about the same number of them, so the test subtracts them.
#[test]
fn nodes_that_were_not_asked_get_the_value_later() {
    let sent = |name: &str, nodes: u8| {
        let changes = format!("nodes={nodes} network=1ms workload.arrivals=counted:1000 warm_up=0");
        let outcome = valid(name, &usual(&changes), 1);
        outcome.did.traffic.iter().map(Traffic::messages).sum::<u64>() as f64 / 1_000.0
    };
    for nodes in [3, 5, 7] {
        let heartbeats = sent("multi", nodes) - f64::from(2 * (nodes - 1));
        for (name, asked) in [("thrifty", nodes / 2), ("flexible", 1)] {
            let (found, told) = (sent(name, nodes) - heartbeats, f64::from(nodes - 1 - asked));
            println!(
                "{name} of {nodes}: {found:.2} messages between nodes; {told} of them tell nodes that were not asked"
            );
            assert!((found - 2.0 * f64::from(asked) - told).abs() < 0.15 * told, "{name} of {nodes}: {found}");
        }
    }
}

/// The latencies of a single client in the region `place`. Each of five regions has a node. The node `down` has
/// crashed, if there is one.
fn from_region(name: &str, leader: u8, place: Region, down: Option<u8>) -> Vec<Time> {
    let changes = format!("nodes=5 network=regions leader={leader} workload.arrivals=counted:20 warm_up=0");
    let faults = down.into_iter().map(|node| (0, Fault::Crash(node))).collect();
    let outcome = valid(name, &Setting { clients: vec![place], faults, ..usual(&changes) }, 1);
    outcome.measured_operations().map(|operation| operation.latency().expect("answered")).collect()
}

/// The time of two round trips: from a client to the node that answers it, and from this node to the farthest of the
/// `needed` nodes that are nearest to it.
fn two_round_trips(client: Region, asked: Region, needed: usize, down: Option<u8>) -> Time {
    let network = Network::five_regions(5);
    let others = (0..5).filter(|other| *other != asked && down != Some(*other as u8 + 1));
    let mut ways: Vec<_> = others.map(|other| network.way(asked, other)).collect();
    ways.sort_unstable();
    2 * (network.way(client, asked) + ways[needed - 1])
}

/// Prints the latencies of all regions in milliseconds, and returns their mean.
fn mean(name: &str, latencies: &[Time]) -> f64 {
    let milliseconds: Vec<f64> = latencies.iter().map(|latency| *latency as f64 / MILLISECOND as f64).collect();
    let mean = milliseconds.iter().sum::<f64>() / milliseconds.len() as f64;
    println!("{name:26} {milliseconds:.1?}, mean {mean:.1} ms");
    mean
}

/// The latency of a region depends on its distance to the leader, and on the distance of the leader to its quorum. With
/// a leader in Singapore, the mean latency is twice as long as with a leader in Montreal. If two nodes can choose a
/// value, the leader needs only one near neighbour.
#[test]
fn five_regions_wait_for_the_leader_and_its_quorum() {
    let stable = |name| [(name, 2, 2, 174.9), (name, 1, 2, 248.8), (name, 4, 2, 350.9)];
    let flexible = [("flexible", 2, 1, 168.5), ("flexible", 1, 1, 185.2)];
    for (name, leader, needed, expected) in [&stable("multi")[..], &stable("raft"), &flexible].concat() {
        let found = [0, 1, 2, 3, 4].map(|client| {
            let theory = two_round_trips(client, usize::from(leader) - 1, needed, None);
            // The client finds the leader with its first command.
            assert_eq!(from_region(name, leader, client, None)[1..], [theory; 19], "{name}, n{leader}, from {client}");
            theory
        });
        let mean = mean(&format!("{name} led by n{leader}"), &found);
        assert!((mean - expected).abs() < 0.05, "{name}, n{leader}: {mean}");
    }
}

/// A client of Fast Paxos waits until its node has four of five votes, and not for a coordinator far away. If one node
/// is down, the other four are enough. So no command waits for a timer. When a proposer has noticed the missing node,
/// it uses both phases in the slots which this node coordinates: every fifth.
#[test]
fn five_regions_wait_for_their_nearest_fast_quorum() {
    for down in [None, Some(1), Some(2), Some(3), Some(4), Some(5)] {
        let up = (0..5).filter(|place| down != Some(*place as u8 + 1));
        let found = up.map(|place| {
            let theory = two_round_trips(place, place, 3, down);
            let classic = 2 * two_round_trips(place, place, 2, down) - 2 * Network::five_regions(5).way(place, place);
            let mut others = from_region("fast", 1, place, down);
            others.retain(|latency| *latency != theory);
            let expected = if down.is_some() { 1..=4 } else { 0..=0 };
            let is_right = expected.contains(&others.len()) && others.iter().all(|latency| *latency == classic);
            assert!(is_right, "from {place} without {down:?}: {others:?}");
            theory
        });
        mean(&format!("fast without {down:?}"), &found.collect::<Vec<_>>());
    }
}

/// The node that the client asks counts the votes. So does the coordinator, which changes from slot to slot. If these
/// are two different nodes, both receive all votes, and both send the chosen value to the others.
#[test]
fn a_slot_of_fast_paxos_needs_one_phase() {
    for nodes in [3, 5, 7] {
        let (latencies, messages, syncs) = run("fast", nodes, MANY, 0.0);
        assert_eq!(latencies, [4 * MILLISECOND + MICROSECOND; 2 * COMMANDS as usize], "of {nodes}");
        let (nodes, others) = (u64::from(nodes), u64::from(nodes) - 1);
        let (coordinator, another) = (3 * others, 5 * others);
        // Each node is the coordinator of the same number of slots.
        assert_eq!(messages, COMMANDS / nodes * (coordinator + others * another), "of {nodes}");
        assert_eq!(syncs, COMMANDS * nodes, "of {nodes}");
        println!("fast of {nodes}    {} messages at the coordinator, {} at another node", coordinator + 2, another + 2);
    }
}

/// If the same node changes a register again, it needs no first phase.
#[test]
fn a_register_needs_both_phases_only_once() {
    for nodes in [3, 5, 7] {
        let (latencies, messages, syncs) = run("cas", nodes, 1, 0.0);
        let [first, again] = [6 * MILLISECOND + 2 * MICROSECOND, 4 * MILLISECOND + MICROSECOND];
        assert_eq!((latencies[0], &latencies[1..]), (first, &[again; 2 * COMMANDS as usize - 1][..]));
        let others = u64::from(nodes) - 1;
        assert_eq!(messages, COMMANDS * 2 * others, "of {nodes}");
        assert_eq!(syncs, COMMANDS * u64::from(nodes), "of {nodes}");
    }
}
