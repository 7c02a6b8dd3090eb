//! Tracks the host names and IP addresses by which a node is reached. A renewed certificate must remain valid for them.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard},
};

/// The names that clients (index 0) and peers (index 1) use to reach this node. It holds `None` in a client, which
/// accepts no connections.
#[derive(Default)]
pub(crate) struct ServerNames(Mutex<Option<[BTreeSet<String>; 2]>>);

impl ServerNames {
    /// Records that the certificates belong to a server, even if none of its names are known yet.
    pub(super) fn mark_as_server(&self) {
        self.lock().get_or_insert_default();
    }

    pub(super) fn add(&self, name: &str, is_peer: bool) {
        let mut sets = self.lock();
        let names = &mut sets.get_or_insert_default()[usize::from(is_peer)];
        if names.len() < MAX_NAMES {
            names.insert(name.into());
        }
    }

    /// Returns the names that peers or clients use, or `None` if the certificates belong to a client.
    #[cfg(feature = "tls")]
    pub(super) fn list(&self, is_peer: bool) -> Option<Vec<String>> {
        Some(self.lock().as_ref()?[usize::from(is_peer)].iter().cloned().collect())
    }

    fn lock(&self) -> MutexGuard<'_, Option<[BTreeSet<String>; 2]>> {
        self.0.lock().expect("the lock is never poisoned")
    }
}

/// The size limit for each set. If the certificate contains a wildcard, callers could otherwise add any number of
/// names.
const MAX_NAMES: usize = 64;
