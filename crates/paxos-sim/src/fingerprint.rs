//! Fingerprints, which are 64-bit hashes that are the same on every machine. The model checker uses them to recognise
//! states that it has already visited.

use std::{
    hash::{BuildHasher, Hash},
    sync::OnceLock,
};

use foldhash::quality::FixedState;

/// Hashes `value` with a fixed seed, so that the result is the same in every run of the program.
pub(crate) fn fingerprint(value: &impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

/// A simulated node's fingerprint, computed lazily. Only the model checker needs it, and a simulation that recomputed
/// it after every step would spend most of its time hashing.
#[derive(Debug, Default)]
pub(crate) struct CachedFingerprint(OnceLock<u64>);

impl CachedFingerprint {
    /// Returns the fingerprint of `node`, which must be the node that owns this cache.
    pub(crate) fn get_or_compute(&self, node: &impl Hash) -> u64 {
        *self.0.get_or_init(|| fingerprint(node))
    }
}

/// A clone starts out empty, because a node is cloned in order to be modified.
impl Clone for CachedFingerprint {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// All caches compare equal, so that whether two nodes are equal doesn't depend on which fingerprints have been
/// computed.
impl PartialEq for CachedFingerprint {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for CachedFingerprint {}
