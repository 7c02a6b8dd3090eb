//! Random numbers that are the same on every machine. The `rand` crate would slow down a student's first build.

use paxos_process::{NodeId, NodeSet};

/// The SplitMix64 generator (Steele, Lea and Flood, *Fast Splittable Pseudorandom Number Generators*, OOPSLA 2014).
#[derive(Clone)]
pub(crate) struct Rng {
    state: u64,
}

impl Rng {
    pub(crate) const fn new(seed: u64) -> Self {
        Self { state: seed }
    }

    const fn next(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);

        let mut bits = self.state;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    }

    /// Returns a number below `limit`, which must not be zero.
    pub(crate) const fn below(&mut self, limit: usize) -> usize {
        (self.next() % limit as u64) as usize
    }

    /// Returns an independent generator.
    pub(crate) const fn fork(&mut self) -> Self {
        Self::new(self.next())
    }

    /// Returns true in `percent` of all calls.
    pub(crate) const fn chance(&mut self, percent: u8) -> bool {
        self.below(100) < percent as usize
    }

    /// Returns one of `nodes`, which must not be empty.
    pub(crate) fn node_in(&mut self, nodes: NodeSet) -> NodeId {
        nodes.iter().nth(self.below(nodes.len())).expect("the position is within the set")
    }

    /// Returns one of `items`, which must not be empty.
    pub(crate) const fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}
