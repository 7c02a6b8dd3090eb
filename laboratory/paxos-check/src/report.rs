//! The limits, the progress and the result of a search.

use std::{
    fs,
    num::NonZero,
    sync::{Arc, atomic::AtomicBool},
    thread,
    time::Duration,
};

use paxos_sim::Invariant;

/// The limits at which a search stops without a result, and the invariants that it checks.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The invariants, in the order in which they are checked.
    pub invariants: Vec<Invariant>,
    /// The maximum number of distinct states.
    pub states: usize,
    /// The maximum memory in bytes, as estimated by the search.
    pub bytes: usize,
    /// The maximum number of choices in a run.
    pub depth: usize,
    /// The maximum number of threads. The result does not depend on it.
    pub threads: NonZero<usize>,
    /// If another thread sets this to true, the search stops soon.
    pub stop: Arc<AtomicBool>,
}

impl Default for Limits {
    /// All invariants, 100 million states, 8 GiB, and runs of any length. There are as many threads as the machine has
    /// cores.
    fn default() -> Self {
        let invariants = Invariant::ALL.to_vec();
        let threads = thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Self { invariants, states: 100_000_000, bytes: 8 << 30, depth: usize::MAX, threads, stop: Arc::default() }
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict<C> {
    /// The invariants hold in every run within the bounds.
    Holds,
    /// An invariant fails after this run. The search has found no shorter run in which an invariant fails. If any
    /// choice of this run is left out, the invariant no longer fails.
    Violated {
        /// The first invariant that fails.
        invariant: Invariant,
        /// The choices that lead from the initial world to the failure.
        path: Vec<C>,
    },
    /// The search reached a limit or was stopped before it had tried all runs. No invariant has failed so far, but one
    /// can fail in the remaining states.
    NotExhaustive,
}

/// The progress of a search.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// Distinct states found.
    pub states: usize,
    /// Choices that were tried. Each led to a new state or to a known one.
    pub choices: usize,
    /// The number of choices in the runs that the search tries now.
    pub depth: usize,
    /// States that were found, but whose choices were not tried yet.
    pub frontier: usize,
    /// The memory for the known states, as estimated by the search. The current states of the threads and the results
    /// of one batch take a few MiB more.
    pub bytes: usize,
    /// The resident memory of the whole process, as reported by the operating system. Only Linux reports it.
    pub resident: Option<usize>,
    /// The time since the start. If the search continues from a file, this includes the time of the earlier searches,
    /// but not the time to read the file.
    pub elapsed: Duration,
    /// The length of the state file in bytes, if there is one.
    pub file_bytes: Option<u64>,
}

impl Progress {
    /// Distinct states found per second.
    #[must_use]
    pub fn states_per_second(&self) -> f64 {
        self.states as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// An upper limit for the probability that two different states had the same 64-bit fingerprint: n² / 2⁶⁵. If this
    /// has happened, the search has treated one of them as already known.
    #[must_use]
    pub fn collision_chance(&self) -> f64 {
        (self.states as f64).powi(2) / 2f64.powi(65)
    }
}

/// The report of a finished search.
#[derive(Clone, Debug)]
pub struct Report<C> {
    /// The result.
    pub verdict: Verdict<C>,
    /// The progress at the end. If no invariant failed, the search has found all states that can be reached by at most
    /// `depth` choices. If an invariant failed, `depth` is the number of choices in the run that was found first,
    /// before unnecessary choices were removed.
    ///
    /// If the search stopped early, `frontier` can also count states whose choices were already tried.
    pub progress: Progress,
}

/// The resident memory of this process, in bytes.
pub(crate) fn resident() -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: usize = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes << 10)
}

#[cfg(test)]
mod tests {
    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn used_memory_is_resident() {
        let used = vec![1u8; 64 << 20];
        assert!(super::resident() > Some(used.len()));
    }
}
