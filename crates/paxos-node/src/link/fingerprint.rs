//! Tells a client which cluster and which process it has reached. Two clusters can have the same name and the same key.

use std::path::Path;

use paxos_host::{belief::Claim, cluster_id::ClusterId};

use crate::store::cluster_file;

/// What a node says about itself in the handshake with a client. An earlier version says nothing.
#[derive(Clone, Debug, Default)]
pub struct Fingerprint {
    /// `None` if the version of the node has no cluster IDs.
    pub(super) cluster: Option<ClusterId>,
    pub(super) run: Option<u64>,
}

impl Fingerprint {
    /// The fingerprint of the cluster to which a data directory belongs. It says nothing if the directory has no valid
    /// ID.
    #[must_use]
    pub fn of_directory(directory: &Path) -> Self {
        Self { cluster: cluster_file::read(directory).ok().flatten(), run: None }
    }

    /// Whether the two nodes certainly belong to different clusters. A copy of the files counts as the same cluster.
    #[must_use]
    pub fn is_foreign(&self, other: &Self) -> bool {
        self.marks().zip(other.marks()).is_some_and(|(own, other)| own.contradicts(other) || own.is_twin(other))
    }

    /// Whether the two nodes certainly belong to the same cluster, or to copies of it.
    #[must_use]
    pub fn is_same_cluster(&self, other: &Self) -> bool {
        self.marks().zip(other.marks()).is_some_and(|(own, other)| own.is_same(other))
    }

    /// A random number that the node has drawn at its start, if its members can change. A copy of the node has another
    /// one.
    #[must_use]
    pub const fn run(&self) -> Option<u64> {
        self.run
    }

    /// What the node says about its cluster, for the rules in `paxos-host`.
    #[doc(hidden)]
    #[must_use]
    pub fn claim(&self) -> Claim {
        Claim(self.cluster.clone())
    }

    /// The cluster ID, unless it is empty.
    fn marks(&self) -> Option<&ClusterId> {
        self.cluster.as_ref().filter(|id| !id.is_empty())
    }
}
