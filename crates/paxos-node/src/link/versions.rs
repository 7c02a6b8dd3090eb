//! Whether a node may call a peer in version 7, which has no data IDs and no cluster ID.
//!
//! A node of version 7 refuses version 8 before any proof of the key, so every program can send this refusal. A node
//! therefore believes it only for a peer that it has never seen with version 8. A stored data ID shows this also after
//! a restart. If the operator really returns a peer to version 7, that peer calls this node in version 7 and proves the
//! key. From then on, this node believes the refusal again.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use paxos_process::NodeId;

use crate::KnownNodes;

/// Whether each peer has used version 8 in its last handshake. Clones share this.
#[derive(Clone, Default)]
pub(crate) struct Versions(Arc<Mutex<BTreeMap<NodeId, bool>>>);

impl Versions {
    /// A handshake with `peer` was successful.
    pub(super) fn met(&self, peer: NodeId, has_fields: bool) {
        self.0.lock().expect("the lock is never poisoned").insert(peer, has_fields);
    }

    /// Whether `peer` may have version 7.
    pub(super) fn may_be_older(&self, peer: NodeId, known: Option<&KnownNodes>) -> bool {
        let had_fields = self.0.lock().expect("the lock is never poisoned").get(&peer).copied();
        !had_fields.unwrap_or_else(|| known.is_some_and(|known| known.lock().data_ids().of(peer).is_some()))
    }
}
