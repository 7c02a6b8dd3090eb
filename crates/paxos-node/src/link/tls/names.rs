//! Tracks the host names and IP addresses by which a node is reached. A renewed certificate must remain valid for them.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard},
};

/// The names that clients and peers use to reach this node. It holds `None` in a client, which accepts no connections.
#[derive(Default)]
pub(crate) struct ServerNames(Mutex<Option<NameSets>>);

/// A server's names, by the kind of caller that uses them.
#[derive(Default)]
struct NameSets {
    for_clients: BTreeSet<String>,
    for_peers: BTreeSet<String>,
}

impl ServerNames {
    /// Records that the certificates belong to a server, even if none of its names are known yet.
    pub(super) fn mark_as_server(&self) {
        self.lock().get_or_insert_default();
    }

    /// Records a name that peers or clients use, unless their set is full. This also marks the certificates as a
    /// server's.
    pub(super) fn add(&self, name: &str, is_peer: bool) {
        let mut guard = self.lock();
        let sets = guard.get_or_insert_default();
        let names = if is_peer { &mut sets.for_peers } else { &mut sets.for_clients };
        if names.len() < MAX_NAMES {
            names.insert(name.into());
        }
    }

    /// Returns the names that peers or clients use, or `None` if the certificates belong to a client.
    #[cfg(feature = "tls")]
    pub(super) fn list(&self, is_peer: bool) -> Option<Vec<String>> {
        let guard = self.lock();
        let sets = guard.as_ref()?;
        let names = if is_peer { &sets.for_peers } else { &sets.for_clients };
        Some(names.iter().cloned().collect())
    }

    fn lock(&self) -> MutexGuard<'_, Option<NameSets>> {
        self.0.lock().expect("the lock is never poisoned")
    }
}

/// The size limit for each set. If the certificate contains a wildcard, callers could otherwise add any number of
/// names.
const MAX_NAMES: usize = 64;
