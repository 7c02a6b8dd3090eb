//! Lets a client identify the cluster that it has connected to, and the node's *incarnation* (one run of the node, from
//! startup to shutdown). The cluster's name and key aren't enough, because two clusters can share both.

use std::path::Path;

use paxos_host::{cluster_id::ClusterId, trust::ClusterClaim};

use crate::store::cluster_file;

/// The identifying information that a node sends to a client in the handshake.
#[derive(Clone, Debug, Default)]
pub struct Fingerprint {
    /// Empty if the node doesn't know its cluster yet.
    pub(super) cluster_id: ClusterId,
    /// The node's [incarnation number](Self::run).
    pub(super) incarnation: Option<u64>,
}

impl Fingerprint {
    /// Returns the fingerprint of the cluster that a data directory belongs to. The fingerprint is empty if the
    /// directory has no valid cluster ID.
    #[must_use]
    pub fn of_directory(directory: &Path) -> Self {
        Self { cluster_id: cluster_file::read(directory).ok().flatten().unwrap_or_default(), incarnation: None }
    }

    /// Whether the two nodes definitely belong to the same cluster or to copies of it.
    #[must_use]
    pub fn is_same_cluster(&self, other: &Self) -> bool {
        let ids = self.non_empty_cluster_id().zip(other.non_empty_cluster_id());
        ids.is_some_and(|(ours, theirs)| ours.is_same_cluster(theirs))
    }

    /// Returns the node's incarnation number, which it picks at random on startup if its cluster supports membership
    /// changes. A copy of the node has a different number.
    #[must_use]
    pub const fn run(&self) -> Option<u64> {
        self.incarnation
    }

    /// Returns the cluster ID that the node claims, in the form that the rules in `paxos-host` expect.
    #[doc(hidden)]
    #[must_use]
    pub fn claim(&self) -> ClusterClaim {
        ClusterClaim(self.cluster_id.clone())
    }

    /// Returns the cluster ID, unless it is empty and therefore says nothing about the cluster.
    fn non_empty_cluster_id(&self) -> Option<&ClusterId> {
        Some(&self.cluster_id).filter(|id| !id.is_empty())
    }
}
