//! Decides whether the other node of a handshake belongs to the same cluster, and passes on the cluster ID.
//!
//! A node without data cannot know its cluster yet, and any cluster may call its address. But its operator has given it
//! the addresses of the right peers. So a node takes a cluster ID only from a peer that it has *called*, or that has a
//! matching ID. Until a new node has reached a peer, it lets the nodes of existing clusters wait. For the same reason,
//! it believes that it has lost its data only if the peer has refused its own call too.
//!
//! There is one exception. A node can lose its disk after all peers that it has addresses for were replaced. So if such
//! a node reaches no peer for a few seconds, it accepts the call of a member that has joined later.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::{mem, time::Duration};

use paxos_process::{NodeId, NodeSet};

use super::{
    DataIds, Directory, Introduction, Notice, Unmet,
    data_ids::{Knowledge, OTHER_DATA, Peer, Rejection},
    pasts::NewDisks,
};
use crate::{
    cluster_id::{ClusterId, DataId, FILE},
    origin::Origin,
};

/// What a running node knows about its data, those of its peers, and its cluster.
#[derive(Clone, Debug)]
pub struct Known<D> {
    node: NodeId,
    directory: D,
    ids: DataIds,
    cluster: ClusterId,
    /// The peers that have refused a call of this node, because they have stored another data ID of it.
    know_other_data: NodeSet,
    /// The callers that had to wait. This is logged once for each.
    waiting: NodeSet,
    /// See [`Known::founds_alone`].
    founds_alone: bool,
    /// See [`Known::lost`].
    lost: Option<String>,
    /// Whether the directory was marked as an old copy.
    is_marked: bool,
}

/// What a peer has said about itself in a handshake.
pub(super) struct Contact {
    pub(super) peer: NodeId,
    /// `None` if the peer has no data IDs.
    pub(super) introduction: Option<Introduction>,
    /// `None` if the version of the peer has no cluster IDs.
    pub(super) cluster: Option<ClusterId>,
    /// Whether this node has called the peer.
    pub(super) is_own_call: bool,
    /// Whether this node has an address of the peer.
    pub(super) can_be_called: bool,
    /// The time since the start of this node.
    pub(super) uptime: Duration,
}

impl<D: Directory> Known<D> {
    /// Reads the files of `node`. If it has no data ID, or if `origin` is [`Origin::Lost`], `random` becomes its ID.
    pub fn open(mut directory: D, node: NodeId, origin: Origin, random: DataId) -> Result<Self, D::Error> {
        let ids = open_data_ids(&mut directory, node, origin, random)?;
        let cluster = open_cluster_id(&mut directory, node, &ids)?;
        Ok(Self {
            node,
            directory,
            ids,
            cluster,
            know_other_data: NodeSet::EMPTY,
            waiting: NodeSet::EMPTY,
            founds_alone: false,
            lost: None,
            is_marked: false,
        })
    }

    /// What survives a restart.
    pub const fn directory(&self) -> &D {
        &self.directory
    }

    /// The data IDs of this node and its peers.
    pub const fn data_ids(&self) -> &DataIds {
        &self.ids
    }

    /// The cluster ID that this node sends to peers and clients.
    pub const fn cluster_id(&self) -> &ClusterId {
        &self.cluster
    }

    /// The explanation, if this node was started as a member of a new cluster, and a peer has shown that it had data
    /// before.
    pub fn lost(&self) -> Option<&str> {
        self.lost.as_deref()
    }

    /// The node creates a cluster without other members in this run. It calls no peer, so it must believe a caller.
    pub const fn founds_alone(&mut self) {
        self.founds_alone = true;
    }

    /// The log has a change of members. No node that joins can confirm that this one is new, so it no longer waits for
    /// that.
    pub fn members_have_changed(&mut self) {
        if self.ids.is_new() {
            self.ids.origin = Origin::Earlier;
            self.directory.store_data_ids(&self.ids);
        }
    }

    /// Marks the directory, so that the node does not start with it again.
    pub fn mark_old_copy(&mut self, why: &str) {
        if !mem::replace(&mut self.is_marked, true) {
            self.directory.mark_old_copy(why);
        }
    }

    /// Call this before [`meet`](Self::meet) stores the ID of the peer. The word of a node is not enough, because an
    /// old copy of its data does not know which peers have met it since.
    pub(super) fn new_disks(&self, peer: NodeId, introduction: Option<&Introduction>) -> NewDisks {
        NewDisks {
            own: self.ids.is_changed_for(peer)
                && introduction.is_none_or(|it| it.receiver != Knowledge::Known(self.ids.own)),
            of_peer: introduction.is_some_and(|it| it.lost && self.ids.of(peer) != Some(it.own)),
        }
    }

    /// Whether this node has just started without a cluster ID, so that its next call would decide its cluster.
    pub(super) fn seeks_cluster(&self, uptime: Duration) -> bool {
        self.cluster.is_empty() && uptime < OWN_PEERS_ONLY
    }

    /// Checks the cluster ID and the data IDs that a peer has sent, and stores what is new.
    pub(super) fn meet(&mut self, contact: &Contact, notices: &mut Vec<Notice>) -> Result<(), Unmet> {
        if self.is_too_early(contact) {
            notices.extend(self.let_wait(contact));
            return Err(Unmet::TooEarly);
        }
        let peer = contact.peer;
        let introduction = contact.introduction.as_ref();
        if let Some(other) = contact.cluster.as_ref().filter(|other| self.cluster.contradicts(other)) {
            // If the data IDs show a problem too, their explanation is more precise.
            return Err(Unmet::Refused(match self.ids.clone().recognize(self.node, peer, introduction) {
                Err(Rejection::Wrong(why)) => why,
                Err(Rejection::Lost(why)) if self.know_other_data.contains(peer) => self.note_loss(why),
                Ok(()) | Err(Rejection::Lost(_)) => other_cluster((self.node, &self.cluster), (peer, other)),
            }));
        }
        notices.extend(self.recognize(peer, introduction).map_err(Unmet::Refused)?);
        self.inherit_marks(contact);
        Ok(())
    }

    /// The peer has accepted a call of this node, and has stored its data ID.
    pub(super) fn introduced(&mut self, peer: NodeId) {
        let before = self.ids.clone();
        self.ids.introduced(peer);
        if self.ids != before {
            self.directory.store_data_ids(&self.ids);
        }
    }

    /// The peer has refused a call of this node for this reason.
    pub(super) fn refused(&mut self, peer: NodeId, reason: &str) {
        if reason.starts_with(&format!("{} {OTHER_DATA}", self.node)) {
            self.know_other_data.insert(peer);
        }
    }

    /// Whether this node has no cluster yet, and the caller may belong to another cluster than the peers of this node.
    fn is_too_early(&self, contact: &Contact) -> bool {
        let is_alone = |id: &ClusterId, node| id.nodes().without(node).is_empty();
        if contact.is_own_call || self.ids.origin == Origin::Earlier || !is_alone(&self.cluster, self.node) {
            return false;
        }
        if self.ids.origin == Origin::Lost && !contact.can_be_called && OWN_PEERS_ONLY <= contact.uptime {
            return false;
        }
        match (contact.introduction.as_ref().map(|introduction| introduction.receiver), &contact.cluster) {
            (Some(Knowledge::Known(data)), _) => data != self.ids.own && !self.know_other_data.contains(contact.peer),
            // If two new nodes waited for each other, no cluster could begin.
            (_, Some(other)) => !self.cluster.matches(other) && !is_alone(other, contact.peer),
            (_, None) => !self.ids.peers.contains_key(&contact.peer),
        }
    }

    /// Notes a caller that is too early. It can show that this node runs a second cluster.
    fn let_wait(&mut self, contact: &Contact) -> Option<Notice> {
        let peer = contact.peer;
        let is_first = self.waiting.insert(peer);
        let knows_other_data =
            contact.introduction.as_ref().is_some_and(|it| matches!(it.receiver, Knowledge::Known(_)));
        let may_be_second = knows_other_data && !contact.can_be_called && self.ids.is_new();
        if may_be_second && self.founds_alone {
            self.note_loss(format!(
                "{} has created a new cluster, but {peer} remembers it from an earlier run",
                self.node
            ));
            return None;
        }
        is_first.then_some(if may_be_second { Notice::MayBeSecondCluster(peer) } else { Notice::CallerWaits(peer) })
    }

    /// Checks the data IDs that a peer has sent, and stores its own one. An error is the reason for a refusal.
    fn recognize(&mut self, peer: NodeId, introduction: Option<&Introduction>) -> Result<Option<Notice>, String> {
        let before = self.ids.clone();
        self.ids.recognize(self.node, peer, introduction).map_err(|rejection| match rejection {
            Rejection::Wrong(why) => why,
            Rejection::Lost(why) => self.note_loss(why),
        })?;
        let is_stored = self.ids == before || self.directory.store_data_ids(&self.ids);
        // With a full disk, this node can still accept a peer that it has never met.
        let Some(earlier) = before.of(peer) else { return Ok(None) };
        if !is_stored {
            // If the peer were accepted, it would no longer report that its ID is new. After a restart, this node
            // would only know the old ID, and refuse the peer permanently.
            self.ids = before;
            return Err(format!("{} cannot store the new data ID of {peer}. Check the disk of {0}", self.node));
        }
        Ok((self.ids.of(peer) != Some(earlier)).then_some(Notice::PeerHasLostData(peer)))
    }

    /// Keeps the first explanation, and returns this one.
    fn note_loss(&mut self, why: String) -> String {
        self.lost.get_or_insert_with(|| why.clone());
        why
    }

    /// Adds the marks of a peer that was accepted.
    fn inherit_marks(&mut self, contact: &Contact) {
        let before = self.cluster.clone();
        match (&contact.cluster, &contact.introduction) {
            (Some(other), _) if contact.is_own_call || self.cluster.matches(other) => self.cluster.inherit(other),
            // A peer of an earlier version will take this mark when it is updated.
            (None, Some(peer)) if contact.is_own_call && !(peer.lost && self.cluster.is_empty()) => {
                self.cluster.add(contact.peer, peer.own);
            }
            _ => {}
        }
        if self.cluster != before {
            self.directory.store_cluster_id(&self.cluster);
        }
    }
}

fn open_data_ids<D: Directory>(
    directory: &mut D,
    node: NodeId,
    origin: Origin,
    own: DataId,
) -> Result<DataIds, D::Error> {
    if origin == Origin::Lost {
        directory.unmark_old_copy()?;
    } else {
        directory.check_old_copy()?;
        if let Some(stored) = directory.data_ids()? {
            return Ok(stored);
        }
    }
    // An old file proves that the node had data before. The new file shows this by a line of the node itself.
    let proof = directory.has_data_ids()?.then_some((node, Peer::default()));
    if origin != Origin::Earlier {
        directory.remove_cluster_id()?; // it may contain an earlier data ID of this node
    }
    let ids = DataIds { own, origin, peers: proof.into_iter().collect() };
    directory.create_data_ids(&ids)?;
    Ok(ids)
}

/// Reads the cluster ID. If there is none, creates it from the data IDs. So the nodes of a cluster that has run in an
/// earlier version have matching IDs at once, even if they are updated at different times.
fn open_cluster_id<D: Directory>(directory: &mut D, node: NodeId, ids: &DataIds) -> Result<ClusterId, D::Error> {
    let stored = directory.cluster_id()?;
    let mut cluster = stored.clone().unwrap_or_default();
    if stored.is_none() {
        let peers = ids.peers.iter().filter_map(|(id, peer)| Some((*id, peer.data?)));
        peers.for_each(|(id, data)| cluster.add(id, data));
        // The cluster may have a mark of the lost data. A new mark alone would contradict it.
        if ids.origin != Origin::Lost || !cluster.is_empty() {
            cluster.add(node, ids.own);
        }
    } else if ids.origin != Origin::Lost && cluster.nodes().contains(node) {
        cluster.add(node, ids.own); // a restored node has only the mark of its backup at first
    }
    if stored.as_ref() != Some(&cluster) {
        directory.store_cluster_id(&cluster);
    }
    Ok(cluster)
}

/// Nodes with different IDs have different logs. So the advice must never be to copy an ID: a node would then take its
/// own entries for those of the others.
fn other_cluster((node, own): (NodeId, &ClusterId), (peer, its): (NodeId, &ClusterId)) -> String {
    let cause = match own.origins(&node.to_string(), its, &peer.to_string()) {
        Some(origins) => format!(
            "{origins}. If the addresses are correct, keep the nodes that have ever had a leader, because they may \
             have acknowledged writes. Stop the others, move their directories away and recreate them, so that all \
             nodes have the same origin"
        ),
        None => format!(
            "the IDs in their `{FILE}` files don't match. Check the addresses and data directories of both nodes. If \
             one of them has lost its data and the protocol is Multi-Paxos, start it with an empty directory and \
             without --new-cluster"
        ),
    };
    format!("{node} and {peer} belong to different clusters with the same name: {cause}")
}

/// How long a node that has lost its data tries only its own peers. This is enough for several calls of each.
pub const OWN_PEERS_ONLY: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests;
