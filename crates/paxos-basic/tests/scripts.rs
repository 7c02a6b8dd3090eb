//! Golden tests: scripted runs of Basic Paxos, each stored together with its expected output.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-basic` regenerates the expected output. Review the diff before committing it.

use paxos_basic::Replica;
use paxos_sim::{World, golden};

#[test]
fn scripts_give_their_stored_results() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts");
    let count = golden(folder, |header| World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums)));
    assert!(9 <= count, "scripts are missing: {count}");
}
