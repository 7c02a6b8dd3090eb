//! The storage backend that we give to `omnipaxos`. It turns the library's writes into log records, and serves all
//! reads from memory.

use std::borrow::Cow;

use omnipaxos::{
    ballot_leader_election::Ballot,
    storage::{NoSnapshot, StopSign, Storage, StorageOp, StorageResult},
};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

use super::OmniEntry;

/// A write by the library, in the form in which it is logged.
#[derive(Serialize, Deserialize)]
pub(super) enum Record<'a> {
    Entry(Cow<'a, OmniEntry>),
    Entries(Cow<'a, [OmniEntry]>),
    /// Replaces the log from this index on with the given entries.
    EntriesFrom(usize, Cow<'a, [OmniEntry]>),
    Promise(Ballot),
    AcceptedRound(Ballot),
    /// The new decided index.
    Decided(usize),
}

/// In-memory storage that also passes each write to the `write` callback as a [`Record`]. Compaction, snapshots and
/// reconfiguration aren't logged, because the benchmarks don't use them.
pub(super) struct LoggingStorage<W> {
    pub(super) memory: MemoryStorage<OmniEntry>,
    pub(super) write: W,
}

impl<W: Fn(&Record<'_>)> Storage<OmniEntry> for LoggingStorage<W> {
    fn write_atomically(&mut self, operations: Vec<StorageOp<OmniEntry>>) -> StorageResult<()> {
        // A single sync covers all the operations, and it happens before any message that depends on them is sent.
        operations.into_iter().try_for_each(|operation| match operation {
            StorageOp::AppendEntry(entry) => self.append_entry(entry),
            StorageOp::AppendEntries(entries) => self.append_entries(entries),
            StorageOp::AppendOnPrefix(from, entries) => self.append_on_prefix(from, entries),
            StorageOp::SetPromise(ballot) => self.set_promise(ballot),
            StorageOp::SetDecidedIndex(index) => self.set_decided_idx(index),
            StorageOp::SetAcceptedRound(ballot) => self.set_accepted_round(ballot),
            StorageOp::SetCompactedIdx(index) => self.set_compacted_idx(index),
            StorageOp::Trim(index) => self.trim(index),
            StorageOp::SetStopsign(stop_sign) => self.set_stopsign(stop_sign),
            StorageOp::SetSnapshot(snapshot) => self.set_snapshot(snapshot),
        })
    }

    fn append_entry(&mut self, entry: OmniEntry) -> StorageResult<()> {
        (self.write)(&Record::Entry(Cow::Borrowed(&entry)));
        self.memory.append_entry(entry)
    }

    fn append_entries(&mut self, entries: Vec<OmniEntry>) -> StorageResult<()> {
        // The library flushes its batch on every tick, even if the batch is empty.
        if entries.is_empty() {
            return Ok(());
        }
        (self.write)(&Record::Entries(Cow::Borrowed(&entries)));
        self.memory.append_entries(entries)
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<OmniEntry>) -> StorageResult<()> {
        (self.write)(&Record::EntriesFrom(from, Cow::Borrowed(&entries)));
        self.memory.append_on_prefix(from, entries)
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        (self.write)(&Record::Promise(ballot));
        self.memory.set_promise(ballot)
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        (self.write)(&Record::Decided(index));
        self.memory.set_decided_idx(index)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        (self.write)(&Record::AcceptedRound(ballot));
        self.memory.set_accepted_round(ballot)
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        self.memory.get_decided_idx()
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        self.memory.get_accepted_round()
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<OmniEntry>> {
        self.memory.get_entries(from, to)
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        self.memory.get_log_len()
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<OmniEntry>> {
        self.memory.get_suffix(from)
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        self.memory.get_promise()
    }

    fn set_stopsign(&mut self, stop_sign: Option<StopSign>) -> StorageResult<()> {
        self.memory.set_stopsign(stop_sign)
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        self.memory.get_stopsign()
    }

    fn trim(&mut self, index: usize) -> StorageResult<()> {
        self.memory.trim(index)
    }

    fn set_compacted_idx(&mut self, index: usize) -> StorageResult<()> {
        self.memory.set_compacted_idx(index)
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        self.memory.get_compacted_idx()
    }

    fn set_snapshot(&mut self, snapshot: Option<NoSnapshot>) -> StorageResult<()> {
        self.memory.set_snapshot(snapshot)
    }

    fn get_snapshot(&self) -> StorageResult<Option<NoSnapshot>> {
        self.memory.get_snapshot()
    }
}
