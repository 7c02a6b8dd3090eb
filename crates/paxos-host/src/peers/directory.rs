//! The three files beside the log that say whose data these are.

use alloc::string::String;

use super::DataIds;
use crate::cluster_id::ClusterId;

/// Reads and writes the files. A write is stable when it returns, because the answer to a peer can depend on it.
///
/// The methods with a `Result` are for the start of a node. The others report their failures themselves, and the node
/// continues.
pub trait Directory {
    /// Why the node cannot start.
    type Error;

    /// Whether there is a file with data IDs, even a damaged one.
    fn has_data_ids(&self) -> Result<bool, Self::Error>;
    /// Reads the data IDs, if there is a file.
    fn data_ids(&self) -> Result<Option<DataIds>, Self::Error>;
    /// Writes a new own data ID.
    fn create_data_ids(&mut self, ids: &DataIds) -> Result<(), Self::Error>;
    /// Writes what the node has learned about its peers. Returns whether this was successful.
    fn store_data_ids(&mut self, ids: &DataIds) -> bool;

    /// Reads the cluster ID, if there is a file.
    fn cluster_id(&self) -> Result<Option<ClusterId>, Self::Error>;
    /// Removes the cluster ID, if there is one.
    fn remove_cluster_id(&mut self) -> Result<(), Self::Error>;
    /// Writes the cluster ID. If this fails, the node learns it from its peers again after a restart.
    fn store_cluster_id(&mut self, id: &ClusterId);

    /// Fails if the directory is marked as an old copy.
    fn check_old_copy(&self) -> Result<(), Self::Error>;
    /// Undoes [`mark_old_copy`](Self::mark_old_copy), if the directory is marked.
    fn unmark_old_copy(&mut self) -> Result<(), Self::Error>;
    /// Marks the directory as an old copy.
    fn mark_old_copy(&mut self, why: &str);
}

/// A directory in memory. Its only error is the explanation of an old copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files {
    /// The file `known-nodes`.
    pub data_ids: Option<DataIds>,
    /// The file `cluster-id`.
    pub cluster_id: Option<ClusterId>,
    /// The file `old-copy`.
    pub old_copy: Option<String>,
}

impl Directory for Files {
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

    fn mark_old_copy(&mut self, why: &str) {
        self.old_copy = Some(why.into());
    }
}
