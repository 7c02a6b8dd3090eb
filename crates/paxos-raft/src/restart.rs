//! How a node gets its term, its vote and its log back after a crash (Figure 2, *persistent state*).

use alloc::vec::Vec;

use paxos_process::{OUT_OF_ORDER, Value};

use crate::{Effects, Record, Replica, Term};

impl<V: Value> Replica<V> {
    /// With `true`, this node asks at its start whether the others have a leader. If a quorum has none, it campaigns,
    /// and so saves an election timeout. Unlike `Request::Campaign`, this leaves a working leader alone. With leases,
    /// it has no effect.
    ///
    /// Nodes that start together and all probe can interrupt each other once. So set this on one node.
    #[must_use]
    pub const fn probing_at_start(mut self, is_on: bool) -> Self {
        self.detector.set_probing_at_start(is_on);
        self
    }

    /// Starts the node, also after a restart. The application gets the stored snapshot.
    pub(crate) fn on_start(&mut self, out: &mut Effects<V>) {
        self.log.tell(out);
        self.learn_from_bookmark(out);
        self.detector.start(out);
        if self.detector.probes_at_start() {
            self.ask_for_pre_votes(out);
        }
    }

    /// Applies a record from the disk.
    pub(crate) fn restore(&mut self, record: Record<V>) {
        match record {
            Record::Term(term) => {
                assert!(self.term < term, "{term} is recorded after {}. {OUT_OF_ORDER}", self.term);
                (self.term, self.voted) = (term, None);
            }
            Record::Voted(term, node) => {
                let first = self.term < term || self.term == term && self.voted.is_none_or(|voted| voted == node);
                assert!(first, "a vote in {term} for {node} is recorded after one in {}. {OUT_OF_ORDER}", self.term);
                (self.term, self.voted) = (term, Some(node));
            }
            Record::Appended(slot, term, entry) => {
                assert!(
                    self.chosen <= slot && term <= self.term,
                    "the entry for {slot} from {term} is misplaced among the records of {}. {OUT_OF_ORDER}",
                    self.term
                );
                self.log.write(slot, term, entry);
                self.notify_written(slot);
            }
            Record::AppendedAll(slot, entries) => {
                let records = slot.and_later().zip(entries.iter().cloned());
                records.for_each(|(slot, (term, entry))| self.restore(Record::Appended(slot, term, entry)));
            }
            Record::Snapshot(last, part) => self.replay_part(last, &part, None),
            Record::SnapshotAndMembers(last, part, members) => self.replay_part(last, &part, Some(&members)),
        }
    }

    /// The records from which `restore` builds the durable state of this node.
    pub(crate) fn records(&self) -> Vec<Record<V>> {
        let term = match self.voted {
            Some(node) => Some(Record::Voted(self.term, node)),
            None => (Term(0) < self.term).then_some(Record::Term(self.term)),
        };
        term.into_iter().chain(self.log_checkpoint()).collect()
    }
}
