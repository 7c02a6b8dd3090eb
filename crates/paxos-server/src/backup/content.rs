//! Converts between a node's records and the content of a backup. A backup keeps the state and the commands, but not
//! the ballots, terms or members.
//!
//! The records are read from a *checkpoint*, the compacted form of a node's log. The state and the commands stay
//! encoded, so only the methods that execute the log need the application's types.

use paxos_catalogue::StoreNode;
use paxos_kv::{Batch, Machine, Program, Service, State, catch_panic};
use paxos_messages::{
    Ballot, Bytes, Slot, Tunable as _, Tuning,
    multi::{self, Entry, MAX_PART_BYTES, SnapshotAssembler, SnapshotPart},
};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_raft::{self as raft, Term};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::error::BackupError;

pub(super) type MultiRecord = multi::Record<Batch>;
pub(super) type RaftRecord = raft::Record<Batch>;

/// A snapshot and the log entries that follow it.
#[derive(Default)]
pub(crate) struct Content {
    /// The first slot that the snapshot doesn't cover, or 0 if there is no snapshot.
    pub(super) snapshot_end: u64,
    /// The encoded state, which is empty if there is no snapshot.
    pub(super) snapshot: Bytes,
    /// One entry for each slot from `snapshot_end` on.
    pub(super) entries: Vec<Entry<Batch>>,
    /// The types of a custom state machine, which let a restored node reject a program that would misread the data.
    pub(super) program: Option<Program>,
}

impl Content {
    /// The first slot after the last entry.
    pub(crate) const fn end(&self) -> u64 {
        self.snapshot_end + self.entries.len() as u64
    }

    /// The first slot that the snapshot doesn't cover.
    pub(crate) const fn start(&self) -> Slot {
        Slot(self.snapshot_end)
    }

    /// Returns each entry with its slot.
    pub(crate) fn slots(&self) -> impl Iterator<Item = (Slot, &Entry<Batch>)> {
        self.start().and_later().zip(&self.entries)
    }

    /// Returns the entries from the slot `start` up to `end`, or `None` unless the log contains them all.
    pub(super) fn entries_between(&self, start: u64, end: u64) -> Option<&[Entry<Batch>]> {
        let index = |slot: u64| usize::try_from(slot.checked_sub(self.snapshot_end)?).ok();
        self.entries.get(index(start)?..index(end)?)
    }

    /// Rebuilds the state machine in memory by loading the snapshot and applying the entries.
    pub(super) fn machine<S: State>(&self) -> Result<Machine<S>, BackupError> {
        let mut machine = self.snapshot_machine()?;
        self.apply_below(self.end(), &mut machine);
        Ok(machine)
    }

    /// Loads the snapshot, without applying the entries.
    pub(super) fn snapshot_machine<S: State>(&self) -> Result<Machine<S>, BackupError> {
        let Self { snapshot_end, snapshot, .. } = self;
        let machine =
            if *snapshot_end == 0 { Some(Machine::with(S::default())) } else { Machine::of_snapshot(snapshot).ok() };
        // The snapshot must end at the slot that the header gives.
        machine.filter(|machine| machine.applied().0 == *snapshot_end).ok_or(BackupError::Damaged)
    }

    /// Applies the entries below the slot `end` that `machine` hasn't applied yet. The log must contain them.
    pub(super) fn apply_below<S: State>(&self, end: u64, machine: &mut Machine<S>) {
        for entry in self.entries_between(machine.applied().0, end).expect("the log contains these entries") {
            machine.apply(machine.applied(), entry, drop);
        }
    }

    /// Executes the entries, and returns content that consists of a single snapshot, which `encode` writes.
    pub(super) fn executed<S: State>(&self, encode: fn(Machine<S>) -> Bytes) -> Result<Self, BackupError> {
        let mut content = Self { snapshot_end: self.end(), program: self.program.clone(), ..Self::default() };
        // A snapshot must cover at least one slot.
        if self.end() > 0 {
            content.snapshot = catch_panic(|| self.machine().map(encode)).map_err(BackupError::State)??;
            check_size(&content.snapshot).map_err(BackupError::State)?;
        }
        Ok(content)
    }

    /// Checks that the custom state machine in `program` wouldn't misread this content.
    pub(super) fn check_types(&self, program: &Program) -> Result<(), BackupError> {
        match self.program.as_ref().and_then(|recorded| program.conflict(recorded)) {
            Some(conflict) => Err(BackupError::State(conflict)),
            None => Ok(()),
        }
    }

    /// Splits the snapshot into parts that each fit in a record. Yields nothing if there is no snapshot.
    fn snapshot_parts(&self) -> impl Iterator<Item = SnapshotPart> {
        SnapshotPart::split(Slot(self.snapshot_end), &self.snapshot, 0, MAX_PART_BYTES)
            .filter(|_| self.snapshot_end > 0)
    }

    /// The entries to restore, each with its slot. The new cluster has its own members, so the old cluster's membership
    /// changes are replaced by no-ops.
    fn entries_to_restore(&self) -> impl Iterator<Item = (Slot, Entry<Batch>)> {
        Slot(self.snapshot_end).and_later().zip(self.entries.iter().map(|entry| match entry {
            Entry::Command(batch) if batch.change().is_some() => Entry::Noop,
            entry => entry.clone(),
        }))
    }
}

/// Checks that a node could be restored from `snapshot`.
pub(super) fn check_size(snapshot: &Bytes) -> Result<(), String> {
    if SnapshotAssembler::fits_size_limit(snapshot) {
        Ok(())
    } else {
        Err("it exceeds the snapshot limit of 1 GiB".into())
    }
}

/// The log as one node sees it.
#[derive(Default)]
pub(super) struct LogView {
    /// The snapshot and the entries that follow it without a gap.
    pub(super) content: Content,
    /// The node knows that all slots below this one are chosen.
    pub(super) chosen_below: u64,
    /// The number of entries that come after a slot for which the node has no value. They are left out of `content`,
    /// because their commands may depend on the missing ones.
    pub(super) left_out: u64,
    /// Whether the node is known to be missing data, because it is recovering, is receiving a snapshot, or was rolled
    /// back to an old copy of its data.
    pub(super) is_behind: bool,
    /// See [`last_ballot_of`](super::last_ballot_of).
    pub(super) last_ballot: Option<Ballot>,
}

/// Describes the snapshot of a node's current state that follows it in a download. Nodes and tools exchange this
/// struct, so its fields must not change.
#[derive(Serialize, Deserialize)]
pub(super) struct StateHeader {
    /// The first slot that the snapshot doesn't cover. If this is 0, the snapshot is empty.
    pub(super) end: u64,
    /// See the fields of [`LogView`] for this value and the next two.
    pub(super) chosen_below: u64,
    pub(super) left_out: u64,
    pub(super) is_behind: bool,
}

/// A log record of a protocol that supports backups.
pub(super) trait BackupRecord: Serialize + DeserializeOwned {
    /// A process that writes these records. Its state machine doesn't matter.
    type Process: StoreNode<Record = Self>;

    /// Replays `log` as `node` would after a restart, and returns a checkpoint of the node. The cluster's members don't
    /// affect the result.
    fn replay(node: NodeId, log: Vec<Self>) -> Vec<Self>;

    /// The log with which each node of a restored cluster starts.
    fn initial_log(content: &Content) -> Vec<Self>;

    /// Whether this record can be part of an [`initial_log`](Self::initial_log).
    fn may_be_restored(&self) -> bool;
}

impl BackupRecord for MultiRecord {
    type Process = Service<paxos_multi::Replica<Batch>>;

    fn replay(node: NodeId, log: Vec<Self>) -> Vec<Self> {
        let mut replica =
            paxos_multi::Replica::new(node, single_node_quorums(node), Options::default()).tuned(Tuning::NONE);
        for record in log {
            // Leave out the members that are stored with a snapshot, because a backup doesn't keep them.
            replica.replay(match record {
                Self::SnapshotAndMembers(part, _) => Self::Snapshot(part),
                record => record,
            });
        }

        replica.checkpoint()
    }

    fn initial_log(content: &Content) -> Vec<Self> {
        let entries = content.entries_to_restore().map(|(slot, entry)| Self::Learned(slot, entry));
        content.snapshot_parts().map(Self::Snapshot).chain(entries).collect()
    }

    fn may_be_restored(&self) -> bool {
        matches!(self, Self::Snapshot(_) | Self::Learned(..))
    }
}

impl BackupRecord for RaftRecord {
    type Process = Service<raft::Replica<Batch>>;

    fn replay(node: NodeId, log: Vec<Self>) -> Vec<Self> {
        let mut replica = raft::Replica::new(node, single_node_quorums(node), Options::default()).tuned(Tuning::NONE);
        for record in log {
            // Leave out the members that are stored with a snapshot, because a backup doesn't keep them.
            replica.replay(match record {
                Self::SnapshotAndMembers(term, part, _) => Self::Snapshot(term, part),
                record => record,
            });
        }

        replica.checkpoint()
    }

    /// Puts the snapshot and all entries in term 1. Every node starts with these entries, so the first leader commits
    /// them.
    fn initial_log(content: &Content) -> Vec<Self> {
        let term = Term(1);
        let entries = content.entries_to_restore().map(|(slot, entry)| Self::Appended(slot, term, entry));
        let parts = content.snapshot_parts().map(|part| Self::Snapshot(term, part));
        [Self::Term(term)].into_iter().chain(parts).chain(entries).collect()
    }

    fn may_be_restored(&self) -> bool {
        matches!(self, Self::Term(Term(1)) | Self::Snapshot(Term(1), _) | Self::Appended(_, Term(1), _))
    }
}

/// Placeholder quorums for a replica that only replays a log.
fn single_node_quorums(node: NodeId) -> Quorums {
    Quorums::majority(NodeSet::only(node)).expect("one node is a majority of itself")
}
