//! Golden tests, which run scripts on a simulated `paxos-small` cluster and compare the result with the stored output,
//! and a test of deduplication.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-small` rewrites the expected output. Review the diff before you commit it.

use paxos_sim::{World, golden};
use paxos_small::{Changing, Commands, Once, Reads, Replica, process::NodeSet, quorums::Quorums};

#[test]
fn scripts_match_their_golden_output() {
    let script_count = golden(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts"), |header| {
        World::new(header.setting(), |id| Reads::new(Replica::<String>::new(id, header.quorums)))
    });
    assert!(script_count >= 7, "scripts are missing: {script_count}");
}

/// No other test runs these scripts, because the `small` protocol that the other tools use has a fixed membership.
#[test]
fn membership_scripts_match_their_golden_output() {
    // A change takes effect this many slots after the one in which it is chosen.
    const ALPHA: u64 = 2;

    let initial_quorums = Quorums::majority(NodeSet::first(1)).unwrap();
    let script_count = golden(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/members"), |header| {
        World::new(header.setting(), |id| {
            Changing::new(Replica::<String>::new(id, initial_quorums), ALPHA, Commands::text())
        })
    });
    assert!(script_count > 0, "scripts are missing");
}

#[test]
fn duplicate_command_gets_the_original_reply_and_changes_nothing() {
    let mut text = Once::new(String::new());
    // Each entry is `(client, command number, letter)`. The third, fifth and sixth are duplicates.
    let log = [(7, 1, 'a'), (8, 1, 'b'), (7, 1, 'a'), (7, 2, 'c'), (7, 1, 'a'), (8, 1, 'b')];

    // Each command appends a letter and replies with the new length.
    let replies = log.map(|(client, number, letter)| {
        text.apply(client, number, |text| {
            text.push(letter);
            text.len()
        })
    });

    assert_eq!(replies, [Some(1), Some(2), Some(1), Some(3), None, Some(2)]);
    assert_eq!(text.state(), "abc");
}
