//! A snapshot replaces the changes of members in its slots, so its parts carry their result. Without it, a node that
//! installs the snapshot would count the votes of the first members.

use alloc::sync::Arc;

use paxos_members::Membership;
use paxos_messages::{
    Bytes,
    multi::{Effects, Message, Record, SnapshotPart},
};
use paxos_process::{NodeId, Process, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Answers a `Fetch`.
    pub(crate) fn teach(&mut self, from: NodeId, fetch: Message<V>, out: &mut Effects<V>) {
        let earlier = out.sends.len();
        self.learner.receive(from, fetch, out);
        for sent in &mut out.sends[earlier..] {
            if let Message::Snapshot(part) = &sent.message
                && let Some(members) = self.members_of(part)
            {
                sent.message = Message::SnapshotAndMembers(part.clone(), members);
            }
        }
    }

    /// The records of the learner for a checkpoint.
    pub(crate) fn learner_checkpoint(&self) -> impl Iterator<Item = Record<V>> {
        self.learner.checkpoint().into_iter().map(|record| match record {
            Record::Snapshot(part) if part.upto <= self.learner.learned() => match self.members_of(&part) {
                Some(members) => Record::SnapshotAndMembers(part, members),
                None => Record::Snapshot(part),
            },
            other => other, // only the last part of a snapshot needs the members
        })
    }

    fn members_of(&self, part: &SnapshotPart) -> Option<Bytes> {
        self.members.as_ref()?.for_snapshot(part.upto)
    }

    /// Adds a part from node `from`, or from the disk. If it is the last one, this node takes over its members.
    pub(crate) fn install(&mut self, from: Option<NodeId>, part: SnapshotPart, text: &Bytes, out: &mut Effects<V>) {
        let (Some(members), Some(configuration)) = (&mut self.members, Membership::<V>::of_snapshot(text)) else {
            assert!(from.is_some(), "the members of this log have changed, but this replica cannot read them");
            return;
        };
        let (upto, before, earlier) = (part.upto, self.learner.learned(), out.records.len());
        match from {
            Some(from) => self.learner.receive(from, Message::Snapshot(part), out),
            None => self.learner.replay(Record::Snapshot(part)),
        }
        if let Some(record) = out.records.get_mut(earlier)
            && let Record::Snapshot(part) = record
        {
            *record = Record::SnapshotAndMembers(part.clone(), text.clone());
        }
        if before < upto && upto <= self.learner.learned() {
            Arc::make_mut(members).install(upto, configuration);
        }
    }
}
