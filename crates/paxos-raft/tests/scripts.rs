//! Golden tests. Each *script* is a text file that describes a run of Raft step by step, together with its expected
//! output. Those in `rare` are runs that random searches seldom find.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-raft` rewrites the expected output. Review the diff before you commit it.

use std::path::Path;

use paxos_raft::{Options, Replica, Tunable as _, Tuning, members::Commands, process::NodeSet, quorums::Quorums};
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let new_world = |header: &Header| {
        let option_or = |name: &str, default| header.options.get(name).copied().unwrap_or(default);
        let Options { window, retain } = Options::default();
        let options = Options { window: option_or("window", window), retain: option_or("retain", retain) };

        // The `members` option gives the number of initial members. Without it, all nodes are members.
        let initial_quorums =
            Quorums::majority(NodeSet::first(option_or("members", 0) as u8)).unwrap_or(header.quorums);

        World::new(header.setting(), |id| {
            Replica::<String>::new(id, initial_quorums, options).tuned(Tuning::NONE).changeable(Commands::text())
        })
    };

    let tests_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let script_counts = ["scripts", "rare"].map(|directory| golden(tests_dir.join(directory), new_world));

    // Guard against a test that passes only because it found no scripts.
    let [regular_count, rare_count] = script_counts;
    assert!(regular_count >= 14 && rare_count >= 8, "scripts are missing: {script_counts:?}");
}
