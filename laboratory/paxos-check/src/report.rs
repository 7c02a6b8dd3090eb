//! The types that describe a search's limits, progress and result.

use std::{
    fs,
    num::NonZero,
    sync::{Arc, atomic::AtomicBool},
    thread,
    time::Duration,
};

use paxos_sim::Invariant;

use crate::Unexercised;

/// The invariants that a search checks, and the limits at which it gives up without a conclusive result.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The invariants, in the order in which they are checked.
    ///
    /// A search holds only if each of them has had something to judge, such as a read for `FreshReads`. The exception
    /// is a list that has both `FreshReads` and `SameOrder`, as [`Invariant::ALL`] does. No protocol exercises both, so
    /// such a list stands for the invariants that apply, and only requires that a value is chosen.
    pub invariants: Vec<Invariant>,
    /// The maximum number of distinct states.
    pub states: usize,
    /// The maximum memory in bytes, as estimated by the search.
    pub bytes: usize,
    /// The maximum number of choices in a run.
    pub depth: usize,
    /// The maximum number of threads. It doesn't affect the result.
    pub threads: NonZero<usize>,
    /// A flag that another thread can set to stop the search early.
    pub stop: Arc<AtomicBool>,
}

impl Default for Limits {
    /// Checks all invariants, with limits of 100 million states and 8 GiB, no limit on depth, and one thread per core.
    fn default() -> Self {
        let invariants = Invariant::ALL.to_vec();
        let threads = thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Self { invariants, states: 100_000_000, bytes: 8 << 30, depth: usize::MAX, threads, stop: Arc::default() }
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict<C> {
    /// The invariants hold in every run within the bounds. The runs gave [the invariants](Limits::invariants) something
    /// to judge, and included every kind of timeout and fault that the bounds allow.
    Holds,
    /// A counterexample: an invariant is violated at the end of this run. The search found no shorter run that violates
    /// an invariant, and removing any one choice from this run makes the violation disappear.
    Violated {
        /// The first invariant that is violated.
        invariant: Invariant,
        /// The choices that lead from the initial world to the violation.
        path: Vec<C>,
    },
    /// The search found no violation, but didn't cover enough to show that the invariants hold. There are two cases:
    ///
    /// - It reached a limit or was stopped, so there may be a violation in the unexplored states.
    /// - It [explored every run](Report::has_explored_every_run), but none of them exercised an invariant, or a kind of
    ///   timeout or fault that the bounds allow. [`Report::unexercised`] lists what was missing.
    NotExhaustive,
}

/// The progress of a search.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The number of distinct states found.
    pub states: usize,
    /// The number of choices tried, whether they led to a new state or a known one.
    pub choices: usize,
    /// The length, in choices, of the runs currently being explored.
    pub depth: usize,
    /// The number of states that have been found but whose choices haven't been tried yet.
    pub frontier: usize,
    /// The search's estimate of the memory used by the known states. The threads' working states and the results of the
    /// current batch take a few MiB more.
    pub bytes: usize,
    /// The resident memory of the whole process in bytes, as reported by the operating system. Available only on Linux.
    pub resident: Option<usize>,
    /// The time since the search started. For a search that was resumed from a file, this includes the time spent
    /// before it was interrupted, but not the time taken to read the file.
    pub elapsed: Duration,
    /// The size of the state file in bytes, if there is one.
    pub file_bytes: Option<u64>,
}

impl Progress {
    /// Returns the number of distinct states found per second.
    #[must_use]
    pub fn states_per_second(&self) -> f64 {
        self.states as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Returns an upper bound on the probability that two different states had the same 64-bit fingerprint: n² / 2⁶⁵.
    /// After such a collision, the search wrongly treats one of the states as already known.
    #[must_use]
    pub fn collision_chance(&self) -> f64 {
        (self.states as f64).powi(2) / 2f64.powi(65)
    }
}

/// The report of a finished search.
#[derive(Clone, Debug)]
pub struct Report<C> {
    /// Whether the invariants hold.
    pub verdict: Verdict<C>,
    /// The final statistics. If no invariant was violated, the search has found every state that is reachable in at
    /// most `depth` choices. Otherwise `depth` is the length of the first counterexample that was found, before its
    /// unnecessary choices were removed.
    ///
    /// If the search stopped early, `frontier` may include states whose choices have already been tried.
    pub progress: Progress,
    /// What the search was asked to check, but hasn't seen in any run. This is empty if the invariants hold.
    pub unexercised: Vec<Unexercised>,
    /// Whether a value is chosen in any run within the bounds. `None` if the search ended too early to tell.
    pub is_value_chosen: Option<bool>,
}

impl<C> Report<C> {
    /// Whether the search ended because no new states remained.
    #[must_use]
    pub const fn has_explored_every_run(&self) -> bool {
        self.progress.frontier == 0 && !matches!(self.verdict, Verdict::Violated { .. })
    }
}

/// Returns the resident memory of this process in bytes, or `None` if `/proc` doesn't provide it.
pub(crate) fn resident_bytes() -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: usize = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes << 10)
}

#[cfg(test)]
mod tests {
    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn resident_memory_includes_a_filled_buffer() {
        let buffer = vec![1u8; 64 << 20];
        assert!(super::resident_bytes() > Some(buffer.len()));
    }
}
