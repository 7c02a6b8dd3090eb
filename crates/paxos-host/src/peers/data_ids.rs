//! Detects a node that was started with a wrong data directory, for example with that of another cluster.
//!
//! Two clusters can have the same name and the same node numbers. So each data directory has a random number, its *data
//! ID*. Nodes exchange their data IDs when they connect, and store those of their peers at the first contact. If a peer
//! later has another ID, it has other data, and is refused.
//!
//! A node that has lost its disk has a new ID. It reports this to each peer until that peer has stored the new ID. The
//! peer also notes that the data with the old ID must never be used again.
//!
//! A node also sends each peer the data ID that it has stored for this peer. So if a node has lost its data and is
//! started as a member of a new cluster, its peers show it that it had data before.
//!
//! `file.rs` has the format of the file. Data IDs do not help nodes that have never met: `cluster_id.rs` has what they
//! compare, and `known.rs` combines both.

use alloc::{collections::BTreeMap, format, string::String};

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::{cluster_id::DataId, origin::Origin};

mod file;

/// The data IDs of a node and its peers: the content of the file `known-nodes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataIds {
    pub(super) own: DataId,
    pub(super) origin: Origin,
    pub(super) peers: BTreeMap<NodeId, Peer>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Peer {
    /// `None` if the version of the peer has no data IDs, or if its ID is not stored yet.
    pub(super) data: Option<DataId>,
    /// Whether the peer has stored the new ID of this node. Only used if this node has lost its data.
    introduced: bool,
    /// Whether the peer has never known other data of this node. If no peer has, a node that was started as one that
    /// has lost its data may be new.
    knew_no_other: bool,
    /// Whether the peer has replaced an earlier ID by this one, because it has lost its data. It may have voted with
    /// its new data. So if it used the earlier data again, these votes would be missing.
    has_lost: bool,
}

/// The message about their data that two nodes exchange when they connect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    pub(super) own: DataId,
    /// Whether the sender has a new ID because it has lost its data, and the receiver may still know the old one.
    pub(super) lost: bool,
    pub(super) receiver: Knowledge,
}

/// The data ID of the receiver, if the sender has stored it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Knowledge {
    /// The two nodes have never been connected.
    NeverMet,
    /// The two nodes may have been connected before, but the sender does not know the ID of the receiver.
    Unknown,
    Known(DataId),
}

/// Why a peer is refused.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Rejection {
    /// This node or the peer has the wrong data, or it is not certain yet that this node is a new member.
    Wrong(String),
    /// This node has lost its data.
    Lost(String),
}

impl DataIds {
    /// Whether the node was started without data and without --new-cluster, and no peer has shown that it had data
    /// before. Such a node may be a member of a new cluster.
    pub fn is_loss_unproved(&self) -> bool {
        self.origin == Origin::Lost && self.peers.values().all(|peer| peer.knew_no_other)
    }

    /// The peers with a stored data ID.
    pub fn met(&self) -> NodeSet {
        self.peers.keys().copied().filter(|peer| self.of(*peer).is_some()).collect()
    }

    /// The stored data ID of a peer.
    pub fn of(&self, peer: NodeId) -> Option<DataId> {
        self.peers.get(&peer)?.data
    }

    /// Notes that the peer has accepted this node, and has stored the data ID of this node.
    pub(super) fn introduced(&mut self, peer: NodeId) {
        if self.origin == Origin::Lost {
            self.peers.entry(peer).or_default().introduced = true;
        }
    }

    pub(super) fn introduction(&self, to: NodeId) -> Introduction {
        let receiver = match self.peers.get(&to).map(|peer| peer.data) {
            Some(Some(data)) => Knowledge::Known(data),
            None if self.origin == Origin::NewCluster => Knowledge::NeverMet,
            Some(None) | None => Knowledge::Unknown,
        };
        Introduction { own: self.own, lost: self.is_changed_for(to), receiver }
    }

    /// Whether the peer may still know the ID that this node had before it lost its data.
    pub(super) fn is_changed_for(&self, peer: NodeId) -> bool {
        self.origin == Origin::Lost && !self.peers.get(&peer).is_some_and(|peer| peer.introduced)
    }

    /// Whether this node was started as a member of a new cluster, and has not been connected to any peer yet. Only
    /// then is it certain that it has promised nothing, so that its data can be removed.
    pub(super) fn is_new(&self) -> bool {
        self.origin == Origin::NewCluster && self.peers.is_empty()
    }

    pub(super) fn recognize(
        &mut self,
        own: NodeId,
        id: NodeId,
        introduction: Option<&Introduction>,
    ) -> Result<(), Rejection> {
        match introduction.map(|introduction| introduction.receiver) {
            Some(Knowledge::Known(data)) if data != self.own && !self.is_changed_for(id) => {
                return Err(if self.is_new() {
                    Rejection::Lost(format!(
                        "{own} was started as a member of a new cluster, but {id} remembers it from an earlier run, so \
                         {own} has lost its data"
                    ))
                } else if self.origin == Origin::Lost {
                    // The peer can have begun its call before it has stored the new ID.
                    Rejection::Wrong(format!(
                        "{id} remembers a different data ID for {own}, which once lost its data. If this continues \
                         for a minute, one of the two nodes is using another cluster's data directory or an old copy"
                    ))
                } else {
                    Rejection::Wrong(format!(
                        "{id} remembers a different data ID for {own}. Either one of the two nodes is using another \
                         cluster's data directory or an old copy, or {own}'s `known-nodes` file was deleted. Check \
                         both directories, and see {id}'s log"
                    ))
                });
            }
            // The peer does not know whether this node had data before, for example because the peer has lost its own
            // data. So it is still unknown whether this node is new or has lost its data.
            Some(Knowledge::Unknown) if self.is_new() => {
                return Err(Rejection::Wrong(format!(
                    "{own} was started as a member of a new cluster, but {id} can't confirm that it is new, so {own} \
                     is waiting for a node that can. If there is none and {own} has never been started before, stop \
                     {own}, remove `known-nodes` from its data directory and start it again"
                )));
            }
            // The peer may be a new member that waits until another node confirms that it is new. If this node stored
            // the ID of the peer now, it would send the ID back at the next contact. The peer would take that as proof
            // that it has lost nothing. So this node stores the ID only after the peer has accepted this node.
            Some(Knowledge::NeverMet) if self.introduction(id).receiver == Knowledge::Unknown => return Ok(()),
            _ => {}
        }
        let knew_no_other = self.peers.get(&id).is_none_or(|peer| peer.knew_no_other)
            && introduction.is_some_and(|it| !matches!(it.receiver, Knowledge::Known(data) if data != self.own));
        let peer = self.peers.entry(id).or_default();
        peer.knew_no_other = knew_no_other;
        // If the peer sends no ID, the stored one stays. An attacker who can change the traffic can pretend that the
        // peer has an old version. Without a key, every program can.
        let Some(&Introduction { own: data, lost, receiver }) = introduction else { return Ok(()) };
        if peer.data.is_some_and(|before| before != data) {
            if !lost && receiver == Knowledge::NeverMet {
                return Err(Rejection::Wrong(started_as_new(id)));
            }
            if !lost {
                return Err(Rejection::Wrong(if peer.has_lost { never_again(id) } else { other_data(id) }));
            }
            peer.has_lost = true;
        }
        peer.data = Some(data);
        Ok(())
    }
}

/// Why a known node is refused that takes itself for a new one. From this refusal, it learns that it has lost its data.
/// The handshake does not know what each protocol can do, so the text must be true for all of them.
fn started_as_new(node: NodeId) -> String {
    format!(
        "{node} {OTHER_DATA}: it has probably lost its disk and been restarted with --new-cluster. It will notice this \
         and either recover (Multi-Paxos only) or exit. Only if it does neither within a minute, check that its data \
         directory and address don't belong to another cluster"
    )
}

/// Why a node with other data than before is refused, if it has never reported a loss.
fn other_data(node: NodeId) -> String {
    format!(
        "{node} {OTHER_DATA}. If it is using another cluster's data directory or an old copy, start it with its own \
         directory. If only its `known-nodes` file was deleted, and it has never used a different directory, remove \
         the line for {node} from `known-nodes` on each other node and restart those nodes one at a time"
    )
}

/// Why a node is refused that has reported the loss of its data, and then has other data again.
fn never_again(node: NodeId) -> String {
    format!(
        "{node} {OTHER_DATA}. It once lost its data and may have voted from a new directory since then, so data from \
         before the loss must never be used again. Start {node} with the directory that it used last. If that is \
         lost too, replace the node or, with Multi-Paxos, start it with an empty directory and without --new-cluster"
    )
}

/// The words after the name of a node that is refused because of its data ID. This node compares them, so they cannot
/// change.
pub(super) const OTHER_DATA: &str = "has other data than before";

#[cfg(test)]
mod tests;
