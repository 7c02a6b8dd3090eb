//! Logs and counts the calls that a limit refuses, and says whether the store is full.
//!
//! A full store raises no alarm in the replicated state. Its signs follow from its size, so they vanish when it has
//! room.

use std::{
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use paxos_coordination::{Error, MAX_CALL};
use paxos_kv::MAX_STORE;
use paxos_process::NodeId;
use tracing::warn;

use crate::status::Cause;

/// The refusals for each of the [`LIMITS`].
#[derive(Default)]
pub(crate) struct Refusals(Mutex<[Count; LIMITS.len()]>);

#[derive(Clone, Copy, Default)]
struct Count {
    total: u64,
    logged: Option<Instant>,
}

impl Refusals {
    /// Counts a failure if a limit has caused it. A flood must not fill the disk, so the log has only some of them.
    pub(crate) fn note(&self, node: NodeId, cause: Cause) {
        let Some(nth) = LIMITS.iter().position(|(known, ..)| *known == cause) else { return };
        let (_, limit, why) = LIMITS[nth];
        let mut counts = self.lock();
        let count = &mut counts[nth];
        count.total += 1;
        if count.logged.is_none_or(|logged| BETWEEN_LINES <= logged.elapsed()) {
            count.logged = Some(Instant::now());
            warn!(
                target: "paxos::node", %node, %limit, total = count.total,
                "rejected a client's request because {why}"
            );
        }
    }

    /// The name of each limit, and its refusals since the start.
    pub(crate) fn totals(&self) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        LIMITS.into_iter().zip(*self.lock()).map(|((_, name, _), count)| (name, count.total))
    }

    fn lock(&self) -> MutexGuard<'_, [Count; LIMITS.len()]> {
        self.0.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

/// Whether a store of this size has no room for the longest write.
pub(crate) const fn is_full(size: usize) -> bool {
    MAX_STORE < size + LONGEST_WRITE
}

/// Each limit with its name in the log and in the metrics, and with its reason. `server.rs` reports the limit of
/// connections.
const LIMITS: [(Cause, &str, &str); 7] = [
    (Cause::Refused(Error::NoSpace), "space", "the store is full or the NOSPACE alarm is active"),
    (Cause::Refused(Error::TooLarge), "request_size", "the request is too long or affects too many keys"),
    (Cause::Refused(Error::TooManyOperations), "operations", "the transaction has too many operations"),
    (Cause::Refused(Error::TooManyRequests), "waiting_requests", "too many requests are waiting"),
    (Cause::CallMemory, "call_memory", "the open calls on its connection are using too much memory"),
    (Cause::Watches, "watches", "the node has no room for more watches on its connection"),
    (Cause::Backups, "backups", "too many clients are saving a backup at the same time"),
];
/// The bytes of a request, and those that the store counts for the versions of a transaction.
const LONGEST_WRITE: usize = MAX_CALL + (512 << 10);
const BETWEEN_LINES: Duration = Duration::from_secs(10);
