//! Golden tests: scripted runs of Basic Paxos, each stored together with its expected output.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-basic` regenerates the expected output. Review the diff before committing it.

use paxos_basic::Replica;
use paxos_sim::{World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts");
    let script_count =
        golden(directory, |header| World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums)));
    assert!(script_count >= 9, "scripts are missing: {script_count}");
}
