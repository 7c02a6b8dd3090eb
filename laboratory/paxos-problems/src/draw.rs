//! The random numbers of one problem. They are the same on every machine.

use chacha20::{
    ChaCha8Rng,
    rand_core::{Rng as _, SeedableRng as _},
};
use paxos_process::NodeSet;

use crate::roles::Value;

pub(crate) struct Draw(ChaCha8Rng);

impl Draw {
    /// Each problem has its own numbers, so a change of one kind of problem leaves the others as they are.
    pub(crate) fn new(seed: u64, problem: usize) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(problem as u64);
        Self(rng)
    }

    /// Repeats `attempt` until it has a result.
    pub(crate) fn until<T>(&mut self, mut attempt: impl FnMut(&mut Self) -> Option<T>) -> T {
        (0..1_000_000).find_map(|_| attempt(self)).expect("a suitable problem is found within a million attempts")
    }

    pub(crate) fn below(&mut self, limit: usize) -> usize {
        self.0.next_u32() as usize % limit
    }

    pub(crate) fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// Takes each node with a probability of `percent`.
    pub(crate) fn some_of(&mut self, nodes: NodeSet, percent: usize) -> NodeSet {
        nodes.iter().filter(|_| self.below(100) < percent).collect()
    }

    pub(crate) fn shuffled<T>(&mut self, all: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut all: Vec<T> = all.into_iter().collect();
        (1..all.len()).for_each(|last| all.swap(last, self.below(last + 1)));
        all
    }

    /// A value for each slot, for each of four ballots. All are different.
    pub(crate) fn values(&mut self, slots: usize) -> Vec<Vec<Value>> {
        self.shuffled(COLOURS.split(' ').take(4 * slots)).chunks(slots).map(<[_]>::to_vec).collect()
    }
}

/// A value for which no acceptor has voted.
pub(crate) const NEW: Value = "white";

const COLOURS: &str =
    "red green blue black pink grey brown gold lime plum teal navy rust jade ruby sand rose mint cyan tan";
