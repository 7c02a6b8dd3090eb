//! Golden tests that replay the EPaxos scripts in `tests/scripts` and compare them with their stored results. A script
//! lists the requests, message deliveries and faults of one simulated run.
//!
//! Run `UPDATE_GOLDEN=1 cargo test -p paxos-epaxos` to regenerate the results, and review the diff before committing
//! it.

use std::path::Path;

use paxos_epaxos::{Note, Replica, Tunable as _, Tuning};
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let new_world = |header: &Header| {
        World::new(header.setting(), |id| Replica::<Note>::new(id, header.quorums).tuned(Tuning::NONE))
    };
    let script_count = golden(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts"), new_world);
    assert!(script_count >= 9, "scripts are missing: {script_count}");
}
