//! Golden tests. Each *script* is a text file that describes a run of Fast Paxos step by step, together with its
//! expected output.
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
    // Guard against a test that passes only because it found no scripts.
    let [regular_count, rare_count] = script_counts;
    assert!(regular_count >= 8 && rare_count >= 2, "scripts are missing: {script_counts:?}");
}
