//! Golden scripts: runs of a log of single decisions as text, with their expected results.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-instances` writes the results again. Check the difference before you commit it.

use std::{hash::Hash, path::Path};

use paxos_instances::{Decision, Message, Options, Replica};
use paxos_messages::{Slot, multi::Entry};
use paxos_sim::{World, golden};

fn replay<D: Decision<Entry<String>> + Eq + Hash>(folder: &str) -> usize {
    golden(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts").join(folder), |header| {
        let option = |name: &str, otherwise| header.options.get(name).copied().unwrap_or(otherwise);
        let Options { window, retain } = Options::default();
        let options = Options { window, retain: option("retain", retain) };
        World::new(header.setting(), |id| Replica::<D, String>::new(id, header.quorums, options))
    })
}

#[test]
fn scripts_give_their_stored_results() {
    let count = [replay::<paxos_basic::Replica<_>>("basic"), replay::<paxos_fast::Replica<_>>("fast")];
    assert!(7 <= count[0] && 2 <= count[1], "scripts are missing: {count:?}");
}

/// Scripts select a message by this text.
#[test]
fn a_fetch_names_a_snapshot_only_if_the_node_has_part_of_one() {
    let text = |bytes| Message::<char>::Fetch { from: Slot(2), partial: Some((Slot(9), bytes)) }.to_string();
    assert_eq!(text(0), "Fetch from s2, has the value of s9");
    assert_eq!(text(5), "Fetch from s2, has 5 bytes of the snapshot to s9");
}
