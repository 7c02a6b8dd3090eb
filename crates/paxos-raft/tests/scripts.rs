//! Golden scripts: runs of Raft as text, with their expected results. Those in `rare` are runs that random searches
//! hardly find.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-raft` writes the results again. Check the difference before you commit it.

use std::path::Path;

use paxos_raft::{Options, Replica, members::Commands, process::NodeSet, quorums::Quorums};
use paxos_sim::{Header, World, golden};

#[test]
fn scripts_give_their_stored_results() {
    let fresh = |header: &Header| {
        let option = |name: &str, otherwise| header.options.get(name).copied().unwrap_or(otherwise);
        let Options { window, retain } = Options::default();
        let options = Options { window: option("window", window), retain: option("retain", retain) };
        let first = Quorums::majority(NodeSet::first(option("members", 0) as u8)).unwrap_or(header.quorums);
        World::new(header.setting(), |id| Replica::<String>::new(id, first, options).changeable(Commands::text()))
    };
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let count = ["scripts", "rare"].map(|folder| golden(tests.join(folder), fresh));
    assert!(14 <= count[0] && 8 <= count[1], "scripts are missing: {count:?}");
}
