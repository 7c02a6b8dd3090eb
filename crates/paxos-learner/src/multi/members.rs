//! Snapshots for a log whose membership can change. Each part carries the membership as bytes that are opaque to the
//! learner.

use paxos_messages::{
    Bytes, Slot,
    multi::{Effects, Message, Record, SnapshotPart},
};
use paxos_process::{NodeId, Value};

use super::Learner;

impl<V: Value> Learner<V> {
    /// Replies to a [`Message::Fetch`] that node `to` has sent for the values from `first_slot` on, given the message's
    /// `partial` field. `members_at` returns the membership for a snapshot that ends at a given slot. If it returns
    /// one, the parts are sent as [`Message::SnapshotAndMembers`].
    pub fn answer_fetch(
        &mut self,
        to: NodeId,
        first_slot: Slot,
        partial: Option<(Slot, u64)>,
        members_at: impl Fn(Slot) -> Option<Bytes>,
        out: &mut Effects<V>,
    ) {
        let make_message = |part: SnapshotPart| match members_at(part.upto) {
            Some(members) => Message::SnapshotAndMembers(part, members),
            None => Message::Snapshot(part),
        };
        self.log.send_page(to, first_slot, partial, make_message, out);
    }

    /// Handles a [`Message::SnapshotAndMembers`] as [`receive`](Self::receive) does, but also stores the membership in
    /// the record.
    pub fn receive_snapshot(&mut self, from: NodeId, part: SnapshotPart, members: Bytes, out: &mut Effects<V>) {
        self.receive_part(from, part, |part| Record::SnapshotAndMembers(part, members.clone()), out);
    }
}

#[cfg(test)]
mod tests {
    use paxos_process::NodeSet;
    use paxos_quorums::Quorums;

    use super::*;

    #[test]
    fn snapshot_records_and_replies_carry_the_membership() {
        let mut learner = Learner::<u8>::new(Quorums::majority(NodeSet::first(3)).unwrap(), 0);
        let members = Bytes::from(&b"members"[..]);
        let mut out = Effects::new();
        // The snapshot fits in a single part.
        let part = SnapshotPart::split(Slot(5), &Bytes::from(&b"state"[..]), 0, 8).next().unwrap();

        learner.receive_snapshot(NodeId(1), part.clone(), members.clone(), &mut out);
        assert_eq!(out.records, [Record::SnapshotAndMembers(part.clone(), members.clone())]);

        // The learner now has slot 0 only in the snapshot, so it replies with that.
        learner.answer_fetch(NodeId(2), Slot(0), None, |upto| (upto == Slot(5)).then(|| members.clone()), &mut out);
        assert_eq!(out.sends[0].message, Message::SnapshotAndMembers(part, members));
    }
}
