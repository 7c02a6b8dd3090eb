//! Access to the three files next to the log that identify a node's data:
//!
//! - `known-nodes` holds the data IDs, which identify the data directories of the node and its peers.
//! - `cluster-id` holds the ID of the cluster.
//! - `old-copy` exists if the directory turned out to be an outdated copy, with which the node must not start.

use alloc::string::String;

use super::DataIds;
use crate::cluster_id::ClusterId;

/// Reads and writes the identity files in a data directory. A write must be durable by the time it returns, because the
/// reply to a peer can depend on it.
///
/// The methods that return a `Result` are called at startup. The others report their own failures, and the node keeps
/// running.
pub trait DataDirectory {
    /// An error that prevents the node from starting.
    type Error;

    /// Whether the file of data IDs exists, even if it is damaged.
    fn has_data_ids(&self) -> Result<bool, Self::Error>;
    /// Reads the data IDs, or returns `None` if the file doesn't exist.
    fn data_ids(&self) -> Result<Option<DataIds>, Self::Error>;
    /// Writes the data IDs after the node has generated a new ID for itself.
    fn create_data_ids(&mut self, ids: &DataIds) -> Result<(), Self::Error>;
    /// Writes the data IDs after the node has learned something about its peers. Returns whether the write succeeded.
    fn store_data_ids(&mut self, ids: &DataIds) -> bool;

    /// Reads the cluster ID, or returns `None` if the file doesn't exist.
    fn cluster_id(&self) -> Result<Option<ClusterId>, Self::Error>;
    /// Removes the cluster ID, if there is one.
    fn remove_cluster_id(&mut self) -> Result<(), Self::Error>;
    /// Writes the cluster ID. If this fails, the node learns it from its peers again after a restart.
    fn store_cluster_id(&mut self, id: &ClusterId);

    /// Checks that the directory isn't marked as an old copy, and fails if it is.
    fn check_old_copy(&self) -> Result<(), Self::Error>;
    /// Undoes [`mark_old_copy`](Self::mark_old_copy), if the directory is marked.
    fn unmark_old_copy(&mut self) -> Result<(), Self::Error>;
    /// Marks the directory as an old copy, and stores the reason.
    fn mark_old_copy(&mut self, reason: &str);
}

/// A [`DataDirectory`] for tests and simulations. It fails only if it is marked as an old copy, and the error is the
/// stored reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InMemoryDirectory {
    /// The contents of the `known-nodes` file.
    pub data_ids: Option<DataIds>,
    /// The contents of the `cluster-id` file.
    pub cluster_id: Option<ClusterId>,
    /// The contents of the `old-copy` file.
    pub old_copy: Option<String>,
}

impl DataDirectory for InMemoryDirectory {
    type Error = String;

    fn has_data_ids(&self) -> Result<bool, String> {
        Ok(self.data_ids.is_some())
    }

    fn data_ids(&self) -> Result<Option<DataIds>, String> {
        Ok(self.data_ids.clone())
    }

    fn create_data_ids(&mut self, ids: &DataIds) -> Result<(), String> {
        self.data_ids = Some(ids.clone());
        Ok(())
    }

    fn store_data_ids(&mut self, ids: &DataIds) -> bool {
        self.create_data_ids(ids).is_ok()
    }

    fn cluster_id(&self) -> Result<Option<ClusterId>, String> {
        Ok(self.cluster_id.clone())
    }

    fn remove_cluster_id(&mut self) -> Result<(), String> {
        self.cluster_id = None;
        Ok(())
    }

    fn store_cluster_id(&mut self, id: &ClusterId) {
        self.cluster_id = Some(id.clone());
    }

    fn check_old_copy(&self) -> Result<(), String> {
        self.old_copy.clone().map_or(Ok(()), Err)
    }

    fn unmark_old_copy(&mut self) -> Result<(), String> {
        self.old_copy = None;
        Ok(())
    }

    fn mark_old_copy(&mut self, reason: &str) {
        self.old_copy = Some(reason.into());
    }
}
