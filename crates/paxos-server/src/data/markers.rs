//! Reads and writes *marker files*, which a node leaves in its data directory to prevent itself from starting again
//! after a fatal error. Without one, a service manager would restart the node immediately.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
};

use paxos_wal::{private_file, sync_directory};

use crate::NodeError;

/// Writes the marker file `name` to the data directory, and syncs it so that it survives a power failure.
pub(crate) fn write(data_dir: &Path, name: &str, reason: &str) -> io::Result<()> {
    let mut file = private_file().write(true).create(true).truncate(true).open(data_dir.join(name))?;
    file.write_all(reason.as_bytes())?;
    file.sync_all()?;
    sync_directory(data_dir)
}

/// Returns the reason stored in the marker file `name`, or `None` if there is no such marker. An unreadable marker is
/// an error, because its presence still prevents the node from starting.
pub(crate) fn read(data_dir: &Path, name: &str) -> Result<Option<String>, NodeError> {
    let path = data_dir.join(name);
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        // If the directory itself is unusable, opening the log will fail with a better error message.
        Err(_) if path.symlink_metadata().is_err_and(|error| indicates_no_marker(error.kind())) => Ok(None),
        Err(error) => Err(NodeError::Disk(format!(
            "cannot read {}, whose presence prevents the node from starting: {error}",
            path.display()
        ))),
    }
}

/// Whether this error from looking up a marker's path means that the marker is absent or its directory is unusable.
const fn indicates_no_marker(kind: io::ErrorKind) -> bool {
    matches!(kind, io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::PermissionDenied)
}

/// The marker that a node writes when it detects that the nodes disagree about what is chosen.
pub(crate) const DISAGREEMENT_FILE: &str = "disagreement";
/// The marker of a node that is suspended because its state has diverged. It holds the slot of the difference. Unlike
/// the other markers, it lets the node start, and the node removes it when a quorum shares its state again.
pub(crate) const DIVERGED_FILE: &str = "diverged";
/// The marker that a node writes when it has created a single-node cluster, but a connecting peer remembers it with
/// earlier data.
pub(crate) const SECOND_CLUSTER_FILE: &str = "second-cluster";
