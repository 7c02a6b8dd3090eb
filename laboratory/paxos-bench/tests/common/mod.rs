//! Functions shared by the tests that simulate benchmark runs.

use paxos_bench::{Outcome, Setting, contender};

/// Returns the default configuration with `changes` applied, which are `--set` arguments separated by spaces.
pub(crate) fn setting_with(changes: &str) -> Setting {
    Setting::default().with_all(changes).expect("changes that are possible")
}

/// Simulates one run of `protocol`, and asserts that it passes all the correctness checks.
pub(crate) fn simulate_checked(protocol: &str, setting: &Setting, seed: u64) -> Outcome {
    let outcome = contender(protocol).expect("a protocol").simulated(setting, seed);
    assert!(outcome.verdict.holds(), "{protocol}, seed {seed}: {:?}", outcome.verdict);
    outcome
}
