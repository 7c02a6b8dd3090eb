//! Golden scripts: runs of `paxos-small`, each stored with its expected output.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-small` rewrites the expected output. Review the diff before you commit it.

use paxos_sim::{World, golden};
use paxos_small::{Changing, Commands, Once, Reads, Replica, process::NodeSet, quorums::Quorums};

#[test]
fn scripts_give_their_stored_results() {
    let count = golden(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts"), |header| {
        World::new(header.setting(), |id| Reads::new(Replica::<String>::new(id, header.quorums)))
    });
    assert!(7 <= count, "scripts are missing: {count}");
}

/// No other test runs these scripts, because the catalogue's `small` protocol has a fixed membership.
#[test]
fn members_change() {
    let first = Quorums::majority(NodeSet::first(1)).unwrap();
    let count = golden(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/members"), |header| {
        World::new(header.setting(), |id| Changing::new(Replica::<String>::new(id, first), 2, Commands::text()))
    });
    assert!(0 < count, "scripts are missing");
}

#[test]
fn a_copy_of_a_command_gets_the_first_answer_and_changes_nothing() {
    let mut text = Once::new(String::new());
    let log = [(7, 1, 'a'), (8, 1, 'b'), (7, 1, 'a'), (7, 2, 'c'), (7, 1, 'a'), (8, 1, 'b')];
    let lengths = log.map(|(client, number, letter)| {
        text.apply(client, number, |text| {
            text.push(letter);
            text.len()
        })
    });
    assert_eq!(lengths, [Some(1), Some(2), Some(1), Some(3), None, Some(2)]);
    assert_eq!(text.state(), "abc");
}
