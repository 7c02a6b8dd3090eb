//! Keeps the parts of two different snapshots apart.
//!
//! Two snapshots of one slot can have other bytes, such as two encodings of a hash map. But a term has one leader,
//! which leads it only until it restarts, and never replaces its snapshot of a slot. So a follower joins only parts
//! that arrive in the same term.

use core::hash::{Hash, Hasher};

use paxos_process::Value;

use crate::{Replica, Term};

/// From whom the received parts of a snapshot are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Origin {
    /// Whether all snapshots of a slot have the same bytes. Then the term is unused.
    are_equal: bool,
    /// The term in which the parts have arrived. It is unknown after a restart.
    term: Option<Term>,
}

impl Origin {
    pub(crate) const NONE: Self = Self { are_equal: false, term: None };
}

/// Adds nothing without a transfer of several parts, because saved searches contain hashes of replicas.
impl Hash for Origin {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.term.iter().for_each(|term| term.hash(state));
    }
}

impl<V: Value> Replica<V> {
    /// Declares whether all nodes make the same bytes for the snapshot of a slot, also after a restart. Only then can a
    /// transfer go on with another sender, or after a restart. With `true` and other bytes, a node can install a
    /// mixture of two snapshots.
    #[must_use]
    pub const fn with_equal_snapshots(mut self, are_equal: bool) -> Self {
        self.origin.are_equal = are_equal;
        self
    }

    /// Call this before a part of the current leader is taken.
    pub(crate) fn forget_foreign_parts(&mut self) {
        if !self.origin.are_equal && self.origin.term != Some(self.term) {
            self.log.forget_partial();
        }
    }

    /// Call this afterwards.
    pub(crate) fn note_origin(&mut self) {
        self.origin.term = Some(self.term).filter(|_| !self.origin.are_equal && self.log.partial().is_some());
    }
}
