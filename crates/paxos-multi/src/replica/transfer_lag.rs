//! Limits how far behind the target of a leadership transfer may be, because clients have to wait while it catches up.
//!
//! A replica with the `catch_up_first` option doesn't need this limit, because it keeps serving until the target has
//! caught up.

use paxos_process::{NodeId, Value};

use crate::Replica;

/// Who decides whether the target of a transfer is sufficiently up to date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum LagCheck {
    /// The replica decides. It has no clock and the target's latest report may be stale, so it tolerates a fixed number
    /// of missing slots.
    ByReplica,
    /// With [`measured`](paxos_messages::Tuning::measured), the driver (the code that runs the replica) decides. The
    /// replica's own limit would always rule out a distant node in a busy cluster.
    ByDriver,
}

impl LagCheck {
    /// The maximum number of slots by which the target may be behind.
    const fn max_lag_slots(self) -> u64 {
        match self {
            Self::ByReplica => 1_024,
            Self::ByDriver => u64::MAX,
        }
    }
}

impl<V: Value> Replica<V> {
    /// Whether `node` has replied recently and can fetch its missing slots from the log.
    pub(crate) fn is_nearly_caught_up(&self, node: NodeId) -> bool {
        let lag = self.learner.learned().0.saturating_sub(self.progress.learned_by(node).0);

        // The node can fetch only the slots that the log retains, but a lag of one window is always tolerated.
        let fetchable_lag = self.options.retain.min(self.lag_check.max_lag_slots());
        let max_lag = self.options.window.max(fetchable_lag);
        self.detector.is_alive(node) && lag <= max_lag
    }
}
