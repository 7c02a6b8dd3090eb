//! Reports a node's status, and lets the surrounding program observe the state and configure the replica.

use super::{Log, Service};
use crate::{AfterSlot, State, Status};

impl<R: Log, S: State> Service<R, S> {
    /// Registers a callback that observes the state after each slot that this node applies.
    pub fn after_slot(&mut self, hook: AfterSlot) {
        self.after_slot = Some(hook);
    }

    /// Reconfigures the replica by passing it through `configure`. Call this before the first record or event.
    #[must_use]
    pub fn map_replica(self, configure: impl FnOnce(R) -> R) -> Self {
        Self { replica: configure(self.replica), ..self }
    }

    /// Returns this node's status.
    #[must_use]
    pub fn status(&self) -> Status {
        Status { digest: self.machine.digest(), ..self.counters() }
    }

    /// Returns this node's status with the digest set to 0. Unlike [`status`](Self::status), it takes the same time
    /// however many responses the sessions store.
    #[must_use]
    pub fn counters(&self) -> Status {
        let applied = self.machine.applied();
        Status {
            leaderless: false,
            leader: self.leader,
            leads: self.leading_ballot.is_some(),
            ballot: self.leading_ballot.max(self.latest_heartbeat.map(|(ballot, _)| ballot)),
            chosen: self.latest_heartbeat.map_or(applied, |(_, chosen)| chosen.max(applied)),
            applied,
            digest: 0,
            keys: self.machine.keys() as u64,
            bytes: self.machine.bytes() as u64,
            sessions: self.machine.sessions() as u64,
            under_way: self.queue.inflight_batches() as u64,
            queued: self.queue.pending_commands() as u64,
            reads: self.reads.len() as u64,
        }
    }
}
