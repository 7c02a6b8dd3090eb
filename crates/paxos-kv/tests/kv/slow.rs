//! Default timers on slow links and disks, in virtual time: `cargo test -p paxos-kv --test kv slow:: -- --nocapture`.

use std::{hash::Hash, ops::RangeInclusive, time::Duration};

use paxos_messages::{
    Ballot, Observed, Timed, Timeouts, Tunable, Tuning,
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
    grid("multi", |id, quorums, leased| {
        paxos_multi::Replica::new(id, quorums, Options::default()).leased(leased).tuned(Tuning::SHIPPED)
    });
}

#[test]
fn raft_elects_and_keeps_a_leader() {
    grid("raft", |id, quorums, leased| {
        paxos_raft::Replica::new(id, quorums, Options::default()).leased(leased).tuned(Tuning::SHIPPED)
    });
}

fn grid<P: Replica>(name: &str, make: fn(NodeId, Quorums, bool) -> P) {
    let seeds = std::env::var("SEEDS").map_or(2, |seeds| seeds.parse().expect("a number"));
    for (round_trip, sync) in
        [(1, 1), (80, 1), (160, 1), (240, 1), (320, 1), (600, 1), (1_000, 1), (1, 300), (1, 1_000)]
    {
        let mut longest = [0; 4];
        for (nodes, leased) in [(3, false), (3, true), (5, false), (5, true)] {
            let cluster = Cluster { quorums: Quorums::majority(NodeSet::first(nodes)).unwrap(), leased, make };
            for seed in 0..seeds {
                let case = format!("{nodes} nodes, leases {leased}, round trip {round_trip}, sync {sync}, seed {seed}");
                let times = run(&cluster, round_trip, sync, seed).unwrap_or_else(|what| panic!("{case}: {what}"));
                // `Silence` remembers a slow leader for some minutes, and then waits up to 1 s.
                assert!(times[2] < 1_100 && times[3] < 1_000, "{case}: {times:?} ms");
                longest = std::array::from_fn(|nth| times[nth].max(longest[nth]));
            }
        }
        println!("{name}, round trip {round_trip} ms, sync {sync} ms: a leader after at most {longest:?} ms");
    }
}

/// The milliseconds until a leader serves: at the start, after a crash, after a crash when all is quick again, and
/// after a time without a quorum.
fn run<P: Replica>(cluster: &Cluster<P>, round_trip: u64, sync: u32, seed: u64) -> Result<[u64; 4], &'static str> {
    let (nodes, mut watch) = (cluster.quorums.members().len(), |_: Happening<'_, P>| {});
    let mut conditions = Conditions { jitter: Jitter::Exponential(MS / 10), ..Conditions::calm(nodes) };
    conditions.costs.sync = (MS, MS);
    let engine = &mut Engine::new(cluster, conditions, seed, &mut watch);
    let set_speed = |engine: &mut Engine<'_, _>, round_trip: u64, sync| {
        (0..nodes * nodes).for_each(|link| engine.set_latency(link / nodes, link % nodes, round_trip * MS / 2));
        (0..nodes).for_each(|node| engine.slow_disk(node, sync));
    };
    let crash = |engine: &mut Engine<'_, Cluster<P>>| {
        let leader = usize::from(engine.load.leader.take().unwrap().0 - 1);
        engine.crash(leader);
        if seed.is_multiple_of(2) {
            engine.close(leader);
        }
        leader
    };
    set_speed(engine, round_trip, sync);
    let first = keeps_leader(engine, 8)?;
    let crashed = crash(engine);
    let second = keeps_leader(engine, 8)?;
    set_speed(engine, 1, 1);
    engine.restart(crashed);
    keeps_leader(engine, 5)?;
    crash(engine);
    let quick = keeps_leader(engine, 1)?;
    let crashed: Vec<_> = (1..nodes).filter(|node| engine.crash(*node)).collect();
    until(engine, 10_000, |_| false);
    engine.load.leader = None;
    crashed.into_iter().for_each(|node| engine.restart(node));
    Ok([first, second, quick, keeps_leader(engine, 1)?])
}

/// Returns the time until a leader is elected that then answers this many writes and reads, with pauses between them.
fn keeps_leader<P: Replica>(engine: &mut Engine<'_, Cluster<P>>, requests: u64) -> Result<u64, &'static str> {
    let begin = engine.now();
    loop {
        let left = 20_000_u64.checked_sub((engine.now() - begin) / MS).ok_or("no leader stays")?;
        until(engine, left, |seen| seen.leader.is_some());
        let (leader, elected) = (engine.load.leader.ok_or("no leader within 20 s")?, engine.now());
        let is_replaced = |seen: &Seen| seen.leader != Some(leader);
        let stays = (0..requests).all(|_| {
            let number = engine.now();
            engine.request(leader, Request::Propose(number), 0);
            engine.request(leader, Request::Read(number), 0);
            until(engine, 5_000, |seen| is_replaced(seen) || seen.answered == [number; 2])
                && !until(engine, 300, is_replaced)
        });
        if stays {
            return Ok((elected - begin) / MS);
        }
    }
}

fn until<P: Replica>(engine: &mut Engine<'_, Cluster<P>>, limit: u64, is_done: impl Fn(&Seen) -> bool) -> bool {
    let end = engine.now() + limit * MS;
    while !is_done(&engine.load) && engine.next_before(end) {}
    is_done(&engine.load)
}

trait Replica:
    Observed<Timer = Timer, Request = Request<u64>, Output = Output<u64>, Record: Serialize + DeserializeOwned>
    + Clone
    + Eq
    + Hash
{
}

impl Replica for paxos_multi::Replica<u64> {}
impl Replica for paxos_raft::Replica<u64> {}

struct Cluster<P> {
    quorums: Quorums,
    leased: bool,
    make: fn(NodeId, Quorums, bool) -> P,
}

impl<P: Replica> System for Cluster<P> {
    type Process = P;
    type Load = Seen;

    fn setting(&self) -> Setting {
        Setting::new(self.quorums)
    }

    fn make(&self, id: NodeId) -> P {
        (self.make)(id, self.quorums, self.leased)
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

    fn load(&self, _: u64) -> Seen {
        Seen::default()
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

#[derive(Default)]
struct Seen {
    leader: Option<NodeId>,
    /// The highest ballot of a leader. A slow node can still win a lower one later.
    ballot: Option<Ballot>,
    /// The last write and the last read that were answered.
    answered: [u64; 2],
}

impl<P: Replica> Load<P> for Seen {
    fn see(&mut self, _: Duration, happening: &Happening<'_, P>) {
        let Happening::Told(node, output) = happening else { return };
        match output {
            Output::Leads { ballot } if self.ballot < Some(*ballot) => {
                (self.leader, self.ballot) = (Some(*node), Some(*ballot));
            }
            Output::Follows { .. } => _ = self.leader.take_if(|leader| leader == node),
            Output::Chosen { value: Entry::Command(number), .. } => self.answered[0] = self.answered[0].max(*number),
            Output::Readable(number) => self.answered[1] = *number,
            _ => {}
        }
    }

    fn ask(&mut self, _: Duration, _: &World<P>, _: &mut Vec<(NodeId, Request<u64>)>) -> Option<Duration> {
        None
    }

    fn mended(&mut self, _: Duration) {}

    fn has_recovered(&self, _: NodeSet, _: &World<P>) -> bool {
        true
    }
}

/// A millisecond in the time of the simulator.
const MS: u64 = 1_000_000;
