//! Logs and counts the calls that are rejected because of a limit, and decides whether the store is full.
//!
//! A full store doesn't raise an alarm in the replicated state. Everything that reports it is derived from the store's
//! size, so the reports stop as soon as space is freed.

use std::{
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use paxos_coordination::{Error, MAX_CALL};
use paxos_kv::MAX_STORE;
use paxos_process::NodeId;
use tracing::warn;

use crate::status::Cause;

/// The rejection counters, one for each of the [`LIMITS`].
#[derive(Default)]
pub(crate) struct Rejections {
    counters: Mutex<[Counter; LIMITS.len()]>,
}

/// The rejections that one limit has caused.
#[derive(Clone, Copy, Default)]
struct Counter {
    total: u64,
    last_logged: Option<Instant>,
}

impl Rejections {
    /// Counts a failure if it was caused by a limit. Logging is rate-limited, so that a flood of rejections can't fill
    /// the disk.
    pub(crate) fn record(&self, node: NodeId, cause: Cause) {
        let Some(index) = LIMITS.iter().position(|(limit_cause, ..)| *limit_cause == cause) else { return };
        let (_, limit, reason) = LIMITS[index];

        let mut counters = self.lock();
        let counter = &mut counters[index];
        counter.total += 1;

        if counter.last_logged.is_none_or(|logged_at| logged_at.elapsed() >= LOG_INTERVAL) {
            counter.last_logged = Some(Instant::now());
            warn!(
                target: "paxos::node", %node, %limit, total = counter.total,
                "rejected a client's request because {reason}"
            );
        }
    }

    /// Returns each limit's name and the number of rejections since the node started.
    pub(crate) fn totals(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        LIMITS.into_iter().zip(*self.lock()).map(|((_, limit_name, _), counter)| (limit_name, counter.total))
    }

    fn lock(&self) -> MutexGuard<'_, [Counter; LIMITS.len()]> {
        self.counters.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

/// Returns whether a store of this size is too full for the largest possible write.
pub(crate) const fn is_full(size_bytes: usize) -> bool {
    size_bytes + MAX_WRITE_BYTES > MAX_STORE
}

/// Each limit's cause, its name in the log and the metrics, and its explanation. The connection limit is reported by
/// `server.rs`.
const LIMITS: [(Cause, &str, &str); 7] = [
    (Cause::Rejected(Error::NoSpace), "space", "the store is full or the NOSPACE alarm is active"),
    (Cause::Rejected(Error::TooLarge), "request_size", "the request is too long or affects too many keys"),
    (Cause::Rejected(Error::TooManyOperations), "operations", "the transaction has too many operations"),
    (Cause::Rejected(Error::TooManyRequests), "waiting_requests", "too many requests are waiting"),
    (Cause::MemoryLimit, "call_memory", "the open calls on its connection are using too much memory"),
    (Cause::WatchLimit, "watches", "the node has no room for more watches on its connection"),
    (Cause::BackupLimit, "backups", "too many clients are saving a backup at the same time"),
];
/// The most that one write can add to the store's size: the request itself, plus what the store counts for the key
/// versions that a transaction creates.
const MAX_WRITE_BYTES: usize = MAX_CALL + (512 << 10);
/// The minimum time between two log messages about the same limit.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
