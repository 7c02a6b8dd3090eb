//! What a backup keeps of the records of a node: the state and the commands, but no ballots, terms or members.
//!
//! Both stay encoded, so `paxos backup` needs no type of the application.

use std::collections::BTreeMap;

use paxos_kv::Batch;
use paxos_messages::{
    Bytes, Slot,
    multi::{self, Entry, Incoming, PART, SnapshotPart},
};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_raft::{self as raft, Term};
use serde::{Serialize, de::DeserializeOwned};

pub(super) type MultiRecord = multi::Record<Batch>;
pub(super) type RaftRecord = raft::Record<Batch>;

/// A snapshot, and the entries of the next slots.
#[derive(Default)]
pub(super) struct Content {
    /// The first slot that is not in the snapshot. With slot 0, there is no snapshot.
    pub(super) upto: u64,
    pub(super) snapshot: Bytes,
    pub(super) entries: Vec<Entry<Batch>>,
    /// The types of an own state machine, so that a restored node refuses a program that would misread them.
    pub(super) program: Option<paxos_kv::Program>,
}

impl Content {
    /// The slot after the last entry.
    pub(super) const fn end(&self) -> u64 {
        self.upto + self.entries.len() as u64
    }

    fn parts(&self) -> impl Iterator<Item = SnapshotPart> {
        SnapshotPart::cut(Slot(self.upto), &self.snapshot, 0, PART).filter(|_| 0 < self.upto)
    }

    /// The entries for a new cluster. It has its own members, so changes of the old ones must have no effect.
    fn slots(&self) -> impl Iterator<Item = (Slot, Entry<Batch>)> {
        Slot(self.upto).and_later().zip(self.entries.iter().map(|entry| match entry {
            Entry::Command(batch) if batch.change().is_some() => Entry::Noop,
            entry => entry.clone(),
        }))
    }
}

/// What one node knows about the log.
#[derive(Default)]
pub(super) struct Knowledge {
    pub(super) content: Content,
    /// The node knows that all slots below this one are chosen.
    pub(super) chosen: u64,
    /// Votes after a slot for which the node has no value. Their commands can depend on the missing ones, so they are
    /// not in `content`.
    pub(super) after_gap: BTreeMap<Slot, Entry<Batch>>,
    /// Whether the node knows that it lacks data: it recovers, receives a snapshot, or has an old copy.
    pub(super) is_behind: bool,
    incoming: Incoming,
}

impl Knowledge {
    /// Reads the records of a checkpoint.
    pub(super) fn of<R: Record>(checkpoint: Vec<R>) -> Self {
        let mut known = Self::default();
        checkpoint.into_iter().for_each(|record| record.add_to(&mut known));
        known.is_behind |= known.incoming.partial().is_some();
        known
    }

    fn add_part(&mut self, part: &SnapshotPart) {
        if self.incoming.take(part)
            && let Some((Slot(upto), snapshot)) = self.incoming.complete()
        {
            (self.content, self.chosen) = (Content { upto, snapshot, ..Content::default() }, upto);
        }
    }

    /// Also adds a value that is not known to be chosen: the leader acknowledges a write before its followers know
    /// this.
    fn add_entry(&mut self, slot: Slot, entry: Entry<Batch>) {
        if self.content.end() <= slot.0 {
            self.after_gap.insert(slot, entry);
        }
        while let Some(next) = self.after_gap.remove(&Slot(self.content.end())) {
            self.content.entries.push(next);
        }
    }
}

/// A record of a protocol that has backups.
pub(super) trait Record: Serialize + DeserializeOwned {
    /// The checkpoint of `node` after a restart with this log. The members do not matter for it.
    fn checkpoint(node: NodeId, log: Vec<Self>) -> Vec<Self>;

    /// Notes what this record of a checkpoint shows.
    fn add_to(self, known: &mut Knowledge);

    /// The log with which each node of a new cluster begins.
    fn restored(content: &Content) -> Vec<Self>;
}

impl Record for MultiRecord {
    fn checkpoint(node: NodeId, log: Vec<Self>) -> Vec<Self> {
        let mut replica = paxos_multi::Replica::new(node, alone(node), Options::default());
        for record in log {
            replica.replay(if let Self::SnapshotAndMembers(part, _) = record { Self::Snapshot(part) } else { record });
        }
        replica.checkpoint()
    }

    fn add_to(self, known: &mut Knowledge) {
        match self {
            Self::Snapshot(part) | Self::SnapshotAndMembers(part, _) => known.add_part(&part),
            Self::Learned(slot, entry) => {
                known.add_entry(slot, entry);
                known.chosen = slot.next().0;
            }
            Self::Accepted(slot, vote) => known.add_entry(slot, vote.value),
            Self::Forgotten(_) => known.is_behind = true,
            Self::Round(_) | Self::Promised(_) | Self::Recalled(..) => {}
            Self::AcceptedAll(_) | Self::Chosen(..) | Self::Settled(_) => {} // never in a checkpoint
        }
    }

    fn restored(content: &Content) -> Vec<Self> {
        let entries = content.slots().map(|(slot, entry)| Self::Learned(slot, entry));
        content.parts().map(Self::Snapshot).chain(entries).collect()
    }
}

impl Record for RaftRecord {
    fn checkpoint(node: NodeId, log: Vec<Self>) -> Vec<Self> {
        let mut replica = raft::Replica::new(node, alone(node), Options::default());
        for record in log {
            replica.replay(match record {
                Self::SnapshotAndMembers(term, part, _) => Self::Snapshot(term, part),
                record => record,
            });
        }
        replica.checkpoint()
    }

    fn add_to(self, known: &mut Knowledge) {
        match self {
            Self::Snapshot(_, part) | Self::SnapshotAndMembers(_, part, _) => known.add_part(&part),
            Self::Appended(slot, _, entry) => known.add_entry(slot, entry),
            Self::Term(_) | Self::Voted(..) => {}
            Self::AppendedAll(..) => {} // never in a checkpoint
        }
    }

    /// All nodes have these entries, so the first leader commits them.
    fn restored(content: &Content) -> Vec<Self> {
        let term = Term(1);
        let entries = content.slots().map(|(slot, entry)| Self::Appended(slot, term, entry));
        let parts = content.parts().map(|part| Self::Snapshot(term, part));
        [Self::Term(term)].into_iter().chain(parts).chain(entries).collect()
    }
}

fn alone(node: NodeId) -> Quorums {
    Quorums::majority(NodeSet::only(node)).expect("one node is a majority of itself")
}
