//! Overlapping heartbeat rounds, which let a read complete in one round trip instead of first waiting for an earlier
//! round to end.
//!
//! The rule in `reads.rs` still applies: a reply counts towards a read only if its heartbeat was sent after the read
//! arrived.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};

use paxos_process::{NodeId, NodeSet};

/// The pending reads, oldest first, or `None` if rounds don't overlap.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Overlap(Option<VecDeque<Asked>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Asked {
    read: u64,
    /// The round that was started for this read.
    round: u64,
    /// The nodes that have replied in this round or a later one.
    answered: NodeSet,
}

impl Overlap {
    pub(crate) const fn new(is_on: bool) -> Self {
        Self(if is_on { Some(VecDeque::new()) } else { None })
    }

    pub(crate) const fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Starts the next `round` for this read if rounds overlap, and returns whether they do.
    pub(crate) fn ask(&mut self, read: u64, round: &mut u64) -> bool {
        let Some(asked) = &mut self.0 else { return false };
        *round += 1;
        asked.push_back(Asked { read, round: *round, answered: NodeSet::EMPTY });
        true
    }

    /// Records a reply to the heartbeat of `round`. It also counts for earlier rounds, whose replies may have been
    /// lost.
    pub(crate) fn answer(&mut self, from: NodeId, round: u64) {
        for asked in self.0.iter_mut().flatten().take_while(|asked| asked.round <= round) {
            asked.answered.insert(from);
        }
    }

    /// Removes and yields the reads that enough nodes have confirmed, oldest first.
    pub(crate) fn take(&mut self, is_enough: impl Fn(NodeSet) -> bool) -> impl Iterator<Item = u64> {
        core::iter::from_fn(move || {
            let asked = self.0.as_mut()?;
            asked.front().filter(|oldest| is_enough(oldest.answered))?;
            asked.pop_front().map(|oldest| oldest.read)
        })
    }
}

/// Hashes nothing if rounds don't overlap, because saved searches contain hashes of such replicas.
impl Hash for Overlap {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if let Some(asked) = &self.0 {
            asked.hash(state);
        }
    }
}
