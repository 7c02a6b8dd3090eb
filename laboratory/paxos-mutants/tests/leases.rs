//! Leases in a cluster whose nodes have different election timeouts, in virtual time.
//!
//! The leader n1 has a long shortest timeout, and its followers have a short one. So they vote for another node while a
//! lease that only depends on the settings of n1 is still valid. The driver must limit the leases of n1 by the shortest
//! timeout of all nodes.

use std::{hash::Hash, ops::RangeInclusive, time::Duration};

use paxos_messages::{
    Observed, Timed as _, Timeouts,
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

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The length of a timer. The shortest election timeout of n1 is longer than that of the other nodes. If `LIMITED` is
/// true, the leases of n1 are limited by the timeouts of its followers.
fn clock<const LIMITED: bool>(node: NodeId, timer: Timer) -> RangeInclusive<Duration> {
    if timer == Timer::Election {
        return ms(1_000)..=ms(1_200); // long enough for all nodes, so that only the schedule starts elections
    }
    let shortest = if node == ONE && !(LIMITED && timer.is_lease()) { ms(800) } else { ms(100) };
    timer.length(&Timeouts { heartbeat: ms(40), election: shortest..=shortest, retry: ms(40)..=ms(40) })
}

/// The number of seeds in which n1 answers a read with old data. First, n1 is elected. Then n2 loses its link to n1,
/// and later n1 loses its last link, while n2 asks for votes.
fn stale<P>(make: fn(NodeId, Quorums) -> P, is_limited: bool) -> usize
where
    P: Observed<Record: Serialize + DeserializeOwned, Timer = Timer, Request = Request<char>> + Clone + Eq + Hash,
{
    let is_stale = |seed: &u64| {
        let alone = 1_500 + seed % 40;
        let mut requests = vec![(ms(805), ONE, Request::Campaign), (ms(alone), TWO, Request::Campaign)];
        for turn in 0..60 {
            requests.push((ms(alone + 10 * turn), ONE, Request::Read(turn)));
            requests.push((ms(alone + 10 * turn), TWO, Request::Propose('b')));
        }
        requests.sort_by_key(|(at, ..)| *at);
        let cut = |at, other| [(ms(at), ONE, other), (ms(at), other, ONE)];
        let schedule = Schedule {
            quorums: Quorums::majority(NodeSet::first(3)).unwrap(),
            make,
            clock: if is_limited { clock::<true> } else { clock::<false> },
            requests,
            cuts: [cut(1_000, TWO), cut(alone, NodeId(3))].concat(),
            end: ms(alone + 1_000),
        };
        let run = simulate_under(&schedule, Conditions::calm(3), *seed, &mut ());
        assert!(run.violation.is_none() || run.violation == Some(Violation::Invariant(Invariant::FreshReads)));
        run.violation.is_some()
    };
    (0..40).filter(is_stale).count()
}

#[test]
fn a_lease_is_limited_by_the_timeouts_of_the_followers() {
    let multi = |id, quorums| paxos_multi::Replica::new(id, quorums, paxos_multi::Options::default()).leased(true);
    let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default()).leased(true);
    assert_eq!([stale(multi, true), stale(raft, true)], [0, 0]);
    assert_eq!([stale(multi, false), stale(raft, false)], [40, 40], "the schedule must show the mistake");
}

/// A node that has lost its disk needs the promise of n3, which waits for 800 ms. The others must not elect a new
/// leader meanwhile.
#[test]
fn a_lost_disk_is_recovered_although_one_node_waits_longer() {
    let replica = |id, quorums, options| paxos_multi::Replica::<String>::new(id, quorums, options).leased(true);
    let system =
        multi(5, replica).mixed(Mix { elections: [(NodeId(3), ms(800)..=ms(1_600))].into(), ..Mix::default() });
    let recovers = |seed| {
        let conditions = Conditions { strikes: vec![(Kind::Replaced, 1_000_000_000)], ..Conditions::calm(5) };
        let run = simulate_under(&system, conditions, seed, &mut ());
        assert_eq!(run.violation, None, "seed {seed}");
        assert!(NodeSet::first(5).iter().all(|id| !run.world.process(id).acceptor().is_recovering()), "seed {seed}");
        run.counts.of(Kind::Replaced)
    };
    assert!(0 < (0..8).map(recovers).sum::<u64>());
}
