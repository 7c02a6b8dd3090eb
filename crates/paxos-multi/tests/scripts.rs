//! Golden scripts: runs of Multi-Paxos, each stored with its expected output. Those in `rare` are runs that random
//! searches don't find. Each of them tests a rule without which a node would wait for a message that never arrives, or
//! count a message that isn't a valid reply.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-multi` rewrites the expected output. Review the diff before you commit it.

use std::path::Path;

use paxos_multi::{Options, Replica, Tunable, Tuning, members::Commands, process::NodeSet, quorums::Quorums};
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_match_their_golden_output() {
    let new_world = |header: &Header| {
        let [thrifty, leases] = ["thrifty", "leases"].map(|name| header.options.contains_key(name));
        let option = |name| header.options.get(name).copied();
        let options = Options { window: option("window").unwrap_or(64), ..Options::default() };
        let initial_quorums = option("members").and_then(|count| Quorums::majority(NodeSet::first(count as u8)).ok());

        let plain_replica = |id| Replica::<String>::new(id, initial_quorums.unwrap_or(header.quorums), options);
        let replica = |id| plain_replica(id).thrifty(thrifty).leased(leases).changeable(Commands::text());
        let tuning = Tuning::named(&header.options.keys().map(String::as_str).collect::<Vec<_>>());
        World::new(header.setting(), |id| replica(id).tuned(tuning))
    };

    let tests_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let script_counts = ["scripts", "rare"].map(|directory| golden(tests_dir.join(directory), new_world));
    assert!(script_counts[0] >= 18 && script_counts[1] >= 11, "scripts are missing: {script_counts:?}");
}
