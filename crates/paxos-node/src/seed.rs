//! The data directory of a founding member whose log is not empty, for example after a restore.
//!
//! The directory can be the root of a disk, so it cannot be renamed. Instead, the files are written in a subdirectory,
//! and the log is the last one that moves up. So a node never finds a part of the records.

use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Write as _},
    path::Path,
};

use paxos_host::cluster_id::ClusterId;
use paxos_process::NodeSet;
use paxos_wal::{WalError, create_directory, private_file, sync_directory};
use serde::{Serialize, de::DeserializeOwned};

use crate::{Disk as _, Identity, KnownNodes, Origin, Store, StoreError, found, store::cluster_file};

/// A hash of the records with which all first members of a cluster begin. It becomes their cluster ID. So nodes with
/// another seed, or with none, are refused, although the nodes have never met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Seed([u8; 8]);

impl Seed {
    /// Creates the seed with this hash.
    #[must_use]
    pub const fn new(hash: [u8; 8]) -> Self {
        Self(hash)
    }

    /// Creates the data of one of the first `members` in `directory`. If this is interrupted, call it again.
    ///
    /// # Errors
    ///
    /// If the directory is in use or cannot be written, or with [`ErrorKind::DirectoryNotEmpty`] if it has other files.
    pub fn create<R: Serialize + DeserializeOwned>(
        self,
        directory: &Path,
        identity: Identity,
        members: NodeSet,
        records: Vec<R>,
    ) -> Result<(), StoreError> {
        let failed = |error| WalError::Io { action: "write to", path: directory.to_owned(), error };
        create_directory(directory).and_then(|()| check_unused(directory)).map_err(failed)?;
        let lock =
            private_file().write(true).create(true).truncate(false).open(directory.join("lock")).map_err(failed)?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => WalError::InUse { directory: directory.to_owned() },
            TryLockError::Error(error) => failed(error),
        })?;
        check_unused(directory).map_err(failed)?; // another process may have had the lock meanwhile
        let (unfinished, node) = (directory.join(UNFINISHED), identity.node);
        clear(directory).map_err(failed)?;
        let written = Store::open(&unfinished, identity).and_then(|(mut store, _)| {
            store.checkpoint(records)?;
            // As a new member, the node learns from its peers if it has had other data in this cluster before.
            KnownNodes::open(&unfinished, node, Origin::NewCluster).map_err(failed)?;
            cluster_file::store(&ClusterId::common(members, self.0), &unfinished).map_err(failed)?;
            Ok(found(&unfinished).map_err(failed)?)
        });
        written.inspect_err(|_| drop(clear(directory)))?; // a full disk gets its space back
        Ok(move_up(directory, &lock).map_err(failed)?)
    }

    /// Whether the data in `directory` certainly belong to a cluster that has not begun with this seed.
    #[must_use]
    pub fn contradicts(self, directory: &Path) -> bool {
        let stored = cluster_file::read(directory).ok().flatten();
        stored.is_some_and(|id| id.contradicts(&ClusterId::common(id.nodes(), self.0)))
    }
}

/// Checks that `directory` contains at most what an interrupted call has left.
fn check_unused(directory: &Path) -> io::Result<()> {
    let was_interrupted = directory.join(UNFINISHED).exists();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        let is_left = was_interrupted && (name == UNFINISHED || BESIDE_LOG.iter().any(|file| name == *file));
        if !(is_left || name == "lost+found" || name == "lock" && entry.metadata()?.len() == 0) {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
    }
    Ok(())
}

/// Removes what an interrupted call has left.
fn clear(directory: &Path) -> io::Result<()> {
    let is_gone = |error: io::Error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) };
    BESIDE_LOG.iter().try_for_each(|file| fs::remove_file(directory.join(file)).or_else(is_gone))?;
    fs::remove_dir_all(directory.join(UNFINISHED)).or_else(is_gone)
}

fn move_up(directory: &Path, mut lock: &File) -> io::Result<()> {
    let unfinished = directory.join(UNFINISHED);
    for file in BESIDE_LOG.into_iter().chain(["wal"]) {
        fs::rename(unfinished.join(file), directory.join(file))?;
        sync_directory(directory)?;
    }
    // This file notes the length of the log, so that an incomplete copy of the directory is refused.
    lock.write_all(&fs::read(unfinished.join("lock"))?)?;
    lock.sync_all()?;
    fs::remove_dir_all(unfinished)?;
    lock.unlock()
}

const UNFINISHED: &str = "unfinished-restore";
const BESIDE_LOG: [&str; 3] = ["known-nodes", "cluster-id", "founding-member"];
