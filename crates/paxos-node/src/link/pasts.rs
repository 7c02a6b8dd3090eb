//! Detects that a node was started with an old copy of its data.
//!
//! A node's *past* ([`Past`]) summarises what it has stored, such as its latest vote. Its messages reveal that past to
//! its peers, so a peer can tell if the node comes back with less. This module shares the pasts of a node and its peers
//! between the process and the connections. The rules that compare them are in `paxos_host::peers`.

use std::{
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use paxos_host::peers;
use paxos_process::{MissingPast, NodeId, NodeSet, Past};
use tokio::sync::SetOnce;

use crate::store::{KnownNodes, OldCopy};

/// A node's own past and what it knows about its peers' pasts. Clones share the same state.
#[derive(Clone)]
pub(crate) struct SharedPasts(Arc<Inner>);

struct Inner {
    /// The data directory's identity files, in which an old copy is marked.
    known_nodes: Option<KnownNodes>,
    tracker: Mutex<peers::PastTracker>,
    /// Set once the process has replayed its records.
    replay_finished: SetOnce<()>,
    /// Set once this node's data has turned out to be an old copy.
    old_copy_detected: SetOnce<()>,
}

impl SharedPasts {
    /// Creates the state for `node`. If `known_nodes` is given, the data directory is marked when it turns out to be an
    /// old copy.
    pub(crate) fn new(node: NodeId, known_nodes: Option<KnownNodes>) -> Self {
        let run_id = RandomState::new().hash_one(node); // a random number for this run of the node
        let tracker = Mutex::new(peers::PastTracker::new(node, run_id));
        Self(Arc::new(Inner {
            known_nodes,
            tracker,
            replay_finished: SetOnce::new(),
            old_copy_detected: SetOnce::new(),
        }))
    }

    /// Records the pasts at startup. Call this after the process has replayed its records and before its first step,
    /// passing its `Process::past` as `summary_of`.
    pub(crate) fn finish_replay(&self, summary_of: &dyn Fn(NodeId) -> Past, peers: NodeSet) {
        self.lock().on_replayed(summary_of, peers);
        let _ = self.0.replay_finished.set(()); // a node starts only once
    }

    /// Waits until [`finish_replay`](Self::finish_replay) has been called. No handshake may start before then.
    pub(crate) async fn wait_until_replayed(&self) {
        self.0.replay_finished.wait().await;
    }

    /// Records that this node has stored `past`. Call this before sending the messages that reveal it to the peers.
    pub(crate) fn record_own_past(&self, past: Past) {
        self.lock().on_send(past);
    }

    /// Records that messages or a heartbeat from `peer` have proved that the peer has stored `past`.
    pub(crate) fn record_peer_past(&self, peer: NodeId, past: Past) {
        self.lock().on_receive(peer, past);
    }

    /// Reports that the process itself has found some of its data missing, and marks the data as an old copy.
    pub(crate) fn report_missing(&self, missing: MissingPast) {
        let reason = self.lock().on_missing_past(missing).to_owned();
        if let Some(known_nodes) = &self.0.known_nodes {
            known_nodes.lock().mark_old_copy(&reason);
        }
        self.wake_if_old_copy();
    }

    /// Returns an explanation if this node has an old copy of its data.
    pub(crate) fn old_copy(&self) -> Option<OldCopy> {
        self.lock().old_copy_reason().map(OldCopy::new)
    }

    /// Waits until this node's data turns out to be an [old copy](Self::old_copy).
    pub(crate) async fn wait_for_old_copy(&self) {
        self.0.old_copy_detected.wait().await;
    }

    /// Wakes the waiting tasks if an old copy has been detected. Call this after every handshake, since a handshake can
    /// detect one.
    pub(super) fn wake_if_old_copy(&self) {
        if self.lock().old_copy_reason().is_some() {
            let _ = self.0.old_copy_detected.set(()); // it may already be set
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, peers::PastTracker> {
        self.0.tracker.lock().expect("the lock is never poisoned")
    }
}

/// How often a node reports its past in a heartbeat while that past is growing.
pub(crate) const PAST_REPORT_INTERVAL: Duration = Duration::from_millis(50);
