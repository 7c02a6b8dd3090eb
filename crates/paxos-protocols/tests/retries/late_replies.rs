//! Checks that only late replies lengthen a timeout, so that loss, outages and rivals don't slow down a fast network.

use std::time::Duration;

use paxos_messages::{Timeouts, single};
use paxos_process::{EffectsOf, EventOf, NodeId, NodeSet, Process, Wait};

use crate::{
    N1, SECOND, check_decision,
    cluster::{Cluster, Setup},
    protocols::{Protocol, Value},
    time_to_answer, with_tick_delay,
};

type Basic = paxos_basic::Replica<Value>;
type BasicLog = paxos_instances::OfBasic<Value>;
type Cas = paxos_cas::Replica<u8, paxos_cas::Edit>;

const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const MILLISECOND: Duration = Duration::from_millis(1);

#[test]
fn a_proposer_decides_while_another_node_keeps_reading() {
    for run in 0..20 {
        let mut cluster = Cluster::new(Setup::new(2, 0), Basic::create);
        cluster.run_for(37 * run * MILLISECOND);
        check_decision_despite_reads(&mut cluster, 5 * run * MILLISECOND);
    }
}

#[test]
fn one_late_reply_has_only_a_short_effect() {
    let intervals_after_a_read = |n3_delay| {
        let mut cluster = Cluster::new(Setup::new(2, 0), Basic::create);
        cluster.distant_node = Some((N3, n3_delay));
        cluster.request(N1, &single::Request::Learn);
        cluster.run_for(10 * MILLISECOND);
        assert!(matches!(cluster.outputs.pop(), Some((_, N1, single::Output::NothingChosen { .. }))));
        retry_intervals_in_an_outage(&mut cluster)
    };

    // n3's promise for the read arrives after the next ballot has opened. In the control run, it never arrives. Both
    // runs pick the same positions within the timer's range, so only a backoff can make an interval longer.
    let intervals = intervals_after_a_read(20 * MILLISECOND);
    let control = intervals_after_a_read(100 * SECOND);
    let first_change = intervals.iter().zip(&control).position(|(interval, normal)| interval != normal);
    let has_backed_off = first_change.is_some_and(|index| (1..3).contains(&index) && intervals[index] > control[index]);
    assert!(has_backed_off, "{intervals:?} instead of {control:?}");

    let expected = with_tick_delay(Timeouts::default().retry);
    assert!(intervals[3..].iter().all(|interval| expected.contains(interval)), "{intervals:?}");
}

#[test]
fn an_outage_does_not_lengthen_the_timeout() {
    let intervals = retry_intervals_in_an_outage(&mut Cluster::new(Setup::new(2, 0), Basic::create));
    let expected = with_tick_delay(Timeouts::default().retry);
    assert!(intervals.iter().all(|interval| expected.contains(interval)), "{intervals:?}");
}

#[test]
fn cas_rivals_recover_soon_after_heavy_loss() {
    check_cas_recovery(3, None, 5 * SECOND);
}

#[test]
fn one_distant_node_does_not_let_cas_rivals_back_off_without_limit() {
    check_cas_recovery(5, Some((NodeId(5), 400 * MILLISECOND)), 20 * SECOND);
}

#[test]
fn a_busy_log_keeps_its_throughput_under_loss() {
    const OPEN_COMMANDS: usize = 8;
    let mut cluster = Cluster::new(Setup::new(4, 1), BasicLog::create);
    cluster.loss_percent = 10;

    let mut request_counts = [0; 3];
    let mut answer_counts = [0; 3];
    while cluster.now() < 60 * SECOND {
        for (index, id) in NodeSet::first(3).iter().enumerate() {
            let is_answer = |(_, node, output): &&(_, NodeId, _)| *node == id && BasicLog::is_answer(id, output);
            answer_counts[index] += cluster.outputs.iter().filter(is_answer).count();
            while request_counts[index] < answer_counts[index] + OPEN_COMMANDS {
                cluster.request(id, &BasicLog::rival_proposal(id, request_counts[index] as u8));
                request_counts[index] += 1;
            }
        }
        cluster.outputs.clear();
        cluster.run_for(MILLISECOND);
    }

    let rate = answer_counts.iter().sum::<usize>() / 60;
    println!("Basic Paxos log, 10% loss: {rate} commands per second");
    assert!(rate >= 35, "{rate} commands per second");
}

#[test]
fn late_refusals_let_a_distant_node_win_a_slot() {
    for run in 0..10 {
        let mut cluster = Cluster::new(Setup::new(2, 1), BasicLog::create);
        cluster.distant_node = Some((N1, SECOND));
        cluster.run_for(37 * run * MILLISECOND);
        cluster.request(N1, &BasicLog::proposal(1));

        let time = time_to_answer(&mut cluster, 1, 60 * SECOND);
        println!("Basic Paxos log, n1 is distant: {time:.2?}");
        assert!(time.is_some(), "run {run}");
    }
}

#[test]
fn late_refusals_separate_rivals_on_slow_links_and_disks() {
    // Each node opens a new ballot before its rivals' `Prepare` messages arrive, so it refuses them all.
    let setup = Setup::new(1_000, 200);
    check_decision::<Basic>(setup, 3, 60 * SECOND);
    check_decision::<paxos_fast::Replica<Value>>(setup, 3, 60 * SECOND);
    check_decision::<Cas>(setup, 3, 60 * SECOND);
}

#[test]
fn a_wrapper_that_does_not_report_late_replies_always_backs_off() {
    let new_wrapper = |id, members| Wrapper(Basic::create(id, members));

    let intervals = retry_intervals_in_an_outage(&mut Cluster::new(Setup::new(2, 0), new_wrapper));
    assert!(intervals[6..].iter().all(|interval| *interval >= SECOND / 2), "no backoff: {intervals:?}");

    // This round trip is longer than any timeout that doubling alone produces.
    let mut cluster = Cluster::new(Setup::new(2_000, 1), new_wrapper);
    cluster.request(N1, &Basic::proposal(1));
    cluster.run_for(30 * SECOND);
    assert!(cluster.outputs.iter().any(|(_, node, output)| *node == N1 && Basic::is_answer(N1, output)));
}

#[test]
fn a_single_decree_node_with_only_the_required_methods_decides_on_a_slow_link() {
    for round_trip_ms in [160, 400, 1_000] {
        let mut cluster = Cluster::new(Setup::new(round_trip_ms, 1), |id, members| Minimal(Basic::create(id, members)));
        cluster.request(N1, &Basic::proposal(1));
        cluster.run_for(30 * SECOND);

        let is_decided = cluster.outputs.iter().any(|(_, node, output)| *node == N1 && Basic::is_answer(N1, output));
        assert!(is_decided, "no decision with a round trip of {round_trip_ms} ms");
    }
}

/// A log has the same timers as Multi-Paxos and Raft, whose heartbeats and leases must never be lengthened.
#[test]
fn a_log_with_only_the_required_methods_keeps_its_timeout() {
    let mut cluster = Cluster::new(Setup::new(2, 0), |id, members| Minimal(BasicLog::create(id, members)));
    cluster.cut_off = NodeSet::only(N1);
    cluster.request(N1, &BasicLog::proposal(1));
    cluster.run_for(30 * SECOND);

    let intervals = cluster.send_intervals();
    let expected = with_tick_delay(Timeouts::default().election);
    assert!(intervals.len() > 20 && intervals.iter().all(|interval| interval <= expected.end()), "{intervals:?}");
}

#[test]
fn progress_in_a_log_resets_the_doubling() {
    // The wrapper makes the timeout double during an outage, so no link has to be slow.
    let mut cluster = Cluster::new(Setup::new(2, 0), |id, members| Wrapper(BasicLog::create(id, members)));
    cluster.cut_off = NodeSet::only(N1);
    cluster.request(N1, &BasicLog::proposal(1));
    cluster.run_for(30 * SECOND);

    // End the outage just after a timeout, with a command that gets prompt replies. Otherwise the measured delay would
    // lengthen the timeout too.
    cluster.sent.clear();
    while cluster.sent.is_empty() {
        assert!(cluster.now() < 40 * SECOND, "the timer doesn't fire");
        cluster.run_for(MILLISECOND);
    }
    cluster.cut_off = NodeSet::EMPTY;
    cluster.request(N1, &BasicLog::proposal(2));
    while !cluster.outputs.iter().any(|(_, node, output)| *node == N1 && BasicLog::is_answer(N1, output)) {
        assert!(cluster.now() < 60 * SECOND, "the log makes no progress");
        cluster.run_for(MILLISECOND);
    }

    cluster.cut_off = NodeSet::only(N1);
    cluster.request(N1, &BasicLog::proposal(3));
    cluster.sent.clear();
    cluster.run_for(10 * SECOND);

    // Each timeout sends one progress report.
    cluster.sent.retain(|(_, message)| matches!(message, paxos_instances::Message::Learned { .. }));
    let intervals = cluster.send_intervals();
    assert!(with_tick_delay(Timeouts::default().election).contains(&intervals[0]), "{intervals:?}");
}

/// Lets n2 read every 100 ms. n1 proposes `offset` after one of the reads, and must decide within ten seconds.
fn check_decision_despite_reads(cluster: &mut Cluster<Basic>, offset: Duration) {
    const READS_BEFORE_PROPOSAL: u32 = 20;
    for read in 0..READS_BEFORE_PROPOSAL + 100 {
        cluster.request(N2, &single::Request::Learn);
        cluster.run_for(offset);
        if read == READS_BEFORE_PROPOSAL {
            cluster.request(N1, &Basic::proposal(1));
        }
        cluster.run_for((100 * MILLISECOND).saturating_sub(offset));
    }
    assert!(time_to_answer(cluster, 1, Duration::ZERO).is_some(), "no decision with an offset of {offset:?}");
}

/// Cuts off n1, lets it propose, and returns the times between its retries in the next minute.
fn retry_intervals_in_an_outage<P>(cluster: &mut Cluster<P>) -> Vec<Duration>
where
    P: Process<Timer = single::Timer, Request = single::Request<Value>>,
{
    cluster.cut_off = NodeSet::only(N1);
    cluster.sent.clear();
    cluster.request(N1, &Basic::proposal(1));
    cluster.run_for(60 * SECOND);

    let intervals = cluster.send_intervals();
    assert!(intervals.len() > 20, "{intervals:?}");
    intervals
}

/// Lets three nodes change one key once a second, during a minute with 40% loss. Once the loss ends, the pending
/// changes must finish within `limit`.
fn check_cas_recovery(nodes: u8, distant_node: Option<(NodeId, Duration)>, limit: Duration) {
    let mut worst_time = Duration::ZERO;
    for run in 0..10 {
        let mut cluster = Cluster::new(Setup { nodes, ..Setup::new(2, 1) }, Cas::create);
        cluster.distant_node = distant_node;
        cluster.loss_percent = 40;
        cluster.run_for(37 * run * MILLISECOND);
        for _ in 0..60 {
            for id in NodeSet::first(3) {
                cluster.request(id, &Cas::rival_proposal(id, 0));
            }
            cluster.run_for(SECOND);
        }

        cluster.loss_percent = 0;
        let time = time_to_answer(&mut cluster, 3 * 60, limit);
        worst_time = worst_time.max(time.unwrap_or_else(|| panic!("run {run} didn't recover within {limit:?}")));
    }
    println!("CASPaxos, {nodes} nodes, 40% loss: recovers within {worst_time:.2?}");
}

/// A user's process that forwards `wait` and `is_quorum`, but not `is_late_reply`.
struct Wrapper<P>(P);

impl<P: Process> Process for Wrapper<P> {
    type Message = P::Message;
    type Record = P::Record;
    type Timer = P::Timer;
    type Request = P::Request;
    type Output = P::Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        self.0.step(event, out);
    }

    fn replay(&mut self, record: Self::Record) {
        self.0.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.0.checkpoint()
    }

    fn wait(&self, timer: Self::Timer) -> Option<Wait> {
        self.0.wait(timer)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.0.is_quorum(nodes)
    }
}

/// A user's process that implements only the required methods.
struct Minimal<P>(P);

impl<P: Process> Process for Minimal<P> {
    type Message = P::Message;
    type Record = P::Record;
    type Timer = P::Timer;
    type Request = P::Request;
    type Output = P::Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        self.0.step(event, out);
    }

    fn replay(&mut self, record: Self::Record) {
        self.0.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.0.checkpoint()
    }
}
