//! Makes an *old copy* of a node's data directory, to test that a node detects when it is restarted with outdated data.
//!
//! No protocol can be safe if a node votes with an old copy before it meets a peer that knows what the copy is missing.
//! Tests therefore copy the leader's directory while all nodes are connected: the leader votes for every write and
//! reports this to all its peers.

use std::{
    fs, io,
    path::PathBuf,
    time::{Duration, Instant},
};

use paxos_process::NodeId;
use paxos_server::{
    cluster::{LocalCluster, Supervisor},
    inspect::{inspect, leader},
};

/// A copy of a node's data directory, stored next to the original. Dropping this value deletes the copy.
pub struct OldCopy {
    data_dir: PathBuf,
    copy_dir: PathBuf,
}

impl OldCopy {
    /// How long the leader must keep writing after the copy is made, so that every peer knows of a vote that is missing
    /// from the copy.
    pub const MIN_AGE: Duration = Duration::from_millis(500);

    /// Returns the node whose data should be copied, which is the leader. Returns `None` if there is no leader or some
    /// nodes aren't connected to each other.
    pub fn find_victim(cluster: &LocalCluster) -> Option<NodeId> {
        let members = &cluster.members;
        let statuses = inspect(&cluster.config(), Instant::now() + Duration::from_secs(1));
        let connected_peer_count = |node| {
            let peers = statuses[node].iter().flat_map(|status| &status.peers);
            peers.filter(|peer| peer.connected && members.contains_key(&peer.node)).count()
        };

        leader(&statuses).filter(|_| members.keys().all(|node| connected_peer_count(node) + 1 == members.len()))
    }

    /// Copies the data directory of a running node. The node is paused during the copy.
    ///
    /// # Errors
    ///
    /// If a file can't be copied, for example because the node renamed it just before it was paused.
    pub fn create(supervisor: &Supervisor, node: NodeId) -> io::Result<Self> {
        let data_dir = supervisor.cluster.data(node);
        let copy = Self { copy_dir: data_dir.with_extension("copy"), data_dir };
        fs::create_dir(&copy.copy_dir)?;

        supervisor.pause(node);
        let copy_result = fs::read_dir(&copy.data_dir).and_then(|entries| {
            for entry in entries {
                let entry = entry?;
                fs::copy(entry.path(), copy.copy_dir.join(entry.file_name()))?;
            }
            Ok(())
        });
        supervisor.resume(node);

        copy_result.map(|()| copy)
    }

    /// Swaps the copy with the data directory. The node must not be running.
    ///
    /// # Errors
    ///
    /// If a directory can't be renamed.
    pub fn swap(&self) -> io::Result<()> {
        let temp_dir = self.data_dir.with_extension("between");
        fs::rename(&self.data_dir, &temp_dir)?;
        fs::rename(&self.copy_dir, &self.data_dir)?;
        fs::rename(&temp_dir, &self.copy_dir)
    }
}

impl Drop for OldCopy {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.copy_dir); // a failure only prevents further copies of this node's data
    }
}
