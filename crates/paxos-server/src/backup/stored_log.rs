//! Reads a node's log from its records, and combines the logs of several nodes.
//!
//! After a cluster has lost its majority, no single survivor's log may have all the writes that the survivors know
//! between them. Combining the logs does what a new leader does in phase 1 (Paxos Made Simple, §3), except that there
//! may be no quorum. A gap is therefore never filled with a no-op, because a lost node may have had its value.

use std::collections::BTreeMap;

use paxos_catalogue::StoreNode;
use paxos_kv::Batch;
use paxos_messages::{
    Ballot, Bytes, Slot,
    multi::{Entry, SnapshotAssembler},
};
use paxos_raft::{Position, Term};

use super::content::{Content, LogView};

/// Everything that a node stores about the log, including the entries beyond a gap.
#[derive(Clone)]
pub(super) struct StoredLog {
    snapshot: Snapshot,
    /// The entries that follow the snapshot.
    entries: BTreeMap<Slot, StoredEntry>,
    /// The node knows that its entries below this slot are chosen.
    learned_end: Slot,
    /// The end of a snapshot that has only partly arrived.
    incoming_end: Option<Slot>,
    /// Whether the node is recovering from a lost disk, or was rolled back to an old copy of its data.
    pub(super) has_lost_data: bool,
    last_ballot: Option<Ballot>,
}

#[derive(Clone)]
struct Snapshot {
    end: Slot,
    state: Bytes,
    /// In Raft, the round is the term of the last entry that the snapshot covers.
    ballot: Option<Ballot>,
}

impl Default for Snapshot {
    fn default() -> Self {
        Self { end: Slot(0), state: Bytes::default(), ballot: None }
    }
}

#[derive(Clone)]
struct StoredEntry {
    source: Source,
    value: Entry<Batch>,
}

/// Why a node stores a value. The greatest source decides a slot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// In Raft, the round is the entry's term.
    Vote(Ballot),
    Learned,
}

/// Two logs have different values where the nodes of one cluster can't.
pub(super) struct Disagreement {
    /// The indices of the two logs.
    pub(super) logs: [usize; 2],
    pub(super) slot: Slot,
}

impl StoredLog {
    /// Reads a checkpoint of the process `P`. This is the only place that turns records into a log.
    pub(super) fn from_checkpoint<P: StoreNode>(checkpoint: &[P::Record]) -> Self {
        let mut snapshot = Snapshot::default();
        let mut incoming_snapshot = SnapshotAssembler::new();
        for record in checkpoint {
            if P::part(record).is_some_and(|part| incoming_snapshot.add_part(part))
                && let Some((end, state)) = incoming_snapshot.take_if_complete()
            {
                snapshot = Snapshot { end, state, ballot: P::accepted_in(record) };
            }
        }

        let mut entries = BTreeMap::new();
        let mut learned_end = snapshot.end;
        for record in checkpoint {
            let Some((slot, value)) = P::entry(record).filter(|(slot, _)| *slot >= snapshot.end) else { continue };
            let source = P::accepted_in(record).map_or(Source::Learned, Source::Vote);

            // A learned value precedes the node's vote in the same slot, which may be outdated.
            entries.entry(slot).or_insert_with(|| StoredEntry { source, value: value.clone() });
            // A node learns in slot order, so it also knew that the earlier slots are chosen, even if it has no record
            // of that.
            if source == Source::Learned {
                learned_end = learned_end.max(slot.next());
            }
        }

        Self {
            snapshot,
            entries,
            learned_end,
            incoming_end: incoming_snapshot.partial().map(|(end, _)| end),
            has_lost_data: checkpoint.iter().any(|record| P::recovers(record) == Some(true)),
            last_ballot: last_ballot::<P>(checkpoint),
        }
    }

    /// Keeps the entries up to the first gap. They include those that aren't known to be chosen, because the leader
    /// acknowledges a write before its followers learn that it was chosen.
    pub(super) fn into_view(mut self) -> LogView {
        let mut content =
            Content { snapshot_end: self.snapshot.end.0, snapshot: self.snapshot.state, ..Content::default() };
        while let Some(entry) = self.entries.remove(&Slot(content.end())) {
            content.entries.push(entry.value);
        }

        LogView {
            chosen_below: self.learned_end.0.min(content.end()),
            content,
            left_out: self.entries.len() as u64,
            is_behind: self.has_lost_data || self.incoming_end.is_some(),
            last_ballot: self.last_ballot,
        }
    }

    /// Finds a slot in which two logs have learned different values, or have different votes from the same ballot.
    pub(super) fn check_agreement(logs: &[Self]) -> Result<(), Disagreement> {
        for [first, second] in index_pairs(logs.len()) {
            let disagrees = |(slot, ours): &(&Slot, &StoredEntry)| {
                let theirs = logs[second].entries.get(slot);
                theirs.is_some_and(|theirs| theirs.source == ours.source && theirs.value != ours.value)
            };
            if let Some((&slot, _)) = logs[first].entries.iter().find(disagrees) {
                return Err(Disagreement { logs: [first, second], slot });
            }
        }
        Ok(())
    }

    /// Starts from the newest snapshot, and takes a learned value for each later slot, or else the vote with the
    /// highest ballot. By P2b, that is the chosen value if any of these nodes has voted in a ballot that chose it.
    pub(super) fn combine(logs: &[Self]) -> Self {
        let snapshot = logs.iter().map(|log| &log.snapshot).max_by_key(|snapshot| snapshot.end);
        let snapshot = snapshot.cloned().unwrap_or_default();

        let mut entries: BTreeMap<Slot, StoredEntry> = BTreeMap::new();
        for (slot, entry) in logs.iter().flat_map(|log| log.entries.range(snapshot.end..)) {
            if entries.get(slot).is_none_or(|best| best.source < entry.source) {
                entries.insert(*slot, entry.clone());
            }
        }

        let is_confirmed =
            |slot| entries.get(&slot).is_some_and(|entry| logs.iter().any(|log| log.confirms(slot, &entry.value)));
        let learned_end = snapshot.end.and_later().find(|slot| !is_confirmed(*slot)).expect("the entries end");

        // One node's missing data doesn't matter if another node makes up for it.
        let is_any_intact = logs.iter().any(|log| !log.has_lost_data && log.incoming_end.is_none());
        let gap = learned_end.and_later().find(|slot| !entries.contains_key(slot)).expect("the entries end");
        Self {
            snapshot,
            entries,
            learned_end,
            incoming_end: logs.iter().filter_map(|log| log.incoming_end).find(|end| *end > gap),
            has_lost_data: !is_any_intact,
            last_ballot: logs.iter().filter_map(|log| log.last_ballot).max(),
        }
    }

    /// Notes that the Raft log is committed up to `bookmark`. This log may end before it, but its earlier entries of
    /// that term came from the same leader, so they are committed too.
    pub(super) fn learn_from(&mut self, bookmark: Position) {
        let ends = (self.learned_end.0..=bookmark.end.min(self.entries_end()).0).map(Slot);
        if let Some(end) = ends.rev().find(|&end| self.contains(Position { end, ..bookmark })) {
            self.learned_end = end;
        }
    }

    /// Removes the entries of all Raft logs except the most up-to-date one (Raft, §5.4.1), because Raft's entries can't
    /// be mixed.
    ///
    /// Without a quorum, the log with the latest term can lack a committed entry from an earlier term (Raft, Figure 8).
    /// A log therefore counts only if it contains the last position that is known to be committed.
    pub(super) fn keep_most_up_to_date(logs: &mut [Self]) -> Result<(), Disagreement> {
        let committed: Vec<_> = logs.iter().map(|log| log.position_at(log.learned_end)).collect();
        for logs_to_compare in index_pairs(logs.len()) {
            let [first, second] = logs_to_compare;
            let (Some(ours), Some(theirs)) = (committed[first], committed[second]) else { continue };

            let end = ours.end.min(theirs.end);
            if logs[first].position_at(end).zip(logs[second].position_at(end)).is_some_and(|(a, b)| a != b) {
                return Err(Disagreement { logs: logs_to_compare, slot: Slot(end.0 - 1) });
            }
        }

        let last_committed = committed.into_iter().flatten().max_by_key(|position| position.end);
        let candidates = logs.iter().enumerate().filter(|(_, log)| last_committed.is_none_or(|end| log.contains(end)));
        let best = candidates.max_by_key(|(_, log)| (log.last_ballot.map(|ballot| ballot.round), log.entries_end()));
        let best_index = best.map(|(index, _)| index);

        for (index, log) in logs.iter_mut().enumerate() {
            if Some(index) == best_index {
                log.learned_end = last_committed.map_or(log.learned_end, |position| position.end);
            } else {
                log.entries.clear();
                log.last_ballot = None;
            }
        }
        Ok(())
    }

    /// Whether the node knows that `value` is chosen in `slot`.
    fn confirms(&self, slot: Slot, value: &Entry<Batch>) -> bool {
        slot < self.learned_end && self.entries.get(&slot).is_some_and(|entry| entry.value == *value)
    }

    fn entries_end(&self) -> Slot {
        self.entries.last_key_value().map_or(self.snapshot.end, |(slot, _)| slot.next())
    }

    /// Whether this Raft log has the entry just before `position`, and therefore all earlier ones (Raft, §5.3).
    fn contains(&self, position: Position) -> bool {
        self.position_at(position.end) == Some(position)
    }

    /// Returns the position in this Raft log that ends at `end`, or `None` if the log has no term for it.
    fn position_at(&self, end: Slot) -> Option<Position> {
        let ballot = if end == self.snapshot.end {
            self.snapshot.ballot?
        } else {
            let Source::Vote(ballot) = self.entries.get(&Slot(end.0.checked_sub(1)?))?.source else { return None };
            ballot
        };
        Some(Position { term: Term(ballot.round), end })
    }
}

impl Content {
    /// Returns the log that `process` stores, including the entries that it doesn't know to be chosen.
    pub(crate) fn of_process<P: StoreNode>(process: &P) -> Self {
        LogView::from_checkpoint::<P>(&process.checkpoint()).content
    }

    /// Returns the log that `records` describe, without executing it. `process` must be in its initial state.
    pub(crate) fn of_records<P: StoreNode>(mut process: P, records: &[P::Record]) -> Self {
        for record in records {
            process.replay(record.clone());
        }
        Self::of_process(&process)
    }
}

impl LogView {
    /// Builds the view from a checkpoint of the process `P`.
    pub(super) fn from_checkpoint<P: StoreNode>(checkpoint: &[P::Record]) -> Self {
        StoredLog::from_checkpoint::<P>(checkpoint).into_view()
    }
}

/// The highest ballot in which `process` has accepted an entry. In Raft, its round is the term of the last entry.
pub(crate) fn last_ballot_of<P: StoreNode>(process: &P) -> Option<Ballot> {
    last_ballot::<P>(&process.checkpoint())
}

fn last_ballot<P: StoreNode>(checkpoint: &[P::Record]) -> Option<Ballot> {
    checkpoint.iter().filter_map(P::accepted_in).max()
}

/// Returns each pair of different indices below `count` once.
pub(super) fn index_pairs(count: usize) -> impl Iterator<Item = [usize; 2]> {
    (0..count).flat_map(move |first| (first + 1..count).map(move |second| [first, second]))
}
