//! Golden tests, which run CASPaxos scripts and compare the results with the stored ones. A script lists the requests,
//! message deliveries and faults of one simulated run. The scripts in `tests/rare` cover uncommon cases.
//!
//! To regenerate the stored results, run `UPDATE_GOLDEN=1 cargo test -p paxos-cas`. Review the diff before you commit
//! it.

use std::path::Path;

use paxos_cas::{Edit, Replica};
use paxos_process::NodeSet;
use paxos_quorums::Quorums;
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let new_world = |header: &Header| {
        // The `acceptors` option sets the initial number of acceptors. By default, every node is one.
        let quorums = header.options.get("acceptors").map_or(header.quorums, |count| {
            let acceptor_count = u8::try_from(*count).expect("the number of acceptors is small");
            Quorums::majority(NodeSet::first(acceptor_count)).expect("the acceptors have majorities")
        });
        World::new(header.setting(), |id| Replica::<char, Edit, Vec<Edit>>::new(id, quorums))
    };

    let tests_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let script_counts = ["scripts", "rare"].map(|dir| golden(tests_dir.join(dir), new_world));
    assert!(script_counts[0] >= 12 && script_counts[1] >= 3, "scripts are missing: {script_counts:?}");
}
