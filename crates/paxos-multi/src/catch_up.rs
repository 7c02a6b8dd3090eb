//! A node that has missed chosen values sends `Fetch`. It gets a `Learn` for each value, or the parts of a snapshot if the
//! other node no longer stores the values.
//!
//! A snapshot replaces the changes of members in its slots, so its parts carry their result. Without it, a node that
//! installs the snapshot would count the votes of the first members.

use paxos_messages::{
    Bytes, Slot,
    multi::{Effects, Entry, Message, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Declares whether all nodes make the same bytes for the snapshot of a slot, also after a restart. Only then can a transfer go on
    /// with another sender, or after a restart. With `true` and other bytes, a node can install a mixture of two snapshots.
    #[must_use]
    pub fn with_equal_snapshots(self, are_equal: bool) -> Self {
        Self { learner: self.learner.with_equal_snapshots(are_equal), ..self }
    }

    /// Selects the node that this leader asks for missing values: one that has learned more slots than this leader, or,
    /// if there is none, one that has elected it. The next call selects another node, because the selected one may have
    /// stopped.
    pub(crate) fn whom_to_ask(&mut self) -> NodeSet {
        let ahead = self.progress.ahead(self.learner.learned());
        let whom = if ahead.is_empty() { self.proposer.promised_by() } else { ahead };
        self.progress.next_of(whom.without(self.id))
    }

    /// Sends one page of the values from slot `first` on, or of a snapshot.
    pub(crate) fn on_fetch(&mut self, from: NodeId, first: Slot, partial: Option<(Slot, u64)>, out: &mut Effects<V>) {
        if self.may_send_page(from, first, partial) {
            self.learner.answer_fetch(from, first, partial, |upto| self.members.for_snapshot(upto), out);
        }
    }

    /// Another node reports a chosen value, so no votes are needed.
    pub(crate) fn on_learn(&mut self, from: NodeId, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        self.learn(out, |learner, out| learner.receive(from, Message::Learn { slot, value }, out));
    }

    /// With the last part of a snapshot, this node has learned all slots that the snapshot covers.
    pub(crate) fn on_snapshot(&mut self, from: NodeId, part: SnapshotPart, out: &mut Effects<V>) {
        self.learn(out, |learner, out| learner.receive(from, Message::Snapshot(part), out));
    }

    /// The same, and this node takes over the members with the last part. It ignores a part whose members it cannot read.
    pub(crate) fn on_snapshot_and_members(
        &mut self,
        from: NodeId,
        part: SnapshotPart,
        members: Bytes,
        out: &mut Effects<V>,
    ) {
        let Some(configuration) = self.members.of_snapshot(&members) else { return };
        let (first, upto) = (self.learner.learned(), part.upto);
        self.learner.receive_snapshot(from, part, members, out);
        self.install_members(first, upto, configuration);
        if first < self.learner.learned() {
            self.close_slots(first, out);
        }
    }
}
