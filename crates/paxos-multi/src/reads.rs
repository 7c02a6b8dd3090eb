//! Reads that take no slot in the log.
//!
//! A leader may have been replaced without knowing it. So a read waits until a quorum has answered a heartbeat that was
//! sent after the read arrived. A leader with a lease need not ask: see `leases.rs`.

use paxos_messages::multi::{Effects, Output, Refusal};
use paxos_process::{NodeId, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// With `true`, a leader sends a heartbeat for each read at once, so the read waits for one round trip. Otherwise, it first
    /// waits for the answers to the earlier reads, which adds up to another round trip. Each read then costs messages, so
    /// let one request stand for many reads, and limit the open requests, as `paxos-kv` does. Call this before the first event.
    #[must_use]
    pub fn with_overlapping_reads(mut self, is_on: bool) -> Self {
        self.reads.set_overlapping(is_on);
        self
    }

    /// Whether its [reads overlap](Self::with_overlapping_reads).
    #[must_use]
    pub const fn has_overlapping_reads(&self) -> bool {
        self.reads.are_overlapping()
    }

    /// The application asks when it may read its own copy of the state.
    pub(crate) fn on_read(&mut self, read: u64, out: &mut Effects<V>) {
        if !self.serves() {
            out.emit(Output::Unreadable { read, why: Refusal::NotLeader(self.detector.other_leader()) });
        } else if self.reads.has_lease() {
            out.emit(Output::Readable(read));
        } else if self.reads.ask(read) {
            self.confirm_leadership(out);
        }
    }

    /// Asks all nodes whether they have promised a higher ballot, to confirm the waiting reads. This node answers at
    /// once.
    pub(crate) fn confirm_leadership(&mut self, out: &mut Effects<V>) {
        loop {
            self.send_heartbeat(self.others(), out);
            let (round, leads) = (self.reads.round(), self.proposer.leads());
            let own = !self.abstains() && self.acceptor.promised() <= leads;
            if !own || !self.reads.confirm(self.id, round, &self.proposer.voters(), out) {
                return;
            }
        }
    }

    /// `from` has answered the heartbeat of this round. Reads that have arrived since then need another round.
    pub(crate) fn confirm_reads(&mut self, from: NodeId, round: u64, out: &mut Effects<V>) {
        if self.reads.confirm(from, round, &self.proposer.voters(), out) {
            self.confirm_leadership(out);
        }
    }
}
