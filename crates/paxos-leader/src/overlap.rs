//! Rounds of heartbeats that overlap, so that a read waits for one round trip and not for the end of an earlier round.
//!
//! The rule of `reads.rs` stays the same: only answers to a heartbeat that was sent after a read count for this read.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};

use paxos_process::{NodeId, NodeSet};

/// The reads in progress, the oldest first. `None` if rounds do not overlap.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Overlap(Option<VecDeque<Asked>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Asked {
    read: u64,
    /// The round that began for this read.
    round: u64,
    /// The nodes that have answered in this round or later.
    answered: NodeSet,
}

impl Overlap {
    pub(crate) const fn new(is_on: bool) -> Self {
        Self(if is_on { Some(VecDeque::new()) } else { None })
    }

    pub(crate) const fn is_on(&self) -> bool {
        self.0.is_some()
    }

    // ANCHOR: reads
    /// Begins the next `round` for this read, if rounds overlap. Returns whether they do.
    pub(crate) fn ask(&mut self, read: u64, round: &mut u64) -> bool {
        let Some(asked) = &mut self.0 else { return false };
        *round += 1;
        asked.push_back(Asked { read, round: *round, answered: NodeSet::EMPTY });
        true
    }

    /// `from` has answered a heartbeat of `round`. This also counts for earlier rounds, whose answers may be lost.
    pub(crate) fn answer(&mut self, from: NodeId, round: u64) {
        for asked in self.0.iter_mut().flatten().take_while(|asked| asked.round <= round) {
            asked.answered.insert(from);
        }
    }

    /// Takes the oldest reads, as long as the nodes that have answered are enough.
    pub(crate) fn take(&mut self, is_enough: impl Fn(NodeSet) -> bool) -> impl Iterator<Item = u64> {
        core::iter::from_fn(move || {
            let asked = self.0.as_mut()?;
            asked.front().filter(|oldest| is_enough(oldest.answered))?;
            asked.pop_front().map(|oldest| oldest.read)
        })
    }
    // ANCHOR_END: reads
}

/// Adds nothing if rounds do not overlap, because saved searches contain hashes of such replicas.
impl Hash for Overlap {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if let Some(asked) = &self.0 {
            asked.hash(state);
        }
    }
}
