//! Shares the data IDs and the cluster ID of a node between its threads. The rules are in `paxos_host::peers`.

use std::{
    fs, io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    time::Instant,
};

pub use paxos_host::origin::Origin;
use paxos_host::{
    cluster_id::DataId,
    peers::{DataIds, Known},
};
use paxos_process::{NodeId, NodeSet};
use paxos_wal::sync_directory;
use tokio::sync::SetOnce;

use super::id_files::{self, IdFiles};

/// The data IDs of a node and its peers, and the ID of their cluster. They are stored in the data directory of the
/// node. Clones share them.
#[derive(Clone)]
pub struct KnownNodes {
    shared: Arc<Shared>,
    pub(crate) opened: Instant,
}

struct Shared {
    known: Mutex<Known<IdFiles>>,
    /// Is set when a peer has shown that this node has lost its data.
    lost: SetOnce<()>,
}

impl KnownNodes {
    /// Reads the files in the data directory of `node`. If there is none, or if `origin` is [`Origin::Lost`], creates a
    /// random ID and writes a new file.
    ///
    /// # Errors
    ///
    /// If a file cannot be read or written, or has other content, or if the directory is marked as an
    /// [`OldCopy`](super::OldCopy).
    pub fn open(directory: impl AsRef<Path>, node: NodeId, origin: Origin) -> io::Result<Self> {
        let mut random = DataId::default();
        getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
        let known = Known::open(IdFiles { node, directory: directory.as_ref().into() }, node, origin, random)?;
        Ok(Self { shared: Arc::new(Shared { known: Mutex::new(known), lost: SetOnce::new() }), opened: Instant::now() })
    }

    /// Whether this data directory has the file with the data IDs.
    #[must_use]
    pub fn exist_in(directory: impl AsRef<Path>) -> bool {
        id_files::known_nodes(directory.as_ref()).exists()
    }

    /// Removes the file if the node in this directory was started without data and without --new-cluster, and no peer
    /// has shown that it had data before. Such a node may be a member of a new cluster. Returns whether the file was
    /// removed.
    ///
    /// # Errors
    ///
    /// If the file cannot be removed.
    pub fn remove_without_proof(directory: impl AsRef<Path>) -> io::Result<bool> {
        if !Self::lack_proof_in(directory.as_ref()) {
            return Ok(false);
        }
        fs::remove_file(id_files::known_nodes(directory.as_ref()))?;
        sync_directory(directory.as_ref()).map(|()| true)
    }

    /// Whether [`remove_without_proof`](Self::remove_without_proof) would remove the file.
    pub(crate) fn lack_proof_in(directory: &Path) -> bool {
        let ids = fs::read_to_string(id_files::known_nodes(directory)).ok().and_then(|text| DataIds::parse(&text));
        ids.is_some_and(|ids| ids.is_loss_unproved())
    }

    /// Returns an explanation if a peer has shown that this node had data before, although it was started as a member
    /// of a new cluster. The node then stops. Start it again only as a node that has lost its data.
    #[must_use]
    pub fn lost(&self) -> Option<String> {
        self.lock().lost().map(String::from)
    }

    /// The peers whose data IDs this node has stored.
    #[doc(hidden)]
    #[must_use]
    pub fn met(&self) -> NodeSet {
        self.lock().data_ids().met()
    }

    /// Call this when the log of the node has a change of members. The only member of a cluster then no longer waits
    /// for a peer to confirm that it is new, because no node that joins can know this.
    pub fn members_have_changed(&self) {
        self.lock().members_have_changed();
    }

    /// Call this if the node creates a cluster without other members in this run. It calls no peer, so a caller that
    /// knows earlier data of it is enough for [`lost`](Self::lost). Keep its data in this case: it may have accepted
    /// writes.
    pub fn founds_alone(&self) {
        self.lock().founds_alone();
    }

    /// Waits until [`lost`](Self::lost) has an explanation.
    pub(crate) async fn found_lost(&self) {
        self.shared.lost.wait().await;
    }

    /// Call this after a handshake, which may have shown a loss.
    pub(crate) fn wake_if_lost(&self) {
        if self.lock().lost().is_some() {
            let _ = self.shared.lost.set(()); // once is enough
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Known<IdFiles>> {
        self.shared.known.lock().expect("the lock is never poisoned")
    }
}

#[cfg(test)]
mod tests;
