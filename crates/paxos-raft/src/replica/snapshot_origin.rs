//! Prevents a follower from mixing the parts of two different snapshots.
//!
//! Two snapshots of the same slot can differ in their bytes, for example if they encode a hash map in different orders.
//! However, each term has a single leader, which leads only until it restarts and never replaces its snapshot of a
//! given slot. A follower therefore combines only parts that arrive in the same term.

use paxos_process::Value;

use crate::{Replica, Term};

/// Identifies the leader that sent the parts of the incoming snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SnapshotOrigin {
    /// Whether all snapshots of a slot are byte-identical, in which case `term` is unused.
    are_snapshots_equal: bool,
    /// The term in which the parts arrived. It is unknown after a restart.
    term: Option<Term>,
}

impl SnapshotOrigin {
    /// The initial state, in which no parts have arrived and snapshots aren't assumed to be identical.
    pub(crate) const NONE: Self = Self { are_snapshots_equal: false, term: None };
}

impl<V: Value> Replica<V> {
    /// Declares whether all nodes produce byte-identical snapshots for a given slot, even across restarts. Only then
    /// can a snapshot transfer resume from another sender or after a restart. If you pass `true` and the bytes differ,
    /// a node can install a mixture of two snapshots.
    #[must_use]
    pub const fn with_equal_snapshots(mut self, are_equal: bool) -> Self {
        self.snapshot_origin.are_snapshots_equal = are_equal;
        self
    }

    /// Discards any received parts that may belong to another leader's snapshot. Call this before adding a part from
    /// the current leader.
    pub(crate) fn discard_parts_from_other_terms(&mut self) {
        if !self.snapshot_origin.are_snapshots_equal && self.snapshot_origin.term != Some(self.term) {
            self.log.discard_partial_snapshot();
        }
    }

    /// Records that the received parts come from the current term. Call this after adding a part.
    pub(crate) fn record_snapshot_origin(&mut self) {
        let needs_tracking = !self.snapshot_origin.are_snapshots_equal && self.log.partial().is_some();
        self.snapshot_origin.term = needs_tracking.then_some(self.term);
    }
}
