//! Tries every setting with every protocol. Either the setting changes one of the row's numbers, or the table reports
//! that the row ignores it.
//!
//! To print which protocols ignore which settings, run
//! `cargo test --workspace --test fair ignored -- --ignored --nocapture`.

use std::collections::BTreeMap;

use paxos_bench::{Experiment, SHORT_NAMES, Setting, contenders};

use crate::{FROM_DUE_TIME, first_point_statistic, run_first_point};

/// The settings that every case starts from. Only the keys and the timeouts are random, and a run has few operations.
const BASE_SETTINGS: &str = "network=5ms disk=1ms clients=6 warm_up=50ms length=1500ms";
const DISTANT_REGIONS: &str = "network=regions workload.keys=1 length=20s";
const NODE_FAILURE: &str = r#"faults=[["100ms",{"power-off":1}]] length=2s timing.patience=100ms workload.keys=1"#;

/// Each entry holds the conditions under which some changes can have an effect, followed by those changes. The changes
/// are tried one at a time.
const CHANGES: &[(&str, &str)] = &[
    ("", "nodes=5 clients=2 workload.clients=2 rate=50 workload.arrivals=constant:50"),
    ("", "network=9ms network.one_way=[[9000000]] network.jitter=1ms disk=5ms costs.sync=5ms..5ms"),
    ("", "costs.step=1ms costs.send=1ms costs.kilobyte=5ms costs.wire=9ms costs.written=9ms costs.client=5ms"),
    ("", "slow-node=1:15 workload.ask=2 read=logged"),
    ("slow-node=2:30 length=15s", "slow-disk=1:60"), // a leader waits for its own disk only if a follower is slower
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
    (DISTANT_REGIONS, "leader=2 workload.local=true"),
    ("", r#"faults=[["100ms",{"crash":1}]]"#),
    (NODE_FAILURE, "timing.election=70ms..90ms"),
    (NODE_FAILURE, "timing.patience=700ms warm_up=1s length=4s"),
    ("workload.arrivals=counted:100", "length=4s"),
    ("costs.sync=[0,0] costs.written=0", "slow-disk=1:20 costs.flush=1ms"),
    ("costs.sync=[0,0] costs.written=0 costs.step=0 costs.send=0 costs.kilobyte=0", "cores=1 slow-node=1:20"),
];

/// Returns the name of the setting in a change such as `nodes=5`.
fn setting_name(change: &str) -> &str {
    change.split_once('=').unwrap().0
}

/// Merges lists of changes into one. If a setting appears more than once, its last value wins.
fn merge_changes(lists: &[&str]) -> String {
    let changes: Vec<&str> = lists.iter().flat_map(|list| list.split_whitespace()).collect();

    let mut merged = Vec::new();
    for (index, change) in changes.iter().enumerate() {
        let is_overridden = changes[index + 1..].iter().any(|later| setting_name(later) == setting_name(change));
        if !is_overridden {
            merged.push(*change);
        }
    }
    merged.join(" ")
}

/// Whether the table has a line that starts with "Ignores" and names `setting` before its first comma.
fn table_reports_ignored(experiment: &Experiment, setting: &str) -> bool {
    let names_setting = |line: &str| line.split(',').next().unwrap().split(' ').any(|word| word == setting);
    experiment.table(FROM_DUE_TIME).lines().filter_map(|line| line.strip_prefix("Ignores ")).any(names_setting)
}

#[test]
#[ignore = "long"]
fn setting_has_an_effect_or_is_reported_as_ignored() {
    let mut failures = Vec::new();
    // The result without any change, for each protocol and set of conditions.
    let mut baselines = BTreeMap::new();

    let cases =
        CHANGES.iter().flat_map(|(conditions, changes)| changes.split(' ').map(move |change| (conditions, change)));
    for (conditions, change) in cases {
        let mut ignored_by = Vec::new();
        for protocol in contenders().iter().map(|contender| contender.name) {
            let run_with =
                |change| run_first_point("custom", protocol, &merge_changes(&[BASE_SETTINGS, conditions, change]));
            let baseline = baselines.entry((protocol, conditions)).or_insert_with(|| run_with(""));
            let changed = run_with(change);

            let ratios = ["answered", "mean", "messages", "syncs", "gap"]
                .map(|name| first_point_statistic(&changed, name) / first_point_statistic(baseline, name));
            let has_effect = ratios.iter().any(|ratio| (ratio - 1.0).abs() > 0.02);

            let reports_ignored = table_reports_ignored(&changed, setting_name(change));
            if reports_ignored {
                ignored_by.push(protocol);
            }
            if has_effect == reports_ignored {
                failures.push(format!(
                    "{protocol}, {change} with {conditions:?}: {ratios:.2?}, says none: {reports_ignored}"
                ));
            }
        }
        println!("{change:36} {conditions:70} ignored by: {}", ignored_by.join(" "));
    }

    assert!(failures.is_empty(), "{failures:#?}");
}

/// Fails if someone adds a setting without listing it in `CHANGES`.
#[test]
fn every_setting_is_covered() {
    let mut names: Vec<String> = SHORT_NAMES.iter().map(|(name, ..)| (*name).to_owned()).collect();

    for (name, value) in serde_json::to_value(Setting::default()).unwrap().as_object().unwrap() {
        match value.as_object() {
            Some(fields) => names.extend(fields.keys().map(|field| format!("{name}.{field}"))),
            None => names.push(name.clone()),
        }
    }

    let tested_names: Vec<_> = CHANGES.iter().flat_map(|(_, changes)| changes.split(' ')).map(setting_name).collect();
    names.retain(|name| !tested_names.contains(&name.as_str()));
    assert_eq!(names, ["network.regions"], "only the names of the regions need no test");
}
