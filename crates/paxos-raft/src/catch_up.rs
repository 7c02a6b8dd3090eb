//! A follower gets a snapshot if it needs entries that the leader no longer stores (§7).
//!
//! A snapshot replaces the changes of members in its slots, so its parts carry their result. Without it,
//! a node that installs the snapshot would count the votes of the first members.

use paxos_messages::{Bytes, Slot, multi::SnapshotPart};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Record, Replica, Term};

impl<V: Value> Replica<V> {
    /// The application has made a snapshot of all slots below `upto`.
    pub(crate) fn on_compact(&mut self, upto: Slot, state: Bytes) {
        if upto <= self.chosen {
            self.log.compact(upto, state);
        }
    }

    /// Sends the next parts of a snapshot: see [`Log::send_parts`](crate::Log::send_parts).
    pub(crate) fn send_parts(
        &mut self,
        to: NodeSet,
        partial: Option<(Slot, u64)>,
        out: &mut Effects<V>,
    ) -> Option<(Slot, u64)> {
        let (upto, offset) =
            self.log.send_parts_as(to, partial, |last, part| self.install_snapshot(last, part), out)?;
        let (_, first) = self.log.part(upto, offset)?;
        for node in to.iter() {
            self.gaps().on_sent(node, &first);
        }
        Some((upto, offset))
    }

    /// The message that carries `part`. `last` is the term of the snapshot's last entry.
    pub(crate) fn install_snapshot(&self, last: Term, part: SnapshotPart) -> Message<V> {
        let term = self.term;
        match self.members.for_snapshot(part.upto) {
            Some(members) => Message::InstallSnapshotAndMembers { term, last, part, members },
            None => Message::InstallSnapshot { term, last, part },
        }
    }

    /// The records of the log for a checkpoint. A snapshot that is still arriving gets its members with its last part.
    pub(crate) fn log_checkpoint(&self) -> impl Iterator<Item = Record<V>> {
        let (covered, members) = (self.log.covered(), self.members.for_snapshot(self.log.covered()));
        self.log.checkpoint().into_iter().map(move |record| match record {
            Record::Snapshot(last, part) if part.upto == covered => record_of(last, part, members.clone()),
            other => other,
        })
    }

    /// Handles a part of the leader's snapshot.
    pub(crate) fn on_install_snapshot(
        &mut self,
        from: NodeId,
        last: Term,
        part: SnapshotPart,
        members: Option<Bytes>,
        out: &mut Effects<V>,
    ) {
        self.follow(from, out);
        let (to, term, upto) = (NodeSet::only(from), self.term, part.upto);
        self.forget_foreign_parts();
        if self.chosen < upto && self.can_read(members.as_ref()) {
            self.keep_early_part(from, &part, out);
            let mut next = Some(part);
            while let Some(part) = next.filter(|part| self.take(last, part, members.as_ref())) {
                out.persist(record_of(last, part, members.clone()));
                next = self.take_early_part();
            }
            if self.chosen == upto {
                self.log.tell(out);
            }
        }
        self.note_origin();
        if upto <= self.chosen {
            let round = 0;
            return out.send_after_sync(to, Message::Appended { term, matched: self.chosen, round });
        }
        out.send_after_sync(to, Message::Received { term, upto, bytes: self.received_bytes(upto) });
    }

    /// The number of bytes before the first gap in the snapshot up to slot `upto`.
    pub(crate) fn received_bytes(&self, upto: Slot) -> u64 {
        self.log.partial().filter(|(of, _)| *of == upto).map_or(0, |(_, bytes)| bytes)
    }

    /// The same, for a part that carries members.
    pub(crate) fn on_install_snapshot_and_members(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::InstallSnapshotAndMembers { last, part, members, .. } = message else { return };
        self.on_install_snapshot(from, last, part, Some(members), out);
    }

    /// A follower has received this many bytes of a snapshot.
    pub(crate) fn on_received(&mut self, from: NodeId, upto: Slot, bytes: u64, out: &mut Effects<V>) {
        self.log.read_snapshot(upto);
        self.gaps().on_received(from, upto, bytes);
        if self.leading().is_some_and(|leading| leading.advance_snapshot(from, upto, bytes)) {
            self.supply(from, out);
        }
    }

    /// Handles a part of a snapshot on the disk.
    pub(crate) fn replay_part(&mut self, last: Term, part: &SnapshotPart, members: Option<&Bytes>) {
        assert!(self.can_read(members), "the membership has changed, but this replica cannot read it");
        if part.offset == 0 {
            self.log.forget_partial(); // the transfer has begun again
        }
        self.take(last, part, members);
    }

    fn can_read(&self, members: Option<&Bytes>) -> bool {
        members.is_none_or(|text| self.members.of_snapshot(text).is_some())
    }

    /// Adds a part, and installs the snapshot if it is the last one. Returns whether the part continues those before
    /// it.
    fn take(&mut self, last: Term, part: &SnapshotPart, text: Option<&Bytes>) -> bool {
        let keeps_entries = self.log.position(part.upto) == Some(Position { term: last, end: part.upto });
        let is_next = self.log.take(part);
        if is_next && let Some(upto) = self.log.install(last) {
            self.chosen = upto;
            if !keeps_entries {
                self.install_members(upto, text);
            }
        }
        is_next
    }
}

fn record_of<V>(last: Term, part: SnapshotPart, members: Option<Bytes>) -> Record<V> {
    match members {
        Some(members) => Record::SnapshotAndMembers(last, part, members),
        None => Record::Snapshot(last, part),
    }
}
