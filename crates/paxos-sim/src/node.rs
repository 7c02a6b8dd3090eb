//! A simulated node: its process (the protocol's state machine), its disk, and the records and messages that are
//! waiting for a disk sync.

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use paxos_messages::{Fact, Observed};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};

use crate::{fingerprint::CachedFingerprint, invariants::DeliveredPrefix};

/// The state of one node between two events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node<P: Observed> {
    pub(crate) id: NodeId,
    pub(crate) is_up: bool,
    /// The running process. While the node is down, this holds the state that a restart would restore.
    pub(crate) process: P,
    /// The disk, represented as the process that replaying its records would produce. Two disks are therefore equal if
    /// they restore the same state, even if their records differ.
    pub(crate) disk: P,
    /// Records that have been written but not yet synced. A crash loses some or all of them.
    pub(crate) unsynced: Vec<P::Record>,
    /// Messages that are held back until those records are durable.
    pub(crate) held_messages: Vec<HeldMessageOf<P>>,
    /// What the sync in progress covers, if there is one. See [`Choice::BeginSync`](crate::Choice::BeginSync).
    pub(crate) sync_in_progress: Option<SyncCoverage>,
    /// The pending timers, sorted.
    pub(crate) timers: Vec<P::Timer>,
    /// The nodes that can't reach this one, because their links to it are cut.
    pub(crate) unreachable_from: NodeSet,
    /// Requests that will be handled together with the next event. See [`Choice::Hold`](crate::Choice::Hold).
    pub(crate) held_requests: Vec<P::Request>,
    /// The latest backup of `disk`. See [`Choice::Copy`](crate::Choice::Copy).
    pub(crate) disk_copy: Option<Arc<P>>,
    /// The process as it was created, before replaying any records.
    pub(crate) blank_process: Arc<P>,
    /// How much of the log has been delivered to the application.
    pub(crate) delivered: DeliveredPrefix,
    /// The cached hash of all the fields above except `blank_process` and `delivered`.
    pub(crate) fingerprint: CachedFingerprint,
}

/// How many of a node's oldest unsynced records and held messages a sync covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SyncCoverage {
    pub(crate) record_count: usize,
    pub(crate) message_count: usize,
}

/// A message that is waiting for a sync, and the [`Fact`] that sending it will establish, such as a promise or a vote.
/// The fact is computed as soon as the process creates the message, because the process's state may change before the
/// message is sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct HeldMessage<M, V> {
    pub(crate) outgoing: Outgoing<M>,
    pub(crate) fact: Option<Fact<V>>,
}

/// The [`HeldMessage`] type for the process `P`.
pub(crate) type HeldMessageOf<P> = HeldMessage<<P as Process>::Message, <P as Observed>::Decree>;

impl<P: Observed + Hash> Hash for Node<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            id,
            is_up,
            process,
            disk,
            unsynced,
            held_messages,
            sync_in_progress,
            timers,
            unreachable_from,
            held_requests,
            disk_copy,
            blank_process: _,
            delivered: _,
            fingerprint: _,
        } = self;

        (id, is_up, unreachable_from, process, disk, unsynced, held_messages, timers).hash(state);

        // The model checker never sets the remaining fields. Hashing them only when they are set keeps its fingerprints
        // independent of them.
        if !held_requests.is_empty() || disk_copy.is_some() {
            (held_requests, disk_copy).hash(state);
        }
        if let Some(coverage) = sync_in_progress {
            coverage.hash(state);
        }
    }
}

impl<P: Observed + Clone> Node<P> {
    /// Creates a running node with an empty disk. `process` must be newly created.
    pub(crate) fn new(id: NodeId, process: P) -> Self {
        let disk = process.clone();
        let blank_process = Arc::new(process.clone());
        Self {
            id,
            is_up: true,
            unreachable_from: NodeSet::EMPTY,
            process,
            disk,
            unsynced: Vec::new(),
            held_messages: Vec::new(),
            sync_in_progress: None,
            timers: Vec::new(),
            held_requests: Vec::new(),
            disk_copy: None,
            blank_process,
            delivered: DeliveredPrefix::EMPTY,
            fingerprint: CachedFingerprint::default(),
        }
    }

    /// Completes the sync in progress, or syncs everything if there is none. Returns the messages that may now be sent.
    pub(crate) fn sync(&mut self) -> Vec<HeldMessageOf<P>> {
        let everything = SyncCoverage { record_count: self.unsynced.len(), message_count: self.held_messages.len() };
        let SyncCoverage { record_count, message_count } = self.sync_in_progress.take().unwrap_or(everything);
        for record in self.unsynced.drain(..record_count) {
            self.disk.replay(record);
        }

        let still_held = self.held_messages.split_off(message_count);
        std::mem::replace(&mut self.held_messages, still_held)
    }

    /// Holds `messages` back until all the records written so far are durable.
    pub(crate) fn hold(&mut self, messages: Vec<HeldMessageOf<P>>) {
        self.held_messages.extend(messages);

        // If nothing has been written since the current sync started, that sync covers the new messages too.
        if let Some(coverage) = &mut self.sync_in_progress
            && coverage.record_count == self.unsynced.len()
        {
            coverage.message_count = self.held_messages.len();
        }
    }

    /// Stops the node and discards its in-memory state, unsynced records, held messages and timers.
    pub(crate) fn crash(&mut self) {
        self.is_up = false;
        self.process = self.disk.clone();
        self.unsynced.clear();
        self.held_messages.clear();
        self.timers.clear();
        self.delivered = DeliveredPrefix::EMPTY;
    }

    /// Like [`crash`](Self::crash), but the first `kept_records` unsynced records reach the disk. Also discards held
    /// requests and any sync in progress.
    pub(crate) fn crash_keeping(&mut self, kept_records: usize) {
        for record in self.unsynced.drain(..kept_records) {
            self.disk.replay(record);
        }

        self.held_requests.clear();
        self.sync_in_progress = None;
        self.crash();
    }

    pub(crate) fn set_timer(&mut self, timer: P::Timer) {
        if let Err(position) = self.timers.binary_search(&timer) {
            self.timers.insert(position, timer);
        }
    }

    pub(crate) fn cancel_timer(&mut self, timer: P::Timer) {
        self.timers.retain(|pending| *pending != timer);
    }

    /// Returns the pending timers that the model checker or a random run may fire.
    pub(crate) fn explorable_timers(&self) -> impl Iterator<Item = P::Timer> {
        self.timers.iter().copied().filter(|timer| P::may_fire_in_search(*timer))
    }
}
