//! Golden scripts: runs of CASPaxos as text, with their expected results. Those in `rare` are for cases that are
//! seldom.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-cas` writes the results again. Check the difference before you commit it.

use std::path::Path;

use paxos_cas::{Edit, Replica};
use paxos_process::NodeSet;
use paxos_quorums::Quorums;
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_give_their_stored_results() {
    let fresh = |header: &Header| {
        // The number of nodes that are acceptors at first. Without this option, all nodes are acceptors.
        let quorums = header.options.get("acceptors").map_or(header.quorums, |count| {
            Quorums::majority(NodeSet::first(u8::try_from(*count).expect("the number of acceptors is small")))
                .expect("the acceptors have majorities")
        });
        World::new(header.setting(), |id| Replica::<char, Edit, Vec<Edit>>::new(id, quorums))
    };
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let count = ["scripts", "rare"].map(|folder| golden(tests.join(folder), fresh));
    assert!(12 <= count[0] && 3 <= count[1], "scripts are missing: {count:?}");
}
