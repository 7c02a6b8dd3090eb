//! Builds the table of slots, which has a row for each node and a column for each slot.
//!
//! This code receives values as strings, so that it is compiled into the page once rather than once per protocol.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{Memory, Slot};
use paxos_sim::SlotVoters;

use crate::{
    Cell, Column, Kind, Table, Voted,
    observer::NodeHistory,
    phrases::{node_names, parse_record},
    raft_entries::{RaftEntry, raft_entries},
};

/// The data for one node's row.
pub(crate) struct Row<'a> {
    pub(crate) history: &'a NodeHistory,
    /// The node's current promises and votes.
    pub(crate) memory: Memory<String>,
    /// The part of `memory` that would survive a crash, or `None` if all the node's records are synced.
    pub(crate) durable_memory: Option<Memory<String>>,
}

/// Builds a table of at most the last `limit` slots, plus the `pinned` slot.
///
/// `first_unchosen` is the first slot in which no value is chosen. If it is given, each column also lists its voters.
pub(crate) fn build_table(
    kind: &Kind,
    rows: &[Row<'_>],
    voters: &SlotVoters,
    first_unchosen: Option<Slot>,
    limit: usize,
    pinned: Option<Slot>,
) -> Table {
    let recorded_values: Vec<_> = rows.iter().map(|row| row.recorded_values(kind)).collect();
    let mut slots: BTreeSet<Slot> = recorded_values.iter().flat_map(BTreeMap::keys).copied().collect();
    for row in rows {
        slots.extend(row.memory.votes.iter().map(|(slot, _)| slot).chain(row.history.learned.keys()));
    }

    let membership = voters.configuration().zip(first_unchosen);

    // A log also shows the slots that no node has used.
    if kind.keeps_log() {
        slots = log_slots(slots.last().copied(), rows, membership.and_then(|(config, _)| config.switch()));
    } else if !kind.has_slots() {
        slots.insert(Slot(0));
    }

    let omitted_count = slots.len().saturating_sub(limit.min(MAX_COLUMNS));

    let column = |slot: Slot| Column {
        slot: kind.has_slots().then(|| voters.name(slot)),
        voters: membership.map(|_| node_names(voters.of_slot(slot).members())),
        // A membership change takes effect `window` slots after its own slot.
        may_change: membership
            .is_some_and(|(config, unchosen)| unchosen.0.saturating_add(config.members.window) <= slot.0),
        is_pinned: pinned == Some(slot),
        cells: rows
            .iter()
            .zip(&recorded_values)
            .map(|(row, values)| row.cell(kind, slot, values.get(&slot).copied()))
            .collect(),
    };

    let visible_slots =
        slots.into_iter().enumerate().filter(|(index, slot)| *index >= omitted_count || pinned == Some(*slot));
    Table { earlier: omitted_count, columns: visible_slots.map(|(_, slot)| column(slot)).collect() }
}

/// Returns every slot up to and including the first unused one, and at least [`MIN_COLUMNS`] slots. The range also
/// extends towards `switch_slot`, where new voters take over, even before any node has used that slot.
fn log_slots(last_used: Option<Slot>, rows: &[Row<'_>], switch_slot: Option<Slot>) -> BTreeSet<Slot> {
    let forgotten_ends = rows.iter().map(|row| row.memory.from);
    let Slot(first_unused) = forgotten_ends.chain(last_used.map(Slot::next)).max().unwrap_or(Slot(0));

    let last_for_switch = switch_slot.map_or(0, |Slot(slot)| slot.min(first_unused + MIN_COLUMNS));
    let last_shown = first_unused.max(last_for_switch).max(MIN_COLUMNS - 1);
    (0..=last_shown).map(Slot).collect()
}

impl Row<'_> {
    /// Returns the values in the node's `Learned` records. These include values beyond a gap in its log, and remain
    /// available while the node is down.
    fn recorded_values(&self, kind: &Kind) -> BTreeMap<Slot, &str> {
        let records = self.history.disk.iter().filter(|_| kind.keeps_log());
        records.filter_map(|record| parse_record(&record.text, "Learned s")).collect()
    }

    /// Builds this node's cell for `slot`. `recorded_value` is the value in its `Learned` record, if it has one.
    fn cell(&self, kind: &Kind, slot: Slot, recorded_value: Option<&str>) -> Cell {
        let vote = self.memory.vote_in(slot).map(|vote| {
            let value = vote.value.clone();
            if kind.is_raft()
                && let Some(RaftEntry { term, record }) = raft_entries(&self.history.disk, slot, &vote.value).next()
            {
                return Voted { value, ballot: format!("t{term}"), is_synced: record.synced };
            }

            let is_synced = self.durable_memory.as_ref().is_none_or(|durable| durable.vote_in(slot) == Some(vote));
            Voted { value, ballot: kind.format_ballot(vote.ballot), is_synced }
        });

        let delivered = self.history.learned.get(&slot);
        // A node keeps no votes below `memory.from`, because it knows that those slots are chosen.
        let is_forgotten = kind.keeps_log() && slot < self.memory.from;
        let is_installed = self.history.snapshot_end.is_some_and(|end_slot| slot < end_slot);

        let before_crash = self.history.learned_before_crash.get(&slot).filter(|_| is_forgotten);
        let learned = delivered.or(before_crash).map(String::as_str).or(recorded_value).filter(|_| !is_installed);

        Cell {
            vote,
            is_delivered: delivered.is_some(),
            is_in_snapshot: is_installed || (is_forgotten && learned.is_none()),
            learned: learned.map(str::to_owned),
        }
    }
}

/// Even an empty log has this many columns, so that it looks like a log.
const MIN_COLUMNS: u64 = 4;
/// With more columns than this, every click in a long run would be slow.
const MAX_COLUMNS: usize = 100;
