//! Reads and writes the file with the ID of the cluster.

use std::{fs, io, path::Path};

use paxos_host::cluster_id::{ClusterId, FILE};
use paxos_wal::replace_file;

/// Reads the file in a data directory. Returns `None` if there is no file.
pub(crate) fn read(directory: &Path) -> io::Result<Option<ClusterId>> {
    let file = directory.join(FILE);
    let bytes = match fs::read(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes?,
    };
    let damaged = || format!("{} is damaged. Remove it and start the node again", file.display());
    let id = str::from_utf8(&bytes).ok().and_then(ClusterId::parse);
    id.map(Some).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, damaged()))
}

pub(crate) fn store(id: &ClusterId, directory: &Path) -> io::Result<()> {
    replace_file(&directory.join(FILE), &id.text())
}

/// Removes the file, if there is one. The next write of a file in the directory makes this stable.
pub(super) fn remove(directory: &Path) -> io::Result<()> {
    match fs::remove_file(directory.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
