//! A load generator for the key-value store, which runs many clients concurrently and records their history.
//!
//! Each client executes one operation at a time. Several clients can share connections and a session, like the tasks of
//! one program. Each operation is recorded in the history as a call, with its request, its response and the time of
//! each, so that `paxos-judge` can check it. After an operation with an unknown outcome, a client continues under a new
//! ID, because the history format requires this.

use std::{
    io, mem,
    pin::{Pin, pin},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::Context;
use hdrhistogram::Histogram;
use paxos_judge::{Action, Call};
use paxos_kv::client::{Client, Config, Error};
use paxos_server::tools::target;
use tokio::sync::{Notify, futures::Notified};

mod open_files;
mod workload;

pub(crate) use open_files::allow_connections;
pub use workload::{ALL_WRITE_KINDS, Mix, Step, Workload, final_reads};

/// The configuration of a [`Load`].
pub struct Plan {
    /// The cluster to connect to.
    pub config: Config,
    /// The number of concurrent clients.
    pub clients: u64,
    /// The number of connections to each node. The clients share them, like the tasks of one program.
    pub connections: u64,
    /// The operations for the clients to execute.
    pub workload: Workload,
    /// Whether to record every call in [`LoadResults::history`].
    pub record_history: bool,
    /// The time at which the history starts, and the number of clients that it already contains. Together they let a
    /// load continue the history of an earlier one.
    pub history_start: (Instant, u64),
}

/// A handle to a group of clients that run on a background thread.
pub struct Load {
    shared: Arc<SharedState>,
    thread: JoinHandle<anyhow::Result<LoadResults>>,
}

/// The state that the clients share with each other and with the [`Load`] handle.
struct SharedState {
    plan: Plan,
    /// The time at which the history starts, which can be before this load started.
    history_start_time: Instant,
    should_stop: AtomicBool,
    /// Wakes all clients that are waiting for a response, so that they give up.
    cancelled: Notify,
    finished_operations: AtomicU64,
    /// The number of clients in the history so far.
    client_count: AtomicU64,
    /// When the last write was acknowledged, in nanoseconds since the start of the history.
    last_write_time: AtomicU64,
    results: Mutex<LoadResults>,
}

/// An operation that has finished, successfully or not. Times are in nanoseconds since the start of the history.
struct FinishedOperation {
    /// The client's ID in the history.
    client_id: u64,
    step: Step,
    result: Result<Action, Error>,
    invoked_at: u64,
    returned_at: u64,
}

/// The statistics and history that the clients have collected.
pub struct LoadResults {
    /// The latencies of all operations in microseconds, including those that failed or have an unknown outcome.
    pub latency: Histogram<u64>,
    /// The number of operations that completed successfully.
    pub completed: u64,
    /// How many of the completed operations were writes. A compare-and-swap that found a different value doesn't count.
    pub acknowledged_writes: u64,
    /// The number of operations that were definitely not executed.
    pub failed: u64,
    /// The number of operations with an unknown outcome.
    pub unknown: u64,
    /// The most recent error, if any operation failed or has an unknown outcome.
    pub last_error: Option<String>,
    /// How long the clients ran.
    pub elapsed: Duration,
    /// All calls, if [`Plan::record_history`] is set. Their times are relative to the start of the history.
    pub history: Vec<Call>,
}

impl Load {
    /// Starts the clients. They run until the workload is exhausted or they are [stopped](Self::stop).
    ///
    /// # Errors
    ///
    /// If the clients' thread can't be started, or if the limit on open files is too low and can't be raised.
    pub fn start(plan: Plan) -> io::Result<Self> {
        allow_connections(plan.connections.min(plan.clients), plan.config.nodes.len())?;

        let (history_start_time, earlier_clients) = plan.history_start;
        let shared = Arc::new(SharedState {
            client_count: AtomicU64::new(earlier_clients),
            history_start_time,
            plan,
            should_stop: AtomicBool::new(false),
            cancelled: Notify::new(),
            finished_operations: AtomicU64::new(0),
            last_write_time: AtomicU64::new(0),
            results: Mutex::default(),
        });

        let state = Arc::clone(&shared);
        let thread = thread::Builder::new().name("clients".into()).spawn(move || {
            client_runtime()?.block_on(async {
                let start_time = Instant::now();
                let plan = &state.plan;
                // Spread the clients over the connections in turn, and run each one as a task.
                let connections: Vec<_> =
                    (0..plan.connections.max(1)).map(|_| target::client(plan.config.clone())).collect();
                let clients = connections.iter().cycle().take(usize::try_from(plan.clients)?).cloned();
                let tasks: Vec<_> = clients.map(|client| tokio::spawn(Arc::clone(&state).run_client(client))).collect();

                for task in tasks {
                    task.await.context("a client panicked")?;
                }
                Ok(LoadResults { elapsed: start_time.elapsed(), ..mem::take(&mut state.lock_results()) })
            })
        })?;

        Ok(Self { shared, thread })
    }

    /// Returns the number of operations that have finished, successfully or not.
    pub fn finished_operations(&self) -> u64 {
        self.shared.finished_operations.load(Relaxed)
    }

    /// Returns the time since the start of the history, in nanoseconds.
    pub fn now(&self) -> u64 {
        self.shared.now()
    }

    /// Returns the time at which the last write was acknowledged, in nanoseconds since the start of the history.
    pub fn last_write_time(&self) -> u64 {
        self.shared.last_write_time.load(Relaxed)
    }

    /// Returns the number of clients in the history so far, including those of earlier loads.
    pub fn client_count(&self) -> u64 {
        self.shared.client_count.load(Relaxed)
    }

    /// Returns whether all clients have finished.
    pub fn is_finished(&self) -> bool {
        self.thread.is_finished()
    }

    /// Stops every client after its current operation.
    pub fn stop(&self) {
        self.shared.should_stop.store(true, Relaxed);
    }

    /// Stops every client immediately, which leaves the outcome of its current operation unknown.
    pub fn cancel(&self) {
        self.stop();
        self.shared.cancelled.notify_waiters();
    }

    /// Waits for the clients to finish and returns their results.
    ///
    /// # Errors
    ///
    /// If the clients couldn't be started, or if one of them panicked.
    pub fn join(self) -> anyhow::Result<LoadResults> {
        self.thread.join().map_err(|_| anyhow::anyhow!("the clients' thread panicked"))?
    }
}

impl SharedState {
    /// Returns the time since the start of the history, in nanoseconds.
    fn now(&self) -> u64 {
        u64::try_from(self.history_start_time.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Runs one client until there are no more operations. After an unknown outcome, it continues under a new ID.
    async fn run_client(self: Arc<Self>, client: Client) {
        // Create this future before first checking `should_stop`. Otherwise a cancellation between the check and the
        // wait would be missed.
        let mut cancelled = pin!(self.cancelled.notified());
        let mut client_id = self.next_client_id();

        while let Some(operation) = self.execute_next(&client, client_id, cancelled.as_mut()).await {
            if matches!(operation.result, Err(Error::Unknown(_))) {
                client_id = self.next_client_id();
            }
            self.lock_results().record(operation, self.plan.record_history);
        }
    }

    fn lock_results(&self) -> MutexGuard<'_, LoadResults> {
        self.results.lock().expect("the lock is never poisoned")
    }

    /// Executes the next operation. Returns `None` if there are none left or the clients have been stopped.
    async fn execute_next(
        &self,
        client: &Client,
        client_id: u64,
        cancelled: Pin<&mut Notified<'_>>,
    ) -> Option<FinishedOperation> {
        if self.should_stop.load(Relaxed) {
            return None;
        }
        let step = self.plan.workload.next_step()?;

        let invoked_at = self.now();
        let result = tokio::select! {
            biased;
            result = step.execute(client) => result,
            () = cancelled => Err(Error::Unknown("interrupted".into())),
        };
        let returned_at = self.now();

        self.finished_operations.fetch_add(1, Relaxed);
        if result.as_ref().is_ok_and(is_write) {
            self.last_write_time.fetch_max(returned_at, Relaxed);
        }
        if matches!(result, Err(Error::Unknown(_))) {
            self.plan.workload.record_unknown_outcome();
        }
        Some(FinishedOperation { client_id, step, result, invoked_at, returned_at })
    }

    /// Allocates an ID for a client in the history. IDs start at 1.
    fn next_client_id(&self) -> u64 {
        self.client_count.fetch_add(1, Relaxed) + 1
    }
}

impl Default for LoadResults {
    fn default() -> Self {
        Self {
            latency: Histogram::new_with_bounds(1, MAX_LATENCY_MICROS, LATENCY_SIGNIFICANT_DIGITS)
                .expect("the bounds and the precision are valid"),
            completed: 0,
            acknowledged_writes: 0,
            failed: 0,
            unknown: 0,
            last_error: None,
            elapsed: Duration::ZERO,
            history: Vec::new(),
        }
    }
}

impl LoadResults {
    /// Adds an operation to the statistics, and also to the history if `record_history` is set.
    fn record(&mut self, operation: FinishedOperation, record_history: bool) {
        let latency_micros = (operation.returned_at - operation.invoked_at) / 1_000;
        self.latency.saturating_record(latency_micros);

        match &operation.result {
            Ok(action) => {
                self.completed += 1;
                self.acknowledged_writes += u64::from(is_write(action));
            }
            Err(error) => {
                self.last_error = Some(error.to_string());
                match error {
                    Error::Unknown(_) => self.unknown += 1,
                    Error::NotDone(_) | Error::Failed(_) => self.failed += 1,
                }
            }
        }

        if record_history {
            self.history.push(operation.step.into_call(
                operation.client_id,
                operation.result,
                operation.invoked_at,
                operation.returned_at,
            ));
        }
    }

    /// Merges in the results of a later load. The elapsed times are added together.
    pub fn merge(&mut self, other: Self) {
        self.latency.add(&other.latency).expect("both histograms have the same bounds");
        self.completed += other.completed;
        self.acknowledged_writes += other.acknowledged_writes;
        self.failed += other.failed;
        self.unknown += other.unknown;
        self.last_error = other.last_error.or(self.last_error.take());
        self.elapsed += other.elapsed;
        self.history.extend(other.history);
    }

    /// Returns the number of completed operations per second.
    pub fn throughput(&self) -> f64 {
        self.completed as f64 / self.elapsed.as_secs_f64().max(1e-9) // avoids dividing by zero
    }

    /// Returns the latency at the given percentile (0 to 100), or zero if there were no operations.
    pub fn percentile(&self, percent: f64) -> Duration {
        Duration::from_micros(self.latency.value_at_quantile(percent / 100.0))
    }
}

/// Returns whether a completed operation wrote anything. A compare-and-swap that found a different value didn't.
const fn is_write(action: &Action) -> bool {
    !matches!(action, Action::Get { .. } | Action::CompareAndSwap { swapped: false, .. })
}

/// The histogram's upper bound, one hour. Longer latencies are recorded as one hour.
const MAX_LATENCY_MICROS: u64 = 3_600_000_000;
/// The histogram's precision, in decimal digits.
const LATENCY_SIGNIFICANT_DIGITS: u8 = 3;

/// Creates a single-threaded runtime for clients.
///
/// # Errors
///
/// If the operating system lacks the resources for a runtime.
pub(crate) fn client_runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start the clients")
}

#[cfg(test)]
mod tests {
    use paxos_judge::Before;

    use super::*;

    #[test]
    fn results_count_every_latency_but_only_successful_writes() {
        let mut results = LoadResults::default();
        assert_eq!(results.percentile(50.0), Duration::ZERO);

        let mut record = |result, seconds: u64| {
            let step = Step { key: "k".to_owned(), action: Action::get() };
            results.record(
                FinishedOperation { client_id: 1, step, result, invoked_at: 0, returned_at: seconds * 1_000_000_000 },
                false,
            );
        };
        let swap = |swapped| Action::CompareAndSwap {
            expect: None,
            value: "v".to_owned(),
            swapped,
            before: Before::default(),
        };

        for action in [Action::get(), swap(false), swap(true), Action::put("v")] {
            record(Ok(action), 1);
        }
        record(Err(Error::Unknown("no node has answered".into())), 10);
        record(Err(Error::NotDone("there is no leader".into())), 20);

        assert_eq!((results.completed, results.acknowledged_writes), (4, 2));
        assert_eq!((results.latency.len(), results.failed, results.unknown), (6, 1, 1));
        assert!(results.latency.max() >= 20_000_000 && results.percentile(80.0) >= Duration::from_secs(10));
    }
}
