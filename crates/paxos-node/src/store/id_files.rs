//! Reads and writes the files that say whose data a directory has: `known-nodes`, `cluster-id` and `old-copy`.
//!
//! The targets of the warnings are the released ones, which an operator may have in `RUST_LOG`.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use paxos_host::{
    cluster_id::ClusterId,
    peers::{DataIds, Directory},
};
use paxos_process::NodeId;
use paxos_wal::replace_file;
use tracing::warn;

use super::{OldCopy, cluster_file};

/// The files in the data directory of `node`.
pub(crate) struct IdFiles {
    pub(super) node: NodeId,
    pub(super) directory: PathBuf,
}

impl Directory for IdFiles {
    type Error = io::Error;

    fn has_data_ids(&self) -> io::Result<bool> {
        Ok(read(&known_nodes(&self.directory))?.is_some())
    }

    fn data_ids(&self) -> io::Result<Option<DataIds>> {
        let file = known_nodes(&self.directory);
        let Some(bytes) = read(&file)? else { return Ok(None) };
        str::from_utf8(&bytes).ok().and_then(DataIds::parse).map(Some).ok_or_else(|| damaged(&file))
    }

    fn create_data_ids(&mut self, ids: &DataIds) -> io::Result<()> {
        replace_file(&known_nodes(&self.directory), &ids.text())
    }

    fn store_data_ids(&mut self, ids: &DataIds) -> bool {
        let Err(error) = self.create_data_ids(ids) else { return true };
        let file = known_nodes(&self.directory);
        warn!(
            target: "paxos_node::store::known", node = %self.node, file = %file.display(), %error,
            "cannot store a peer's data ID"
        );
        false
    }

    fn cluster_id(&self) -> io::Result<Option<ClusterId>> {
        cluster_file::read(&self.directory)
    }

    fn remove_cluster_id(&mut self) -> io::Result<()> {
        cluster_file::remove(&self.directory)
    }

    fn store_cluster_id(&mut self, id: &ClusterId) {
        if let Err(error) = cluster_file::store(id, &self.directory) {
            warn!(
                target: "paxos_node::store::known::meeting", node = %self.node, directory = %self.directory.display(), %error,
                "cannot store the cluster ID"
            );
        }
    }

    fn check_old_copy(&self) -> io::Result<()> {
        OldCopy::check(&self.directory)
    }

    fn unmark_old_copy(&mut self) -> io::Result<()> {
        OldCopy::remove(&self.directory)
    }

    fn mark_old_copy(&mut self, why: &str) {
        if let Err(error) = OldCopy::new(why).store(&self.directory) {
            warn!(
                target: "paxos_node::store::known", node = %self.node, %error,
                "cannot mark the data directory as an old copy"
            );
        }
    }
}

/// The file with the data IDs.
pub(super) fn known_nodes(directory: &Path) -> PathBuf {
    directory.join("known-nodes")
}

fn read(file: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        bytes => bytes.map(Some),
    }
}

fn damaged(file: &Path) -> io::Error {
    let problem = format!(
        "{} is damaged. Restore it from a copy of the directory. If you have no copy, stop all nodes, remove this file \
         from every data directory, and start the nodes again",
        file.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, problem)
}
