//! Finds Raft's log entries in a node's records, which give the term in which each entry was created.
//!
//! The node's `Memory` and its votes can't supply that term, because for the invariant checkers every entry has the
//! term of the last one.

use paxos_messages::Slot;

use crate::{Record, phrases::parse_record};

/// An entry that a node has written to one slot.
pub(crate) struct RaftEntry<'a> {
    pub(crate) term: u64,
    pub(crate) record: &'a Record,
}

impl RaftEntry<'_> {
    pub(crate) fn has_value(&self, value: &str) -> bool {
        self.record.text.contains(&format!(" {value} of t{}", self.term))
    }
}

/// Returns the entries that were written to `slot`, newest first. `value` is the value that the caller expects there,
/// which is needed in case it contains the separator ` of t` itself.
pub(crate) fn raft_entries<'a>(disk: &'a [Record], slot: Slot, value: &'a str) -> impl Iterator<Item = RaftEntry<'a>> {
    disk.iter().rev().filter_map(move |record| {
        let (first_slot, entries) = parse_record(&record.text, "Appended s")?;
        let offset = usize::try_from(slot.0.checked_sub(first_slot.0)?).ok()?;

        // Each entry is printed as `VALUE of tTERM`, so every piece after the first starts with an entry's term.
        let mut pieces = entries.strip_prefix(value).unwrap_or(entries).split(" of t");
        let term = pieces.nth(offset + 1)?.split(' ').next()?.parse().ok()?;
        Some(RaftEntry { term, record })
    })
}
