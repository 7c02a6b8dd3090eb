//! The state that all of a node's calls share, including the client port's lifecycle stage.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use paxos_coordination::TICK;
use paxos_kv::DigestHasher;
use paxos_server::{etcd::Running, readiness::Obstacle};
use tokio::sync::{Mutex, Notify, Semaphore, watch};

use crate::{candidates::Candidates, rejections::Rejections, status::Cause};

/// The lifecycle stage of the client port. `stages.rs` moves it through these stages in order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// The node is catching up, and holds back gRPC connections.
    #[default]
    Starting,
    /// The node accepts calls.
    Serving,
    /// The node has sent GOAWAY and ended the streams, but still accepts calls that were already in flight.
    Draining,
    /// The node rejects new calls and only finishes the open ones.
    Rejecting,
    /// The node closes the remaining connections.
    Closed,
}

/// The node, and the counters, locks and signals that coordinate its calls.
pub(crate) struct SharedState {
    /// The handle to the running node, through which requests are sent and its state is read.
    pub(crate) running: Running,
    /// A hash of the cluster's name, for the response headers.
    pub(crate) cluster_id: u64,
    /// The lower half of the next watch stream's ID. It is separate from the request counter, which would soon wrap
    /// around to the ID of a stream that is still open.
    pub(crate) next_stream_id: AtomicU32,
    /// The next request's ID. It starts at a random number, so that other nodes and later runs don't use the same IDs.
    pub(crate) next_request_id: AtomicU64,
    /// Whether the node has completed a linearizable read since it started.
    pub(crate) has_caught_up: AtomicBool,
    stage: watch::Sender<Stage>,
    /// The number of consecutive [`TICK`]s at which the node hasn't been ready.
    unready_ticks: AtomicU32,
    /// Wakes its waiters on every tick at which the node has an [`obstacle`](Self::obstacle).
    pub(crate) unready_signal: Notify,
    /// Wakes its waiters on every tick at which the node is suspended because its state has diverged.
    pub(crate) suspended_signal: Notify,
    /// Makes ranges of several pages take turns reading, so that the server handles other calls between any two pages.
    pub(crate) paging_lock: Mutex<()>,
    /// One permit for each long range that holds a copy of the store.
    pub(crate) long_range_permits: Semaphore,
    /// One permit for each range that is waiting for a copy of the store to find out whether it is short.
    pub(crate) short_range_permits: Semaphore,
    /// One permit for each backup that is being sent.
    pub(crate) backup_permits: Semaphore,
    /// Whether the node is stopping. A call holds a receiver for as long as it may have a key to clean up.
    pub(crate) stopping: watch::Sender<bool>,
    candidates: std::sync::Mutex<Candidates>,
    /// Counts the calls that were rejected because of a limit.
    pub(crate) rejections: Rejections,
}

impl SharedState {
    pub(crate) fn new(running: Running) -> Self {
        let cluster_id = DigestHasher::new().bytes(running.cluster.as_bytes()).finish();
        let first_request_id = RandomState::new().hash_one(running.id);

        Self {
            running,
            cluster_id,
            next_stream_id: AtomicU32::new(1),
            next_request_id: AtomicU64::new(first_request_id),
            has_caught_up: AtomicBool::new(false),
            stage: watch::Sender::default(),
            unready_ticks: AtomicU32::new(0),
            unready_signal: Notify::new(),
            suspended_signal: Notify::new(),
            paging_lock: Mutex::new(()),
            long_range_permits: Semaphore::new(MAX_CONCURRENT_LONG_RANGES),
            short_range_permits: Semaphore::new(MAX_CONCURRENT_SHORT_RANGES),
            backup_permits: Semaphore::new(MAX_CONCURRENT_BACKUPS),
            stopping: watch::Sender::default(),
            candidates: std::sync::Mutex::default(),
            rejections: Rejections::default(),
        }
    }

    /// Returns the *obstacle* that keeps the node from being ready, such as a missing leader, as `/ready` would report
    /// it. An obstacle only counts once it has lasted for at least a second, and for longer than an election takes.
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        let grace_period = Duration::from_secs(1).max(2 * self.running.election_timeout());
        if TICK * self.unready_ticks.load(Relaxed) < grace_period { None } else { self.running.obstacle() }
    }

    /// Updates the node's readiness and returns its [`obstacle`](Self::obstacle). Call this once per tick.
    pub(crate) fn tick(&self) -> Option<Obstacle> {
        if self.running.is_suspended() {
            self.suspended_signal.notify_waiters();
        }

        let has_obstacle = self.running.obstacle().is_some();
        let ticks = if has_obstacle { self.unready_ticks.load(Relaxed).saturating_add(1) } else { 0 };
        self.unready_ticks.store(ticks, Relaxed);

        self.obstacle().inspect(|_| self.unready_signal.notify_waiters())
    }

    /// Clears any earlier obstacle without waiting for the next tick. Call this when the node has caught up after
    /// starting.
    pub(crate) fn clear_obstacle(&self) {
        self.unready_ticks.store(0, Relaxed);
    }

    /// Records why a call or a watch has failed.
    pub(crate) fn record_failure(&self, cause: Cause) {
        self.rejections.record(self.running.id, cause);
    }

    pub(crate) fn stage(&self) -> Stage {
        *self.stage.borrow()
    }

    /// Advances to `stage`, unless the port is already past it.
    pub(crate) fn advance_to(&self, stage: Stage) {
        self.stage.send_modify(|current| *current = stage.max(*current));
    }

    /// Waits until the port has reached or passed `stage`.
    pub(crate) async fn wait_for_stage(&self, stage: Stage) {
        // This can't fail, because `self` owns the sender.
        let _ = self.stage.subscribe().wait_for(|current| *current >= stage).await;
    }

    /// Locks the table of this node's `Lock` and `Campaign` calls.
    pub(crate) fn candidates(&self) -> std::sync::MutexGuard<'_, Candidates> {
        self.candidates.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

/// The number of backups that a node sends at once. Each keeps an earlier state of the store in memory.
const MAX_CONCURRENT_BACKUPS: usize = 4;
/// The number of long ranges that are read at once, which keep earlier states in memory too. Any others wait.
const MAX_CONCURRENT_LONG_RANGES: usize = 16;
/// The number of ranges that try the short path at once. Any others wait, but never for a long range to finish.
const MAX_CONCURRENT_SHORT_RANGES: usize = 4;
