//! What all calls of a node share.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use paxos_coordination::TICK;
use paxos_kv::Fold;
use paxos_server::{
    etcd::{Port, Running},
    readiness::Obstacle,
};
use tokio::sync::{Mutex, Notify, Semaphore, watch};

use crate::{candidates::Candidates, refusals::Refusals, status::Cause};

/// What the port does with calls. `stages.rs` moves it through these stages, in their order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// It holds back the connections of gRPC.
    #[default]
    Starting,
    Serving,
    /// It has sent GOAWAY and ended the streams, but takes the calls that were on their way.
    Leaving,
    /// It only finishes the open calls.
    Refusing,
    Closed,
}

/// What all calls share.
pub(crate) struct Shared {
    pub(crate) running: Running,
    pub(crate) port: Port,
    pub(crate) cluster_id: u64,
    /// The lower half of the number of the next stream of watches. Requests would soon bring it back to that of an open
    /// stream.
    pub(crate) next_stream: AtomicU32,
    /// The ID of the next request. It begins at a random number, so no other node or start uses the same.
    pub(crate) next: AtomicU64,
    pub(crate) has_caught_up: AtomicBool,
    stage: watch::Sender<Stage>,
    /// The ticks since the node was last ready.
    unready_ticks: AtomicU32,
    /// Wakes its waiters at each tick at which the node has an [`obstacle`](Self::obstacle).
    pub(crate) unready: Notify,
    /// Long ranges take turns for their further pages, so that the server handles other calls between any two of them.
    pub(crate) paging: Mutex<()>,
    /// A place for each long range that has a copy of the store.
    pub(crate) long_ranges: Semaphore,
    /// A place for each range that is waiting for a copy of the store to find out whether it is short.
    pub(crate) short_ranges: Semaphore,
    /// A place for each backup that is being sent.
    pub(crate) backups: Semaphore,
    /// Whether the node stops. A call keeps a receiver while it has something to take back.
    pub(crate) stopping: watch::Sender<bool>,
    candidates: std::sync::Mutex<Candidates>,
    pub(crate) refusals: Refusals,
}

impl Shared {
    pub(crate) fn new(running: Running, port: Port) -> Self {
        let cluster_id = Fold::new().bytes(running.cluster.as_bytes()).finish();
        let next = AtomicU64::new(RandomState::new().hash_one(running.id));
        let (has_caught_up, stage, unready_ticks, unready, paging, stopping, candidates, refusals) = Default::default();
        Self {
            running,
            port,
            cluster_id,
            next_stream: AtomicU32::new(1),
            next,
            has_caught_up,
            stage,
            unready_ticks,
            unready,
            paging,
            long_ranges: Semaphore::new(LONG_RANGES),
            short_ranges: Semaphore::new(SHORT_RANGES),
            backups: Semaphore::new(BACKUPS),
            stopping,
            candidates,
            refusals,
        }
    }

    /// The node's own verdict, as in `/ready`, if the node has not been ready for a second, and for longer than an
    /// election takes.
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        let lasting = Duration::from_secs(1).max(2 * self.port.election_timeout());
        if TICK * self.unready_ticks.load(Relaxed) < lasting { None } else { self.port.obstacle() }
    }

    /// Call this at each tick. Returns the [`obstacle`](Self::obstacle).
    pub(crate) fn tick(&self) -> Option<Obstacle> {
        let ticks = self.port.obstacle().map_or(0, |_| self.unready_ticks.load(Relaxed).saturating_add(1));
        self.unready_ticks.store(ticks, Relaxed);
        self.obstacle().inspect(|_| self.unready.notify_waiters())
    }

    /// The node has caught up at its start, so its earlier obstacles are over, even if the next tick has not come yet.
    pub(crate) fn forget_obstacle(&self) {
        self.unready_ticks.store(0, Relaxed);
    }

    /// A call or a watch has failed for this cause.
    pub(crate) fn failed(&self, cause: Cause) {
        self.refusals.note(self.running.id, cause);
    }

    pub(crate) fn stage(&self) -> Stage {
        *self.stage.borrow()
    }

    /// Moves to `stage`, unless the port is past it.
    pub(crate) fn enter(&self, stage: Stage) {
        self.stage.send_modify(|now| *now = stage.max(*now));
    }

    /// Waits until the port is at `stage`, or past it.
    pub(crate) async fn reaches(&self, stage: Stage) {
        let _ = self.stage.subscribe().wait_for(|now| stage <= *now).await; // the sender lives longer
    }

    /// The calls for locks and elections at this node.
    pub(crate) fn candidates(&self) -> std::sync::MutexGuard<'_, Candidates> {
        self.candidates.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

/// The backups that a node sends at a time. Each keeps the memory of an earlier state.
const BACKUPS: usize = 4;
/// The same for long ranges. Further ones wait.
const LONG_RANGES: usize = 16;
/// The ranges that try the short path at a time. Further ones wait, but never for a long range to finish.
const SHORT_RANGES: usize = 4;
