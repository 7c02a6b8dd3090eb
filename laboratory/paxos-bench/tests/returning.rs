//! A node returns after two minutes, while clients write. It must catch up quickly, without disturbing the others:
//!
//! - The others send at most 1.3 times the bytes that it lacks.
//! - The leader stays, and no write waits much longer than in the same run without the returning node.
//! - Over a slow link, the node uses most of the bandwidth that the writes leave free, and knows its leader.
//!
//! This command prints the measurements: `cargo test -p paxos-bench --test returning -- --nocapture`

mod common;

use common::{usual, valid};
use paxos_bench::{Costs, Fault, MILLISECOND, Operation, Outcome, Return, SECOND, Setting, Time};

/// The node returns at this time.
const BACK: Time = 121 * SECOND;
/// The bytes that clients write in a second.
const WRITTEN: usize = 200_000;
/// The speed of a fast link and of a slow link, in bytes per second.
const SPEEDS: [u64; 2] = [125_000_000, 1_000_000];
/// The number of writes in a second. With few of them, the others still have all values that the node lacks. With many,
/// it needs a snapshot.
const WRITES: [usize; 2] = [8, 25];

/// A run in which n3 is away from the first second on. `back` contains the faults with which it returns.
///
/// All values are `scale` times as long as usual.
fn setting(scale: usize, writes: usize, back: &[Fault], length: Time) -> Setting {
    let away = [(SECOND, Fault::Crash(3))];
    // Each write has its own key, so a snapshot is as long as the log.
    let changes = format!(
        "network=500us workload.arrivals=constant:{writes} clients=20 workload.ask=1 workload.keys=10000000 value={} \
         warm_up=0 length={length}",
        scale * WRITTEN / writes
    );
    let faults = away.into_iter().chain(back.iter().map(|fault| (BACK, fault.clone()))).collect();
    Setting { costs: Costs::SERVER, faults, ..usual(&changes) }
}

/// Runs a log, and returns the longest time that a write has waited since the node returned.
///
/// In Fast Paxos, all three nodes must vote at once. While one of them is away or slow, the others wait for random
/// timers, and the longest wait of all is a matter of luck. So one write in twenty does not count there.
fn run(log: &str, setting: &Setting) -> (Outcome, Time) {
    let outcome = valid(log, setting, 1);
    let late = outcome.measured_operations().filter(|operation| BACK - SECOND < operation.intended);
    let waited = |operation: &Operation| operation.answered.unwrap_or(outcome.given_up) - operation.intended;
    let mut waits: Vec<Time> = late.map(waited).collect();
    waits.sort_unstable();
    let counted = if log == "fast" { waits.len() * 19 / 20 } else { waits.len() };
    let longest = waits[counted - 1];
    (outcome, longest)
}

/// The rules that this return has broken. `waited` is the longest time of a write, with and without the return.
fn broken(log: &str, scale: u64, speed: u64, elections: u64, seen: &Return, waited: [Time; 2]) -> Vec<&'static str> {
    let has_leader = ["multi", "raft"].contains(&log);
    // Without a leader, every node gets each new value several times: as a proposal and as a decision, and in Fast
    // Paxos also with the votes of both others.
    let copies = match log {
        "basic" => 2,
        "fast" => 4,
        _ => 1,
    };
    let needed_bytes = seen.missing + copies * seen.added;
    // These copies come over the links from both others, and the missing values over one of them.
    let free = speed - copies.min(2) * scale * WRITTEN as u64;
    let longest = seen.missing as f64 / (0.8 * free as f64) * SECOND as f64;
    let needed = seen.caught_up.map(|at| at - seen.since);
    let rules = [
        (10 * seen.received <= 13 * needed_bytes, "too many bytes"),
        (needed.is_some_and(|needed| needed as f64 <= longest + SECOND as f64), "too slow"),
        (!has_leader || seen.elections <= elections, "the leader was replaced"),
        (!has_leader || seen.leaderless <= 300 * MILLISECOND, "knew no leader"),
        (waited[0] <= waited[1] + 200 * MILLISECOND, "a write waited"),
    ];
    let broken: Vec<_> = rules.into_iter().filter(|(holds, _)| !holds).map(|(_, what)| what).collect();
    let [mb, ms] = [1e6, MILLISECOND as f64];
    let ratio = seen.received as f64 / needed_bytes as f64;
    println!(
        "{log:9} {:3} MB/s: lacked {:4.1} MB, sent {ratio:4.2} times, caught up after {:>5} s (at most {:4.1}), {} \
         elections, {:5.0} ms without a leader, longest write {:4.0} ms instead of {:3.0}: {broken:?}",
        speed / 1_000_000,
        seen.missing as f64 / mb,
        needed.map_or("-".into(), |needed| format!("{:.1}", needed as f64 / SECOND as f64)),
        longest / SECOND as f64 + 1.0,
        seen.elections,
        seen.leaderless as f64 / ms,
        waited[0] as f64 / ms,
        waited[1] as f64 / ms,
    );
    broken
}

/// Lets a node of this log return in each situation, and checks all rules.
fn check(log: &str, scale: usize, returns: &[Fault], elections: u64) {
    let mut wrong = Vec::new();
    for writes in WRITES {
        let (_, alone) = run(log, &setting(scale, writes, &[], BACK + 10 * SECOND));
        for (speed, length) in SPEEDS.map(|speed| scale as u64 * speed).into_iter().zip([10, 50]) {
            let back: Vec<_> = [Fault::SlowLink(3, speed)].into_iter().chain(returns.iter().cloned()).collect();
            let (outcome, waited) = run(log, &setting(scale, writes, &back, BACK + length * SECOND));
            let [seen] = &outcome.did.returns[..] else { panic!("one node returns: {:?}", outcome.did.returns) };
            wrong.extend(broken(log, scale as u64, speed, elections, seen, [waited, alone]));
        }
    }
    assert!(wrong.is_empty(), "{log}: {wrong:?}");
}

#[test]
fn a_node_returns() {
    for log in ["multi", "raft", "basic", "fast"] {
        check(log, 1, &[Fault::Restart], 0);
    }
}

/// The mistake is found by its bytes: the node gets the same values many times.
#[test]
fn a_node_that_asks_at_each_heartbeat_is_found() {
    let back = [Fault::SlowLink(3, SPEEDS[1]), Fault::Restart];
    let (outcome, waited) = run("insistent", &setting(1, WRITES[0], &back, BACK + 50 * SECOND));
    let broken = broken("insistent", 1, SPEEDS[1], 0, &outcome.did.returns[0], [waited, waited]);
    assert!(broken.contains(&"too many bytes"), "{broken:?}");
}

/// Such a node learns first, and then opens a ballot. So the leader is replaced at most once.
#[test]
fn a_node_with_a_new_disk_returns() {
    check("multi", 1, &[Fault::Replace(3), Fault::Restart], 1);
    // With `PAXOS_FULL`, it also gets the snapshot of a store with 100 MB.
    if std::env::var_os("PAXOS_FULL").is_some() {
        check("multi", 4, &[Fault::Replace(3), Fault::Restart], 1);
    }
}
