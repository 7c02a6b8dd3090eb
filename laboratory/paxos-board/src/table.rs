//! The table of slots: a row for each node, and a column for each slot.
//!
//! This code gets the values as text, so that the page contains it once, and not once for each protocol.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{Memory, Slot};
use paxos_sim::SlotVoters;

use crate::{Cell, Column, Kind, Record, Table, Voted, seen::Known, words::names};

/// What one node has.
pub(crate) struct Row<'a> {
    pub(crate) known: &'a Known,
    pub(crate) memory: Memory<String>,
    /// What a crash would leave of `memory`. `None` if all records are on the disk.
    pub(crate) stable: Option<Memory<String>>,
}

/// With `open`, the columns name their voters. It is the first slot in which no value is chosen. The table has at
/// most the last `most` slots, and the slot `pinned`.
pub(crate) fn table(
    kind: &Kind,
    rows: &[Row<'_>],
    voters: &SlotVoters,
    open: Option<Slot>,
    most: usize,
    pinned: Option<Slot>,
) -> Table {
    let recorded: Vec<_> = rows.iter().map(|row| row.recorded(kind)).collect();
    let mut slots: BTreeSet<Slot> = recorded.iter().flat_map(BTreeMap::keys).copied().collect();
    for row in rows {
        slots.extend(row.memory.votes.iter().map(|(slot, _)| slot).chain(row.known.learned.keys()));
    }
    let changes = voters.configuration().zip(open);
    if kind.keeps_log() {
        let ends = slots.last().map(|last| last.next()).into_iter().chain(rows.iter().map(|row| row.memory.from));
        let free = ends.max().unwrap_or(Slot(0)).0;
        // The first slot of new voters is in view before a node uses it.
        let switch = changes.and_then(|(now, _)| now.switch()).map_or(0, |switch| switch.0.min(free + FEWEST));
        slots = (0..=free.max(switch).max(FEWEST - 1)).map(Slot).collect();
    } else if !kind.is_log() {
        slots.insert(Slot(0));
    }
    let earlier = slots.len().saturating_sub(most.min(MOST));
    let column = |slot: Slot| Column {
        slot: kind.is_log().then(|| voters.name(slot)),
        voters: changes.map(|_| names(voters.of_slot(slot).members())),
        may_change: changes.is_some_and(|(now, open)| open.0.saturating_add(now.members.window) <= slot.0),
        is_pinned: pinned == Some(slot),
        cells: rows
            .iter()
            .zip(&recorded)
            .map(|(row, values)| row.cell(kind, slot, values.get(&slot).copied()))
            .collect(),
    };
    let shown = slots.into_iter().enumerate().filter(|(place, slot)| earlier <= *place || pinned == Some(*slot));
    Table { earlier, columns: shown.map(|(_, slot)| column(slot)).collect() }
}

impl Row<'_> {
    /// The values in `Learned` records. A node also has them behind a hole, and while it is down.
    fn recorded(&self, kind: &Kind) -> BTreeMap<Slot, &str> {
        let records = self.known.disk.iter().filter(|_| kind.keeps_log());
        records.filter_map(|record| after_slot(&record.text, "Learned s")).collect()
    }

    fn cell(&self, kind: &Kind, slot: Slot, recorded: Option<&str>) -> Cell {
        let vote = self.memory.vote_in(slot).map(|vote| {
            let is_synced = self.stable.as_ref().is_none_or(|stable| stable.vote_in(slot) == Some(vote));
            let usual = Voted { value: vote.value.clone(), ballot: kind.ballot(vote.ballot), is_synced };
            if kind.name == "raft" { entry(&self.known.disk, slot, &vote.value).unwrap_or(usual) } else { usual }
        });
        let delivered = self.known.learned.get(&slot);
        let is_closed = kind.keeps_log() && slot < self.memory.from;
        let is_installed = self.known.installed.is_some_and(|upto| slot < upto);
        let before_crash = self.known.before_crash.get(&slot).filter(|_| is_closed);
        let learned = delivered.or(before_crash).map(String::as_str).or(recorded).filter(|_| !is_installed);
        Cell {
            vote,
            is_delivered: delivered.is_some(),
            is_in_snapshot: is_installed || (is_closed && learned.is_none()),
            learned: learned.map(str::to_owned),
        }
    }
}

/// An entry of Raft with its own term. For the checkers, all entries of a log have the term of the last one.
fn entry(disk: &[Record], slot: Slot, value: &str) -> Option<Voted> {
    disk.iter().rev().find_map(|record| {
        let (first, entries) = after_slot(&record.text, "Appended s")?;
        let place = usize::try_from(slot.0.checked_sub(first.0)?).ok()?;
        let term = entries.strip_prefix(value).unwrap_or(entries).split(" of t").nth(place + 1)?.split(' ').next()?;
        Some(Voted { value: value.to_owned(), ballot: format!("t{term}"), is_synced: record.synced })
    })
}

/// The slot whose number follows `start`, and the rest of the record.
fn after_slot<'a>(record: &'a str, start: &str) -> Option<(Slot, &'a str)> {
    let (number, rest) = record.strip_prefix(start)?.split_once(' ')?;
    Some((Slot(number.parse().ok()?), rest))
}

/// An empty log has this many columns, so that it looks like a log.
const FEWEST: u64 = 4;
/// The maximum number of columns. With more, each click in a long run would be slow.
const MOST: usize = 100;
