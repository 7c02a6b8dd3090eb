//! Decides whether a node may fall back from version 8 of the handshake to version 7. The older version doesn't carry
//! the cluster ID or *data IDs*, the random numbers that identify data directories, so it allows fewer checks.
//!
//! A version 7 node rejects version 8 before anyone has proved that they hold the key, so an attacker could forge this
//! rejection to force a downgrade. A node therefore accepts the rejection only from a peer that it has never seen use
//! version 8. After a restart, a stored data ID shows that the peer has used it. If the operator really does downgrade
//! a peer, that peer connects to this node with version 7 and proves that it holds the key. From then on, this node
//! accepts the rejection again.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use paxos_process::NodeId;

use crate::KnownNodes;

/// Tracks whether each peer used version 8 in its last handshake. Clones share the same state.
#[derive(Clone, Default)]
pub(crate) struct PeerVersions(Arc<Mutex<BTreeMap<NodeId, bool>>>);

impl PeerVersions {
    /// Records a successful handshake with `peer`.
    pub(super) fn record_handshake(&self, peer: NodeId, used_version_8: bool) {
        self.0.lock().expect("the lock is never poisoned").insert(peer, used_version_8);
    }

    /// Whether this node may fall back to version 7 when connecting to `peer`.
    pub(super) fn may_downgrade(&self, peer: NodeId, known_nodes: Option<&KnownNodes>) -> bool {
        let used_version_8 = self.0.lock().expect("the lock is never poisoned").get(&peer).copied();
        // If there has been no handshake since the restart, a stored data ID shows that the peer has used version 8.
        let has_stored_data_id = || known_nodes.is_some_and(|nodes| nodes.lock().data_ids().data_id_of(peer).is_some());
        !used_version_8.unwrap_or_else(has_stored_data_id)
    }
}
