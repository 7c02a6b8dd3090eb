//! Files with which a node forbids its own next start. A service manager would otherwise start it again at once.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
};

use paxos_node::{private_file, sync_directory};

use crate::NodeError;

/// Writes the mark `name` into the directory `data`, so that it survives a loss of power.
pub(crate) fn write(data: &Path, name: &str, why: &str) -> io::Result<()> {
    let mut file = private_file().write(true).create(true).truncate(true).open(data.join(name))?;
    file.write_all(why.as_bytes())?;
    file.sync_all()?;
    sync_directory(data)
}

/// The reason in the mark, if there is one. A mark that cannot be read is an error, because it still forbids the start.
pub(crate) fn read(data: &Path, name: &str) -> Result<Option<String>, NodeError> {
    let file = data.join(name);
    match fs::read(&file) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        // If the directory itself is unusable, opening the log fails with a better explanation.
        Err(_) if file.symlink_metadata().is_err_and(|error| is_absent(error.kind())) => Ok(None),
        Err(error) => Err(NodeError::Disk(format!(
            "cannot read {}, whose presence prevents the node from starting: {error}",
            file.display()
        ))),
    }
}

const fn is_absent(kind: io::ErrorKind) -> bool {
    matches!(kind, io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::PermissionDenied)
}

/// The mark of a node that has found that the nodes disagree about what is chosen.
pub(crate) const DISAGREEMENT: &str = "disagreement";
/// The mark of a node that has created a cluster alone, although a caller knows earlier data of it.
pub(crate) const SECOND_CLUSTER: &str = "second-cluster";
