//! One node of the world: a process, its disk, and the records and messages that wait for a sync.

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use paxos_messages::{Fact, Observed};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};

use crate::{fingerprint::CachedFingerprint, invariants::Delivered};

/// A node between two events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node<P: Observed> {
    pub(crate) id: NodeId,
    pub(crate) up: bool,
    /// The process. While the node is down, this is the state that a restart would restore.
    pub(crate) process: P,
    /// The process that the records on the disk restore. So two disks are equal if they restore the same state, even if
    /// their records differ.
    pub(crate) disk: P,
    /// Records that are written, but not synced. A crash destroys all or some of them.
    pub(crate) unsynced: Vec<P::Record>,
    /// Messages that wait for these records.
    pub(crate) held: Vec<HeldOf<P>>,
    /// During a sync: how many of these records and messages it covers. See
    /// [`Step::BeginSync`](crate::Step::BeginSync).
    pub(crate) syncing: Option<(usize, usize)>,
    /// The timers that are set, sorted.
    pub(crate) timers: Vec<P::Timer>,
    /// The nodes from which the link to this one is cut.
    pub(crate) cut_from: NodeSet,
    /// The requests that wait for the next event: see [`Step::Hold`](crate::Step::Hold).
    pub(crate) requests: Vec<P::Request>,
    /// The last copy of `disk`.
    pub(crate) copy: Option<Arc<P>>,
    /// The process without any record.
    pub(crate) blank: Arc<P>,
    /// How far the log was delivered to the application.
    pub(crate) delivered: Delivered,
    /// The fingerprint of all fields above except `blank` and `delivered`.
    pub(crate) fingerprint: CachedFingerprint,
}

/// A message that waits for the disk, with the fact that becomes true when it is sent. The fact is stored when the
/// process creates the message, because the process can change before the message leaves.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Held<M, V> {
    pub(crate) outgoing: Outgoing<M>,
    pub(crate) fact: Option<Fact<V>>,
}

/// A waiting message of a process.
pub(crate) type HeldOf<P> = Held<<P as Process>::Message, <P as Observed>::Decree>;

impl<P: Observed + Hash> Hash for Node<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.id, self.up, self.cut_from, &self.process, &self.disk, &self.unsynced, &self.held, &self.timers)
            .hash(state);
        // A search has none of these, so its fingerprints do not depend on them.
        if !self.requests.is_empty() || self.copy.is_some() {
            (&self.requests, &self.copy).hash(state);
        }
        self.syncing.iter().for_each(|covered| covered.hash(state));
    }
}

impl<P: Observed + Clone> Node<P> {
    pub(crate) fn new(id: NodeId, process: P) -> Self {
        let (disk, blank) = (process.clone(), Arc::new(process.clone()));
        let (unsynced, held, timers) = (Vec::new(), Vec::new(), Vec::new());
        let (delivered, fingerprint) = (Delivered::NOTHING, CachedFingerprint::default());
        let (cut_from, requests, copy) = (NodeSet::EMPTY, Vec::new(), None);
        Self {
            id,
            up: true,
            cut_from,
            process,
            disk,
            unsynced,
            held,
            syncing: None,
            timers,
            requests,
            copy,
            blank,
            delivered,
            fingerprint,
        }
    }

    /// Syncs the disk. Returns the messages that may leave now.
    pub(crate) fn sync(&mut self) -> Vec<HeldOf<P>> {
        let (records, messages) = self.syncing.take().unwrap_or((self.unsynced.len(), self.held.len()));
        for record in self.unsynced.drain(..records) {
            self.disk.replay(record);
        }
        let later = self.held.split_off(messages);
        std::mem::replace(&mut self.held, later)
    }

    /// Lets messages wait for all records so far.
    pub(crate) fn hold(&mut self, messages: Vec<HeldOf<P>>) {
        self.held.extend(messages);
        if let Some((_, covered)) = self.syncing.as_mut().filter(|(records, _)| *records == self.unsynced.len()) {
            *covered = self.held.len();
        }
    }

    /// A crash destroys everything that is not on the disk.
    pub(crate) fn crash(&mut self) {
        self.up = false;
        self.process = self.disk.clone();
        self.unsynced.clear();
        self.held.clear();
        self.timers.clear();
        self.delivered = Delivered::NOTHING;
    }

    /// The same as [`crash`](Self::crash), but the first `kept` of the unsynced records are on disk.
    pub(crate) fn crash_keeping(&mut self, kept: usize) {
        for record in self.unsynced.drain(..kept) {
            self.disk.replay(record);
        }
        self.requests.clear();
        self.syncing = None;
        self.crash();
    }

    pub(crate) fn set(&mut self, timer: P::Timer) {
        if let Err(position) = self.timers.binary_search(&timer) {
            self.timers.insert(position, timer);
        }
    }

    pub(crate) fn unset(&mut self, timer: P::Timer) {
        self.timers.retain(|set| *set != timer);
    }

    /// The timers that are set and that a search lets fire.
    pub(crate) fn searched(&self) -> impl Iterator<Item = P::Timer> {
        self.timers.iter().copied().filter(|timer| P::is_searched(*timer))
    }
}
