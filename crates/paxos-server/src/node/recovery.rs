//! Tracks whether a node is recovering its votes, and how much of a snapshot it has received.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use paxos_catalogue::StoreNode;

/// What a node still needs: its votes, if it has lost its data, and the rest of a snapshot. All clones of this value
/// share one state.
#[derive(Clone, Default)]
pub(crate) struct Recovery(Arc<Needs>);

#[derive(Default)]
struct Needs {
    votes: AtomicBool,
    received: AtomicU64,
    total: AtomicU64,
}

impl Recovery {
    /// The state of a node that starts with these records.
    pub(crate) fn after<R: StoreNode>(records: &[R::Record]) -> Self {
        let recovery = Self::default();
        records.iter().for_each(|record| recovery.see::<R>(record));
        recovery
    }

    /// Updates this state from a record of the node.
    pub(crate) fn see<R: StoreNode>(&self, record: &R::Record) {
        if let Some(recovers) = R::recovers(record) {
            self.0.votes.store(recovers, Relaxed);
        }
        if let Some(part) = R::part(record) {
            let received = part.offset + part.part.len() as u64;
            let (received, total) = if received < part.total { (received, part.total) } else { (0, 0) };
            self.0.received.store(received, Relaxed);
            self.0.total.store(total, Relaxed);
        }
    }

    /// Whether the node has lost its data and does not vote yet.
    pub(crate) fn goes_on(&self) -> bool {
        self.0.votes.load(Relaxed)
    }

    /// How many bytes of a snapshot the node has received, and the size of the snapshot. Both are 0 if it receives
    /// none.
    pub(crate) fn progress(&self) -> (u64, u64) {
        (self.0.received.load(Relaxed), self.0.total.load(Relaxed))
    }
}
