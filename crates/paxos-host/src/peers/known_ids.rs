//! Decides whether the other node in a handshake belongs to the same cluster, and spreads the cluster ID.
//!
//! A *data ID* is the random number that identifies one data directory. A *cluster ID* is a set of *marks*, which are
//! derived from the data IDs of the initial members. A *caller* is a node that connects to this one.
//!
//! A node without data doesn't know its cluster yet, and nodes from any cluster may connect to its address. However,
//! its operator has given it the addresses of the right peers. It therefore adopts a cluster ID only over an *outgoing*
//! connection, or from a peer whose ID shares a mark with its own. Until a new node has reached a peer, it makes
//! callers from existing clusters wait. For the same reason, a node accepts a caller's evidence of lost data only if
//! its own connection to that caller has been rejected too.
//!
//! There is one exception, because a node can lose its disk after all the peers that it has addresses for have been
//! replaced. If a node that has lost its data reaches no peer for a few seconds, it accepts a connection from a member
//! that joined later.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};

use super::{
    DataDirectory, DataIds, HandshakeError, Introduction, Notice,
    data_ids::{DATA_CHANGED_MESSAGE, Knowledge, PeerEntry, Rejection},
    past_tracker::NewDisks,
};
use crate::{
    cluster_id::{CLUSTER_ID_FILE, ClusterId, DataId},
    origin::Origin,
};

/// A running node's data IDs and cluster ID, which it checks peers against and stores in its data directory.
#[derive(Clone, Debug)]
pub struct KnownIds<D> {
    node: NodeId,
    directory: D,
    data_ids: DataIds,
    cluster_id: ClusterId,
    /// The peers that have rejected a connection from this node because they have stored a different data ID for it.
    peers_with_other_id: NodeSet,
    /// The callers that have been made to wait, so that each is logged only once.
    waiting_callers: NodeSet,
    /// See [`KnownIds::set_founds_alone`].
    founds_alone: bool,
    /// See [`KnownIds::data_loss_reason`].
    data_loss_reason: Option<String>,
    is_marked_as_old_copy: bool,
}

/// What this node knows about the peer in a handshake, and about the connection.
pub(super) struct PeerContact {
    pub(super) peer: NodeId,
    /// `None` if the peer has no data IDs.
    pub(super) introduction: Option<Introduction>,
    pub(super) cluster_id: ClusterId,
    /// Whether this node opened the connection.
    pub(super) is_outgoing: bool,
    /// Whether this node knows an address for the peer.
    pub(super) has_address: bool,
    /// The time since this node started.
    pub(super) uptime: Duration,
}

impl<D: DataDirectory> KnownIds<D> {
    /// Loads the IDs of `node` from its directory. If the node has no data ID yet, or if `origin` is [`Origin::Lost`],
    /// `random_id` becomes its data ID.
    pub fn open(mut directory: D, node: NodeId, origin: Origin, random_id: DataId) -> Result<Self, D::Error> {
        let data_ids = open_data_ids(&mut directory, node, origin, random_id)?;
        let cluster_id = open_cluster_id(&mut directory, node, &data_ids)?;

        Ok(Self {
            node,
            directory,
            data_ids,
            cluster_id,
            peers_with_other_id: NodeSet::EMPTY,
            waiting_callers: NodeSet::EMPTY,
            founds_alone: false,
            data_loss_reason: None,
            is_marked_as_old_copy: false,
        })
    }

    /// The data directory, which holds the state that survives a restart.
    pub const fn directory(&self) -> &D {
        &self.directory
    }

    /// The data IDs of this node and its peers.
    pub const fn data_ids(&self) -> &DataIds {
        &self.data_ids
    }

    /// The cluster ID that this node sends to peers and clients.
    pub const fn cluster_id(&self) -> &ClusterId {
        &self.cluster_id
    }

    /// Explains how this node found out that it has lost its data. Returns `None` unless the node was started as a
    /// member of a new cluster and a peer has shown that it had data before.
    pub fn data_loss_reason(&self) -> Option<&str> {
        self.data_loss_reason.as_deref()
    }

    /// Notes that this run creates a single-node cluster. The node has no peers to connect to, so it has to believe a
    /// caller that remembers its earlier data.
    pub const fn set_founds_alone(&mut self) {
        self.founds_alone = true;
    }

    /// Handles a membership change in the log. A node that joins can't confirm that this node is new, so this node
    /// stops waiting for such a confirmation.
    pub fn on_membership_change(&mut self) {
        if self.data_ids.is_new() {
            self.data_ids.origin = Origin::Earlier;
            self.directory.store_data_ids(&self.data_ids);
        }
    }

    /// Marks the directory as an old copy, so that the node won't start with it again.
    pub fn mark_old_copy(&mut self, reason: &str) {
        if !self.is_marked_as_old_copy {
            self.is_marked_as_old_copy = true;
            self.directory.mark_old_copy(reason);
        }
    }

    /// Determines which of the two nodes has a new disk. Call this before [`check_peer`](Self::check_peer) stores the
    /// peer's ID. A node's own claim isn't enough, because an old copy of its data doesn't know which peers have seen
    /// its ID since the copy was made.
    pub(super) fn new_disks(&self, peer: NodeId, introduction: Option<&Introduction>) -> NewDisks {
        NewDisks {
            ours: self.data_ids.peer_may_have_old_id(peer)
                && introduction
                    .is_none_or(|introduction| introduction.receiver != Knowledge::Known(self.data_ids.own_id)),
            theirs: introduction.is_some_and(|introduction| {
                introduction.lost && self.data_ids.data_id_of(peer) != Some(introduction.own)
            }),
        }
    }

    /// Whether this node has just started without a cluster ID, so that its next outgoing connection would determine
    /// its cluster.
    pub(super) fn is_seeking_cluster(&self, uptime: Duration) -> bool {
        self.cluster_id.is_empty() && uptime < OWN_PEERS_ONLY_PERIOD
    }

    /// Checks the cluster ID and the data IDs that a peer has sent, and stores any new information.
    pub(super) fn check_peer(
        &mut self,
        contact: &PeerContact,
        notices: &mut Vec<Notice>,
    ) -> Result<(), HandshakeError> {
        if self.must_caller_wait(contact) {
            notices.extend(self.defer_caller(contact));
            return Err(HandshakeError::TooEarly);
        }

        let peer = contact.peer;
        let introduction = contact.introduction.as_ref();
        let their_id = &contact.cluster_id;
        if self.cluster_id.contradicts(their_id) {
            // If the data IDs also reveal a problem, report that instead, because its message is more precise.
            let data_id_check = self.data_ids.clone().check_peer(self.node, peer, introduction);
            let message = match data_id_check {
                Err(Rejection::Mismatch(reason)) => reason,
                Err(Rejection::OwnDataLost(reason)) if self.peers_with_other_id.contains(peer) => {
                    self.note_data_loss(reason)
                }
                Ok(()) | Err(Rejection::OwnDataLost(_)) => {
                    different_clusters_message((self.node, &self.cluster_id), (peer, their_id))
                }
            };
            return Err(HandshakeError::Rejected(message));
        }

        let loss_notice = self.check_data_ids(peer, introduction).map_err(HandshakeError::Rejected)?;
        notices.extend(loss_notice);
        self.inherit_marks(contact);
        Ok(())
    }

    /// Records that `peer` has accepted a connection from this node and stored its data ID.
    pub(super) fn on_admitted(&mut self, peer: NodeId) {
        let old_ids = self.data_ids.clone();
        self.data_ids.mark_introduced(peer);
        if self.data_ids != old_ids {
            self.directory.store_data_ids(&self.data_ids);
        }
    }

    /// Handles a rejection by `peer`, noting whether the peer has stored a different data ID for this node.
    pub(super) fn on_rejected(&mut self, peer: NodeId, reason: &str) {
        if reason.starts_with(&format!("{} {DATA_CHANGED_MESSAGE}", self.node)) {
            self.peers_with_other_id.insert(peer);
        }
    }

    /// Whether the caller has to wait, because this node has no cluster yet and the caller may belong to a different
    /// cluster from this node's peers.
    fn must_caller_wait(&self, contact: &PeerContact) -> bool {
        let has_only_own_marks = |id: &ClusterId, node| id.nodes().without(node).is_empty();
        if contact.is_outgoing
            || self.data_ids.origin == Origin::Earlier
            || !has_only_own_marks(&self.cluster_id, self.node)
        {
            return false;
        }

        // The exception from the module documentation: a member that joined later may be the only one left.
        if self.data_ids.origin == Origin::Lost && !contact.has_address && contact.uptime >= OWN_PEERS_ONLY_PERIOD {
            return false;
        }

        let knowledge_of_this_node = contact.introduction.as_ref().map(|introduction| introduction.receiver);
        if let Some(Knowledge::Known(stored_id)) = knowledge_of_this_node {
            // A caller that remembers other data waits until it has rejected a connection from this node.
            return stored_id != self.data_ids.own_id && !self.peers_with_other_id.contains(contact.peer);
        }

        // If two new nodes waited for each other, no cluster could ever form.
        let their_id = &contact.cluster_id;
        !self.cluster_id.shares_mark_with(their_id) && !has_only_own_marks(their_id, contact.peer)
    }

    /// Notes a caller that has to wait, and returns the event to log, if any. Such a caller can reveal that this node
    /// is running a second cluster.
    fn defer_caller(&mut self, contact: &PeerContact) -> Option<Notice> {
        let peer = contact.peer;
        let is_first_attempt = self.waiting_callers.insert(peer);

        let remembers_other_data = contact
            .introduction
            .as_ref()
            .is_some_and(|introduction| matches!(introduction.receiver, Knowledge::Known(_)));
        let may_be_second_cluster = remembers_other_data && !contact.has_address && self.data_ids.is_new();
        if may_be_second_cluster && self.founds_alone {
            self.note_data_loss(format!(
                "{} has created a new cluster, but {peer} remembers it from an earlier run",
                self.node
            ));
            return None;
        }

        let notice =
            if may_be_second_cluster { Notice::MayBeSecondCluster(peer) } else { Notice::CallerMustWait(peer) };
        is_first_attempt.then_some(notice)
    }

    /// Checks the data IDs that a peer has sent, and stores the peer's ID. Returns the event to log if that ID has
    /// changed. An error is the reason for rejecting the peer.
    fn check_data_ids(&mut self, peer: NodeId, introduction: Option<&Introduction>) -> Result<Option<Notice>, String> {
        let old_ids = self.data_ids.clone();
        self.data_ids.check_peer(self.node, peer, introduction).map_err(|rejection| match rejection {
            Rejection::Mismatch(reason) => reason,
            Rejection::OwnDataLost(reason) => self.note_data_loss(reason),
        })?;

        let is_stored = self.data_ids == old_ids || self.directory.store_data_ids(&self.data_ids);
        // Even with a full disk, this node can accept a peer that it has never seen before.
        let Some(old_data_id) = old_ids.data_id_of(peer) else { return Ok(None) };
        if !is_stored {
            // If the peer were accepted, it would stop reporting that its ID is new. After a restart, this node would
            // know only the old ID and would reject the peer permanently.
            self.data_ids = old_ids;
            return Err(format!("{} cannot store the new data ID of {peer}. Check the disk of {0}", self.node));
        }

        let has_new_id = self.data_ids.data_id_of(peer) != Some(old_data_id);
        Ok(has_new_id.then_some(Notice::PeerHasLostData(peer)))
    }

    /// Notes that this node has lost its data, and returns `reason`. Only the first reason is kept.
    fn note_data_loss(&mut self, reason: String) -> String {
        self.data_loss_reason.get_or_insert_with(|| reason.clone());
        reason
    }

    /// Adds the marks of an accepted peer to this node's cluster ID.
    fn inherit_marks(&mut self, contact: &PeerContact) {
        let old_cluster_id = self.cluster_id.clone();
        if contact.is_outgoing || self.cluster_id.shares_mark_with(&contact.cluster_id) {
            self.cluster_id.merge(&contact.cluster_id);
        }

        if self.cluster_id != old_cluster_id {
            self.directory.store_cluster_id(&self.cluster_id);
        }
    }
}

/// Loads the data IDs. If there are none or the node has lost its data, creates a new file with `own_id`. Fails if the
/// directory is marked as an old copy, unless the node starts as one that has lost its data.
fn open_data_ids<D: DataDirectory>(
    directory: &mut D,
    node: NodeId,
    origin: Origin,
    own_id: DataId,
) -> Result<DataIds, D::Error> {
    if origin == Origin::Lost {
        directory.unmark_old_copy()?;
    } else {
        directory.check_old_copy()?;
        if let Some(stored_ids) = directory.data_ids()? {
            return Ok(stored_ids);
        }
    }

    // An existing file proves that the node had data before. The new file preserves this evidence by listing the node
    // as its own peer.
    let own_entry = directory.has_data_ids()?.then_some((node, PeerEntry::default()));
    if origin != Origin::Earlier {
        directory.remove_cluster_id()?; // it may contain a mark from this node's earlier data ID
    }

    let ids = DataIds { own_id, origin, peers: own_entry.into_iter().collect() };
    directory.create_data_ids(&ids)?;
    Ok(ids)
}

/// Loads the cluster ID, or derives it from the data IDs if none is stored. This gives matching IDs straight away to
/// the nodes of a cluster whose data directories were written by a release without cluster IDs.
fn open_cluster_id<D: DataDirectory>(
    directory: &mut D,
    node: NodeId,
    data_ids: &DataIds,
) -> Result<ClusterId, D::Error> {
    let stored_id = directory.cluster_id()?;
    let mut cluster_id = stored_id.clone().unwrap_or_default();

    if stored_id.is_none() {
        for (peer, entry) in &data_ids.peers {
            if let Some(data_id) = entry.data_id {
                cluster_id.add_mark(*peer, data_id);
            }
        }
        // The cluster may hold a mark from the lost data, and an ID with only a new mark would contradict it.
        if data_ids.origin != Origin::Lost || !cluster_id.is_empty() {
            cluster_id.add_mark(node, data_ids.own_id);
        }
    } else if data_ids.origin != Origin::Lost && cluster_id.nodes().contains(node) {
        cluster_id.add_mark(node, data_ids.own_id); // at first, a restored node has only its backup's mark
    }

    if stored_id.as_ref() != Some(&cluster_id) {
        directory.store_cluster_id(&cluster_id);
    }
    Ok(cluster_id)
}

/// The message for rejecting a peer from a different cluster. Nodes with different cluster IDs have different logs, so
/// the advice must never be to copy an ID: a node would then mistake its own entries for those of the other nodes.
fn different_clusters_message((node, our_id): (NodeId, &ClusterId), (peer, their_id): (NodeId, &ClusterId)) -> String {
    let cause = match our_id.describe_backups(&node.to_string(), their_id, &peer.to_string()) {
        Some(backups) => format!(
            "{backups}. If the addresses are correct, keep the nodes that have ever had a leader, because they may \
             have acknowledged writes. Stop the others, move their directories away and recreate them, so that all \
             nodes have the same origin"
        ),
        None => format!(
            "the IDs in their `{CLUSTER_ID_FILE}` files don't match. Check the addresses and data directories of \
             both nodes. If one of them has lost its data and the protocol is Multi-Paxos, start it with an empty \
             directory and without --new-cluster"
        ),
    };

    format!("{node} and {peer} belong to different clusters with the same name: {cause}")
}

/// How long a node that has lost its data tries only the peers that it has addresses for. This allows several
/// connection attempts to each.
pub const OWN_PEERS_ONLY_PERIOD: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests;
