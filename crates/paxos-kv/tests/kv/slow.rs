//! Checks, in simulated time, that the default timeouts elect and keep a leader even on slow links and disks.
//!
//! To see the election times, run `cargo test -p paxos-kv --test kv slow:: -- --nocapture`. The `SEEDS` environment
//! variable sets the number of runs for each case.

use std::{hash::Hash, ops::RangeInclusive, time::Duration};

use paxos_messages::{
    Ballot, Observed, Timed, Timeouts,
    multi::{Entry, Output, Request, Timer},
};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Happening, Invariant, Setting, World,
    timed::{Conditions, Engine, Hardware, Jitter, Limits, Load, System},
};
use serde::{Serialize, de::DeserializeOwned};

#[test]
fn multi_paxos_elects_and_keeps_a_leader() {
    check_all_conditions("multi", |id, quorums, leases| {
        paxos_multi::Replica::new(id, quorums, Options::default()).leased(leases)
    });
}

#[test]
fn raft_elects_and_keeps_a_leader() {
    check_all_conditions("raft", |id, quorums, leases| {
        paxos_raft::Replica::new(id, quorums, Options::default()).leased(leases)
    });
}

/// Runs the scenario for each combination of speed, cluster size and lease setting, and prints the worst times.
fn check_all_conditions<P: Replica>(protocol: &str, new_replica: fn(NodeId, Quorums, bool) -> P) {
    let seed_count = std::env::var("SEEDS").map_or(2, |value| value.parse().expect("a number"));
    for (round_trip_ms, sync_ms) in
        [(1, 1), (80, 1), (160, 1), (240, 1), (320, 1), (600, 1), (1_000, 1), (1, 300), (1, 1_000)]
    {
        let mut worst_times = [0; 4];
        for (node_count, leases) in [(3, false), (3, true), (5, false), (5, true)] {
            let cluster =
                Cluster { quorums: Quorums::majority(NodeSet::first(node_count)).unwrap(), leases, new_replica };
            for seed in 0..seed_count {
                let case = format!(
                    "{node_count} nodes, leases {leases}, round trip {round_trip_ms}, sync {sync_ms}, seed {seed}"
                );
                let times = run_scenario(&cluster, round_trip_ms, sync_ms, seed)
                    .unwrap_or_else(|error| panic!("{case}: {error}"));

                // Followers adapt their timeouts to a slow leader and remember it for a few minutes (see
                // `MessageGaps`), during which they wait up to 1 s.
                let [_, _, after_fast_crash, after_quorum_loss] = times;
                assert!(after_fast_crash < 1_100 && after_quorum_loss < 1_000, "{case}: {times:?} ms");
                worst_times = std::array::from_fn(|index| times[index].max(worst_times[index]));
            }
        }
        println!(
            "{protocol}, round trip {round_trip_ms} ms, sync {sync_ms} ms: a leader after at most {worst_times:?} ms"
        );
    }
}

/// Runs one scenario and returns how many milliseconds it took to elect a stable leader in each of four situations: at
/// startup, after a leader crash, after a leader crash once the links and disks are fast again, and after a period
/// without a quorum.
fn run_scenario<P: Replica>(
    cluster: &Cluster<P>,
    round_trip_ms: u64,
    sync_ms: u32,
    seed: u64,
) -> Result<[u64; 4], &'static str> {
    let node_count = cluster.quorums.members().len();
    let mut observer = |_: Happening<'_, P>| {};
    let mut conditions = Conditions { jitter: Jitter::Exponential(MS / 10), ..Conditions::calm(node_count) };
    // A sync takes 1 ms, so slowing a disk by a factor of `sync_ms` gives it that sync time.
    conditions.costs.sync = (MS, MS);
    let engine = &mut Engine::new(cluster, conditions, seed, &mut observer);

    let set_speed = |engine: &mut Engine<'_, _>, round_trip_ms: u64, sync_ms| {
        for link in 0..node_count * node_count {
            engine.set_latency(link / node_count, link % node_count, round_trip_ms * MS / 2);
        }
        for node in 0..node_count {
            engine.slow_disk(node, sync_ms);
        }
    };
    // Returns the index of the crashed node, which is its ID minus one.
    let crash_leader = |engine: &mut Engine<'_, Cluster<P>>| {
        let leader = usize::from(engine.load.leader.take().unwrap().0 - 1);
        engine.crash(leader);
        // With an even seed, the process crashes but its machine stays up, so its peers see the connections close.
        if seed.is_multiple_of(2) {
            engine.close(leader);
        }
        leader
    };

    // Start on slow links and disks, then crash the leader.
    set_speed(engine, round_trip_ms, sync_ms);
    let at_startup = time_to_stable_leader(engine, 8)?;
    let old_leader = crash_leader(engine);
    let after_crash = time_to_stable_leader(engine, 8)?;

    // Make everything fast, then crash the leader again.
    set_speed(engine, 1, 1);
    engine.restart(old_leader);
    time_to_stable_leader(engine, 5)?;
    crash_leader(engine);
    let after_fast_crash = time_to_stable_leader(engine, 1)?;

    // Crash all nodes except the first, and restart them 10 s later.
    let crashed_nodes: Vec<_> = (1..node_count).filter(|node| engine.crash(*node)).collect();
    run_until(engine, 10_000, |_| false);
    engine.load.leader = None;
    for node in crashed_nodes {
        engine.restart(node);
    }
    let after_quorum_loss = time_to_stable_leader(engine, 1)?;

    Ok([at_startup, after_crash, after_fast_crash, after_quorum_loss])
}

/// Returns the time, in milliseconds, until the election of a stable leader, or an error if there is none within 20 s.
/// A leader counts as stable if it serves `rounds` rounds of one write and one read, and remains the leader for 300 ms
/// after each round.
fn time_to_stable_leader<P: Replica>(engine: &mut Engine<'_, Cluster<P>>, rounds: u64) -> Result<u64, &'static str> {
    let start = engine.now();
    loop {
        let remaining_ms = 20_000_u64.checked_sub((engine.now() - start) / MS).ok_or("no leader stays")?;
        run_until(engine, remaining_ms, |progress| progress.leader.is_some());
        let leader = engine.load.leader.ok_or("no leader within 20 s")?;
        let elected_at = engine.now();

        let is_replaced = |progress: &Progress| progress.leader != Some(leader);
        let is_stable = (0..rounds).all(|_| {
            let request_id = engine.now();
            engine.request(leader, Request::Propose(request_id), 0);
            engine.request(leader, Request::Read(request_id), 0);

            let is_served = |progress: &Progress| progress.last_write == request_id && progress.last_read == request_id;
            run_until(engine, 5_000, |progress| is_replaced(progress) || is_served(progress))
                && !run_until(engine, 300, is_replaced)
        });
        if is_stable {
            return Ok((elected_at - start) / MS);
        }
    }
}

/// Runs the simulation until `is_done` holds or `timeout_ms` have passed, and returns whether `is_done` holds.
fn run_until<P: Replica>(
    engine: &mut Engine<'_, Cluster<P>>,
    timeout_ms: u64,
    is_done: impl Fn(&Progress) -> bool,
) -> bool {
    let deadline = engine.now() + timeout_ms * MS;
    while !is_done(&engine.load) && engine.next_before(deadline) {}
    is_done(&engine.load)
}

/// What the scenario requires of a replica.
trait Replica:
    Observed<Timer = Timer, Request = Request<u64>, Output = Output<u64>, Record: Serialize + DeserializeOwned>
    + Clone
    + Eq
    + Hash
{
}

impl Replica for paxos_multi::Replica<u64> {}
impl Replica for paxos_raft::Replica<u64> {}

/// The cluster to simulate.
struct Cluster<P> {
    quorums: Quorums,
    leases: bool,
    new_replica: fn(NodeId, Quorums, bool) -> P,
}

/// Configures the simulator like a real cluster, with the default timeouts. It checks no invariants, because this test
/// only measures times.
impl<P: Replica> System for Cluster<P> {
    type Process = P;
    type Load = Progress;

    fn setting(&self) -> Setting {
        Setting::new(self.quorums)
    }

    fn make(&self, id: NodeId) -> P {
        (self.new_replica)(id, self.quorums, self.leases)
    }

    fn clock(&self, timer: Timer) -> RangeInclusive<Duration> {
        timer.length(&Timeouts::default())
    }

    fn measures_delays(&self) -> bool {
        true
    }

    fn works_during_syncs(&self) -> bool {
        true
    }

    fn load(&self, _: u64) -> Progress {
        Progress::default()
    }

    fn invariants(&self) -> Vec<Invariant> {
        Vec::new()
    }

    fn limits(&self) -> Limits {
        Limits { faults: Duration::MAX, healing: Duration::MAX, choices: usize::MAX }
    }

    fn hardware(&self) -> Hardware {
        Hardware { in_order: true, ..Hardware::default() }
    }

    fn is_measurement(&self) -> bool {
        true
    }
}

/// What the test has observed in the nodes' outputs. It takes the place of the simulation's [`Load`] (its workload),
/// but sends no requests of its own.
#[derive(Default)]
struct Progress {
    /// The node that most recently won the highest ballot, unless it has since stepped down or crashed.
    leader: Option<NodeId>,
    /// The highest ballot in which a node has become the leader. A slow node can still win a lower ballot later.
    ballot: Option<Ballot>,
    /// The ID of the latest write to complete.
    last_write: u64,
    /// The ID of the latest read to complete.
    last_read: u64,
}

impl<P: Replica> Load<P> for Progress {
    /// Updates the progress from a node's output.
    fn see(&mut self, _: Duration, happening: &Happening<'_, P>) {
        let Happening::Told(node, output) = happening else { return };
        match output {
            Output::Leads { ballot } if Some(*ballot) > self.ballot => {
                self.leader = Some(*node);
                self.ballot = Some(*ballot);
            }
            Output::Follows { .. } => _ = self.leader.take_if(|leader| leader == node),
            Output::Chosen { value: Entry::Command(request_id), .. } => {
                self.last_write = self.last_write.max(*request_id);
            }
            Output::Readable(request_id) => self.last_read = *request_id,
            _ => {}
        }
    }

    /// Never generates requests, because the test submits them itself.
    fn ask(&mut self, _: Duration, _: &World<P>, _: &mut Vec<(NodeId, Request<u64>)>) -> Option<Duration> {
        None
    }

    /// Called when all faults have ended. There is nothing to do.
    fn on_faults_end(&mut self, _: Duration) {}

    fn has_recovered(&self, _: NodeSet, _: &World<P>) -> bool {
        true
    }
}

/// One millisecond in simulator time, which counts nanoseconds.
const MS: u64 = 1_000_000;
