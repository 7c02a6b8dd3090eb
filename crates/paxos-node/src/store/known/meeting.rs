//! Decides whether the other node of a handshake belongs to the same cluster, and passes on the cluster ID.
//!
//! A node without data cannot know its cluster yet, and any cluster may call its address. But its operator has given it the
//! addresses of the right peers. So a node takes a cluster ID only from a peer that it has *called*, or that has a
//! matching ID. Until a new node has reached a peer, it lets the nodes of existing clusters wait. For the same reason, it
//! believes that it has lost its data only if the peer has refused its own call too.
//!
//! There is one exception. A node can lose its disk after all peers that it has addresses for were replaced. So if such a
//! node reaches no peer for a few seconds, it accepts the call of a member that has joined later.

use std::{
    io,
    path::{Path, PathBuf},
    sync::MutexGuard,
    time::{Duration, Instant},
};

use paxos_host::cluster_id::FILE;
use paxos_process::{NodeId, NodeSet};
use tracing::{info, warn};

use super::{ClusterId, Introduction, Knowledge, Known, KnownNodes, OTHER_DATA, Origin, Rejection};

/// What a peer has said about itself in a handshake.
pub(crate) struct Contact {
    pub(crate) peer: NodeId,
    /// `None` if the peer has no data IDs.
    pub(crate) introduction: Option<Introduction>,
    /// `None` if the version of the peer has no cluster IDs.
    pub(crate) cluster: Option<ClusterId>,
    /// Whether this node has called the peer.
    pub(crate) is_own_call: bool,
    /// Whether this node has an address of the peer.
    pub(crate) can_be_called: bool,
}

/// Which nodes of a handshake have started without data, and have a disk that the other one has not met yet.
#[derive(Clone, Copy, Default)]
pub(crate) struct NewDisks {
    pub(crate) own: bool,
    pub(crate) of_peer: bool,
}

/// Why a handshake fails.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Unmet {
    /// The peer is refused for this reason.
    Refused(String),
    /// This node does not know its cluster yet. The caller must try again.
    TooEarly,
}

/// What a node knows about its cluster.
pub(super) struct Cluster {
    id: ClusterId,
    directory: PathBuf,
    /// The peers that have refused a call of this node, because they have stored another data ID of it.
    know_other_data: NodeSet,
    /// The callers that had to wait. This is logged once for each.
    waiting: NodeSet,
    /// From this time on, a node that has lost its data accepts callers that it cannot call.
    patient_until: Instant,
    /// See [`KnownNodes::founds_alone`].
    founds_alone: bool,
}

impl KnownNodes {
    /// Call this if the node creates a cluster without other members in this run. It calls no peer, so a caller that knows
    /// earlier data of it is enough for [`lost`](Self::lost). Keep its data in this case: it may have accepted writes.
    pub fn founds_alone(&self) {
        self.cluster().founds_alone = true;
    }

    /// The cluster ID that this node sends to its peers.
    pub(crate) fn cluster_id(&self) -> ClusterId {
        self.cluster().id.clone()
    }

    /// Call this before [`meet`](Self::meet) stores the ID of the peer. The word of a node is not enough, because an old
    /// copy of its data does not know which peers have met it since.
    pub(crate) fn new_disks(&self, peer: NodeId, introduction: Option<&Introduction>) -> NewDisks {
        let known = self.known();
        let stored = known.peers.get(&peer).and_then(|peer| peer.data);
        NewDisks {
            own: known.is_changed_for(peer) && introduction.is_none_or(|it| it.receiver != Knowledge::Known(known.own)),
            of_peer: introduction.is_some_and(|it| it.lost && stored != Some(it.own)),
        }
    }

    /// Whether this node has just started without a cluster ID, so that its next call would decide its cluster.
    pub(crate) fn seeks_cluster(&self) -> bool {
        let cluster = self.cluster();
        cluster.id.nodes().is_empty() && Instant::now() < cluster.patient_until
    }

    /// Checks the cluster ID and the data IDs that a peer has sent, and stores what is new.
    pub(crate) fn meet(&self, contact: &Contact) -> Result<(), Unmet> {
        let (node, peer, introduction) = (self.0.node, contact.peer, contact.introduction.as_ref());
        let mut cluster = self.cluster();
        if cluster.is_too_early(node, &self.known(), contact) {
            let is_first = cluster.waiting.insert(peer);
            let knows_other_data = introduction.is_some_and(|it| matches!(it.receiver, Knowledge::Known(_)));
            let may_be_second = knows_other_data && !contact.can_be_called && self.known().is_new();
            if may_be_second && cluster.founds_alone {
                let why = format!("{node} was started with --new-cluster, but {peer} knows earlier data of it");
                let _ = self.0.lost.set(why); // the first explanation is enough
            } else if may_be_second && is_first {
                // The cluster may be in use since an earlier run, so only its operator can decide.
                warn!(
                    target: "paxos::link", %node, from = %peer,
                    "this node was started with --new-cluster, but a caller knows earlier data of it. If it has lost its disk, \
                     it may now run a second cluster: stop it, move the whole directory away, add a current member to --peers, \
                     and start it with --join, and without --new-cluster"
                );
            } else if is_first {
                info!(
                    target: "paxos::link", %node, from = %peer,
                    "a caller waits until this new node has reached a peer. If all its peers were replaced, name a current \
                     member in --peers, and start it with an empty directory and --join"
                );
            }
            return Err(Unmet::TooEarly);
        }
        if let Some(other) = contact.cluster.as_ref().filter(|other| cluster.id.contradicts(other)) {
            // If the data IDs show a problem too, their explanation is more precise.
            let by_data = self.known().clone().recognize(node, peer, introduction);
            return Err(Unmet::Refused(match by_data {
                Err(Rejection::Wrong(why)) => why,
                Err(Rejection::Lost(_)) if cluster.know_other_data.contains(peer) => {
                    return self.recognize(peer, introduction).map_err(Unmet::Refused);
                }
                Ok(()) | Err(Rejection::Lost(_)) => other_cluster((node, &cluster.id), (peer, other)),
            }));
        }
        self.recognize(peer, introduction).map_err(Unmet::Refused)?;
        cluster.learn(node, contact);
        Ok(())
    }

    /// The peer has refused a call of this node for this reason.
    pub(crate) fn refused(&self, peer: NodeId, reason: &str) {
        if reason.starts_with(&format!("{} {OTHER_DATA}", self.0.node)) {
            self.cluster().know_other_data.insert(peer);
        }
    }

    fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.0.cluster.lock().expect("the lock is never poisoned")
    }
}

impl Cluster {
    /// Reads the cluster ID. If there is none, creates it from the data IDs. So the nodes of a cluster that has run in an
    /// earlier version have matching IDs at once, even if they are updated at different times.
    pub(super) fn open(directory: &Path, node: NodeId, known: &Known) -> io::Result<Self> {
        let (stored, nobody) = (crate::store::cluster_file::read(directory)?, NodeSet::EMPTY);
        let (is_stored, id) = (stored.is_some(), stored.unwrap_or_default());
        let (directory, patient_until) = (directory.to_owned(), Instant::now() + PATIENCE);
        let mut cluster =
            Self { id, directory, know_other_data: nobody, waiting: nobody, patient_until, founds_alone: false };
        if !is_stored {
            let peers = known.peers.iter().filter_map(|(id, peer)| Some((*id, peer.data?)));
            peers.for_each(|(id, data)| cluster.id.add(id, data));
            // The cluster may have a mark of the lost data. A new mark alone would contradict it.
            if known.origin != Origin::Lost || !cluster.id.nodes().is_empty() {
                cluster.id.add(node, known.own);
            }
            cluster.store(node);
        } else if known.origin != Origin::Lost && cluster.id.nodes().contains(node) {
            // A restored node has only the mark of its backup at first.
            let before = cluster.id.clone();
            cluster.id.add(node, known.own);
            if cluster.id != before {
                cluster.store(node);
            }
        }
        Ok(cluster)
    }

    /// Whether this node has no cluster yet, and the caller may belong to another cluster than the peers of this node.
    fn is_too_early(&self, node: NodeId, known: &Known, contact: &Contact) -> bool {
        let is_alone = |id: &ClusterId, node| id.nodes().without(node).is_empty();
        if contact.is_own_call || known.origin == Origin::Earlier || !is_alone(&self.id, node) {
            return false;
        }
        if known.origin == Origin::Lost && !contact.can_be_called && self.patient_until <= Instant::now() {
            return false;
        }
        match (contact.introduction.as_ref().map(|introduction| introduction.receiver), &contact.cluster) {
            (Some(Knowledge::Known(data)), _) => data != known.own && !self.know_other_data.contains(contact.peer),
            // If two new nodes waited for each other, no cluster could begin.
            (_, Some(other)) => !self.id.matches(other) && !is_alone(other, contact.peer),
            (_, None) => !known.peers.contains_key(&contact.peer),
        }
    }

    /// Adds the marks of a peer that was accepted.
    fn learn(&mut self, node: NodeId, contact: &Contact) {
        let before = self.id.clone();
        match (&contact.cluster, &contact.introduction) {
            (Some(other), _) if contact.is_own_call || self.id.matches(other) => self.id.inherit(other),
            // A peer of an earlier version will take this mark when it is updated.
            (None, Some(peer)) if contact.is_own_call && !(peer.lost && self.id.nodes().is_empty()) => {
                self.id.add(contact.peer, peer.own);
            }
            _ => {}
        }
        if self.id != before {
            self.store(node);
        }
    }

    /// A node with a full disk continues. After a restart, it gets the missing marks from its peers again.
    fn store(&self, node: NodeId) {
        if let Err(error) = crate::store::cluster_file::store(&self.id, &self.directory) {
            warn!(%node, directory = %self.directory.display(), %error, "the cluster ID cannot be stored");
        }
    }
}

/// Nodes with different IDs have different logs. So the advice must never be to copy an ID: a node would then take its own
/// entries for those of the others.
fn other_cluster((node, own): (NodeId, &ClusterId), (peer, its): (NodeId, &ClusterId)) -> String {
    let cause = match own.origins(&node.to_string(), its, &peer.to_string()) {
        Some(origins) => format!(
            "{origins}. If the addresses are right, keep the nodes that have ever had a leader: they may have acknowledged \
             writes. Stop the others, move their directories away, and create them again, so that all have the same origin"
        ),
        None => format!(
            "their files `{FILE}` have no common mark. Check the addresses and the data directories of both. If one of them \
             has lost its data, start it with an empty directory, and without --new-cluster"
        ),
    };
    format!("{node} and {peer} belong to different clusters with the same name: {cause}")
}

/// How long a node that has lost its data tries only its own peers. This is enough for several calls of each.
const PATIENCE: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests;
