//! Limits how far behind the target of a leadership transfer may be, because clients have to wait while it catches up.
//!
//! A replica with the `catch_up_first` option doesn't need this limit.

use core::hash::{Hash, Hasher};

use paxos_process::{NodeId, Value};

use crate::Replica;

/// Who decides whether a node is close enough to being up to date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Near {
    /// The replica, which has no clock. The node's latest report may be stale, so a lag of a few slots is tolerated.
    Guessed,
    /// The driver.
    Measured,
}

impl Near {
    const fn slots(self) -> u64 {
        match self {
            Self::Guessed => 1_024,
            Self::Measured => u64::MAX,
        }
    }
}

impl<V: Value> Replica<V> {
    /// Declares that the driver only requests transfers to nodes that are keeping up. Without this call, the leader
    /// ignores a transfer to a node whose reported progress is more than 1,024 slots behind, which is always the case
    /// for a distant node in a busy cluster. This call has no effect with
    /// [`catch_up_first`](paxos_messages::Tuning::catch_up_first).
    #[must_use]
    pub const fn measured(mut self) -> Self {
        self.near = Near::Measured;
        self
    }

    /// Whether `node` has replied recently and can fetch its missing slots from the log.
    pub(crate) fn seems_near(&self, node: NodeId) -> bool {
        let lacks = self.learner.learned().0.saturating_sub(self.progress.of(node).0);
        let most = self.options.window.max(self.options.retain.min(self.near.slots()));
        self.detector.is_alive(node) && lacks <= most
    }
}

/// Hashes nothing, because saved searches contain replica hashes.
impl Hash for Near {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
