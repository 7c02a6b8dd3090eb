//! Checks that a timed simulation detects a buggy store from the responses that its clients receive.

use paxos_models::simulated;
use paxos_mutants::{Mutant, WrongService};
use paxos_sim::timed::{Violation, simulate};

/// Simulates the store with up to `seed_count` seeds and returns the first violation. `bug` selects the rule to break.
fn first_violation(bug: Option<Mutant>, seed_count: u64) -> Option<Violation> {
    let system =
        simulated::kv(3, simulated::STORE, |id, quorums, options| WrongService::new(bug, id, quorums, options));
    (0..seed_count).find_map(|seed| simulate(&system, seed, &mut ()).violation)
}

#[test]
fn correct_store_has_no_violations() {
    assert_eq!(first_violation(None, 40), None);
}

#[test]
fn clients_detect_a_buggy_store() {
    for bug in [Mutant::S1, Mutant::S2, Mutant::S3, Mutant::M16] {
        let violation = first_violation(Some(bug), 600);
        assert!(matches!(violation, Some(Violation::Complaint(_))), "{bug}: {violation:?}");
    }
}
