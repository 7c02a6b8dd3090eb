//! Log compaction and snapshot transfer (§7 of the Raft paper). The leader sends its snapshot, in parts, to a follower
//! that needs entries that the leader has already discarded. A snapshot is identified by `upto`, the first slot that it
//! doesn't cover.
//!
//! A snapshot also replaces any membership changes in the slots it covers, so its parts carry the resulting
//! configuration. Otherwise a node that installed the snapshot would count votes from the initial members.

use paxos_messages::{Bytes, Slot, multi::SnapshotPart};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Record, Replica, Term};

impl<V: Value> Replica<V> {
    /// Compacts the log with the application's snapshot of all slots below `upto`, provided that they are committed.
    pub(crate) fn on_compact(&mut self, upto: Slot, state: Bytes) {
        if upto <= self.chosen {
            self.log.compact(upto, state);
        }
    }

    /// Sends the next parts of a snapshot and records them for loss detection. If a transfer has already started,
    /// `resume_at` gives its snapshot and the byte offset at which to continue. Returns the snapshot's `upto` and the
    /// offset at which these parts start, or `None` if there is nothing to send.
    pub(crate) fn send_snapshot_parts(
        &mut self,
        to: NodeSet,
        resume_at: Option<(Slot, u64)>,
        out: &mut Effects<V>,
    ) -> Option<(Slot, u64)> {
        let (upto, offset) = self.log.send_parts(
            to,
            resume_at,
            |last_term, part| self.install_snapshot_message(last_term, part),
            out,
        )?;

        let (_, first_part) = self.log.snapshot_part(upto, offset)?;
        for node in to.iter() {
            self.current_gaps().on_sent(node, &first_part);
        }

        Some((upto, offset))
    }

    /// Builds the message that carries `part`. `last_term` is the term of the snapshot's last entry.
    pub(crate) fn install_snapshot_message(&self, last_term: Term, part: SnapshotPart) -> Message<V> {
        let term = self.term;
        match self.members.encode_for_snapshot(part.upto) {
            Some(members) => Message::InstallSnapshotAndMembers { term, last: last_term, part, members },
            None => Message::InstallSnapshot { term, last: last_term, part },
        }
    }

    /// The log's records for a checkpoint, with the configuration added to those of the installed snapshot. A snapshot
    /// that is still arriving doesn't need one, because its last part will carry the configuration.
    pub(crate) fn log_checkpoint(&self) -> impl Iterator<Item = Record<V>> {
        let snapshot_end = self.log.covered();
        let members = self.members.encode_for_snapshot(self.log.covered());
        self.log.checkpoint().into_iter().map(move |record| match record {
            Record::Snapshot(last_term, part) if part.upto == snapshot_end => {
                snapshot_record(last_term, part, members.clone())
            }
            other => other,
        })
    }

    /// Handles one part of the leader's snapshot. Replies with `Appended` if this node now has every slot that the
    /// snapshot covers, and otherwise with `Received`, which reports how many bytes have arrived.
    pub(crate) fn on_install_snapshot(
        &mut self,
        from: NodeId,
        last_term: Term,
        part: SnapshotPart,
        encoded_members: Option<Bytes>,
        out: &mut Effects<V>,
    ) {
        self.follow(from, out);
        let leader = NodeSet::only(from);
        let term = self.term;
        let upto = part.upto;

        self.discard_parts_from_other_terms();
        if upto > self.chosen && self.can_parse_members(encoded_members.as_ref()) {
            self.keep_early_part(from, &part, out);

            // This part may close a gap, in which case the parts that arrived early can follow it.
            let mut next_part = Some(part);
            while let Some(part) = next_part
                && self.add_snapshot_part(last_term, &part, encoded_members.as_ref())
            {
                out.persist(snapshot_record(last_term, part, encoded_members.clone()));
                next_part = self.take_early_part();
            }

            // If the snapshot is now complete and installed, deliver it to the application.
            if self.chosen == upto {
                self.log.deliver(out);
            }
        }
        self.record_snapshot_origin();

        if upto <= self.chosen {
            let round = 0; // a snapshot doesn't belong to a heartbeat round
            return out.send_after_sync(leader, Message::Appended { term, matched: self.chosen, round });
        }
        out.send_after_sync(leader, Message::Received { term, upto, bytes: self.received_bytes(upto) });
    }

    /// How many bytes of the snapshot up to slot `upto` this node has received without a gap.
    pub(crate) fn received_bytes(&self, upto: Slot) -> u64 {
        self.log.partial().filter(|(partial_upto, _)| *partial_upto == upto).map_or(0, |(_, bytes)| bytes)
    }

    /// Like `on_install_snapshot`, for a part that also carries the snapshot's configuration.
    pub(crate) fn on_install_snapshot_and_members(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        let Message::InstallSnapshotAndMembers { last: last_term, part, members, .. } = message else { return };
        self.on_install_snapshot(from, last_term, part, Some(members), out);
    }

    /// Handles a follower's acknowledgement that it has the first `received_bytes` bytes of a snapshot, and sends more
    /// parts if it is ready for them.
    pub(crate) fn on_received(&mut self, from: NodeId, upto: Slot, received_bytes: u64, out: &mut Effects<V>) {
        // Keep this snapshot for as long as the transfer continues.
        self.log.note_snapshot_fetch(upto);
        self.current_gaps().on_received(from, upto, received_bytes);
        self.notify_part_acknowledged(from);

        if self.leader_state_mut().is_some_and(|leader| leader.record_snapshot_ack(from, upto, received_bytes)) {
            self.replicate_to(from, out);
        }
    }

    /// Replays one part of a snapshot from the disk.
    pub(crate) fn replay_snapshot_part(&mut self, last_term: Term, part: &SnapshotPart, members: Option<&Bytes>) {
        assert!(self.can_parse_members(members), "the membership has changed, but this replica cannot read it");

        if part.offset == 0 {
            self.log.discard_partial_snapshot(); // the transfer was restarted
        }
        self.add_snapshot_part(last_term, part, members);
    }

    /// Whether this node can parse the configuration that came with a snapshot. True if there is none.
    fn can_parse_members(&self, members: Option<&Bytes>) -> bool {
        members.is_none_or(|text| self.members.parse_from_snapshot(text).is_some())
    }

    /// Adds a part to the incoming snapshot, and installs the snapshot once it is complete. Returns false if the part
    /// doesn't directly follow those already received.
    fn add_snapshot_part(&mut self, last_term: Term, part: &SnapshotPart, members: Option<&Bytes>) -> bool {
        // If the log has the snapshot's last entry, it keeps its later entries and so its configuration stays valid.
        let has_last_entry = self.log.position(part.upto) == Some(Position { term: last_term, end: part.upto });
        let was_added = self.log.add_part(part);

        if was_added && let Some(upto) = self.log.install(last_term) {
            self.chosen = upto;
            if !has_last_entry {
                self.install_members(upto, members);
            }
        }

        was_added
    }
}

/// The disk record for one part of a snapshot, including the configuration if there is one.
fn snapshot_record<V>(last_term: Term, part: SnapshotPart, members: Option<Bytes>) -> Record<V> {
    match members {
        Some(members) => Record::SnapshotAndMembers(last_term, part, members),
        None => Record::Snapshot(last_term, part),
    }
}
