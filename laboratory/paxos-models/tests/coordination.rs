//! Simulates the coordination service under all kinds of faults, always with the same seeds. `paxos-mutants` tests its
//! deliberately broken versions, and `paxos-sweep` runs it with all optional features.

use std::{collections::BTreeMap, ops::Range};

use paxos_coordination::Member;
use paxos_models::simulated::coordination;
use paxos_sim::{conformance, timed::simulate};
// `paxos-sweep` has already compiled this simulation, and linking it lets the compiler reuse that code.
use paxos_sweep as _;

/// Returns `full_count` seeds if `PAXOS_FULL` is set, and a quarter as many otherwise.
fn seeds(full_count: u64) -> Range<u64> {
    let is_full_run = std::env::var_os("PAXOS_FULL").is_some();
    if is_full_run { 0..full_count } else { 0..full_count / 4 }
}

conformance!(
    etcd,
    coordination(3, |member: Member| member),
    seeds(4),
    the_same_seed_is_the_same_run,
    every_step_is_deterministic
);

#[test]
fn watches_and_leases_survive_membership_changes() {
    let system = coordination(3, |member: Member| member).spare(2);
    let mut event_counts = BTreeMap::new();

    for seed in seeds(12) {
        let run = simulate(&system, seed, &mut ());
        assert_eq!(run.violation, None, "seed {seed}");

        for (name, count) in run.load.tally().into_iter().chain([("changes", run.load.changes())]) {
            *event_counts.entry(name).or_insert(0) += count;
        }
    }

    // The runs prove little unless each of these events has actually occurred.
    for name in ["writes", "reads", "events", "watches continued", "grants and renewals", "changes"] {
        assert!(event_counts.get(name).is_some_and(|count| *count > 0), "no {name}: {event_counts:?}");
    }
}
