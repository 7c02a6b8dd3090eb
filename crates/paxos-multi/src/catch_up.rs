//! Catching up. A node that has missed chosen values sends `Fetch`, and receives either a `Learn` for each value or, if
//! the other node no longer stores them, the parts of a snapshot.
//!
//! A snapshot also replaces any membership changes in the slots it covers, so its parts carry the resulting
//! configuration. Otherwise a node that installed the snapshot would count votes from the initial members.

use paxos_messages::{
    Bytes, Slot,
    multi::{Effects, Entry, Message, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Declares whether all nodes produce byte-identical snapshots for a given slot, even across restarts. Only then
    /// can a snapshot transfer resume from another sender or after a restart. If you pass `true` and the bytes differ,
    /// a node can install a mixture of two snapshots.
    #[must_use]
    pub fn with_equal_snapshots(self, are_equal: bool) -> Self {
        Self { learner: self.learner.with_equal_snapshots(are_equal), ..self }
    }

    /// Selects the node that this leader asks for missing values: one that has learned more slots than the leader or,
    /// failing that, one that elected it. Successive calls rotate through these nodes, because any of them may have
    /// stopped.
    pub(crate) fn next_fetch_target(&mut self) -> NodeSet {
        let nodes_ahead = self.progress.nodes_ahead(self.learner.learned());
        let candidates = if nodes_ahead.is_empty() { self.proposer.promised_by() } else { nodes_ahead };
        self.progress.next_round_robin(candidates.without(self.id))
    }

    /// Replies to a `Fetch` with one page (a reply of limited size), either of the values from `first_slot` on or of a
    /// snapshot. `partial` says what the sender already has. Sends nothing if the same page may still be in flight.
    pub(crate) fn on_fetch(
        &mut self,
        from: NodeId,
        first_slot: Slot,
        partial: Option<(Slot, u64)>,
        out: &mut Effects<V>,
    ) {
        if self.try_reserve_page(from, first_slot, partial) {
            self.learner.answer_fetch(from, first_slot, partial, |upto| self.members.encode_for_snapshot(upto), out);
        }
    }

    /// Learns a value that another node reports as chosen, without counting votes.
    pub(crate) fn on_learn(&mut self, from: NodeId, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        self.learn(out, |learner, out| learner.receive(from, Message::Learn { slot, value }, out));
    }

    /// Handles one part of a snapshot. Once the last part arrives, this node has learned all the slots that it covers.
    pub(crate) fn on_snapshot(&mut self, from: NodeId, part: SnapshotPart, out: &mut Effects<V>) {
        self.learn(out, |learner, out| learner.receive(from, Message::Snapshot(part), out));
    }

    /// Like `on_snapshot`, but also adopts the snapshot's membership when the last part arrives. Ignores a part whose
    /// membership this node can't parse.
    pub(crate) fn on_snapshot_and_members(
        &mut self,
        from: NodeId,
        part: SnapshotPart,
        encoded_members: Bytes,
        out: &mut Effects<V>,
    ) {
        let Some(configuration) = self.members.parse_from_snapshot(&encoded_members) else { return };

        let learned_before = self.learner.learned();
        let upto = part.upto;
        self.learner.receive_snapshot(from, part, encoded_members, out);
        self.install_members(learned_before, upto, configuration);

        // If this part completed the snapshot, tell the other roles about the slots that it covers.
        if self.learner.learned() > learned_before {
            self.close_slots(learned_before, out);
        }
    }
}
