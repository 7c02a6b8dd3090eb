//! Executes one test run. It starts the nodes, injects the planned faults while clients read and write, then heals the
//! cluster and collects the facts that `verdict.rs` checks.

use std::{
    fs, io,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use indicatif::ProgressBar;
use paxos_kv::client::Config;
use paxos_process::NodeId;
use paxos_quick::{
    checks::counted,
    flags::torture::Fault,
    load::{self, Load, LoadResults, Mix, Workload, final_reads},
};
use paxos_server::{
    cluster::{Events, Interrupted, LocalCluster, Supervisor},
    inspect::{inspect, leader, same_state},
};

use crate::{
    combination::Combination,
    nemesis::Nemesis,
    operator::Operator,
    plan::{Action, Plan},
    verdict::Facts,
    witness::{DirectReads, Witness},
};

mod old_copy;

/// A test run on a cluster of real processes. Dropping it stops the processes.
pub struct Run {
    /// Runs the node processes and injects the faults.
    nemesis: Nemesis,
    /// Changes the membership, or is `None` if the plan has no membership changes.
    operator: Option<Operator>,
    plan: Plan,
    combination: Combination,
    client_count: u64,
    progress_bar: ProgressBar,
    /// Called with a line of text for each fault or other event.
    on_event: Box<dyn Fn(&str)>,
    /// The limit on the total size of the nodes' recordings. Fault injection stops early once it is reached.
    pub max_recording_bytes: u64,
    /// The instant from which the times of client operations and events are measured.
    start_time: Instant,
}

impl Run {
    /// Prepares a run on `cluster`, without starting any nodes yet. `on_event` is called with a line of text for each
    /// fault or other event.
    ///
    /// # Errors
    ///
    /// If there are no free ports for the proxies between the nodes.
    pub fn new(
        mut cluster: LocalCluster,
        events: Events,
        plan: Plan,
        combination: Combination,
        client_count: u64,
        progress_bar: ProgressBar,
        on_event: impl Fn(&str) + 'static,
    ) -> anyhow::Result<Self> {
        cluster.options = combination.node_options();
        let nemesis = Nemesis::new(Supervisor::new(cluster, events)?, &plan)?;

        let on_event = Box::new(on_event);
        let max_recording_bytes = u64::MAX;
        let start_time = Instant::now();
        let changes_members = plan.fault_kinds.contains(&Fault::Members);
        let operator = changes_members.then(|| Operator::new(plan.seed, nemesis.nodes().len(), combination));

        Ok(Self {
            nemesis,
            operator,
            plan,
            combination,
            client_count,
            progress_bar,
            on_event,
            max_recording_bytes,
            start_time,
        })
    }

    /// Executes the whole run, from starting the nodes to collecting the final results.
    ///
    /// # Errors
    ///
    /// If the run can't continue, or the user interrupts it a second time.
    pub fn execute(&mut self) -> anyhow::Result<Facts> {
        // Start the cluster.
        for node in self.nemesis.nodes() {
            self.nemesis.start_node(node, None)?;
        }
        self.wait_until("the nodes to be ready", |run| run.nemesis.are_all_nodes_ready())?
            .context("timed out waiting for the nodes to start")?;

        let watcher = LeaderWatcher::start(self.client_config())?;
        let has_leader = self.nemesis.supervisor.cluster.protocol.has_leader();
        self.wait_until("a leader", |_| !has_leader || watcher.leader().is_some())?
            .context("timed out waiting for a leader to be elected")?;

        // Start the clients and let them write some data that a fault could lose. Then inject the faults.
        let mix = Mix { retire_after: Some(OPERATIONS_PER_KEY), ..Mix::with_all_write_kinds(KEY_COUNT, VALUE_BYTES) };
        let load = self.start_load(0, Workload::generated(mix), OPERATION_TIMEOUT)?;
        let load_start = load.now();
        self.wait_until("the first operations", |_| load.finished_operations() >= WARM_UP_OPERATIONS)?;

        // The witness is an extra client that looks for stale reads.
        let witness = Witness::start(self.client_config(), has_leader, self.combination.snapshots)?;
        self.inject_faults(&load, &watcher, &witness)?;
        let direct_reads = witness.finish();

        // Heal the cluster. If the plan has crashes or disk faults, first kill all nodes at the same time.
        self.log_event("heal", "stopping all faults");
        let kill_all = [Fault::Kill, Fault::Disk, Fault::Lie].iter().any(|fault| self.plan.fault_kinds.contains(fault));
        let heal_time = load.now();
        self.nemesis.heal(kill_all)?;

        if self.wait_until("the last membership change", |run| run.nemesis.goal.is_none())?.is_none() {
            self.nemesis.observations.violations.push("the last membership change did not finish in time".into());
        }
        self.wait_until("the nodes to be ready again", |run| run.nemesis.are_all_nodes_ready())?;

        // Measure how long the cluster takes to accept writes again.
        let ready_time = load.now();
        let write_acknowledged =
            self.wait_until("a write to be acknowledged", |_| load.last_write_time() > ready_time)?;
        let recovery_time =
            write_acknowledged.map(|()| Duration::from_nanos(load.last_write_time().saturating_sub(ready_time)));

        load.stop();
        if self.wait_until("the clients to finish", |_| load.is_finished())?.is_none() {
            load.cancel();
        }

        let previous_client_count = load.client_count();
        let load_results = load.join()?;
        self.collect_facts(load_results, direct_reads, previous_client_count, load_start..heal_time, recovery_time)
    }

    /// Injects all planned faults and continues until the plan's duration has passed. If the machine stalls, some
    /// faults are injected late. Stops early if the user interrupts the run or the recordings grow too large.
    fn inject_faults(&mut self, load: &Load, watcher: &LeaderWatcher, witness: &Witness) -> anyhow::Result<()> {
        let injection_start = Instant::now();
        let mut next_index = 0;
        let mut last_memory_sample = Instant::now();

        while (next_index < self.plan.schedule.len() || injection_start.elapsed() < self.plan.duration)
            && self.nemesis.interrupt_count == 0
            && !self.is_recording_full()
        {
            while let Some(fault) = self.plan.schedule.get(next_index)
                && fault.start_time <= injection_start.elapsed()
            {
                let fault = fault.clone();
                next_index += 1;
                if fault.action == Action::OldCopy {
                    self.inject_old_copy(load)?;
                } else if let Some(description) = self.nemesis.inject(&fault, watcher.leader())? {
                    self.log_event("", &description);
                }
            }

            if let Some(description) = self.nemesis.end_absence_if_due(watcher.leader()) {
                self.log_event("away", &description);
            }

            if let Some(operator) = &mut self.operator
                && let Some(description) = operator.start_next_goal(&mut self.nemesis, watcher.leader())?
            {
                self.log_event("members", &description);
                watcher.set_config(self.client_config());
                witness.set_config(self.client_config());
            }

            if last_memory_sample.elapsed() > MEMORY_SAMPLE_INTERVAL {
                last_memory_sample = Instant::now();
                self.nemesis.sample_all_memory();
            }

            self.tick()?;

            let operations = counted(load.finished_operations(), "operation");
            self.progress_bar.set_position(injection_start.elapsed().as_secs());
            self.progress_bar.set_message(format!("{operations}; {}", self.nemesis.describe_faults()));
        }
        Ok(())
    }

    /// Whether the recordings have reached their size limit. If so, this also logs that fault injection is stopping.
    fn is_recording_full(&mut self) -> bool {
        let is_full = total_size(&self.nemesis.supervisor.cluster.runs()) >= self.max_recording_bytes;
        if is_full {
            self.log_event(
                "recording full",
                "stopping the faults early, because the recordings have reached --max-record",
            );
        }
        is_full
    }

    /// Reads every key one last time, compares the nodes' states, stops the nodes and returns the facts about the run.
    fn collect_facts(
        &mut self,
        mut load_results: LoadResults,
        direct_reads: DirectReads,
        previous_client_count: u64,
        fault_period: std::ops::Range<u64>,
        recovery_time: Option<Duration>,
    ) -> anyhow::Result<Facts> {
        let workload = Workload::fixed(final_reads(&load_results.history));
        let final_load = self.start_load(previous_client_count, workload, STEP_TIMEOUT / 2)?;
        if self.wait_until("the final reads", |_| final_load.is_finished())?.is_none() {
            final_load.cancel();
        }
        let final_results = final_load.join()?;

        let mut common_state = None;
        let must_converge = self.nemesis.supervisor.cluster.protocol.converges();
        self.wait_until("all nodes to reach the same state", |run| {
            common_state = same_state(&inspect(&run.client_config(), Instant::now() + Duration::from_secs(1)));
            !must_converge || common_state.is_some()
        })?;

        self.nemesis.sample_all_memory();
        let killed_nodes = self.nemesis.supervisor.stop().killed;
        let violations =
            killed_nodes.into_iter().map(|node| format!("{node} did not stop when asked to and had to be killed"));
        self.nemesis.observations.violations.extend(violations);
        while let Some(event) = self.nemesis.supervisor.next_event(Instant::now())? {
            self.nemesis.note_recording_error(&event);
        }
        self.nemesis.collect_final_observations();

        load_results.history.extend(final_results.history);
        Ok(Facts {
            load_results,
            direct_reads,
            unreadable_keys: final_results.failed + final_results.unknown,
            common_state,
            must_converge,
            fault_period,
            recovery_time,
            observations: self.nemesis.observations.clone(),
            replay_result: None,
            interrupted: self.nemesis.interrupt_count > 0,
            elapsed: self.start_time.elapsed(),
        })
    }

    /// Returns the client configuration for the cluster's current members.
    fn client_config(&self) -> Config {
        Config { deadline: OPERATION_TIMEOUT, ..self.nemesis.supervisor.cluster.config() }
    }

    /// Starts a new group of clients, which give each operation `operation_timeout` to complete. Their IDs follow those
    /// of the `previous_client_count` clients that are already in the history.
    fn start_load(
        &self,
        previous_client_count: u64,
        workload: Workload,
        operation_timeout: Duration,
    ) -> anyhow::Result<Load> {
        let clients = self.client_count;
        let history_start = (self.start_time, previous_client_count);
        let config = Config { deadline: operation_timeout, ..self.client_config() };
        let connections = if self.combination.joined { 1 } else { clients };
        Ok(Load::start(load::Plan { config, clients, connections, workload, record_history: true, history_start })?)
    }

    /// Keeps handling process events until `condition` holds. Returns `None` if [`STEP_TIMEOUT`] passes first.
    /// `description` is shown in the progress bar.
    fn wait_until(&mut self, description: &str, condition: impl FnMut(&Self) -> bool) -> anyhow::Result<Option<()>> {
        self.wait_with_timeout(STEP_TIMEOUT, description, condition)
    }

    /// Like [`wait_until`](Self::wait_until), but with the given timeout.
    fn wait_with_timeout(
        &mut self,
        timeout: Duration,
        description: &str,
        mut condition: impl FnMut(&Self) -> bool,
    ) -> anyhow::Result<Option<()>> {
        let deadline = Instant::now() + timeout;
        let earlier_interrupts = self.nemesis.interrupt_count;
        self.progress_bar.set_message(format!("waiting for {description}"));

        loop {
            if condition(self) {
                return Ok(Some(()));
            }
            if Instant::now() >= deadline {
                return Ok(None);
            }
            // The first interrupt only stops fault injection, and the checks still run. A second one aborts the run.
            if self.nemesis.interrupt_count > earlier_interrupts.max(1) {
                return Err(Interrupted.into());
            }

            self.tick()?;
            self.progress_bar.tick();
        }
    }

    /// Waits briefly for a process event and handles it, then checks whether the operator has reached its goal.
    fn tick(&mut self) -> anyhow::Result<()> {
        self.nemesis.poll(Instant::now() + TICK_INTERVAL)?;
        if let Some(operator) = &mut self.operator
            && let Some(description) = operator.finish_goal_if_reached(&mut self.nemesis)?
        {
            self.log_event("members", &description);
        }
        Ok(())
    }

    /// Adds a timestamped line to the run's events and passes it to `on_event`. `label` may be empty.
    fn log_event(&mut self, label: &str, description: &str) {
        let label_column = if label.is_empty() { String::new() } else { format!("{label:<16} ") };
        let line = format!("{:7.3}s  {label_column}{description}", self.start_time.elapsed().as_secs_f64());
        (self.on_event)(&line);
        self.nemesis.observations.events.push(line);
    }
}

/// Returns the total size of `files` in bytes, ignoring any that can't be accessed.
fn total_size(files: &[PathBuf]) -> u64 {
    files.iter().filter_map(|metadata| fs::metadata(metadata).ok()).map(|metadata| metadata.len()).sum()
}

/// Tracks the current leader by polling the nodes until this value is dropped. It polls on a background thread, because
/// a paused node delays every request and the run must not wait for it.
struct LeaderWatcher {
    state: Arc<Mutex<WatcherState>>,
}

/// The state that a [`LeaderWatcher`] shares with its thread.
struct WatcherState {
    /// The nodes to poll.
    config: Config,
    /// The result of the latest poll.
    leader: Option<NodeId>,
}

impl LeaderWatcher {
    fn start(config: Config) -> io::Result<Self> {
        let watcher = Self { state: Arc::new(Mutex::new(WatcherState { config, leader: None })) };
        let weak_state = Arc::downgrade(&watcher.state);
        thread::Builder::new().name("watcher".into()).spawn(move || {
            while let Some(state) = weak_state.upgrade() {
                let config = lock(&state).config.clone();
                let current_leader = leader(&inspect(&config, Instant::now() + LEADER_POLL_TIMEOUT));
                lock(&state).leader = current_leader;
                thread::sleep(LEADER_POLL_INTERVAL);
            }
        })?;
        Ok(watcher)
    }

    fn leader(&self) -> Option<NodeId> {
        lock(&self.state).leader
    }

    /// Changes the set of nodes to poll.
    fn set_config(&self, config: Config) {
        lock(&self.state).config = config;
    }
}

fn lock(state: &Mutex<WatcherState>) -> MutexGuard<'_, WatcherState> {
    state.lock().expect("no thread panics while it holds the lock")
}

const LEADER_POLL_TIMEOUT: Duration = Duration::from_millis(300);
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long each tick waits for a process event.
const TICK_INTERVAL: Duration = Duration::from_millis(10);
const MEMORY_SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// How long to wait for each step before and after the faults.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a client keeps trying an operation before treating its outcome as unknown.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(4);
/// The number of operations to complete before the first fault.
const WARM_UP_OPERATIONS: u64 = 100;
/// The number of keys used for puts, deletes and compare-and-swaps. Appends use the same number of separate keys.
const KEY_COUNT: u64 = 12;
/// The number of operations after which a key is replaced by a new one. This keeps each key's history short enough to
/// check in seconds.
const OPERATIONS_PER_KEY: u64 = 250;
/// The size of each value that the clients write.
const VALUE_BYTES: usize = 24;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn total_size_sums_the_recordings_that_exist() {
        let directory = tempfile::tempdir().unwrap();
        let recordings = [1, 2, 3].map(|node| directory.path().join(format!("n{node}.run")));

        for (recording, expected_size) in recordings.iter().zip([4, 8, 12]) {
            fs::write(recording, "1234").unwrap();
            assert_eq!(total_size(&recordings), expected_size);
        }
    }
}
