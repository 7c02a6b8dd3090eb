//! The [`Choice`](crate::Choice)s that back up, restore and checkpoint a node's disk, or sync it in the background.

use std::{hash::Hash, sync::Arc};

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;
use crate::node::SyncCoverage;

impl<P: Observed + Clone + Hash> World<P> {
    /// Returns the process that replaying the latest copy of a node's disk would produce, if there is a copy.
    pub(crate) fn disk_copy(&self, id: NodeId) -> Option<&P> {
        self.nodes[self.expect_position(id)].disk_copy.as_deref()
    }

    pub(super) fn copy_disk(&mut self, position: usize) {
        let node = self.node_mut(position);
        node.disk_copy = Some(Arc::new(node.disk.clone()));
    }

    pub(super) fn restore_disk(&mut self, position: usize) {
        let copy = self.nodes[position].disk_copy.as_deref().expect("there is a copy").clone();
        self.replace_disk(position, copy);
    }

    pub(super) fn begin_sync(&mut self, position: usize) {
        let node = self.node_mut(position);
        node.sync_in_progress =
            Some(SyncCoverage { record_count: node.unsynced.len(), message_count: node.held_messages.len() });
    }

    pub(super) fn write_checkpoint(&mut self, position: usize) {
        // A disk is represented as the process that its records restore, so rebuild it from the checkpoint.
        let node = self.node_mut(position);
        node.disk = P::clone(&node.blank_process);
        for record in node.process.checkpoint() {
            node.disk.replay(record);
        }
    }
}
