//! Reads that add no entry to the log (§8). They work as in `reads.rs` of `paxos-multi`.

use paxos_messages::multi::{Output, Refusal};
use paxos_process::{NodeId, Value};

use crate::{Effects, Replica};

impl<V: Value> Replica<V> {
    /// Sets whether a leader asks for each read at once: see `with_overlapping_reads` of `paxos_multi::Replica`.
    #[must_use]
    pub fn with_overlapping_reads(mut self, is_on: bool) -> Self {
        self.reads.set_overlapping(is_on);
        self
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

    /// Asks all followers whether they know a higher term, to confirm the waiting reads. This node answers at once.
    pub(crate) fn confirm_leadership(&mut self, out: &mut Effects<V>) {
        while self.leads().is_some() {
            self.send_heartbeat(out);
            if !self.reads.confirm(self.id, self.reads.round(), &self.voters(), out) {
                return;
            }
        }
    }

    /// `from` has answered a message of this round. Reads that have arrived since then need another round.
    pub(crate) fn confirm_reads(&mut self, from: NodeId, round: u64, out: &mut Effects<V>) {
        if self.reads.confirm(from, round, &self.voters(), out) {
            self.confirm_leadership(out);
        }
    }
}
