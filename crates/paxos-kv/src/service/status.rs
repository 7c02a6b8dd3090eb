//! What a node reports about itself.

use super::{Log, Service};
use crate::{AfterSlot, State, Status};

impl<R: Log, S: State> Service<R, S> {
    /// Shows the state to this function after each slot that the node applies.
    pub fn after_slot(&mut self, see: AfterSlot) {
        self.after_slot = Some(see);
    }

    /// Changes the settings of the replica. Call this before the first record or event.
    #[must_use]
    pub fn map_replica(self, change: impl FnOnce(R) -> R) -> Self {
        Self { replica: change(self.replica), ..self }
    }

    /// The status of this node.
    #[must_use]
    pub fn status(&self) -> Status {
        Status { digest: self.machine.digest(), ..self.counters() }
    }

    /// The status with the digest 0. This takes the same time with any state.
    #[must_use]
    pub fn counters(&self) -> Status {
        let applied = self.machine.applied();
        Status {
            leaderless: false,
            leader: self.leader,
            leads: self.leads.is_some(),
            ballot: self.leads.max(self.heartbeat.map(|(ballot, _)| ballot)),
            chosen: self.heartbeat.map_or(applied, |(_, chosen)| chosen.max(applied)),
            applied,
            digest: 0,
            keys: self.machine.keys() as u64,
            bytes: self.machine.bytes() as u64,
            sessions: self.machine.sessions() as u64,
            under_way: self.queue.inflight() as u64,
            queued: self.queue.queued() as u64,
            reads: self.reads.len() as u64,
        }
    }
}
