//! Shares what a node and its peers have stored between the process and the connections. The rules that find an old
//! copy of the data are in `paxos_host::peers`.

use std::{
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use paxos_host::peers;
use paxos_process::{MissingPast, NodeId, NodeSet, Past};
use tokio::sync::SetOnce;

use crate::store::{KnownNodes, OldCopy};

/// The past of a node, and what it knows about the pasts of its peers. Clones share them.
#[derive(Clone)]
pub(crate) struct Pasts(Arc<Shared>);

struct Shared {
    known: Option<KnownNodes>,
    state: Mutex<peers::Pasts>,
    replayed: SetOnce<()>,
    old_copy: SetOnce<()>,
}

impl Pasts {
    /// With `known`, the data directory is marked when it turns out to be an old copy.
    pub(crate) fn new(node: NodeId, known: Option<KnownNodes>) -> Self {
        let state = Mutex::new(peers::Pasts::new(node, RandomState::new().hash_one(node)));
        Self(Arc::new(Shared { known, state, replayed: SetOnce::new(), old_copy: SetOnce::new() }))
    }

    /// Call this when the process has replayed its records, and before its first step. `past` is its `Process::past`.
    pub(crate) fn replayed(&self, past: &dyn Fn(NodeId) -> Past, peers: NodeSet) {
        self.lock().replayed(past, peers);
        let _ = self.0.replayed.set(()); // a node starts once
    }

    /// Waits until [`replayed`](Self::replayed) was called. No handshake may begin earlier.
    pub(crate) async fn until_replayed(&self) {
        self.0.replayed.wait().await;
    }

    /// Call this before messages leave that prove `past`.
    pub(crate) fn proves(&self, past: Past) {
        self.lock().proves(past);
    }

    /// Messages or a heartbeat of `peer` have proved `past`.
    pub(crate) fn heard(&self, peer: NodeId, past: Past) {
        self.lock().heard(peer, past);
    }

    /// The process itself has found something missing.
    pub(crate) fn found(&self, missing: MissingPast) {
        let why = self.lock().found(missing).to_owned();
        self.0.known.iter().for_each(|known| known.lock().mark_old_copy(&why));
        self.wake_if_old_copy();
    }

    /// The explanation, if this node has an old copy of its data.
    pub(crate) fn old_copy(&self) -> Option<OldCopy> {
        self.lock().old_copy().map(OldCopy::new)
    }

    /// Waits until [`old_copy`](Self::old_copy) has an explanation.
    pub(crate) async fn until_old_copy(&self) {
        self.0.old_copy.wait().await;
    }

    /// Call this after a handshake, which may have found an old copy.
    pub(super) fn wake_if_old_copy(&self) {
        if self.lock().old_copy().is_some() {
            let _ = self.0.old_copy.set(()); // once is enough
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, peers::Pasts> {
        self.0.state.lock().expect("the lock is never poisoned")
    }
}

/// While the past of a node grows, it sends a heartbeat with it this often.
pub(crate) const PAST_HEARTBEAT: Duration = Duration::from_millis(50);
