//! Tests that a node that returns after two minutes of downtime catches up quickly, without disturbing the other nodes,
//! while clients keep writing:
//!
//! - The other nodes send it at most 1.3 times the bytes that it is missing.
//! - The leader stays in place, and no write takes much longer than in the same run without the returning node.
//! - On a slow link, the node uses most of the bandwidth that the new writes leave free, and keeps track of its leader.
//!
//! To print the measurements, run `cargo test -p paxos-bench --test returning -- --nocapture`.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::{Costs, Fault, MILLISECOND, Operation, Outcome, Return, SECOND, Setting, Time};

/// When the node comes back, two minutes after its crash.
const RETURN_TIME: Time = 121 * SECOND;
const WRITTEN_BYTES_PER_SECOND: usize = 200_000;
/// The returning node is tested with this link and with the slow one below.
const FAST_LINK_BYTES_PER_SECOND: u64 = 125_000_000;
const SLOW_LINK_BYTES_PER_SECOND: u64 = 1_000_000;
/// A rate, in writes per second, at which the other nodes still have all the values that the returning node is missing.
const LOW_WRITE_RATE: usize = 8;
/// A rate, in writes per second, at which the returning node needs a snapshot.
const HIGH_WRITE_RATE: usize = 25;

/// Returns the setting for a run in which n3 crashes after one second. `return_events` are the scheduled faults that
/// bring it back at `RETURN_TIME`, and `scale` multiplies the size of every value.
fn outage_setting(scale: usize, write_rate: usize, return_events: &[Fault], length: Time) -> Setting {
    // Each write uses a new key, so a snapshot is as large as the log.
    let value_bytes = scale * WRITTEN_BYTES_PER_SECOND / write_rate;
    let changes = format!(
        "network=500us workload.arrivals=constant:{write_rate} clients=20 workload.ask=1 workload.keys=10000000 \
         value={value_bytes} warm_up=0 length={length}"
    );

    let mut faults = vec![(SECOND, Fault::Crash(3))];
    faults.extend(return_events.iter().map(|fault| (RETURN_TIME, fault.clone())));
    Setting { costs: Costs::SERVER, faults, ..setting_with(&changes) }
}

/// Simulates a run, and returns its outcome and the highest write latency from a second before the node's return
/// onwards.
///
/// With three nodes, a Fast Paxos quorum needs all of them. While one is down or slow, the others wait for random
/// timeouts, so the very highest latency is a matter of luck. The slowest 5% of writes are therefore ignored for that
/// protocol.
fn simulate(protocol: &str, setting: &Setting) -> (Outcome, Time) {
    let outcome = simulate_checked(protocol, setting, 1);

    let recent_operations = outcome.measured_operations().filter(|operation| operation.intended > RETURN_TIME - SECOND);
    let latency_of = |operation: &Operation| operation.answered.unwrap_or(outcome.given_up) - operation.intended;
    let mut latencies: Vec<Time> = recent_operations.map(latency_of).collect();
    latencies.sort_unstable();

    let counted_writes = if protocol == "fast" { latencies.len() * 19 / 20 } else { latencies.len() };
    let max_latency = latencies[counted_writes - 1];
    (outcome, max_latency)
}

/// Prints the measurements for one catch-up, and returns a description of each requirement that it violates.
///
/// The last argument holds the highest write latency in this run and in the same run without the returning node.
fn violations(
    protocol: &str,
    scale: u64,
    bandwidth: u64,
    max_elections: u64,
    catch_up: &Return,
    [max_latency, baseline_latency]: [Time; 2],
) -> Vec<&'static str> {
    let has_leader = ["multi", "raft"].contains(&protocol);

    // Without a leader, every node receives each new value several times: as a proposal, as a decision and, in Fast
    // Paxos, also with the votes of the other two nodes.
    let copies_per_value = match protocol {
        "basic" => 2,
        "fast" => 4,
        _ => 1,
    };
    let needed_bytes = catch_up.missing + copies_per_value * catch_up.added;

    // These copies are spread over the links from both other nodes, whereas the missing values use only one link. The
    // node must use 80% of what is left of that link, and gets one extra second.
    let free_bandwidth = bandwidth - copies_per_value.min(2) * scale * WRITTEN_BYTES_PER_SECOND as u64;
    let transfer_time = catch_up.missing as f64 / (0.8 * free_bandwidth as f64) * SECOND as f64;
    let catch_up_time = catch_up.caught_up.map(|end_time| end_time - catch_up.since);

    let requirements = [
        (10 * catch_up.received <= 13 * needed_bytes, "too many bytes"),
        (catch_up_time.is_some_and(|time| time as f64 <= transfer_time + SECOND as f64), "too slow"),
        (!has_leader || catch_up.elections <= max_elections, "the leader was replaced"),
        (!has_leader || catch_up.leaderless <= 300 * MILLISECOND, "knew no leader"),
        (max_latency <= baseline_latency + 200 * MILLISECOND, "a write waited"),
    ];
    let violated: Vec<_> = requirements.into_iter().filter(|(holds, _)| !holds).map(|(_, message)| message).collect();

    let in_ms = |time: Time| time as f64 / MILLISECOND as f64;
    let overhead = catch_up.received as f64 / needed_bytes as f64;
    println!(
        "{protocol:9} {:3} MB/s: lacked {:4.1} MB, sent {overhead:4.2} times, caught up after {:>5} s \
         (at most {:4.1}), {} elections, {:5.0} ms without a leader, longest write {:4.0} ms instead of {:3.0}: \
         {violated:?}",
        bandwidth / 1_000_000,
        catch_up.missing as f64 / 1e6,
        catch_up_time.map_or("-".into(), |time| format!("{:.1}", time as f64 / SECOND as f64)),
        transfer_time / SECOND as f64 + 1.0,
        catch_up.elections,
        in_ms(catch_up.leaderless),
        in_ms(max_latency),
        in_ms(baseline_latency),
    );
    violated
}

/// Brings a node back with `return_events` at each write rate and on each link, and asserts that its catch-up meets all
/// the requirements.
fn assert_catches_up(protocol: &str, scale: usize, return_events: &[Fault], max_elections: u64) {
    let mut failures = Vec::new();
    for write_rate in [LOW_WRITE_RATE, HIGH_WRITE_RATE] {
        let without_return = outage_setting(scale, write_rate, &[], RETURN_TIME + 10 * SECOND);
        let (_, baseline_latency) = simulate(protocol, &without_return);

        for (link_bandwidth, seconds_after_return) in
            [(FAST_LINK_BYTES_PER_SECOND, 10), (SLOW_LINK_BYTES_PER_SECOND, 50)]
        {
            let bandwidth = scale as u64 * link_bandwidth;
            let events = [&[Fault::SlowLink(3, bandwidth)], return_events].concat();
            let with_return = outage_setting(scale, write_rate, &events, RETURN_TIME + seconds_after_return * SECOND);
            let (outcome, max_latency) = simulate(protocol, &with_return);

            let [catch_up] = &outcome.did.returns[..] else { panic!("one node returns: {:?}", outcome.did.returns) };
            let latencies = [max_latency, baseline_latency];
            failures.extend(violations(protocol, scale as u64, bandwidth, max_elections, catch_up, latencies));
        }
    }

    assert!(failures.is_empty(), "{protocol}: {failures:?}");
}

#[test]
fn restarted_node_catches_up() {
    let scale = 1;
    let max_elections = 0;
    for protocol in ["multi", "raft", "basic", "fast"] {
        assert_catches_up(protocol, scale, &[Fault::Restart], max_elections);
    }
}

/// `insistent` is a deliberately buggy Multi-Paxos that requests the missing values again at every heartbeat. The byte
/// count exposes it, because the node receives the same values many times.
#[test]
fn node_that_refetches_at_every_heartbeat_is_detected() {
    let events = [Fault::SlowLink(3, SLOW_LINK_BYTES_PER_SECOND), Fault::Restart];
    let setting = outage_setting(1, LOW_WRITE_RATE, &events, RETURN_TIME + 50 * SECOND);
    let (outcome, max_latency) = simulate("insistent", &setting);

    let scale = 1;
    let max_elections = 0;
    let catch_up = &outcome.did.returns[0];
    let violated =
        violations("insistent", scale, SLOW_LINK_BYTES_PER_SECOND, max_elections, catch_up, [max_latency, max_latency]);
    assert!(violated.contains(&"too many bytes"), "{violated:?}");
}

/// A node that has lost its disk first catches up and then opens a ballot, so the leader may be replaced once.
#[test]
fn node_with_a_new_disk_catches_up() {
    let return_events = [Fault::Replace(3), Fault::Restart];
    let max_elections = 1;
    assert_catches_up("multi", 1, &return_events, max_elections);

    // With `PAXOS_FULL`, also transfer the snapshot of a 100 MB store.
    if std::env::var_os("PAXOS_FULL").is_some() {
        assert_catches_up("multi", 4, &return_events, max_elections);
    }
}
