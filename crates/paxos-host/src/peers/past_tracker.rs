//! Detects a node that was started with an old copy of its data, as rule 8 of `paxos-process` requires.
//!
//! A node's [`Past`] summarises what it has stored, and a message *proves* a past if its sender must have stored that
//! much. In every handshake, each node sends a [`Testimony`] that contains its own past at startup and what it knows
//! about the other node's past. A node that is missing something it is known to have stored stops before any messages
//! are exchanged, and its peer logs a warning.
//!
//! A node learns about a peer's past from three sources:
//!
//! - Its own records at startup. This is the only source that survives a restart.
//! - The peer's messages.
//! - The peer's heartbeats on the connection, which repeat what the peer has proved to *any* node. Without them, only
//!   the leader would know a follower's votes, and no node would know the leader's.
//!
//! A node also merges a leader's newest [entry](Past::entry) into what it has heard from a peer. This shows which of
//! the peer's votes were for entries of the current term.
//!
//! An old copy can catch up once its node is running, because a waiting client can make it reuse the missing command
//! number. A node therefore uses its past at startup for the comparison, as long as the peer can't know anything about
//! the current run.

use alloc::{
    borrow::ToOwned,
    collections::BTreeMap,
    format,
    string::{String, ToString},
};
use core::mem;

use paxos_process::{MissingPast, NodeId, NodeSet, Past};
use serde::{Deserialize, Serialize};

/// Tracks a node's own past and what it knows about the pasts of its peers.
#[derive(Clone, Debug)]
pub struct PastTracker {
    node: NodeId,
    run_id: u64,
    /// This node's past after it replayed its records.
    startup_past: Past,
    /// The past that this node's messages have proved during this run, including its messages to itself.
    proved_past: Past,
    /// The newest entry in any node's messages.
    newest_entry: Past,
    /// The peers that may have received messages from this run.
    contacted_peers: NodeSet,
    peers: BTreeMap<NodeId, PeerPast>,
    /// See [`PastTracker::old_copy_reason`].
    old_copy_reason: Option<String>,
}

/// What a node reports in a handshake about its own past and the receiver's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Testimony {
    /// A random number that identifies the sender's current run.
    run: u64,
    /// The sender's past at the start of this run.
    own: Past,
    /// Whether the sender has been connected to any peer in this run.
    has_met: bool,
    /// The receiver's past, according to what the sender has received directly from it.
    heard: Past,
    /// The receiver's past, according to the sender's records. These may have arrived through other nodes.
    recorded: Past,
}

/// The [entries](Past::entry) in a [`Testimony`] as `(term, slot)` pairs: first the one in the sender's own past, then
/// the one in what it has heard. They are sent in a separate handshake field.
pub type TestimonyEntries = [Option<(u64, u64)>; 2];

/// Which of the two nodes in a handshake have started without data, on a disk that the other node hasn't seen yet.
#[derive(Clone, Copy, Default)]
pub(super) struct NewDisks {
    pub(super) ours: bool,
    pub(super) theirs: bool,
}

/// What this node knows about one peer's past.
#[derive(Clone, Copy, Debug, Default)]
struct PeerPast {
    /// The run ID in the peer's last testimony. `None` if its last handshake had none.
    run_id: Option<u64>,
    /// What the peer's messages and heartbeats have proved.
    heard_past: Past,
    /// What this node's records proved at startup.
    recorded_past: Past,
}

impl PastTracker {
    /// Creates the tracker for one run of `node`. `run_id` must be a random number.
    pub const fn new(node: NodeId, run_id: u64) -> Self {
        Self {
            node,
            run_id,
            startup_past: Past::ALL,
            proved_past: Past::NONE,
            newest_entry: Past::NONE,
            contacted_peers: NodeSet::EMPTY,
            peers: BTreeMap::new(),
            old_copy_reason: None,
        }
    }

    /// Initialises the pasts from the replayed records. Call this before the process's first step or handshake.
    /// `summary_of` is the process's `Process::past`, and `peers` contains every node that can become a peer.
    pub fn on_replayed(&mut self, summary_of: &dyn Fn(NodeId) -> Past, peers: NodeSet) {
        let peer_entry = |id| (id, PeerPast { recorded_past: summary_of(id), ..PeerPast::default() });
        self.peers = peers.without(self.node).iter().map(peer_entry).collect();
        self.startup_past = summary_of(self.node);
        self.update_newest_entry(self.startup_past);
    }

    /// Records that this node is about to send messages that prove `past`. Call this before sending them.
    pub fn on_send(&mut self, past: Past) {
        self.proved_past = self.proved_past.merge(past);
        self.update_newest_entry(past);
    }

    /// The past that this node's messages have proved since it started.
    pub fn proved_past(&self) -> Past {
        self.proved_past
    }

    /// Records that messages or a heartbeat from `peer` have proved `past`.
    pub fn on_receive(&mut self, peer: NodeId, past: Past) {
        let newest_entry = self.update_newest_entry(past);
        let heard_past = &mut self.peers.entry(peer).or_default().heard_past;
        *heard_past = heard_past.merge(past).merge(newest_entry);
    }

    /// Records that the process itself has discovered that part of its past is missing. Pass the returned reason to
    /// [`mark_old_copy`](super::KnownIds::mark_old_copy).
    pub fn on_missing_past(&mut self, missing: MissingPast) -> &str {
        self.note_old_copy(None, missing)
    }

    /// Explains how this node found out that it has an old copy of its data, or returns `None` if it hasn't.
    pub fn old_copy_reason(&self) -> Option<&str> {
        self.old_copy_reason.as_deref()
    }

    /// Builds the testimony that this node sends to `peer`.
    pub(super) fn testimony_for(&self, peer: NodeId) -> Testimony {
        let PeerPast { heard_past: heard, recorded_past: recorded, .. } =
            self.peers.get(&peer).copied().unwrap_or_default();
        Testimony {
            run: self.run_id,
            own: self.startup_past,
            has_met: !self.contacted_peers.is_empty(),
            heard,
            recorded,
        }
    }

    /// Checks the testimony of a peer that has authenticated itself and belongs to this cluster. The testimony is
    /// `None` if the peer's `Hello` had no room for it. Whatever either node knows about a disk that the other has
    /// since lost is ignored.
    ///
    /// Returns what the peer is missing, if anything. An error explains that this node has an old copy of its data.
    pub(super) fn check_peer(
        &mut self,
        peer: NodeId,
        testimony: Option<Testimony>,
        new_disks: NewDisks,
    ) -> Result<Option<MissingPast>, String> {
        // `Past::ALL` lacks nothing, which exempts a node with a new disk from the comparison.
        let own_summary = if new_disks.ours { Past::ALL } else { self.startup_past };
        let testimony = match testimony {
            Some(testimony) if new_disks.theirs => Some(Testimony { own: Past::ALL, ..testimony }),
            unchanged => unchanged,
        };

        if let Some(missing) = testimony.and_then(|testimony| self.find_missing(own_summary, peer, &testimony)) {
            self.note_old_copy(Some(peer), missing);
        }
        if let Some(reason) = &self.old_copy_reason {
            return Err(reason.clone());
        }

        self.contacted_peers.insert(peer);
        Ok(self.peers.entry(peer).or_default().check_testimony(testimony))
    }

    /// Notes that this node has an old copy of its data, and returns the reason. Only the first reason is kept.
    /// `witness` is the peer that revealed the problem, if known.
    fn note_old_copy(&mut self, witness: Option<NodeId>, missing: MissingPast) -> &str {
        let node = self.node;
        let has_contacted_peers = !self.contacted_peers.is_empty();
        let witness = witness.map_or_else(|| "a peer".to_owned(), |witness| witness.to_string());

        let advice = if has_contacted_peers {
            format!("{node} may have voted with this copy, so no other directory is complete either")
        } else {
            format!(
                "If {node} has never connected to a peer with this copy, start it with the complete directory that it \
                 used before"
            )
        };

        self.old_copy_reason.get_or_insert(format!(
            "{node} {OLD_COPY_MESSAGE}: {witness} knows that {node} has stored {missing}, but the copy doesn't \
             contain it. Running with this copy could lose acknowledged writes. {advice}"
        ))
    }

    /// Merges the entry in `past` into the newest known entry, and returns the result.
    fn update_newest_entry(&mut self, past: Past) -> Past {
        self.newest_entry = with_entry(self.newest_entry, past.known_entry());
        self.newest_entry
    }

    /// Looks for something that this node has stored according to `testimony`, but that is missing from its data.
    /// `own_summary` is its past at startup. `proved_past` is updated before a message is sent, so it is never older
    /// than the testimony.
    fn find_missing(&self, own_summary: Past, peer: NodeId, testimony: &Testimony) -> Option<MissingPast> {
        let current_past =
            if self.contacted_peers.is_empty() { own_summary } else { own_summary.merge(self.proved_past) };

        // After the first handshake with this peer, `heard` describes the current run.
        let missing_at_startup =
            if self.contacted_peers.contains(peer) { None } else { own_summary.lacks(testimony.heard) };
        missing_at_startup.or_else(|| current_past.lacks(testimony.recorded))
    }
}

impl Testimony {
    /// The entries that are left out when this testimony is serialised.
    pub fn entries(&self) -> TestimonyEntries {
        [self.own, self.heard].map(Past::known_entry)
    }

    /// Restores the [`entries`](Self::entries) of a deserialised testimony.
    pub fn with_entries(self, [own_entry, heard_entry]: TestimonyEntries) -> Self {
        Self { own: with_entry(self.own, own_entry), heard: with_entry(self.heard, heard_entry), ..self }
    }
}

impl PeerPast {
    /// Returns what the peer is missing, if anything. Only the first handshake of each of the peer's runs is checked,
    /// because only then does `heard_past` describe its earlier runs.
    fn check_testimony(&mut self, testimony: Option<Testimony>) -> Option<MissingPast> {
        let run_id = testimony.map(|testimony| testimony.run);
        let is_new_run = mem::replace(&mut self.run_id, run_id) != run_id;

        // Forget what was heard if the peer has lost its disk, or if it had no room to report such a loss.
        let Some(Testimony { own: peer_past, has_met: has_contacted_peers, .. }) =
            testimony.filter(|testimony| testimony.own != Past::ALL)
        else {
            self.heard_past = Past::NONE;
            return None;
        };

        // Once the peer has contacted any node, this node's records may describe the peer's current run.
        let known_past = if has_contacted_peers { self.heard_past } else { self.heard_past.merge(self.recorded_past) };
        if is_new_run { peer_past.lacks(known_past) } else { None }
    }
}

/// Merges a `(term, slot)` entry, if there is one, into `past`.
fn with_entry(past: Past, entry: Option<(u64, u64)>) -> Past {
    entry.map_or(past, |(term, slot)| past.merge(Past::entry(term, slot)))
}

/// The text that follows the name of a node with an old copy. `Cause` in `paxos-server` looks for this text in
/// the logs of all versions, so it must not change.
pub const OLD_COPY_MESSAGE: &str = "has an old copy of its data";

#[cfg(test)]
mod tests;
