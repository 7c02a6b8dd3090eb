//! Simulates the coordination service with all faults, always with the same seeds. Its mutants are in `paxos-mutants`,
//! and `paxos-sweep` runs it with all features.

use std::{collections::BTreeMap, ops::Range};

use paxos_coordination::Member;
use paxos_models::simulated::coordination;
use paxos_sim::{conformance, timed::simulate};
// This crate has compiled the simulation already, and the compiler reuses its code.
use paxos_sweep as _;

/// A quarter of the seeds, or all of them with `PAXOS_FULL`.
fn seeds(full: u64) -> Range<u64> {
    0..if std::env::var_os("PAXOS_FULL").is_some() { full } else { full / 4 }
}

conformance!(
    etcd,
    coordination(3, |member: Member| member),
    seeds(4),
    the_same_seed_is_the_same_run,
    every_step_is_deterministic
);

#[test]
fn watches_and_leases_outlast_changes_of_members() {
    let (system, mut all) = (coordination(3, |member: Member| member).spare(2), BTreeMap::new());
    for seed in seeds(12) {
        let run = simulate(&system, seed, &mut ());
        assert_eq!(run.violation, None, "seed {seed}");
        for (name, count) in run.load.tally().into_iter().chain([("changes", run.load.changes())]) {
            *all.entry(name).or_insert(0) += count;
        }
    }
    for name in ["writes", "reads", "events", "watches continued", "grants and renewals", "changes"] {
        assert!(all.get(name).is_some_and(|count| 0 < *count), "no {name}: {all:?}");
    }
}
