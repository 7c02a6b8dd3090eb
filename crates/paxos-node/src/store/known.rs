//! Gives a node's threads shared access to the data IDs and the cluster ID.
//!
//! A data ID is a random number that identifies one node's data directory. Nodes remember each other's data IDs in
//! order to notice when one of them has lost its data. The rules for this are in `paxos_host::peers`.

use std::{
    fs, io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    time::Instant,
};

pub use paxos_host::origin::Origin;
use paxos_host::{
    cluster_id::DataId,
    peers::{DataDirectory as _, DataIds, KnownIds},
};
use paxos_process::{NodeId, NodeSet};
use tokio::sync::SetOnce;

use super::id_files::{self, IdFiles};

/// The data IDs of a node and its peers, along with their cluster's ID. The IDs are stored in the node's data
/// directory, and all clones of this value share them.
#[derive(Clone)]
pub struct KnownNodes {
    shared: Arc<Shared>,
    /// When the ID files were opened.
    pub(crate) opened_at: Instant,
}

/// The state that all clones of a [`KnownNodes`] share.
struct Shared {
    ids: Mutex<KnownIds<IdFiles>>,
    /// Set once a peer has proved that this node has lost its data.
    data_loss_signal: SetOnce<()>,
}

impl KnownNodes {
    /// Reads the ID files in `node`'s data directory. If they don't exist, or if `origin` is [`Origin::Lost`],
    /// generates a random data ID and writes a new file.
    ///
    /// # Errors
    ///
    /// If a file cannot be read or written, if its contents are invalid, or if the directory is marked as an
    /// [`OldCopy`](super::OldCopy).
    pub fn open(directory: impl AsRef<Path>, node: NodeId, origin: Origin) -> io::Result<Self> {
        let mut random_id = DataId::default();
        getrandom::fill(&mut random_id).map_err(|error| io::Error::other(error.to_string()))?;

        let files = IdFiles { node, directory: directory.as_ref().into() };
        let ids = KnownIds::open(files, node, origin, random_id)?;
        let shared = Arc::new(Shared { ids: Mutex::new(ids), data_loss_signal: SetOnce::new() });
        Ok(Self { shared, opened_at: Instant::now() })
    }

    /// Returns whether `directory` contains the data ID file.
    #[must_use]
    pub fn exist_in(directory: impl AsRef<Path>) -> bool {
        id_files::known_nodes_path(directory.as_ref()).exists()
    }

    /// Reads `node`'s own data ID from `directory` without creating one. Returns `None` if it has none.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or its contents are invalid.
    #[doc(hidden)]
    pub fn data_id_in(directory: &Path, node: NodeId) -> io::Result<Option<DataId>> {
        let files = IdFiles { node, directory: directory.into() };
        Ok(files.data_ids()?.map(|ids| ids.own_id()))
    }

    /// Returns whether the data ID file in `directory` records a data loss that no peer has confirmed. Returns false if
    /// the file is missing or unreadable.
    ///
    /// A loss is unconfirmed if the node was started without data and without `--new-cluster`, but no peer has shown
    /// that it had data before. Such a node may in fact be a member of a new cluster.
    pub(crate) fn is_loss_unproved_in(directory: &Path) -> bool {
        let text = fs::read_to_string(id_files::known_nodes_path(directory)).ok();
        let ids = text.as_deref().and_then(DataIds::parse);
        ids.is_some_and(|ids| ids.is_loss_unproved())
    }

    /// Returns the reason if this node is known to have lost its data, and `None` otherwise.
    ///
    /// The loss is detected when the node was started as a member of a new cluster, but a peer proves that it had data
    /// before. The node then stops, and must be restarted only as a node that has lost its data.
    #[must_use]
    pub fn lost(&self) -> Option<String> {
        self.lock().data_loss_reason().map(String::from)
    }

    /// Returns the peers whose data IDs this node has stored.
    #[doc(hidden)]
    #[must_use]
    pub fn met(&self) -> NodeSet {
        self.lock().data_ids().known_peers()
    }

    /// Records that the node's log contains a membership change. A node that created its cluster alone then stops
    /// waiting for a peer to confirm that it is new, because nodes that join later cannot know that.
    pub fn members_have_changed(&self) {
        self.lock().on_membership_change();
    }

    /// Records that this run of the node creates a cluster with no other members.
    ///
    /// Such a node doesn't connect to any peer, so an incoming connection from a peer that remembers its earlier data
    /// is enough to trigger [`lost`](Self::lost). If that happens, keep the node's data, because it may already have
    /// accepted writes.
    pub fn founds_alone(&self) {
        self.lock().set_founds_alone();
    }

    /// Waits until a peer has proved that this node has lost its data (see [`lost`](Self::lost)).
    pub(crate) async fn wait_for_data_loss(&self) {
        self.shared.data_loss_signal.wait().await;
    }

    /// Wakes [`wait_for_data_loss`](Self::wait_for_data_loss) if the data is known to be lost. Call this after each
    /// handshake, which may have revealed the loss.
    pub(crate) fn wake_if_lost(&self) {
        if self.lock().data_loss_reason().is_some() {
            let _ = self.shared.data_loss_signal.set(()); // fails harmlessly if it is already set
        }
    }

    /// Locks the IDs for reading or updating.
    pub(crate) fn lock(&self) -> MutexGuard<'_, KnownIds<IdFiles>> {
        self.shared.ids.lock().expect("the lock is never poisoned")
    }
}

#[cfg(test)]
mod tests;
