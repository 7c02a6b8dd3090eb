//! Runs many clients at the same time and records their history.
//!
//! Each client runs one operation after the other. Several clients can share connections and a session, like the tasks
//! of one program. Each operation is recorded as a call in a history, with its request, its answer and their times.
//! `paxos-judge` checks such histories. After an operation with an unknown outcome, the client ends and a new one takes
//! its place, because the format of a history requires this.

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

mod work;

pub use work::{EVERY_KIND, Mix, Step, Work, reads};

/// The settings of a load.
pub struct Plan {
    /// The cluster that the clients use.
    pub config: Config,
    /// Number of clients that run at the same time.
    pub clients: u64,
    /// Number of connections to each node. The clients share them, like the tasks of one program.
    pub connections: u64,
    /// The operations of the clients.
    pub work: Work,
    /// Whether to record every call.
    pub history: bool,
    /// The start time of the history, and the number of clients that it already has.
    pub begins: (Instant, u64),
}

/// Running clients, on their own thread.
pub struct Load {
    shared: Arc<Shared>,
    running: JoinHandle<anyhow::Result<Seen>>,
}

struct Shared {
    plan: Plan,
    started: Instant,
    stop: AtomicBool,
    /// Ends the wait of all clients for their current answers.
    cancelled: Notify,
    done: AtomicU64,
    /// The number of clients in the history so far.
    clients: AtomicU64,
    /// The time of the last acknowledged write, in nanoseconds since the start.
    acknowledged: AtomicU64,
    seen: Mutex<Seen>,
}

/// An operation that has ended. Times are nanoseconds since the start of the history.
struct Done {
    /// The number of the client in the history.
    name: u64,
    step: Step,
    result: Result<Action, Error>,
    invoke: u64,
    returned: u64,
}

/// The results of the clients.
pub struct Seen {
    /// Latency of all operations, in microseconds. Operations that failed or have an unknown outcome count too.
    pub latency: Histogram<u64>,
    /// Number of operations that were answered.
    pub answered: u64,
    /// Number of writes among the answered operations. A swap that found another value is not a write.
    pub acknowledged: u64,
    /// Number of operations that were certainly not executed.
    pub failed: u64,
    /// Number of operations with an unknown outcome.
    pub unknown: u64,
    /// The error of one of the operations that failed or have an unknown outcome, if there are any.
    pub trouble: Option<String>,
    /// The total time.
    pub took: Duration,
    /// All calls, if the plan asked for them, with times since the start.
    pub history: Vec<Call>,
}

impl Load {
    /// Starts the clients. They end when they have no more operations, or when they are [stopped](Self::stop).
    ///
    /// # Errors
    ///
    /// If their thread cannot be started.
    pub fn start(plan: Plan) -> io::Result<Self> {
        let shared = Arc::new(Shared {
            clients: AtomicU64::new(plan.begins.1),
            started: plan.begins.0,
            plan,
            stop: AtomicBool::new(false),
            cancelled: Notify::new(),
            done: AtomicU64::new(0),
            acknowledged: AtomicU64::new(0),
            seen: Mutex::default(),
        });
        let clients = Arc::clone(&shared);
        let running = thread::Builder::new().name("clients".into()).spawn(move || {
            runtime()?.block_on(async {
                let started = Instant::now();
                let plan = &clients.plan;
                let shared: Vec<_> =
                    (0..plan.connections.max(1)).map(|_| target::client(plan.config.clone())).collect();
                let handles = shared.iter().cycle().take(usize::try_from(plan.clients)?).cloned();
                let all: Vec<_> = handles.map(|client| tokio::spawn(Arc::clone(&clients).run(client))).collect();
                for client in all {
                    client.await.context("a client panicked")?;
                }
                Ok(Seen { took: started.elapsed(), ..mem::take(&mut clients.seen()) })
            })
        })?;
        Ok(Self { shared, running })
    }

    /// Number of operations that have ended.
    pub fn done(&self) -> u64 {
        self.shared.done.load(Relaxed)
    }

    /// The time since the start of the history, in nanoseconds.
    pub fn now(&self) -> u64 {
        self.shared.now()
    }

    /// The time at which the last write was acknowledged, in nanoseconds since the start of the history.
    pub fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Relaxed)
    }

    /// Number of clients so far, including those of earlier plans with the same history.
    pub fn clients(&self) -> u64 {
        self.shared.clients.load(Relaxed)
    }

    /// Whether all clients have ended.
    pub fn is_over(&self) -> bool {
        self.running.is_finished()
    }

    /// Stops every client after its current operation.
    pub fn stop(&self) {
        self.shared.stop.store(true, Relaxed);
    }

    /// Stops every client immediately. The outcome of its current operation is then unknown.
    pub fn cancel(&self) {
        self.stop();
        self.shared.cancelled.notify_waiters();
    }

    /// Waits for the clients, and returns their results.
    ///
    /// # Errors
    ///
    /// If the clients could not run.
    pub fn join(self) -> anyhow::Result<Seen> {
        self.running.join().map_err(|_| anyhow::anyhow!("the clients' thread panicked"))?
    }
}

impl Shared {
    fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Runs a client as long as there are operations. After an unknown outcome, the next operation has a new client in
    /// the history.
    async fn run(self: Arc<Self>, client: Client) {
        // Create this before the first check of `stop`. Otherwise, a cancellation between the check and the wait would
        // have no effect.
        let (mut cancelled, mut name) = (pin!(self.cancelled.notified()), self.next_name());
        while let Some(done) = self.execute(&client, name, cancelled.as_mut()).await {
            if matches!(done.result, Err(Error::Unknown(_))) {
                name = self.next_name();
            }
            self.seen().count(done, self.plan.history);
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().expect("the lock is never poisoned")
    }

    /// Executes the next operation. Returns `None` if there are no more operations, or if the clients were stopped.
    async fn execute(&self, client: &Client, name: u64, cancelled: Pin<&mut Notified<'_>>) -> Option<Done> {
        if self.stop.load(Relaxed) {
            return None;
        }
        let step = self.plan.work.next()?;
        let invoke = self.now();
        let result = tokio::select! {
            biased;
            result = step.execute(client) => result,
            () = cancelled => Err(Error::Unknown("interrupted".into())),
        };
        let returned = self.now();
        self.done.fetch_add(1, Relaxed);
        if result.as_ref().is_ok_and(is_write) {
            self.acknowledged.fetch_max(returned, Relaxed);
        }
        if matches!(result, Err(Error::Unknown(_))) {
            self.plan.work.is_unknown();
        }
        Some(Done { name, step, result, invoke, returned })
    }

    fn next_name(&self) -> u64 {
        self.clients.fetch_add(1, Relaxed) + 1
    }
}

impl Default for Seen {
    fn default() -> Self {
        Self {
            latency: Histogram::new_with_bounds(1, LONGEST, 3).expect("the bounds and the precision are valid"),
            answered: 0,
            acknowledged: 0,
            failed: 0,
            unknown: 0,
            trouble: None,
            took: Duration::ZERO,
            history: Vec::new(),
        }
    }
}

impl Seen {
    fn count(&mut self, done: Done, history: bool) {
        self.latency.saturating_record((done.returned - done.invoke) / 1_000);
        match &done.result {
            Ok(action) => {
                self.answered += 1;
                self.acknowledged += u64::from(is_write(action));
            }
            Err(error) => {
                self.trouble = Some(error.to_string());
                match error {
                    Error::Unknown(_) => self.unknown += 1,
                    Error::NotDone(_) | Error::Failed(_) => self.failed += 1,
                }
            }
        }
        if history {
            self.history.push(done.step.call(done.name, done.result, done.invoke, done.returned));
        }
    }

    /// Adds the results of other clients, or later results of the same clients.
    pub fn add(&mut self, other: Self) {
        self.latency.add(&other.latency).expect("both histograms have the same bounds");
        self.answered += other.answered;
        self.acknowledged += other.acknowledged;
        self.failed += other.failed;
        self.unknown += other.unknown;
        self.trouble = other.trouble.or(self.trouble.take());
        self.took += other.took;
        self.history.extend(other.history);
    }

    /// Number of answered operations per second.
    pub fn rate(&self) -> f64 {
        self.answered as f64 / self.took.as_secs_f64().max(1e-9)
    }

    /// The latency that `percent` of 100 operations did not exceed, or zero if there were no operations.
    pub fn percentile(&self, percent: f64) -> Duration {
        Duration::from_micros(self.latency.value_at_quantile(percent / 100.0))
    }
}

/// Whether this answered operation is a write. A swap that found another value has not written anything.
const fn is_write(action: &Action) -> bool {
    !matches!(action, Action::Get { .. } | Action::CompareAndSwap { swapped: false, .. })
}

/// One hour, in microseconds. Longer latencies are recorded as one hour.
const LONGEST: u64 = 3_600_000_000;

/// A runtime for clients, on the current thread.
///
/// # Errors
///
/// If the system has no resources for a runtime.
pub(crate) fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start the clients")
}

#[cfg(test)]
mod tests {
    use paxos_judge::Before;

    use super::*;

    #[test]
    fn every_operation_has_a_latency_and_only_a_written_value_counts_as_a_write() {
        let mut seen = Seen::default();
        assert_eq!(seen.percentile(50.0), Duration::ZERO);
        let mut count = |result, seconds: u64| {
            let step = Step { key: "k".to_owned(), action: Action::get() };
            seen.count(Done { name: 1, step, result, invoke: 0, returned: seconds * 1_000_000_000 }, false);
        };
        let swap = |swapped| {
            let (expect, value, before) = (None, "v".to_owned(), Before::default());
            Action::CompareAndSwap { expect, value, swapped, before }
        };
        for action in [Action::get(), swap(false), swap(true), Action::put("v")] {
            count(Ok(action), 1);
        }
        count(Err(Error::Unknown("no node has answered".into())), 10);
        count(Err(Error::NotDone("there is no leader".into())), 20);
        assert_eq!((seen.answered, seen.acknowledged), (4, 2));
        assert_eq!((seen.latency.len(), seen.failed, seen.unknown), (6, 1, 1));
        assert!(seen.latency.max() >= 20_000_000 && seen.percentile(80.0) >= Duration::from_secs(10));
    }
}
