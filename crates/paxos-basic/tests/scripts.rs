//! Golden tests: scripted runs of Basic Paxos, each stored together with its expected output.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-basic` regenerates the expected output. Review the diff before committing it.

use paxos_basic::Replica;
use paxos_sim::{World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts");
    // `golden` runs each script on a simulated cluster, which it builds from the script's header, and compares the
    // output.
    let script_count = golden(directory, |header| {
        World::new(header.setting(), |node_id| Replica::<String>::new(node_id, header.quorums))
    });
    assert!(script_count >= 9, "scripts are missing: {script_count}");
}
