//! The `(none)` baseline: a replicated log with no library and no consensus. The leader sends a copy of each entry to
//! every follower, and all nodes write and sync it. The leader applies an entry once it and one follower have synced
//! it.
//!
//! This measures everything except the library: building batches, moving messages and applying commands. In the durable
//! benchmark it also covers the threads, sockets and clients, and three logs syncing to one disk. Every library pays
//! these costs too, so this baseline is an upper bound on its speed. The shared costs also make two libraries look more
//! similar than they are.

use bytes::Bytes;

use crate::{Application, Disk, Network, Node, RunSettings};

/// One node of the baseline.
pub(crate) struct BareNode {
    id: usize,
    node_count: usize,
    disk: Disk,
    /// The whole log. The entries from `synced` on haven't been written yet.
    entries: Vec<Bytes>,
    /// The number of entries that this node has synced.
    synced: usize,
    /// The highest number of entries that another node has reported as synced.
    synced_by_peer: usize,
    /// The number of entries passed to the application.
    applied: usize,
}

impl Node for BareNode {
    /// New entries, and the number of entries that the sender has synced.
    type Message = (Vec<Bytes>, usize);

    fn new(id: usize, settings: RunSettings, disk: Disk) -> Self {
        Self {
            id,
            node_count: settings.node_count(),
            disk,
            entries: Vec::new(),
            synced: 0,
            synced_by_peer: 0,
            applied: 0,
        }
    }

    fn campaign(&mut self) {}

    fn is_leader(&self) -> bool {
        self.id == 0
    }

    fn propose(&mut self, mut entries: Vec<Bytes>) {
        self.entries.append(&mut entries);
    }

    fn receive(&mut self, _from: usize, (mut entries, sender_synced): Self::Message) {
        self.entries.append(&mut entries);
        self.synced_by_peer = self.synced_by_peer.max(sender_synced);
    }

    fn perform_effects(&mut self, network: &mut impl Network<Self::Message>, application: &mut Application) {
        let new_entries = &self.entries[self.synced..];
        if !new_entries.is_empty() {
            // The leader sends first, so that all nodes sync at the same time.
            if self.is_leader() {
                network.send(1..self.node_count, (new_entries.to_vec(), self.synced));
                network.flush();
            }

            for entry in new_entries {
                self.disk.append(entry);
            }
            self.disk.sync();
            self.synced = self.entries.len();

            if !self.is_leader() {
                network.send([0], (Vec::new(), self.synced));
                network.flush();
            }
        }

        let decided = if self.is_leader() { self.synced.min(self.synced_by_peer) } else { self.synced };
        for entry in &self.entries[self.applied..decided] {
            application.apply(entry);
        }
        self.applied = decided;
    }

    fn announce_decided(&mut self) {}
}
