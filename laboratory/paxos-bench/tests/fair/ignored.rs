//! For each setting and each protocol: the setting changes a number of the row, or the row says that it ignores the
//! setting.
//!
//! `cargo test --workspace --test fair ignored -- --ignored --nocapture` prints the table.

use std::collections::BTreeMap;

use paxos_bench::{SHORT_NAMES, Setting, contenders};

use crate::{number, row};

/// Nothing but the keys and the timeouts is random here, and few operations fit into a run.
const USUAL: &str = "network=5ms disk=1ms clients=6 warm_up=50ms length=1500ms";
const APART: &str = "network=regions workload.keys=1 length=20s";
const FAILS: &str = r#"faults=[["100ms",{"power-off":1}]] length=2s timing.patience=100ms workload.keys=1"#;

/// The conditions under which some changes can have an effect, and these changes.
const CHANGES: &[(&str, &str)] = &[
    ("", "nodes=5 clients=2 workload.clients=2 rate=50 workload.arrivals=constant:50"),
    ("", "network=9ms network.one_way=[[9000000]] network.jitter=1ms disk=5ms costs.sync=5ms..5ms"),
    ("", "costs.step=1ms costs.send=1ms costs.kilobyte=5ms costs.wire=9ms costs.written=9ms costs.client=5ms"),
    ("", "slow-node=1:15 workload.ask=2 read=logged"),
    ("slow-node=2:30 length=15s", "slow-disk=1:60"), // a leader needs its own disk only if a follower is slower
    ("costs.step=1ms", "cores=1"),
    ("cores=1 nodes=5", "costs.flush=2ms"),
    ("workload.keys=1", "workload.keys=9 workload.private=true workload.local=true workload.zipf=1.5"),
    ("workload.keys=9", "workload.zipf=1.9 workload.conflict=100"),
    ("length=5s", "loss=10 delay=5ms"),
    ("loss=10 length=3s", "timing.retry=100ms..200ms"),
    ("workload.ask=1 batch=2", "pipeline=1"),
    ("workload.ask=1 workload.keys=1 pipeline=1", "batch=1"),
    ("costs.wire=2ms", "value=500 workload.payload=500"),
    ("costs.wire=2ms value=500", "reads=50 workload.reads=50"),
    ("reads=50", "read=leased read=logged read=stale workload.read=stale"),
    ("reads=100", "value=3000"),
    ("", "timing.heartbeat=5ms"),
    (APART, "leader=2 workload.local=true"),
    ("", r#"faults=[["100ms",{"crash":1}]]"#),
    (FAILS, "timing.election=70ms..90ms"),
    (FAILS, "timing.patience=700ms warm_up=1s length=4s"),
    ("workload.arrivals=counted:100", "length=4s"),
    ("costs.sync=[0,0] costs.written=0", "slow-disk=1:20 costs.flush=1ms"),
    ("costs.sync=[0,0] costs.written=0 costs.step=0 costs.send=0 costs.kilobyte=0", "cores=1 slow-node=1:20"),
];

fn key(change: &str) -> &str {
    change.split_once('=').unwrap().0
}

/// All changes of these lists. A later one replaces an earlier one with the same key.
fn joined(lists: &[&str]) -> String {
    let all: Vec<&str> = lists.iter().flat_map(|list| list.split_whitespace()).collect();
    let is_last = |(nth, change): &(usize, &&str)| all[nth + 1..].iter().all(|later| key(later) != key(change));
    all.iter().enumerate().filter(is_last).map(|(_, change)| *change).collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "long"]
fn a_setting_has_an_effect_or_the_row_says_that_it_has_none() {
    let (mut wrong, mut rows) = (Vec::new(), BTreeMap::new());
    for (conditions, change) in
        CHANGES.iter().flat_map(|(conditions, all)| all.split(' ').map(move |it| (conditions, it)))
    {
        let mut ignoring = Vec::new();
        for protocol in contenders().iter().map(|contender| contender.name) {
            let run = |change| row("custom", protocol, &joined(&[USUAL, conditions, change]));
            let (before, after) = (rows.entry((protocol, conditions)).or_insert_with(|| run("")), run(change));
            let ratios = ["answered", "mean", "messages", "syncs", "gap"]
                .map(|name| number(&after, name) / number(before, name));
            let has_effect = ratios.iter().any(|ratio| 0.02 < (ratio - 1.0).abs());
            let names_it = |line: &str| line.split(',').next().unwrap().split(' ').any(|word| word == key(change));
            let says_none = after.table(false).lines().filter_map(|line| line.strip_prefix("Ignores ")).any(names_it);
            ignoring.extend(says_none.then_some(protocol));
            if has_effect == says_none {
                wrong.push(format!("{protocol}, {change} with {conditions:?}: {ratios:.2?}, says none: {says_none}"));
            }
        }
        println!("{change:36} {conditions:70} ignored by: {}", ignoring.join(" "));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A new setting needs a line in `CHANGES`.
#[test]
fn every_setting_is_tried() {
    let mut names: Vec<String> = SHORT_NAMES.iter().map(|(name, ..)| (*name).to_owned()).collect();
    for (name, value) in serde_json::to_value(Setting::default()).unwrap().as_object().unwrap() {
        match value.as_object() {
            Some(parts) => names.extend(parts.keys().map(|part| format!("{name}.{part}"))),
            None => names.push(name.clone()),
        }
    }
    names.retain(|name| CHANGES.iter().flat_map(|(_, all)| all.split(' ')).all(|change| key(change) != name));
    assert_eq!(names, ["network.regions"], "only the names of the regions need no test");
}
