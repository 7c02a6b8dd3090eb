//! The host names and IP addresses by which a node is called. A new certificate must keep them.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard},
};

/// Those of clients, and those of peers. It is `None` in a client, which nothing calls.
#[derive(Default)]
pub(crate) struct Names(Mutex<Option<[BTreeSet<String>; 2]>>);

impl Names {
    pub(super) fn are_of_a_node(&self) {
        self.lock().get_or_insert_default();
    }

    pub(super) fn add(&self, name: &str, is_of_peer: bool) {
        let mut both = self.lock();
        let names = &mut both.get_or_insert_default()[usize::from(is_of_peer)];
        if names.len() < MAX_NAMES {
            names.insert(name.into());
        }
    }

    #[cfg(feature = "tls")]
    pub(super) fn of(&self, is_of_peer: bool) -> Option<Vec<String>> {
        Some(self.lock().as_ref()?[usize::from(is_of_peer)].iter().cloned().collect())
    }

    fn lock(&self) -> MutexGuard<'_, Option<[BTreeSet<String>; 2]>> {
        self.0.lock().expect("the lock is never poisoned")
    }
}

/// With a wildcard in the certificate, callers can use any number of names.
const MAX_NAMES: usize = 64;
