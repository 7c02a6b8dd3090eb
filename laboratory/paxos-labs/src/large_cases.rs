//! The lengths, ballots and random numbers that large test cases are built from.
//!
//! A student's answer can be correct in every small state and still be wrong, for example because it stores only five
//! reads or truncates a large number.

use paxos_messages::Ballot;
use paxos_process::NodeId;

/// The lengths of the large test cases. They grow gradually, so that the first case to fail isn't much longer than the
/// bug requires.
pub(crate) const LENGTHS: [usize; 6] = [6, 12, 24, 48, 100, 300];

/// Large ballots, in increasing order. A rule gets this order wrong if it adds the round to the node ID, compares
/// ballots as strings, or keeps too few bits.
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

/// A pseudorandom number generator. Its output depends only on its seed, so every machine runs the same test cases.
pub(crate) struct SeededRng(u64);

impl SeededRng {
    /// Returns pairs of a length and a generator, with `count` generators for each of the [`LENGTHS`] up to 24 and
    /// proportionally fewer for the longer ones.
    pub(crate) fn for_lengths(count: usize) -> impl Iterator<Item = (usize, Self)> {
        let seeds = move |length: usize| 0..count.min((count * 24).div_ceil(length));
        LENGTHS.into_iter().flat_map(move |length| seeds(length).map(move |seed| (length, Self::new(length, seed))))
    }

    const fn new(length: usize, seed: usize) -> Self {
        Self((length * 1_000 + seed) as u64)
    }

    /// Returns a number below `limit`, which must not be 0.
    pub(crate) const fn below(&mut self, limit: usize) -> usize {
        // Advance a linear congruential generator, then mix its state, whose low bits are predictable.
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let mixed = (self.0 ^ (self.0 >> 29)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (mixed >> 33) as usize % limit
    }

    /// Picks one of `items` at random.
    pub(crate) const fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}
