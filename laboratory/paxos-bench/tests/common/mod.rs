//! What the tests of simulated runs have in common.

use paxos_bench::{Outcome, Setting, contender};

/// The usual setting with these changes.
pub(crate) fn usual(changes: &str) -> Setting {
    Setting::default().with_all(changes).expect("changes that are possible")
}

/// Simulates a protocol. All checks of the run must pass.
pub(crate) fn valid(name: &str, setting: &Setting, seed: u64) -> Outcome {
    let outcome = contender(name).expect("a protocol").simulated(setting, seed);
    assert!(outcome.verdict.holds(), "{name}, seed {seed}: {:?}", outcome.verdict);
    outcome
}
