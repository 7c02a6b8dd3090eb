//! Golden tests that replay the scripts in `tests/scripts` and compare them with their stored results. A script lists
//! the requests, message deliveries and faults of one simulated run.
//!
//! Run `UPDATE_GOLDEN=1 cargo test -p paxos-instances` to regenerate the results, and review the diff before committing
//! it.

use std::{hash::Hash, path::Path};

use paxos_instances::{Decision, Message, Options, Replica};
use paxos_messages::{Slot, Tunable, Tuning, multi::Entry};
use paxos_sim::{World, golden};

/// Checks the scripts in one directory against a log that uses the protocol `D`, and returns how many there were.
fn check_scripts<D: Decision<Entry<String>> + Eq + Hash>(directory: &str) -> usize {
    golden(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts").join(directory), |header| {
        let option_or = |name: &str, default| header.options.get(name).copied().unwrap_or(default);
        let Options { window, retain } = Options::default();
        let options = Options { window, retain: option_or("retain", retain) };
        let mut tuning = Tuning::NONE;
        tuning.cumulative_replies = option_or("cumulative_replies", 0) != 0;
        World::new(header.setting(), |id| Replica::<D, String>::new(id, header.quorums, options).tuned(tuning))
    })
}

#[test]
fn scripts_match_their_golden_output() {
    let script_counts =
        [check_scripts::<paxos_basic::Replica<_>>("basic"), check_scripts::<paxos_fast::Replica<_>>("fast")];
    assert!(script_counts[0] >= 8 && script_counts[1] >= 2, "scripts are missing: {script_counts:?}");
}

/// Scripts select messages by their text, so this format matters.
#[test]
fn a_fetch_mentions_a_snapshot_only_if_part_of_one_was_received() {
    let fetch_text = |bytes| Message::<char>::Fetch { from: Slot(2), partial: Some((Slot(9), bytes)) }.to_string();
    assert_eq!(fetch_text(0), "Fetch from s2, has the value of s9");
    assert_eq!(fetch_text(5), "Fetch from s2, has 5 bytes of the snapshot to s9");
}
