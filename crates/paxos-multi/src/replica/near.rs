//! How many slots a node may lack if it should become the leader at request. Clients wait until it has them.
//!
//! A replica with the switch `catch_up_first` needs no such limit.

use core::hash::{Hash, Hasher};

use paxos_process::{NodeId, Value};

use crate::Replica;

/// Who decides whether a node is near enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Near {
    /// The replica, which has no clock. The last report of the node may be old, so a few slots do not matter.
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
    /// For a driver that requests a transfer only to a node that keeps up. Without this call, the leader ignores a transfer
    /// to a node that has not reported the last 1,024 slots, as a distant node of a busy log never has. With
    /// [`catch_up_first`](paxos_messages::Tuning::catch_up_first), this call has no effect.
    #[must_use]
    pub const fn measured(mut self) -> Self {
        self.near = Near::Measured;
        self
    }

    /// Whether `node` has answered lately, and can get its missing slots from the log.
    pub(crate) fn seems_near(&self, node: NodeId) -> bool {
        let lacks = self.learner.learned().0.saturating_sub(self.progress.of(node).0);
        let most = self.options.window.max(self.options.retain.min(self.near.slots()));
        self.detector.is_alive(node) && lacks <= most
    }
}

/// Adds nothing, because saved searches contain hashes of replicas.
impl Hash for Near {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
