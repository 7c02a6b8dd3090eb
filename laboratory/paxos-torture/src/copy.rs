//! An old copy of the data directory of a node.
//!
//! If a node votes with an old copy before it meets a peer that knows the missing part, no protocol can be safe. So a
//! test copies the directory of the leader, while all nodes are connected: it votes for each write, and reports this to
//! all peers.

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

/// A copy beside the data directory. It is removed when this value is dropped.
pub struct OldCopy {
    data: PathBuf,
    aside: PathBuf,
}

impl OldCopy {
    /// How long a leader must continue to write after the copy, so that all peers know a missing vote.
    pub const AGE: Duration = Duration::from_millis(500);

    /// The leader, if all nodes are connected to each other.
    pub fn victim(cluster: &LocalCluster) -> Option<NodeId> {
        let (nodes, inspected) =
            (&cluster.members, inspect(&cluster.config(), Instant::now() + Duration::from_secs(1)));
        let connected = |node| {
            let peers = inspected[node].iter().flat_map(|found| &found.peers);
            peers.filter(|peer| peer.connected && nodes.contains_key(&peer.node)).count()
        };
        leader(&inspected).filter(|_| nodes.keys().all(|node| connected(node) + 1 == nodes.len()))
    }

    /// Copies the directory of a running node, which is paused meanwhile.
    ///
    /// # Errors
    ///
    /// If a file cannot be copied. This also happens if the node renames it just before its pause.
    pub fn of(supervisor: &Supervisor, node: NodeId) -> io::Result<Self> {
        let data = supervisor.cluster.data(node);
        let copy = Self { aside: data.with_extension("copy"), data };
        fs::create_dir(&copy.aside)?;
        supervisor.pause(node);
        let copied = fs::read_dir(&copy.data).and_then(|mut files| {
            files
                .try_for_each(|file| file.and_then(|it| fs::copy(it.path(), copy.aside.join(it.file_name()))).map(drop))
        });
        supervisor.resume(node);
        copied.map(|()| copy)
    }

    /// Exchanges the copy and the data directory. The node must not run.
    ///
    /// # Errors
    ///
    /// If a directory cannot be renamed.
    pub fn swap(&self) -> io::Result<()> {
        let between = self.data.with_extension("between");
        fs::rename(&self.data, &between)?;
        fs::rename(&self.aside, &self.data)?;
        fs::rename(&between, &self.aside)
    }
}

impl Drop for OldCopy {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.aside); // after a failure, there is just no further copy of this node
    }
}
