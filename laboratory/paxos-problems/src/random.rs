//! The random number generator for problems. A given seed produces the same numbers on every machine.

use chacha20::{
    ChaCha8Rng,
    rand_core::{Rng as _, SeedableRng as _},
};
use paxos_process::NodeSet;

use crate::roles::Value;

/// The source of random choices for one problem.
pub(crate) struct ProblemRng(ChaCha8Rng);

impl ProblemRng {
    /// Creates the generator for a problem number. Each problem has its own stream, so changing one kind of problem
    /// doesn't affect the others.
    pub(crate) fn new(seed: u64, problem_number: usize) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(problem_number as u64);
        Self(rng)
    }

    /// Calls `attempt` repeatedly until it returns a value.
    pub(crate) fn sample_until<T>(&mut self, mut attempt: impl FnMut(&mut Self) -> Option<T>) -> T {
        (0..1_000_000).find_map(|_| attempt(self)).expect("a suitable problem is found within a million attempts")
    }

    /// Returns a random number in `0..limit`.
    pub(crate) fn below(&mut self, limit: usize) -> usize {
        self.0.next_u32() as usize % limit
    }

    pub(crate) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    /// Returns a random subset that includes each node with a probability of `percent`%.
    pub(crate) fn subset(&mut self, nodes: NodeSet, percent: usize) -> NodeSet {
        nodes.iter().filter(|_| self.below(100) < percent).collect()
    }

    /// Returns the items in random order, using a Fisher-Yates shuffle.
    pub(crate) fn shuffled<T>(&mut self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        for last in 1..items.len() {
            items.swap(last, self.below(last + 1));
        }
        items
    }

    /// Returns the clients' values for four ballots, indexed by ballot and then by slot. All values are distinct.
    pub(crate) fn client_values(&mut self, slot_count: usize) -> Vec<Vec<Value>> {
        let colours = self.shuffled(COLOURS.split(' ').take(4 * slot_count));
        colours.chunks(slot_count).map(<[_]>::to_vec).collect()
    }
}

/// A value that isn't in [`COLOURS`], so no acceptor in a random run has voted for it.
pub(crate) const FRESH_VALUE: Value = "white";

/// The values that clients propose, separated by spaces.
const COLOURS: &str =
    "red green blue black pink grey brown gold lime plum teal navy rust jade ruby sand rose mint cyan tan";
