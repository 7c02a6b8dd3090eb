//! Checks that every leaderless protocol reaches a decision on `paxos_leader::Driver` with the default timeouts, even
//! on slow links and disks, and that its backoff doesn't delay the recovery from other faults.
//!
//! To see the times, run `cargo test -p paxos-protocols --test retries -- --nocapture`.

mod cluster;
mod late_replies;
mod protocols;

use std::{ops::RangeInclusive, time::Duration};

use cluster::{Cluster, Setup};
use paxos_messages::{Timeouts, single};
use paxos_process::{NodeId, NodeSet};
use protocols::{Protocol, Value};

const N1: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

/// Generates the tests that apply to every protocol.
macro_rules! tests_for {
    ($($name:ident: $protocol:ty,)*) => {$(
        mod $name {
            #[test]
            fn one_proposer_decides_on_slow_links_and_disks() {
                super::check_slow_links_and_disks::<$protocol>(1);
            }

            #[test]
            fn two_proposers_decide_on_slow_links_and_disks() {
                super::check_slow_links_and_disks::<$protocol>(2);
            }

            #[test]
            fn a_node_recovers_soon_after_a_long_outage() {
                super::check_outage::<$protocol>();
            }

            #[test]
            fn a_lossy_network_is_not_mistaken_for_a_slow_one() {
                super::check_loss::<$protocol>();
            }
        }
    )*};
}

tests_for! {
    basic: paxos_basic::Replica<crate::Value>,
    fast: paxos_fast::Replica<crate::Value>,
    basic_log: paxos_instances::OfBasic<crate::Value>,
    fast_log: paxos_instances::OfFast<crate::Value>,
    cas: paxos_cas::Replica<u8, paxos_cas::Edit>,
    epaxos: paxos_epaxos::Replica<paxos_epaxos::Note>,
}

#[test]
#[ignore = "long"]
fn a_burst_of_decisions_finishes() {
    for (decisions, sync_ms, first_sync_ms) in [(30, 5, 5), (500, 1, 1), (300, 50, 50), (300, 50, 0), (300, 0, 50)] {
        let setup = Setup { decisions, first_sync_ms: Some(first_sync_ms), ..Setup::new(2, sync_ms) };
        // The slowest node needs this long to sync one record of each decision.
        let pass = Duration::from_millis(decisions as u64 * sync_ms.max(first_sync_ms));
        check_decision::<paxos_basic::Replica<Value>>(setup, 1, 12 * pass);
        check_decision::<paxos_fast::Replica<Value>>(setup, 1, 12 * pass);
    }
}

#[test]
fn a_steady_stream_of_commands_is_decided_on_a_slow_link() {
    // The replies to new commands never stop, so the time until the next reply says nothing about the round trip.
    check_stream::<paxos_instances::OfBasic<Value>>();
    check_stream::<paxos_instances::OfFast<Value>>();
    check_stream::<paxos_cas::Replica<u8, paxos_cas::Edit>>();
}

#[test]
fn the_first_attempt_of_every_request_has_the_configured_timeout() {
    let mut cluster = Cluster::new(Setup::new(1_000, 0), paxos_basic::Replica::<Value>::create);
    for _ in 0..3 {
        cluster.sent.clear();
        cluster.request(N1, &single::Request::Learn);
        cluster.run_for(60 * SECOND);

        // The read succeeds only once the timeout exceeds the round trip.
        assert!(matches!(cluster.outputs.pop(), Some((_, N1, single::Output::NothingChosen { .. }))));
        let intervals = cluster.send_intervals();
        assert!(with_tick_delay(Timeouts::default().retry).contains(&intervals[0]), "{intervals:?}");
    }
}

#[test]
fn a_proposer_retries_after_the_timeout_that_its_driver_was_given() {
    type Basic = paxos_basic::Replica<Value>;
    let timeouts = Timeouts { retry: 2 * SECOND..=3 * SECOND, ..Timeouts::default() };
    let mut cluster = Cluster::new(Setup::new(2, 0), Basic::create).with_timeouts(&timeouts);
    cluster.cut_off = NodeSet::only(N1);
    cluster.request(N1, &Basic::proposal(1));
    cluster.run_for(30 * SECOND);

    let intervals = cluster.send_intervals();
    let expected = with_tick_delay(timeouts.retry);
    assert!(intervals.len() > 5 && intervals.iter().all(|interval| expected.contains(interval)), "{intervals:?}");
}

#[test]
fn a_log_with_a_raised_timeout_decides_in_its_first_ballot_on_a_very_slow_link() {
    type Log = paxos_instances::OfBasic<Value>;
    let timeouts = Timeouts { election: 7 * SECOND..=14 * SECOND, ..Timeouts::default() };
    let mut cluster = Cluster::new(Setup::new(6_000, 1), Log::create).with_timeouts(&timeouts);
    cluster.request(N1, &Log::proposal(1));

    // A ballot takes two round trips.
    assert!(time_to_answer(&mut cluster, 1, 13 * SECOND).is_some());
}

#[test]
fn an_idle_log_reports_its_progress_at_the_configured_interval() {
    type Log = paxos_instances::OfBasic<Value>;
    let mut cluster = Cluster::new(Setup::new(2_000, 0), Log::create);
    cluster.request(N1, &Log::proposal(1));
    time_to_answer(&mut cluster, 1, 60 * SECOND).expect("the command is chosen");

    cluster.run_for(30 * SECOND);
    cluster.sent.clear();
    cluster.run_for(10 * SECOND);
    let intervals = cluster.send_intervals();
    let expected = with_tick_delay(Timeouts::default().election);
    assert!(intervals.len() > 20 && intervals.iter().all(|interval| expected.contains(interval)), "{intervals:?}");
}

#[test]
fn a_busy_cas_node_keeps_its_timeout() {
    // The retry timer fires regularly for as long as any change is pending, even though no change fails.
    type Cas = paxos_cas::Replica<u8, paxos_cas::Edit>;
    let mut cluster = Cluster::new(Setup::new(20, 0), Cas::create);
    for key in (0..=u8::MAX).cycle().take(2_000) {
        cluster.request(N1, &Cas::proposal(key));
        cluster.run_for(Duration::from_millis(5));
    }

    // Lose all messages of the pending changes.
    cluster.cut_off = NodeSet::only(N1);
    cluster.run_for(Duration::from_millis(25));
    cluster.cut_off = NodeSet::EMPTY;
    assert!(time_to_answer(&mut cluster, 2_000, SECOND / 2).is_some());
}

fn check_slow_links_and_disks<P: Protocol>(proposers: u8) {
    for (round_trip_ms, sync_ms) in
        [(2, 1), (176, 1), (400, 1), (1_000, 1), (2_000, 1), (2, 80), (2, 500), (2, 2_000), (2_000, 2_000)]
    {
        // A ballot takes two round trips and up to four syncs.
        let ballot_time = Duration::from_millis(2 * round_trip_ms + 4 * sync_ms);
        let limit = u32::from(proposers) * (2 * SECOND + 10 * ballot_time);
        for nodes in [3, 5] {
            check_decision::<P>(Setup { nodes, ..Setup::new(round_trip_ms, sync_ms) }, proposers, limit);
        }
    }
}

/// Checks that the first `proposers` nodes, which all propose at the same time, have their answers within `limit`.
fn check_decision<P: Protocol>(setup: Setup, proposers: u8, limit: Duration) {
    let mut cluster = Cluster::new(setup, P::create);
    for id in NodeSet::first(proposers) {
        cluster.request(id, &P::rival_proposal(id, 0));
    }

    let time = time_to_answer(&mut cluster, setup.decisions * usize::from(proposers), limit);
    println!("{}, {proposers} proposing, {setup:?}: {time:.2?}", P::NAME);
    assert!(time.is_some(), "{}: no decision within {limit:?} with {proposers} proposing and {setup:?}", P::NAME);
}

/// Checks the recovery from an outage in which n1 is alone, and from one in which it still hears from a minority.
fn check_outage<P: Protocol>() {
    let all_but = |count| NodeSet::first(5).difference(NodeSet::first(count));
    for (cut_off, commands) in [(all_but(1), 1), (all_but(2), 1), (all_but(2), P::MAX_COMMANDS)] {
        let mut worst_time = Duration::ZERO;
        for extra_ms in (0..3_000).step_by(600) {
            let mut cluster = Cluster::new(Setup { nodes: 5, ..Setup::new(2, 1) }, P::create);
            cluster.cut_off = cut_off;
            for number in 0..commands {
                cluster.request(N1, &P::proposal(number));
                cluster.run_for(Duration::from_millis(110));
            }
            cluster.run_for(60 * SECOND + Duration::from_millis(extra_ms));

            cluster.cut_off = NodeSet::EMPTY;
            let time = time_to_answer(&mut cluster, commands.into(), P::MAX_RECOVERY_TIME);
            worst_time = worst_time.max(time.unwrap_or_else(|| panic!("{cut_off} cut off, {commands} commands")));
        }
        println!("{}, {cut_off} cut off, {commands} commands: recovers within {worst_time:.2?}", P::NAME);
    }
}

fn check_loss<P: Protocol>() {
    let mut worst_time = Duration::ZERO;
    for loss_percent in 10..=40 {
        let mut cluster = Cluster::new(Setup::new(2, 1), P::create);
        cluster.loss_percent = loss_percent;
        cluster.request(N1, &P::proposal(1));

        let time = time_to_answer(&mut cluster, 1, 20 * SECOND);
        worst_time = worst_time.max(time.unwrap_or_else(|| panic!("no decision with {loss_percent}% loss")));
    }
    println!("{}, up to 40% loss: decides within {worst_time:.2?}", P::NAME);
}

/// Checks that n1 answers commands while new ones keep arriving, with a round trip of two seconds.
fn check_stream<P: Protocol>() {
    for interval_ms in [20, 300, 1_000] {
        let mut cluster = Cluster::new(Setup::new(2_000, 1), P::create);
        let is_answered = (0..=u8::MAX).cycle().take(60_000 / interval_ms).any(|number| {
            cluster.request(N1, &P::proposal(number));
            time_to_answer(&mut cluster, 20, Duration::from_millis(interval_ms as u64)).is_some()
        });

        println!("{}, a command every {interval_ms} ms: 20 answers after {:.2?}", P::NAME, cluster.now());
        assert!(is_answered, "{}: too few answers with a command every {interval_ms} ms", P::NAME);
    }
}

/// Runs the cluster until it has given `count` answers in total. Returns the time that this took, or `None` if it would
/// take longer than `limit`.
fn time_to_answer<P: Protocol>(cluster: &mut Cluster<P>, count: usize, limit: Duration) -> Option<Duration> {
    let start = cluster.now();
    loop {
        cluster.outputs.retain(|(_, node, output)| cluster.proposers.contains(*node) && P::is_answer(*node, output));
        if let Some((time, _, _)) = cluster.outputs.get(count - 1) {
            return Some(time.saturating_sub(start));
        }
        if cluster.now() >= start + limit {
            return None;
        }
        cluster.run_for(Duration::from_millis(10));
    }
}

/// Allows for the millisecond between two ticks.
fn with_tick_delay(range: RangeInclusive<Duration>) -> RangeInclusive<Duration> {
    *range.start()..=*range.end() + Duration::from_millis(1)
}
