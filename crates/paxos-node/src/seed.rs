//! Creates the data directory for a founding member (one of a new cluster's initial nodes) that starts with a non-empty
//! log, for example after a restore.
//!
//! The directory may be the root of a disk, so it cannot be prepared elsewhere and renamed into place. Instead, the
//! files are written to a staging subdirectory and then moved up one at a time. The log is moved last, which ensures
//! that a node never finds only some of the records.

use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Write as _},
    path::Path,
};

use paxos_codec::encode_long;
use paxos_host::{cluster_id::ClusterId, start::RESTORE_DIRECTORY};
use paxos_process::NodeSet;
use paxos_wal::{WalError, create_directory, private_file, sync_directory};
use serde::{Serialize, de::DeserializeOwned};

use crate::{Disk as _, Identity, KnownNodes, Origin, Store, StoreError, create_founding_marker, store::cluster_file};

/// A hash of the records that all of a cluster's founding members start with. It becomes their cluster ID, so they
/// reject nodes with a different seed, or with none, even if they have never been in contact before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Seed([u8; 8]);

impl Seed {
    /// Creates a seed from the given hash.
    #[must_use]
    pub const fn new(hash: [u8; 8]) -> Self {
        Self(hash)
    }

    /// Creates the data for one of the founding `members` in `directory`, with `records` as its log. If the call is
    /// interrupted, it can be retried. It also succeeds if an earlier call has created exactly this data.
    ///
    /// `write_programs` may write the file `programs` to the staging directory that it is given. That file is then put
    /// in place before the log.
    ///
    /// # Errors
    ///
    /// If the directory is in use or cannot be written to. If it contains other files, the error kind is
    /// [`ErrorKind::DirectoryNotEmpty`].
    pub fn create<R: Serialize + DeserializeOwned>(
        self,
        directory: &Path,
        identity: Identity,
        members: NodeSet,
        records: Vec<R>,
        write_programs: impl FnOnce(&Path) -> io::Result<()>,
    ) -> Result<(), StoreError> {
        let write_error = |error| WalError::Io { action: "write to", path: directory.to_owned(), error };
        let cluster_id = ClusterId::with_shared_mark(members, self.0);
        let is_installed = has_exactly(directory, &identity, &cluster_id, &records);
        if !is_installed {
            create_directory(directory).and_then(|()| check_unused(directory)).map_err(write_error)?;
        }

        // Take the same lock as a running node, to keep other programs out of the directory.
        let lock = private_file()
            .write(true)
            .create(true)
            .truncate(false)
            .open(directory.join("lock"))
            .map_err(write_error)?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => WalError::InUse { directory: directory.to_owned() },
            TryLockError::Error(error) => write_error(error),
        })?;
        if is_installed {
            return Ok(finish_installation(directory, &lock).map_err(write_error)?);
        }
        check_unused(directory).map_err(write_error)?; // another process may have held the lock since the first check

        // Write the log and its metadata files to the staging directory.
        let staging = directory.join(RESTORE_DIRECTORY);
        let node = identity.node;
        remove_leftovers(directory).map_err(write_error)?;
        let staging_result = Store::create(&staging, identity).and_then(|mut store| {
            store.checkpoint(records)?;
            write_programs(&staging).map_err(write_error)?;
            // Register the node as a new member, so that its peers will tell it if it had other data in this cluster
            // before.
            KnownNodes::open(&staging, node, Origin::NewCluster).map_err(write_error)?;
            cluster_file::write(&cluster_id, &staging).map_err(write_error)?;
            // Write the `founding-member` marker.
            Ok(create_founding_marker(&staging).map_err(write_error)?)
        });

        staging_result.inspect_err(|_| drop(remove_leftovers(directory)))?; // frees the space again if the disk is full
        Ok(install_staged_files(directory, &lock).map_err(write_error)?)
    }

    /// Returns whether the data in `directory` definitely belongs to a cluster that wasn't created from this seed.
    #[must_use]
    pub fn contradicts(self, directory: &Path) -> bool {
        let stored_id = cluster_file::read(directory).ok().flatten();
        // Compare it with the ID that the same members would have derived from this seed.
        stored_id.is_some_and(|id| id.contradicts(&ClusterId::with_shared_mark(id.nodes(), self.0)))
    }
}

/// Whether `directory` has the given identity, cluster ID and log. Data that can't be read counts as different.
fn has_exactly<R: Serialize + DeserializeOwned>(
    directory: &Path,
    identity: &Identity,
    cluster_id: &ClusterId,
    records: &[R],
) -> bool {
    let is_same =
        |(ours, stored): (&R, &R)| matches!((encode_long(ours), encode_long(stored)), (Ok(a), Ok(b)) if a == b);

    Identity::read(directory).is_ok_and(|stored| stored == *identity)
        && cluster_file::read(directory).is_ok_and(|stored| stored.as_ref() == Some(cluster_id))
        && Store::<R>::read(directory)
            .is_ok_and(|stored| stored.len() == records.len() && records.iter().zip(&stored).all(is_same))
}

/// Checks that `directory` is empty, apart from `lost+found`, an empty lock file and anything that an interrupted
/// [`Seed::create`] has left behind.
fn check_unused(directory: &Path) -> io::Result<()> {
    let was_interrupted = directory.join(RESTORE_DIRECTORY).exists();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        let is_leftover =
            was_interrupted && (name == RESTORE_DIRECTORY || METADATA_FILES.iter().any(|file| name == *file));
        if !(is_leftover || name == "lost+found" || (name == "lock" && entry.metadata()?.len() == 0)) {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
    }
    Ok(())
}

/// Removes the files that an interrupted [`Seed::create`] has left behind. An empty staging directory remains, which
/// keeps a node from starting here without the records.
fn remove_leftovers(directory: &Path) -> io::Result<()> {
    for file in METADATA_FILES {
        fs::remove_file(directory.join(file)).or_else(ignore_not_found)?;
    }

    let staging = directory.join(RESTORE_DIRECTORY);
    create_directory(&staging)?;
    for entry in fs::read_dir(staging)? {
        fs::remove_file(entry?.path())?;
    }
    Ok(())
}

/// Moves the staged files up into `directory`, the log last, and then releases `lock`.
fn install_staged_files(directory: &Path, lock: &File) -> io::Result<()> {
    let staging = directory.join(RESTORE_DIRECTORY);
    for file in METADATA_FILES.into_iter().chain(["wal"]) {
        if file == PROGRAMS_FILE && !staging.join(file).try_exists()? {
            continue;
        }

        sync_directory(directory)?;
        fs::rename(staging.join(file), directory.join(file))?;
    }

    finish_installation(directory, lock)
}

/// Takes whichever steps remain once the log is in place, and then releases `lock`.
fn finish_installation(directory: &Path, mut lock: &File) -> io::Result<()> {
    let staging = directory.join(RESTORE_DIRECTORY);
    sync_directory(directory)?;

    // The lock file also records the log's length, which lets the node reject an incomplete copy of the directory.
    if lock.metadata()?.len() == 0 && staging.try_exists()? {
        lock.write_all(&fs::read(staging.join("lock"))?)?;
    }
    lock.sync_all()?;

    fs::remove_dir_all(staging).or_else(ignore_not_found)?;
    lock.unlock()
}

fn ignore_not_found(error: io::Error) -> io::Result<()> {
    if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) }
}

/// The files that accompany the log in a data directory.
const METADATA_FILES: [&str; 4] = ["known-nodes", "cluster-id", "founding-member", PROGRAMS_FILE];

/// The file that describes the types of a custom state machine. Other nodes don't have it.
const PROGRAMS_FILE: &str = "programs";
