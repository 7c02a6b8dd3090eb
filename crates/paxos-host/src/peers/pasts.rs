//! Finds a node that was started with an old copy of its data: rule 8 of `paxos-process`.
//!
//! In each handshake, both nodes send a [`Testimony`]: their own past at their start, and what they know about the past
//! of the other one. A node that lacks some of this stops before any message passes, and its peer logs a warning.
//!
//! A node knows the past of a peer from three sources:
//!
//! - Its own records at its start. Only this source survives a restart.
//! - The messages of the peer.
//! - The heartbeats of the peer on the connection. They repeat what the peer has proved to *any* node. Without them,
//!   only a leader would know the votes of a follower, and no node would know those of the leader.
//!
//! A node also adds the newest [entry](Past::entry) of a leader to what it has heard from a peer. It shows which votes
//! of the peer were for entries of the current term.
//!
//! An old copy catches up when its node runs: a waiting client can make it use the missing command number again. So a
//! node compares with its past at its start, as long as the peer can know nothing of the current run.

use alloc::{
    borrow::ToOwned,
    collections::BTreeMap,
    format,
    string::{String, ToString},
};
use core::mem;

use paxos_process::{MissingPast, NodeId, NodeSet, Past};
use serde::{Deserialize, Serialize};

/// The past of a node, and what it knows about the pasts of its peers.
#[derive(Clone, Debug)]
pub struct Pasts {
    node: NodeId,
    run: u64,
    /// The past of this node after the replay of its records.
    at_start: Past,
    /// What the messages of this run prove, also those of this node to itself.
    proved: Past,
    /// The newest entry in the messages of any node.
    entry: Past,
    /// The peers that can have received messages of this run.
    met: NodeSet,
    peers: BTreeMap<NodeId, Peer>,
    old_copy: Option<String>,
}

/// What a node says about itself and about its peer in a handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Testimony {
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

/// The [entries](Past::entry) of the own past in a testimony, and of what its sender has heard. They have their own
/// field in the handshake, which earlier versions ignore.
pub type Entries = [Option<(u64, u64)>; 2];

/// Which nodes of a handshake have started without data, and have a disk that the other one has not met yet.
#[derive(Clone, Copy, Default)]
pub(super) struct NewDisks {
    pub(super) own: bool,
    pub(super) of_peer: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Peer {
    /// The run of its last testimony. `None` if its version has none.
    run: Option<u64>,
    heard: Past,
    recorded: Past,
}

impl Pasts {
    /// `run` is a random number.
    pub const fn new(node: NodeId, run: u64) -> Self {
        Self {
            node,
            run,
            at_start: Past::ALL,
            proved: Past::NONE,
            entry: Past::NONE,
            met: NodeSet::EMPTY,
            peers: BTreeMap::new(),
            old_copy: None,
        }
    }

    /// Call this when the process has replayed its records, and before its first step or handshake. `past` is its
    /// `Process::past`. `peers` has all nodes that can become peers.
    pub fn replayed(&mut self, past: &dyn Fn(NodeId) -> Past, peers: NodeSet) {
        let peer = |id| (id, Peer { recorded: past(id), ..Peer::default() });
        self.peers = peers.without(self.node).iter().map(peer).collect();
        self.at_start = past(self.node);
        self.see_entry(self.at_start);
    }

    /// Call this before messages leave that prove `past`.
    pub fn proves(&mut self, past: Past) {
        self.proved = self.proved.merge(past);
        self.see_entry(past);
    }

    /// What the messages of this node have proved since its start.
    pub fn proved(&self) -> Past {
        self.proved
    }

    /// Messages or a heartbeat of `peer` have proved `past`.
    pub fn heard(&mut self, peer: NodeId, past: Past) {
        let entry = self.see_entry(past);
        let heard = &mut self.peers.entry(peer).or_default().heard;
        *heard = heard.merge(past).merge(entry);
    }

    /// Whether the version of `peer` can read heartbeats that contain a past.
    pub fn is_read_by(&self, peer: NodeId) -> bool {
        self.peers.get(&peer).is_some_and(|peer| peer.run.is_some())
    }

    /// The process itself has found something missing. Pass the result to
    /// [`mark_old_copy`](super::Known::mark_old_copy).
    pub fn found(&mut self, missing: MissingPast) -> &str {
        self.note(None, missing)
    }

    /// The explanation, if this node has an old copy of its data.
    pub fn old_copy(&self) -> Option<&str> {
        self.old_copy.as_deref()
    }

    pub(super) fn testimony(&self, to: NodeId) -> Testimony {
        let Peer { heard, recorded, .. } = self.peers.get(&to).copied().unwrap_or_default();
        Testimony { run: self.run, own: self.at_start, has_met: !self.met.is_empty(), heard, recorded }
    }

    /// Compares the testimony of a peer that has proved the key and belongs to this cluster. It is `None` if the
    /// version of the peer has none. What a node knows about a disk that the other one has lost does not count.
    ///
    /// Returns what the peer lacks. An error explains that this node has an old copy of its data.
    pub(super) fn meet(
        &mut self,
        id: NodeId,
        testimony: Option<Testimony>,
        new: NewDisks,
    ) -> Result<Option<MissingPast>, String> {
        let own = if new.own { Past::ALL } else { self.at_start };
        let testimony = testimony.map(|it| if new.of_peer { Testimony { own: Past::ALL, ..it } } else { it });
        if let Some(missing) = testimony.and_then(|testimony| self.lacks(own, id, &testimony)) {
            self.note(Some(id), missing);
        }
        if let Some(why) = &self.old_copy {
            return Err(why.clone());
        }
        self.met.insert(id);
        Ok(self.peers.entry(id).or_default().meet(testimony))
    }

    /// Keeps the first explanation, and returns it.
    fn note(&mut self, witness: Option<NodeId>, missing: MissingPast) -> &str {
        let node = self.node;
        let has_met = !self.met.is_empty();
        let witness = witness.map_or_else(|| "a peer".to_owned(), |witness| witness.to_string());
        let other = if has_met {
            format!("{node} may have voted with this copy, so no other directory is complete either")
        } else {
            format!(
                "If {node} has never connected to a peer with this copy, start it with the complete directory that it \
                 used before"
            )
        };
        self.old_copy.get_or_insert(format!(
            "{node} {OLD_COPY}: {witness} knows that {node} has stored {missing}, but the copy doesn't contain it. \
             Running with this copy could lose acknowledged writes. {other}"
        ))
    }

    /// Notes the entry in `past`, and returns the newest one.
    fn see_entry(&mut self, past: Past) -> Past {
        self.entry = with_entry(self.entry, past.known_entry());
        self.entry
    }

    /// What this node lacks, if it had the past `own` at its start. `proved` grows before a message leaves, so it is
    /// never older than the testimony.
    fn lacks(&self, own: Past, peer: NodeId, testimony: &Testimony) -> Option<MissingPast> {
        let now = if self.met.is_empty() { own } else { own.merge(self.proved) };
        // After the first handshake with this peer, `heard` is about the current run.
        own.lacks(testimony.heard).filter(|_| !self.met.contains(peer)).or_else(|| now.lacks(testimony.recorded))
    }
}

impl Testimony {
    /// What the encoding of this testimony leaves out.
    pub fn entries(&self) -> Entries {
        [self.own, self.heard].map(Past::known_entry)
    }

    /// Adds the [`entries`](Self::entries) to a decoded testimony.
    pub fn with_entries(self, [own, heard]: Entries) -> Self {
        Self { own: with_entry(self.own, own), heard: with_entry(self.heard, heard), ..self }
    }
}

impl Peer {
    /// Returns what the peer lacks. Only the first handshake of a run counts, because then `heard` is about earlier
    /// runs.
    fn meet(&mut self, testimony: Option<Testimony>) -> Option<MissingPast> {
        let run = testimony.map(|testimony| testimony.run);
        let is_new_run = mem::replace(&mut self.run, run) != run;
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

/// The words after the name of a node with an old copy. `has_old_copy` in `paxos-server` looks for them in the logs of
/// all versions, so they cannot change.
pub const OLD_COPY: &str = "has an old copy of its data";

#[cfg(test)]
mod tests;
