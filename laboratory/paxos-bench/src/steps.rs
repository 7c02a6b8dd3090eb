//! The steps of a benchmark run, which are the same for simulated and real nodes.
//!
//! 1. Each client opens a session.
//! 2. The clients run the workload while it is measured.
//! 3. Broken links and slow nodes are restored, and crashed nodes restart. Nodes that have applied the same slots must
//!    then have the same state.
//! 4. The clients resume the workload. While it is running, all nodes crash at the same time and restart.
//! 5. The clients read back the keys of the last acknowledged operations.
//!
//! The user can interrupt a run during any step, in which case it returns an error instead of an outcome.

use std::{
    collections::BTreeMap,
    mem::take,
    panic::resume_unwind,
    sync::{
        atomic::{AtomicBool, Ordering::Relaxed},
        mpsc::{RecvTimeoutError, channel},
    },
    thread,
    time::Duration,
};

use paxos_judge::Call;
use paxos_kv::{Ask, Status};
use paxos_process::{NodeId, NodeSet};

use crate::{
    Did, Fault, Outcome, Region, SECOND, Setting, Storage, Time, Verdict,
    clients::{Alarm, Clients, Effect},
};

/// An event that is scheduled for a particular time.
pub(crate) enum StepEvent {
    /// An alarm set by the clients fires.
    Wake(Alarm),
    /// A fault starts or ends.
    Fault(Fault),
    /// The measurement starts, and the nodes' work counts from now on.
    StartMeasurement,
}

/// Provides the nodes, the clients and the clock for a run. There is one implementation for the simulator and one for
/// real nodes.
pub(crate) trait Runner {
    /// Returns the flag that interrupts the run.
    fn stop_flag(&self) -> &AtomicBool;

    /// Rejects a run that won't fit in memory if it has this many operations. Only the simulator has an estimate.
    fn check_memory(&self, _: &Setting, _operations: f64) -> Result<(), String> {
        Ok(())
    }

    /// Returns the time since the start of the run.
    fn now(&self) -> Time;

    fn clients(&mut self) -> &mut Clients;

    /// Returns how many clients may open their sessions at the same time, before the workload starts.
    fn max_concurrent_opens(&self) -> usize {
        usize::MAX
    }

    /// Schedules `event` for the time `at`.
    fn schedule(&mut self, at: Time, event: StepEvent);

    /// Sends a request from a client in `region` to `node`.
    fn send_request(&mut self, region: Region, node: NodeId, token: u64, request: Ask);

    /// Updates the clients' clock, calls `action` on them, and performs the resulting effects.
    fn with_clients(&mut self, action: impl FnOnce(&mut Clients)) {
        self.clients().now = self.now();
        action(self.clients());
        self.perform_effects();
    }

    /// Performs the clients' effects. This is separate from `with_clients` so that it isn't compiled once per closure.
    fn perform_effects(&mut self) {
        for effect in take(&mut self.clients().effects) {
            match effect {
                Effect::Wake(at, alarm) => self.schedule(at, StepEvent::Wake(alarm)),
                Effect::Send { region, node, token, request } => self.send_request(region, node, token, request),
            }
        }
    }

    /// Continues the run until `is_done` returns true or `timeout` has elapsed. Returns false on a timeout.
    ///
    /// # Errors
    ///
    /// If the run is interrupted.
    fn run_until(&mut self, timeout: Time, is_done: fn(&Clients) -> bool) -> Result<bool, String>;

    /// Continues the run for `duration`, unless it is interrupted.
    fn run_for(&mut self, duration: Time) -> Result<(), String> {
        self.run_until(duration, |_| false).map(drop)
    }

    /// Starts every node that is down.
    ///
    /// # Errors
    ///
    /// If a node fails to start.
    fn start_nodes(&mut self) -> Result<(), String>;

    /// Asks `node` to become the leader, if the protocol has one.
    ///
    /// # Errors
    ///
    /// If the node reports that it didn't become the leader. Only real processes report this.
    fn make_leader(&mut self, node: NodeId) -> Result<(), String>;

    /// Requests a leadership transfer to `node`, unless it already leads or the protocol is leaderless. Returns whether
    /// a transfer was requested.
    fn request_leadership_transfer(&mut self, node: NodeId) -> bool;

    /// Returns the work done since [`StepEvent::StartMeasurement`].
    ///
    /// # Errors
    ///
    /// If a node's counters can't be read.
    fn finish_measurement(&mut self) -> Result<Did, String>;

    /// Restores all links, slow nodes and slow disks, but doesn't restart any nodes. The default does nothing, which
    /// suits real nodes because their only faults are crashes.
    fn clear_faults(&mut self) {}

    /// Compares the states that the nodes report, and records the result in `verdict`.
    ///
    /// # Errors
    ///
    /// If the run is interrupted.
    fn check_consistency(&mut self, verdict: &mut Verdict) -> Result<(), String>;

    /// Crashes all nodes at the same time.
    fn crash_all(&mut self);
}

/// Runs all the steps and checks the results. `storage` says where the nodes store their data.
///
/// # Errors
///
/// If the runner can't continue.
pub(crate) fn run_steps<R: Runner>(runner: &mut R, setting: &Setting, storage: Storage) -> Result<Outcome, String> {
    let mut outcome = Outcome { storage, measured: (0, 1), given_up: 1, ..Outcome::default() };
    perform_steps(runner, setting, &mut outcome)?;
    (outcome.operations, outcome.never_begun) = runner.clients().operations();
    Ok(outcome)
}

/// Performs the steps listed at the top of this file. If the setup fails, returns early with the reason in the verdict.
fn perform_steps<R: Runner>(runner: &mut R, setting: &Setting, outcome: &mut Outcome) -> Result<(), String> {
    let startup_timeout = STARTUP_TIMEOUT.max(40 * setting.estimated_failover_time());
    if !start_cluster(runner, setting, startup_timeout, &mut outcome.verdict)? {
        return Ok(());
    }

    measure_workload(runner, setting, outcome)?;
    recover_and_compare_nodes(runner, setting, outcome)?;
    let keys_to_read = crash_under_load(runner, setting)?;
    read_back_and_check(runner, setting, keys_to_read, startup_timeout, &mut outcome.verdict)
}

/// Step 1: starts the nodes, opens the sessions and establishes the leader. Returns whether this succeeded.
fn start_cluster<R: Runner>(
    runner: &mut R,
    setting: &Setting,
    startup_timeout: Time,
    verdict: &mut Verdict,
) -> Result<bool, String> {
    let leader = NodeId(setting.leader);
    runner.start_nodes()?;
    runner.make_leader(leader)?;

    let all_clients = Vec::from_iter(0..setting.workload.clients);
    for group in all_clients.chunks(runner.max_concurrent_opens()) {
        runner.with_clients(|clients| clients.open_sessions(group));
        if !runner.run_until(startup_timeout, Clients::is_idle)? {
            verdict.durable = Some(false);
            verdict.why.push("some clients could not open a session, so nothing was measured".into());
            return Ok(false);
        }
    }
    runner.run_for(20 * setting.network.longest())?; // let the last session messages arrive

    // With leases, nodes don't vote for a while after they start, so another node's timer can win the first election.
    let mut attempts = 0..MAX_TRANSFER_ATTEMPTS;
    while runner.request_leadership_transfer(leader) {
        if attempts.next().is_none() {
            verdict.why.push(format!("{leader} did not become the leader, so nothing was measured"));
            return Ok(false);
        }
        runner.run_for(2 * setting.estimated_failover_time())?;
    }
    runner.clients().reset_targets(leader);
    Ok(true)
}

/// Step 2: runs and measures the workload, with the setting's faults.
fn measure_workload<R: Runner>(runner: &mut R, setting: &Setting, outcome: &mut Outcome) -> Result<(), String> {
    let workload_start = runner.now();
    let from = workload_start + setting.warm_up;
    runner.schedule(from, StepEvent::StartMeasurement);
    for flaw in &setting.links {
        runner.schedule(workload_start, StepEvent::Fault(Fault::Link(*flaw)));
    }
    for (offset, fault) in &setting.faults {
        runner.schedule(workload_start + offset, StepEvent::Fault(fault.clone()));
    }

    runner.with_clients(Clients::start_workload);
    let until = if setting.is_counted() {
        runner.run_until(1_000 * capped_client_timeout(setting), Clients::is_idle)?;
        runner.now() + 1 // the end is exclusive, and the last response must count
    } else {
        run_while_memory_suffices(runner, setting)?;
        runner.now()
    };

    // Read the counters before the wait below, so that they cover the same period as the responses.
    outcome.did = runner.finish_measurement()?;
    outcome.measured = (from, until.max(from + 1));
    if setting.is_counted() {
        runner.run_for(20 * setting.network.longest())?; // deliver the messages that no client is waiting for
    }
    Ok(())
}

/// Runs the workload for the warm-up and the measurement. A cluster can be much faster than the estimate that allowed
/// the run, so this stops with an error if the throughput so far would fill the memory before the end.
fn run_while_memory_suffices<R: Runner>(runner: &mut R, setting: &Setting) -> Result<(), String> {
    let start = runner.now();
    let duration = setting.warm_up + setting.length;

    let mut remaining = duration;
    while runner.run_until(remaining, Clients::is_memory_check_due)? {
        let elapsed = (runner.now() - start).clamp(1, duration);
        let operations_so_far = runner.clients().start_memory_check() as f64;
        runner.check_memory(setting, operations_so_far * duration as f64 / elapsed as f64)?;
        remaining = duration - elapsed;
    }
    Ok(())
}

/// Step 3: ends the faults and compares the nodes' states.
fn recover_and_compare_nodes<R: Runner>(
    runner: &mut R,
    setting: &Setting,
    outcome: &mut Outcome,
) -> Result<(), String> {
    runner.clients().stop_workload();
    runner.clear_faults();
    runner.start_nodes()?;
    runner.run_until(setting.drain_timeout(), Clients::is_idle)?;
    runner.clients().drop_backlog();
    outcome.given_up = runner.now();

    if has_fast_heartbeats(setting) {
        runner.run_for(10 * setting.timing.heartbeat)?; // let lagging nodes learn the chosen values
    }
    runner.check_consistency(&mut outcome.verdict)
}

/// Step 4: crashes and restarts all nodes, and returns the keys to read back.
fn crash_under_load<R: Runner>(runner: &mut R, setting: &Setting) -> Result<Vec<String>, String> {
    // The clients write until just before the crash. A node that doesn't wait for its disk loses only its latest
    // writes, so only those can reveal the bug.
    if has_fast_heartbeats(setting) || !setting.is_counted() {
        runner.with_clients(Clients::resume_workload);
        runner.run_for(setting.timing.heartbeat)?;
    }
    let keys_to_read = runner.clients().recently_used_keys(MAX_FINAL_READS);
    runner.crash_all();

    // The clients must stop writing, because a new value could overwrite one that was lost in the crash and hide
    // the loss.
    runner.clients().abort_workload();
    runner.start_nodes()?;
    runner.make_leader(NodeId(setting.leader))?;
    Ok(keys_to_read)
}

/// Step 5: reads the keys back, and checks the history.
fn read_back_and_check<R: Runner>(
    runner: &mut R,
    setting: &Setting,
    keys_to_read: Vec<String>,
    startup_timeout: Time,
    verdict: &mut Verdict,
) -> Result<(), String> {
    let mut all_responded = runner.run_until(startup_timeout, Clients::is_idle)?;
    runner.with_clients(|clients| clients.start_final_reads(keys_to_read));

    // Raft doesn't elect a node whose log is behind. With identical timers, the other nodes would then split their
    // votes in every term, so make each node campaign in turn.
    for node in NodeSet::first(setting.nodes.len() as u8) {
        if !runner.run_until(startup_timeout / 8, Clients::is_idle)? {
            runner.make_leader(node)?;
        }
    }
    all_responded &= runner.run_until(startup_timeout, Clients::is_idle)?;

    verdict.durable = Some(all_responded);
    if !all_responded {
        verdict.why.push("after all nodes had crashed and restarted, some clients got no reply".into());
    }
    let history = runner.clients().history();
    *verdict = with_checked_history(take(verdict), history, runner.stop_flag())?;
    Ok(())
}

impl Setting {
    /// Returns how long a run waits, after its measurement, for the operations that are in progress or overdue.
    pub(crate) fn drain_timeout(&self) -> Time {
        8 * capped_client_timeout(self)
    }
}

fn capped_client_timeout(setting: &Setting) -> Time {
    setting.timing.patience.min(10 * SECOND)
}

const fn has_fast_heartbeats(setting: &Setting) -> bool {
    setting.timing.heartbeat < SECOND
}

/// Returns an error if the run has been interrupted.
pub(crate) fn check_interrupted(stop: &AtomicBool) -> Result<(), String> {
    if stop.load(Relaxed) { Err("the run was interrupted".into()) } else { Ok(()) }
}

/// Adds the result of the linearizability check to `verdict`.
///
/// The checker can search for a long time and has no way to cancel its search. It therefore runs on its own thread,
/// which an interrupted run leaves to finish in the background.
fn with_checked_history(mut verdict: Verdict, history: Vec<Call>, stop: &AtomicBool) -> Result<Verdict, String> {
    check_interrupted(stop)?;
    let (sender, receiver) = channel();
    let checker = thread::spawn(move || {
        verdict.check_history(&history);
        drop(sender);
        verdict
    });

    // The channel closes when the check ends, even if it panics.
    while receiver.recv_timeout(STOP_POLL_INTERVAL) == Err::<(), _>(RecvTimeoutError::Timeout) {
        check_interrupted(stop)?;
    }
    Ok(checker.join().unwrap_or_else(|panic| resume_unwind(panic)))
}

/// Checks that nodes that have applied the same slots have the same state.
pub(crate) fn compare_digests<'a>(statuses: impl IntoIterator<Item = (&'a NodeId, &'a Status)>, verdict: &mut Verdict) {
    let mut first_by_slot = BTreeMap::new();
    for (id, Status { applied, digest, .. }) in statuses.into_iter().filter(|(_, status)| status.digest != 0) {
        let Some((first_node, first_digest)) = first_by_slot.get(applied) else {
            first_by_slot.insert(*applied, (*id, *digest));
            continue;
        };

        verdict.digests.get_or_insert(true);
        if first_digest != digest {
            verdict.digests = Some(false);
            let context = format!("{first_node} and {id} have both applied all slots below {applied}");
            verdict.why.push(format!("{context}, but their states differ"));
        }
    }
}

/// Returns a node's index in the list of all nodes.
pub(crate) fn node_index(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

/// The token for the runner's own requests, which don't come from a client.
pub(crate) const RUNNER_TOKEN: u64 = u64::MAX;
/// How long the clients wait for their sessions, and for their responses after all nodes have crashed. A setting with
/// long timeouts extends this.
const STARTUP_TIMEOUT: Time = 120 * SECOND;
/// How many times a run tries to transfer leadership to the configured leader.
const MAX_TRANSFER_ATTEMPTS: usize = 20;
/// The maximum number of keys that the clients read back at the end.
const MAX_FINAL_READS: usize = 200;
/// How often a run checks for an interruption while it waits for the linearizability checker.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(20);
