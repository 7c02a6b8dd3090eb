//! Tests leases in virtual time, in a cluster whose nodes have different election timeouts.
//!
//! The leader n1 has a long minimum election timeout, and its followers have a short one. If n1's lease depended only
//! on its own settings, the followers could elect another node while it was still valid. The driver must therefore
//! limit n1's leases to the shortest timeout of any node.

use std::{hash::Hash, ops::RangeInclusive, time::Duration};

use paxos_messages::{
    Observed, Timed as _, Timeouts, Tunable as _, Tuning,
    multi::{Request, Timer},
};
use paxos_models::simulated::{Mix, Schedule, multi};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Invariant,
    timed::{Conditions, Kind, Violation, simulate_under},
};
use serde::{Serialize, de::DeserializeOwned};

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns a timer's duration. The minimum election timeout is longer on n1 than on the other nodes. If `LIMITED` is
/// true, n1's leases are limited by its followers' timeouts.
fn timer_duration<const LIMITED: bool>(node: NodeId, timer: Timer) -> RangeInclusive<Duration> {
    if timer == Timer::Election {
        return ms(1_000)..=ms(1_200); // so long that only the schedule starts elections
    }
    let min_timeout = if node == N1 && !(LIMITED && timer.is_lease()) { ms(800) } else { ms(100) };
    timer.length(&Timeouts { heartbeat: ms(40), election: min_timeout..=min_timeout, retry: ms(40)..=ms(40) })
}

/// Counts the seeds in which n1 serves a stale read. After n1 is elected, n2 loses its link to n1. Later, n1 loses its
/// last link while n2 is campaigning.
fn count_stale_runs<P>(make: fn(NodeId, Quorums) -> P, is_limited: bool) -> usize
where
    P: Observed<Record: Serialize + DeserializeOwned, Timer = Timer, Request = Request<char>> + Clone + Eq + Hash,
{
    let is_stale = |seed: &u64| {
        let isolated_at = 1_500 + seed % 40; // at any moment between two heartbeats
        let mut requests = vec![(ms(805), N1, Request::Campaign), (ms(isolated_at), N2, Request::Campaign)];
        for turn in 0..60 {
            requests.push((ms(isolated_at + 10 * turn), N1, Request::Read(turn)));
            requests.push((ms(isolated_at + 10 * turn), N2, Request::Propose('b')));
        }
        requests.sort_by_key(|(at, ..)| *at);

        let cut = |at, other| [(ms(at), N1, other), (ms(at), other, N1)];
        let schedule = Schedule {
            quorums: Quorums::majority(NodeSet::first(3)).unwrap(),
            make,
            clock: if is_limited { timer_duration::<true> } else { timer_duration::<false> },
            requests,
            cuts: [cut(1_000, N2), cut(isolated_at, NodeId(3))].concat(),
            end: ms(isolated_at + 1_000),
        };

        let run = simulate_under(&schedule, Conditions::calm(3), *seed, &mut ());
        assert!(run.violation.is_none() || run.violation == Some(Violation::Invariant(Invariant::FreshReads)));
        run.violation.is_some()
    };
    (0..40).filter(is_stale).count()
}

#[test]
fn leases_must_be_limited_by_the_followers_timeouts() {
    let multi = |id, quorums| {
        paxos_multi::Replica::new(id, quorums, paxos_multi::Options::default()).tuned(Tuning::NONE).leased(true)
    };
    let raft = |id, quorums| {
        paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default()).tuned(Tuning::NONE).leased(true)
    };

    let stale_runs = |is_limited| [count_stale_runs(multi, is_limited), count_stale_runs(raft, is_limited)];
    let with_limited_leases = stale_runs(true);
    let with_unlimited_leases = stale_runs(false);

    assert_eq!(with_limited_leases, [0, 0]);
    assert_eq!(with_unlimited_leases, [40, 40], "the schedule must show the mistake");
}

/// A node that has lost its disk needs a promise from n3, which waits for 800 ms. The other nodes must not elect a new
/// leader in the meantime.
#[test]
fn lost_disk_is_recovered_when_one_node_has_a_longer_timeout() {
    let replica = |id, quorums, options| {
        paxos_multi::Replica::<String>::new(id, quorums, options).tuned(Tuning::NONE).leased(true)
    };
    let system =
        multi(5, replica).mixed(Mix { elections: [(NodeId(3), ms(800)..=ms(1_600))].into(), ..Mix::default() });

    let recover_lost_disks = |seed| {
        let mean_interval_ns = 1_000_000_000;
        let conditions = Conditions { strikes: vec![(Kind::Replaced, mean_interval_ns)], ..Conditions::calm(5) };
        let run = simulate_under(&system, conditions, seed, &mut ());

        assert_eq!(run.violation, None, "seed {seed}");
        assert!(NodeSet::first(5).iter().all(|id| !run.world.process(id).acceptor().is_recovering()), "seed {seed}");
        run.counts.of(Kind::Replaced)
    };

    let lost_disk_count: u64 = (0..8).map(recover_lost_disks).sum();
    assert!(lost_disk_count > 0);
}
