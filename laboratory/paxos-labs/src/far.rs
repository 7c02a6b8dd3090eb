//! The lengths, ballots and random numbers of long cases. An answer can be right in all small states, and still have
//! room for only five reads, or cut off a large number.

use paxos_messages::Ballot;
use paxos_process::NodeId;

/// The lengths of long cases. The first one that fails is not much longer than the mistake needs.
pub(crate) const LENGTHS: [usize; 6] = [6, 12, 24, 48, 100, 300];

/// Ballots in order, above those of the small cases. A rule that adds round and node, compares their texts or keeps too
/// few bits puts them in another order.
pub(crate) const BALLOTS: [Ballot; 8] = [
    ballot(2, 9),
    ballot(3, 1),
    ballot(9, 3),
    ballot(10, 1),
    ballot(255, 2),
    ballot(256, 1),
    ballot(1 << 16, 1),
    ballot(1 << 32, 1),
];

pub(crate) const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// Random numbers that depend only on a seed, so that each machine judges the same cases.
pub(crate) struct Draw(u64);

impl Draw {
    /// `many` seeds for each of the [`LENGTHS`], and fewer for the longest ones.
    pub(crate) fn for_lengths(many: usize) -> impl Iterator<Item = (usize, Self)> {
        let seeds = move |length: usize| 0..many.min((many * 24).div_ceil(length));
        LENGTHS.into_iter().flat_map(move |length| seeds(length).map(move |seed| (length, Self::new(length, seed))))
    }

    const fn new(length: usize, seed: usize) -> Self {
        Self((length * 1_000 + seed) as u64)
    }

    /// A number below `end`, which must not be 0.
    pub(crate) const fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        ((self.0 ^ self.0 >> 29).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 33) as usize % end
    }

    /// One of these items.
    pub(crate) const fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}
