//! Golden scripts: runs of Fast Paxos, each stored with its expected output.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-fast` rewrites the expected output. Review the diff before you commit it.

use std::path::Path;

use paxos_fast::Replica;
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let tests_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let new_world = |header: &Header| World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums));

    let script_counts = ["scripts", "rare"].map(|directory| golden(tests_dir.join(directory), new_world));
    assert!(script_counts[0] >= 8 && script_counts[1] >= 2, "scripts are missing: {script_counts:?}");
}
