//! Finds a node that was started with an old copy of its data: rule 8 of `paxos-process`.
//!
//! In each handshake, both nodes send a [`Testimony`]: their own past at their start, and what they know about the past of
//! the other one. A node that lacks some of this stops before any message passes, and its peer logs a warning.
//!
//! A node knows the past of a peer from three sources:
//!
//! - Its own records at its start. Only this source survives a restart.
//! - The messages of the peer.
//! - The heartbeats of the peer on the connection. They repeat what the peer has proved to *any* node. Without them, only a
//!   leader would know the votes of a follower, and no node would know those of the leader.
//!
//! A node also adds the newest [entry](Past::entry) of a leader to what it has heard from a peer. It shows which votes of the
//! peer were for entries of the current term.
//!
//! An old copy catches up when its node runs: a waiting client can make it use the missing command number again. So a node
//! compares with its past at its start, as long as the peer can know nothing of the current run.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use paxos_process::{MissingPast, NodeId, NodeSet, Past};
use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use tracing::warn;

use crate::store::{KnownNodes, NewDisks, OldCopy};

/// The past of a node, and what it knows about the pasts of its peers. Clones share them.
#[derive(Clone)]
pub(crate) struct Pasts(Arc<Shared>);

/// What a node says about itself and about its peer in a handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Testimony {
    /// A random number for the current run of the sender.
    run: u64,
    /// The past of the sender at the start of this run.
    own: Past,
    /// Whether the sender has been connected to any peer in this run.
    has_met: bool,
    /// What the sender has received from the receiver itself.
    heard: Past,
    /// What the records of the sender prove about the receiver. They can have come through other nodes.
    recorded: Past,
}

/// The [entries](Past::entry) of the own past in a testimony, and of what its sender has heard. They have their own field in
/// the handshake, which earlier versions ignore.
pub(crate) type Entries = [Option<(u64, u64)>; 2];

struct Shared {
    node: NodeId,
    run: u64,
    known: Option<KnownNodes>,
    /// The past of this node after the replay of its records.
    at_start: SetOnce<Past>,
    state: Mutex<State>,
    old_copy: SetOnce<OldCopy>,
}

#[derive(Default)]
struct State {
    /// What the messages of this run prove, also those of this node to itself.
    proved: Past,
    /// The newest entry in the messages of any node.
    entry: Past,
    /// The peers that can have received messages of this run.
    met: NodeSet,
    peers: BTreeMap<NodeId, Peer>,
}

#[derive(Clone, Copy, Default)]
struct Peer {
    /// The run of its last testimony. `None` if its version has none.
    run: Option<u64>,
    heard: Past,
    recorded: Past,
}

impl Pasts {
    /// With `known`, the data directory is marked when it turns out to be an old copy.
    pub(crate) fn new(node: NodeId, known: Option<KnownNodes>) -> Self {
        let (run, (at_start, state, old_copy)) = (RandomState::new().hash_one(node), Default::default());
        Self(Arc::new(Shared { node, run, known, at_start, state, old_copy }))
    }

    /// Call this when the process has replayed its records, and before its first step. `past` is its `Process::past`.
    pub(crate) fn replayed(&self, past: &dyn Fn(NodeId) -> Past, peers: NodeSet) {
        let peer = |id| (id, Peer { recorded: past(id), ..Peer::default() });
        let peers = peers.without(self.0.node).iter().map(peer).collect();
        self.state().peers = peers;
        self.state().see_entry(past(self.0.node));
        let _ = self.0.at_start.set(past(self.0.node)); // a node starts once
    }

    /// Waits until [`replayed`](Self::replayed) was called. No handshake may begin earlier.
    pub(crate) async fn until_replayed(&self) {
        self.0.at_start.wait().await;
    }

    /// Call this before messages leave that prove `past`.
    pub(crate) fn proves(&self, past: Past) {
        let mut state = self.state();
        state.proved = state.proved.merge(past);
        state.see_entry(past);
    }

    /// What the messages of this node have proved since its start.
    pub(crate) fn proved(&self) -> Past {
        self.state().proved
    }

    /// Messages or a heartbeat of `peer` have proved `past`.
    pub(crate) fn heard(&self, peer: NodeId, past: Past) {
        let mut state = self.state();
        let entry = state.see_entry(past);
        let heard = &mut state.peers.entry(peer).or_default().heard;
        *heard = heard.merge(past).merge(entry);
    }

    /// Whether the version of `peer` can read heartbeats that contain a past.
    pub(crate) fn is_read_by(&self, peer: NodeId) -> bool {
        self.state().peers.get(&peer).is_some_and(|peer| peer.run.is_some())
    }

    pub(crate) fn testimony(&self, to: NodeId) -> Testimony {
        let (own, state) = (self.at_start(), self.state());
        let Peer { heard, recorded, .. } = state.peers.get(&to).copied().unwrap_or_default();
        Testimony { run: self.0.run, own, has_met: !state.met.is_empty(), heard, recorded }
    }

    /// Compares the testimony of a peer that has proved the key and belongs to this cluster. It is `None` if the version of
    /// the peer has none. What a node knows about a disk that the other one has lost does not count.
    ///
    /// # Errors
    ///
    /// If this node has an old copy of its data. The text explains this.
    pub(crate) fn meet(&self, id: NodeId, testimony: Option<Testimony>, new: NewDisks) -> Result<(), String> {
        let (own, mut state) = (if new.own { Past::ALL } else { self.at_start() }, self.state());
        let testimony = testimony.map(|it| if new.of_peer { Testimony { own: Past::ALL, ..it } } else { it });
        if let Some(missing) = testimony.and_then(|testimony| state.lacks(own, id, &testimony)) {
            self.note(Some(id), missing, &state);
        }
        if let Some(old_copy) = self.old_copy() {
            return Err(old_copy.to_string());
        }
        state.met.insert(id);
        // The peer is not refused. It needs the rest of the handshake to find out the same, and then stops by itself.
        if let Some(missing) = state.peers.entry(id).or_default().meet(testimony) {
            warn!(
                target: "paxos::link", node = %self.0.node, peer = %id, %missing,
                "the peer has an old copy of its data, and must stop"
            );
        }
        Ok(())
    }

    /// The process itself has found something missing.
    pub(crate) fn found(&self, missing: MissingPast) {
        self.note(None, missing, &self.state());
    }

    /// The explanation, if this node has an old copy of its data.
    pub(crate) fn old_copy(&self) -> Option<OldCopy> {
        self.0.old_copy.get().cloned()
    }

    /// Waits until [`old_copy`](Self::old_copy) has an explanation.
    pub(crate) async fn until_old_copy(&self) {
        self.0.old_copy.wait().await;
    }

    fn note(&self, witness: Option<NodeId>, missing: MissingPast, state: &State) {
        if self.old_copy().is_none() {
            let old_copy = OldCopy::new(self.0.node, witness, missing, !state.met.is_empty());
            self.0.known.iter().for_each(|known| known.mark(&old_copy));
            let _ = self.0.old_copy.set(old_copy); // the lock of the state keeps other callers out
        }
    }

    fn at_start(&self) -> Past {
        self.0.at_start.get().copied().unwrap_or(Past::ALL)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().expect("the lock is never poisoned")
    }
}

impl Testimony {
    /// What the encoding of this testimony leaves out.
    pub(crate) fn entries(&self) -> Entries {
        [self.own, self.heard].map(Past::known_entry)
    }

    /// Adds the [`entries`](Self::entries) to a decoded testimony.
    pub(crate) fn with_entries(self, [own, heard]: Entries) -> Self {
        Self { own: with_entry(self.own, own), heard: with_entry(self.heard, heard), ..self }
    }
}

impl State {
    /// Notes the entry in `past`, and returns the newest one.
    fn see_entry(&mut self, past: Past) -> Past {
        self.entry = with_entry(self.entry, past.known_entry());
        self.entry
    }

    /// What this node lacks, if it had the past `own` at its start. `proved` grows before a message leaves, so it is never
    /// older than the testimony.
    fn lacks(&self, own: Past, peer: NodeId, testimony: &Testimony) -> Option<MissingPast> {
        let now = if self.met.is_empty() { own } else { own.merge(self.proved) };
        // After the first handshake with this peer, `heard` is about the current run.
        own.lacks(testimony.heard).filter(|_| !self.met.contains(peer)).or_else(|| now.lacks(testimony.recorded))
    }
}

impl Peer {
    /// Returns what the peer lacks. Only the first handshake of a run counts, because then `heard` is about earlier runs.
    fn meet(&mut self, testimony: Option<Testimony>) -> Option<MissingPast> {
        let run = testimony.map(|testimony| testimony.run);
        let is_new_run = std::mem::replace(&mut self.run, run) != run;
        // The peer has lost its disk, or its version could not say so.
        let Some(Testimony { own, has_met, .. }) = testimony.filter(|testimony| testimony.own != Past::ALL) else {
            self.heard = Past::NONE;
            return None;
        };
        own.lacks(if has_met { self.heard } else { self.heard.merge(self.recorded) }).filter(|_| is_new_run)
    }
}

fn with_entry(past: Past, entry: Option<(u64, u64)>) -> Past {
    entry.map_or(past, |(term, slot)| past.merge(Past::entry(term, slot)))
}

/// While the past of a node grows, it sends a heartbeat with it this often.
pub(crate) const PAST_HEARTBEAT: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests;
