//! Golden tests. Each script lists the steps of one Multi-Paxos run and is stored with its expected output. The scripts
//! in `tests/rare` are runs that random searches don't find. Each of them tests a rule without which a node would wait
//! for a message that never arrives, or count a message that isn't a valid reply.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-multi` rewrites the expected output. Review the diff before you commit it.

use std::path::Path;

use paxos_multi::{Options, Replica, Tunable, Tuning, members::Commands, process::NodeSet, quorums::Quorums};
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_match_their_golden_output() {
    // Builds the simulated cluster that a script's header describes.
    let new_world = |header: &Header| {
        let [is_thrifty, has_leases] = ["thrifty", "leases"].map(|name| header.options.contains_key(name));
        let option_value = |name| header.options.get(name).copied();
        let options = Options { window: option_value("window").unwrap_or(64), ..Options::default() };
        // With the `members` option, only the first nodes are initial members.
        let initial_quorums =
            option_value("members").and_then(|count| Quorums::majority(NodeSet::first(count as u8)).ok());

        let plain_replica = |id| Replica::<String>::new(id, initial_quorums.unwrap_or(header.quorums), options);
        let configured_replica =
            |id| plain_replica(id).thrifty(is_thrifty).leased(has_leases).changeable(Commands::text());
        let tuning = Tuning::named(&header.options.keys().map(String::as_str).collect::<Vec<_>>());
        World::new(header.setting(), |id| configured_replica(id).tuned(tuning))
    };

    let tests_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let script_counts = ["scripts", "rare"].map(|directory| golden(tests_dir.join(directory), new_world));
    // Make sure that the test doesn't pass merely because it found too few scripts.
    assert!(script_counts[0] >= 18 && script_counts[1] >= 11, "scripts are missing: {script_counts:?}");
}
