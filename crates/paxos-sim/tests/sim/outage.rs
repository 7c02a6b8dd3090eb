//! Tests when a timed simulation reports an *outage*: too long a period without a decision while no fault is active.
//! The test cluster never decides anything, so every run must end with an outage report, and the time of that report
//! shows how long the simulator was willing to wait.

use std::{ops::RangeInclusive, time::Duration};

use paxos_messages::{Ballot, Fact, Memory, Observed, Phase, Slot};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process, Wait};
use paxos_quorums::Quorums;
use paxos_sim::{
    Disk, Happening, Setting, Watch, World,
    timed::{Conditions, Kind, Limits, Load, Run, System, TargetedFault, Violation, simulate_under},
};

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);

const MS: Duration = Duration::from_millis(1);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(400);
/// The limit for an outage without ballots: two election timeouts and the longest gap between requests.
const OUTAGE_LIMIT: Duration = Duration::from_millis(900);
/// The time at which the simulator stops injecting faults.
const FAULTS_END: Duration = Duration::from_millis(500);
/// The simulator checks for an outage after each event, and the workload causes an event at this interval.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The rate, in thousandths, of a fault that happens every time.
const ALWAYS: u32 = 1_000;

#[test]
fn a_cluster_that_never_decides_has_an_outage() {
    assert_reported_at(&Cluster::with_schedule([]).run(no_faults()), OUTAGE_LIMIT);
}

/// A node's messages to itself take no simulated time, so the run would never reach the limit for an outage.
#[test]
fn a_node_that_keeps_sending_itself_messages_ends_the_run() {
    let run = Cluster::with_schedule([(MS, N2, Action::Echo)]).run(no_faults());
    let Some(Violation::Panicked(message)) = run.violation else { panic!("{:?}", run.violation) };
    assert!(message.starts_with("n2 never stops sending messages to itself"), "{message}");
}

#[test]
fn ordinary_messages_do_not_excuse_an_outage() {
    let cluster = Cluster::with_schedule((0..30).map(|index| (100 * index * MS, N1, Action::Send)));
    let slow_links = Conditions { latency: vec![vec![nanoseconds(300 * MS); 2]; 2], ..no_faults() };
    assert_reported_at(&cluster.run(slow_links), OUTAGE_LIMIT);
}

#[test]
fn a_fault_lasts_until_a_late_message_arrives() {
    assert_waits_for_last_event(
        &Cluster::just_before_faults_end([Action::Send]),
        &Conditions { late: ALWAYS, ..no_faults() },
    );
}

#[test]
fn a_fault_lasts_until_a_duplicate_arrives() {
    let conditions = Conditions { copies: ALWAYS, ..no_faults() };
    assert_waits_for_last_event(&Cluster::just_before_faults_end([Action::Send]), &conditions);
}

#[test]
fn a_fault_lasts_until_a_message_from_a_cut_link_arrives() {
    let cut_while_in_flight = (FAULTS_END - POLL_INTERVAL + MS / 10, N1, N2);
    let cluster = Cluster { cuts: vec![cut_while_in_flight], ..Cluster::just_before_faults_end([Action::Send]) };
    assert_waits_for_last_event(&cluster, &no_faults());
}

#[test]
fn a_fault_lasts_until_a_late_timer_fires() {
    let conditions = Conditions { timers_late: ALWAYS, ..no_faults() };
    assert_waits_for_last_event(&Cluster::just_before_faults_end([Action::SetTimer]), &conditions);
}

#[test]
fn a_late_timer_that_was_cancelled_or_restarted_does_not_excuse_an_outage() {
    for action in [Action::CancelTimer, Action::SetTimer] {
        let cluster = Cluster::with_schedule([
            (FAULTS_END - POLL_INTERVAL, N1, Action::SetTimer),
            (FAULTS_END + POLL_INTERVAL, N1, action),
        ]);
        for seed in 0..50 {
            let (run, _) = cluster.run_with_seed(Conditions { timers_late: ALWAYS, ..no_faults() }, seed);
            assert_reported_at(&run, FAULTS_END + OUTAGE_LIMIT);
        }
    }
}

#[test]
fn a_fault_lasts_until_a_slow_node_finishes_its_batch() {
    let conditions = Conditions { strikes: vec![(Kind::Slowed, nanoseconds(50 * MS))], ..no_faults() };
    assert_waits_for_last_event(&Cluster::just_before_faults_end([Action::Send; 50]), &conditions);
}

#[test]
fn a_fault_lasts_until_a_slow_disk_finishes_its_sync() {
    // This fault starts by slowing a disk down. The fault phase ends before the power is cut.
    let cluster = Cluster {
        targeted_faults: vec![TargetedFault::PowerCut],
        ..Cluster::just_before_faults_end([Action::SendAfterSync])
    };
    assert_waits_for_last_event(&cluster, &no_faults());
}

#[test]
fn each_ballot_extends_the_limit_by_a_timeout() {
    let cluster = Cluster::with_schedule((1..=3).map(|round| (100 * round * MS, N1, Action::Prepare(round.into()))));
    assert_reported_at(&cluster.run(no_faults()), OUTAGE_LIMIT + 3 * ELECTION_TIMEOUT);
}

#[test]
fn a_retransmitted_prepare_does_not_extend_the_limit() {
    let run = Cluster::with_schedule((1..=5).map(|index| (100 * index * MS, N1, Action::Prepare(1)))).run(no_faults());
    assert_reported_at(&run, OUTAGE_LIMIT + ELECTION_TIMEOUT);
    assert_eq!(run.counts.of(Kind::Opened), 5, "the public counter includes retransmissions");
}

#[test]
fn two_candidates_in_one_raft_term_count_as_one_ballot() {
    let cluster = Cluster::with_schedule([N1, N2].map(|candidate| (100 * MS, candidate, Action::Prepare(1))));
    assert_reported_at(&cluster.run(no_faults()), OUTAGE_LIMIT + ELECTION_TIMEOUT);
}

#[test]
fn a_ballot_counts_only_if_it_is_still_in_use_after_the_fault() {
    let lossy = Conditions { loss: 1, ..no_faults() };
    let during_faults = (100 * MS, N1, Action::Prepare(1));
    let after_faults = (FAULTS_END + 100 * MS, N1, Action::Prepare(1));

    assert_reported_at(&Cluster::with_schedule([during_faults]).run(lossy.clone()), FAULTS_END + OUTAGE_LIMIT);
    assert_reported_at(
        &Cluster::with_schedule([during_faults, after_faults]).run(lossy),
        FAULTS_END + OUTAGE_LIMIT + ELECTION_TIMEOUT,
    );
}

/// Adaptive timers may take twice their configured duration, and this doubles again after each failed ballot.
#[test]
fn the_end_of_a_backoff_does_not_shorten_the_limit() {
    let failed_ballot = (100 * MS, N1, Action::SetTimer);
    let election = (1_000 * MS, N1, Action::Lead);
    let cluster = Cluster { adapts_timers: true, ..Cluster::with_schedule([failed_ballot, election]) };
    // After one failed ballot, each of the two timeouts may take four times as long, which adds six timeouts.
    assert_reported_at(&cluster.run(no_faults()), OUTAGE_LIMIT + 6 * ELECTION_TIMEOUT);
}

/// Asserts that the outage is measured from the last message or timer. Delays are random, so this only considers the
/// seeds that delay that event well past the end of the faults.
#[track_caller]
fn assert_waits_for_last_event(cluster: &Cluster, conditions: &Conditions) {
    let runs = (0..50).map(|seed| cluster.run_with_seed(conditions.clone(), seed));
    let delayed_runs: Vec<_> = runs.filter(|(_, last_event)| *last_event > FAULTS_END + 10 * POLL_INTERVAL).collect();

    assert!(!delayed_runs.is_empty(), "no seed delayed an event for long enough");
    for (run, last_event) in delayed_runs {
        assert_reported_at(&run, last_event + OUTAGE_LIMIT);
    }
}

/// Asserts that the run ended with an outage report at the `expected` time, give or take two polls.
#[track_caller]
fn assert_reported_at(run: &Run<Cluster>, expected: Duration) {
    let violation = run.violation.as_ref().expect("the cluster never decides").to_string();
    assert!(violation.contains("an outage"), "{violation}");
    assert!(
        run.time.abs_diff(expected) <= 2 * POLL_INTERVAL,
        "reported at {:?} instead of {expected:?}: {violation}",
        run.time
    );
}

fn no_faults() -> Conditions {
    Conditions { lasting: nanoseconds(FAULTS_END), ..Conditions::calm(2) }
}

fn nanoseconds(time: Duration) -> u64 {
    time.as_nanos().try_into().expect("a short time")
}

/// A system of two [`ScriptedProcess`]es that follow a fixed schedule.
struct Cluster {
    schedule: Schedule,
    /// The links to cut, as `(time, sender, receiver)`.
    cuts: Vec<(Duration, NodeId, NodeId)>,
    /// The targeted faults to inject.
    targeted_faults: Vec<TargetedFault>,
    adapts_timers: bool,
}

impl Cluster {
    fn with_schedule(actions: impl IntoIterator<Item = (Duration, NodeId, Action)>) -> Self {
        Self {
            schedule: Schedule(actions.into_iter().collect()),
            cuts: Vec::new(),
            targeted_faults: Vec::new(),
            adapts_timers: false,
        }
    }

    /// Creates a cluster in which n1 performs `actions` at the last poll before the faults end.
    fn just_before_faults_end(actions: impl IntoIterator<Item = Action>) -> Self {
        Self::with_schedule(actions.into_iter().map(|action| (FAULTS_END - POLL_INTERVAL, N1, action)))
    }

    /// Runs the simulation with seed 0.
    fn run(&self, conditions: Conditions) -> Run<Self> {
        simulate_under(self, conditions, 0, &mut ())
    }

    /// Runs the simulation with `seed`. Also returns the last time at which a message arrived or a timer fired.
    fn run_with_seed(&self, conditions: Conditions, seed: u64) -> (Run<Self>, Duration) {
        let mut watch = LastEventWatch::default();
        let run = simulate_under(self, conditions, seed, &mut watch);
        (run, watch.last_event)
    }
}

impl System for Cluster {
    type Process = ScriptedProcess;
    type Load = Schedule;

    fn setting(&self) -> Setting {
        Setting { disk: Disk::Manual, ..Setting::new(Quorums::majority(NodeSet::first(2)).expect("two nodes")) }
    }

    fn make(&self, _: NodeId) -> ScriptedProcess {
        ScriptedProcess { is_leader: false }
    }

    fn clock(&self, (): ()) -> RangeInclusive<Duration> {
        ELECTION_TIMEOUT..=ELECTION_TIMEOUT
    }

    fn load(&self, _: u64) -> Schedule {
        self.schedule.clone()
    }

    fn limits(&self) -> Limits {
        Limits { faults: Duration::from_secs(4), healing: Duration::from_secs(30), choices: usize::MAX }
    }

    fn cuts(&self) -> Vec<(Duration, NodeId, NodeId)> {
        self.cuts.clone()
    }

    fn targeted_faults(&self) -> &[TargetedFault] {
        &self.targeted_faults
    }

    fn measures_delays(&self) -> bool {
        self.adapts_timers
    }

    fn election_timeout(&self) -> Option<Duration> {
        Some(ELECTION_TIMEOUT)
    }
}

/// The workload: the remaining actions, each with its time and the node that performs it.
#[derive(Clone)]
struct Schedule(Vec<(Duration, NodeId, Action)>);

impl Load<ScriptedProcess> for Schedule {
    /// Submits the actions that are due as requests.
    fn ask(
        &mut self,
        now: Duration,
        _: &World<ScriptedProcess>,
        requests: &mut Vec<(NodeId, Action)>,
    ) -> Option<Duration> {
        requests.extend(self.0.extract_if(.., |(at, ..)| *at <= now).map(|(_, node, action)| (node, action)));
        Some(now + POLL_INTERVAL)
    }

    fn see(&mut self, _: Duration, _: &Happening<'_, ScriptedProcess>) {}

    fn on_faults_end(&mut self, _: Duration) {}

    fn has_recovered(&self, _: NodeSet, _: &World<ScriptedProcess>) -> bool {
        false
    }
}

/// Records the last time at which a message arrived or a timer fired.
#[derive(Default)]
struct LastEventWatch {
    now: Duration,
    last_event: Duration,
}

impl Watch<ScriptedProcess> for LastEventWatch {
    fn see(&mut self, happening: Happening<'_, ScriptedProcess>) {
        if matches!(happening, Happening::Delivered(_) | Happening::Fired(..)) {
            self.last_event = self.now;
        }
    }

    fn at(&mut self, now: Duration) {
        self.now = now;
    }
}

/// A process that only performs the actions that it is asked to. It sends all its messages to n2.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ScriptedProcess {
    is_leader: bool,
}

/// Something that a [`ScriptedProcess`] can be asked to do. It also serves as the message that is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Action {
    Send,
    SendAfterSync,
    /// Sends a message that its receiver sends again.
    Echo,
    /// Sends a `Prepare` for this round.
    Prepare(u64),
    SetTimer,
    CancelTimer,
    /// Sets the timer as a leader does, which ends the backoff.
    Lead,
}

impl Process for ScriptedProcess {
    type Message = Action;
    type Record = u8;
    type Timer = ();
    type Request = Action;
    type Output = ();

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let (Event::Request(action) | Event::Receive { message: action @ Action::Echo, .. }) = event else { return };
        match action {
            Action::Send | Action::Echo | Action::Prepare(_) => out.send(NodeSet::only(N2), action),
            Action::SendAfterSync => {
                out.persist(0);
                out.send_after_sync(NodeSet::only(N2), action);
            }
            Action::SetTimer => out.set_timer(()),
            Action::CancelTimer => out.cancel_timer(()),
            Action::Lead => {
                self.is_leader = true;
                out.set_timer(());
            }
        }
    }

    /// Tells the adaptive timers what the timer is for. Until the node leads, each timeout counts as a failed ballot.
    fn wait(&self, (): ()) -> Option<Wait> {
        Some(if self.is_leader { Wait::Contact } else { Wait::Ballot })
    }

    fn replay(&mut self, _: u8) {}

    fn checkpoint(&self) -> Vec<u8> {
        Vec::new()
    }
}

/// The only fact that these processes establish is the opening of a ballot. They never vote or learn.
impl Observed for ScriptedProcess {
    type Decree = String;

    fn said(&self, message: &Action) -> Option<Fact<String>> {
        let Action::Prepare(round) = *message else { return None };
        // As in Raft, the ballot doesn't identify its candidate.
        Some(Fact::Opened { ballot: Ballot { round, node: NodeId(0) } })
    }

    fn told(&self, (): &()) -> Option<Fact<String>> {
        None
    }

    fn wanted(_: &Action) -> Option<String> {
        None
    }

    fn memory(&self) -> Memory<String> {
        Memory { promised: None, promises: Vec::new(), from: Slot(0), votes: Vec::new() }
    }

    fn phase(_: &Action) -> Phase {
        Phase::Elect
    }
}
