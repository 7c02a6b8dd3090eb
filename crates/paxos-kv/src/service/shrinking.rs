//! Notices that the state has shrunk.
//!
//! Snapshots usually follow the bytes that were applied, and a deletion has hardly any. So the last snapshot would keep
//! the deleted data in memory, on disk and in each backup, until many new bytes have been written.

use core::hash::{Hash, Hasher};

use crate::Options;

/// The size of the state over time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shrinking {
    /// The largest size since the state has last shrunk, or 0 if it was too small to matter.
    largest: u64,
    /// Whether the snapshot of a state that has shrunk is not finished. It then also advances without writes.
    pub(super) is_urgent: bool,
    /// How often such a snapshot has replaced a larger one.
    pub(super) times: u64,
}

impl Shrinking {
    pub(super) const NEW: Self = Self { largest: 0, is_urgent: false, times: 0 };

    /// Notes the size of the state. Returns whether it has shrunk by a quarter, and by enough bytes to be worth a
    /// snapshot.
    pub(super) fn note(&mut self, bytes: usize, options: &Options) -> bool {
        let bytes = bytes as u64;
        let least = (options.compact_after / 8).max(1);
        let has_shrunk = bytes + (bytes / 3).max(least) <= self.largest;
        if has_shrunk {
            self.largest = 0;
        }
        if least <= bytes {
            self.largest = self.largest.max(bytes);
        }
        has_shrunk
    }
}

/// A small state adds nothing, because saved searches contain such hashes.
impl Hash for Shrinking {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if *self != Self::NEW {
            (self.largest, self.is_urgent, self.times).hash(state);
        }
    }
}
