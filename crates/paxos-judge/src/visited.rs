//! A compact set of the states that the linearizability search has visited.
//!
//! A state consists of the key's current value and one bit per call, which is set once the call is *linearized* (placed
//! in the order being built). A history can have many thousands of calls, but the search linearizes them roughly in
//! order of their start times, so only a window in the middle has to be stored:
//!
//! ```text
//! 1 1 1 1 1 1 1 1 1 0 1 1 0 1 0 0 0 0 0 0 0 0
//! all linearized    window    none linearized
//! ```
//!
//! The window has about one bit per client. It grows during a slow call, because many later calls can be linearized
//! before that one.
//!
//! Calls with an unknown outcome have a separate bitset, because they may never be linearized. It is stored from its
//! first bit up to the last one that is set.

use std::collections::HashSet;

/// The visited states. Each is encoded as a list of 64-bit words: the value's ID, the number of words before the
/// window, the window's length, the window itself, and the bits of the calls with an unknown outcome.
pub(crate) struct VisitedStates {
    states: HashSet<Box<[u64]>>,
    memory_bytes: usize,
}

impl VisitedStates {
    pub(crate) fn new() -> Self {
        Self { states: HashSet::new(), memory_bytes: 0 }
    }

    /// Adds a state and returns whether it is new.
    ///
    /// `window` holds the bits of the calls that returned, except for the first `skipped_words` words, in which every
    /// bit is set. `unknown_bits` holds the bits of the calls with an unknown outcome. Neither slice may end in a zero
    /// word.
    pub(crate) fn insert(
        &mut self,
        value_id: usize,
        skipped_words: usize,
        window: &[u64],
        unknown_bits: &[u64],
    ) -> bool {
        let header = [value_id as u64, skipped_words as u64, window.len() as u64];
        let state: Box<[u64]> = [&header, window, unknown_bits].concat().into();
        let state_bytes = STATE_OVERHEAD_BYTES + size_of_val(&*state);

        let is_new = self.states.insert(state);
        if is_new {
            self.memory_bytes += state_bytes;
        }
        is_new
    }

    /// An estimate of the memory that all states use.
    pub(crate) const fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }
}

/// The memory that a state needs in addition to its words: its entry in a hash table that can be half empty, plus the
/// allocator's overhead.
const STATE_OVERHEAD_BYTES: usize = 50;
