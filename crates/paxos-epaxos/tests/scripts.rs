//! Golden scripts: runs of Egalitarian Paxos as text, with their expected results.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-epaxos` writes the results again. Check the difference before you commit it.

use std::path::Path;

use paxos_epaxos::{Note, Replica};
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_give_their_stored_results() {
    let fresh = |header: &Header| World::new(header.setting(), |id| Replica::<Note>::new(id, header.quorums));
    let count = golden(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts"), fresh);
    assert!(9 <= count, "scripts are missing: {count}");
}
