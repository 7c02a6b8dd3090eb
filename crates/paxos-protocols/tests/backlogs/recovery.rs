//! Measures recovery time and traffic. Each workload runs on each kind of link, with three nodes and with five, and
//! must stay within a given multiple of its time and traffic on a perfect link. Traffic counts only *large* messages,
//! which carry a command or part of a snapshot.
//!
//! The book shows the results in a table. To update it, run
//! `UPDATE_GOLDEN=1 cargo test -p paxos-protocols --test backlogs -- --ignored`.

use std::{env, fmt::Write, fs, path::Path};

use paxos_protocols::{
    messages::{Bytes, Slot, Tuning, multi::MAX_PART_BYTES, multi::Request},
    multi::Options,
    process::NodeId,
};

use crate::cluster::{Cluster, Link, LogReplica, MultiPaxos, N1, N3, Raft};

/// A kind of link and the limits on how much worse it may perform than a perfect link. Each is a row of the book's
/// table.
struct LinkProfile {
    name: &'static str,
    link: Link,
    /// The time limit is the ideal time multiplied by this factor, plus `slack_ms`.
    time_factor: f64,
    /// A fixed allowance, because lost messages can cost a few timeouts however short the workload is.
    slack_ms: u64,
    /// The traffic limit, as a multiple of the traffic on a perfect link.
    traffic_factor: f64,
}

const fn profile(name: &'static str, link: Link, time_factor: f64, slack_ms: u64, traffic_factor: f64) -> LinkProfile {
    LinkProfile { name, link, time_factor, slack_ms, traffic_factor }
}

const PERFECT: Link = Link::PERFECT;
const SLOW: Link = Link { transmit_time: 10, ..PERFECT };
const VERY_SLOW: Link = Link { transmit_time: 50, ..PERFECT };

/// The columns are the name, the link, the time factor, the slack in milliseconds and the traffic factor.
const LINK_PROFILES: [LinkProfile; 11] = [
    profile("perfect", PERFECT, 1.0, 0, 1.0),
    profile("1% loss", Link { loss_percent: 1, ..PERFECT }, 1.2, 1_500, 1.5),
    profile("5% loss", Link { loss_percent: 5, ..PERFECT }, 1.5, 2_000, 2.0),
    profile("20% loss", Link { loss_percent: 20, ..PERFECT }, 2.5, 6_000, 3.0),
    profile("reordering", Link { jitter: 20, ..PERFECT }, 1.5, 500, 1.5),
    profile("reordering, 5% loss", Link { jitter: 20, loss_percent: 5, ..PERFECT }, 1.5, 2_000, 2.0),
    profile("slow", SLOW, 1.2, 500, 1.5),
    profile("slow, 5% loss", Link { loss_percent: 5, ..SLOW }, 1.5, 2_000, 2.0),
    profile("slow, small messages first", Link { prioritises_small: true, ..SLOW }, 1.2, 500, 1.5),
    profile("very slow", VERY_SLOW, 1.3, 500, 1.5),
    profile("very slow, small messages first", Link { prioritises_small: true, ..VERY_SLOW }, 1.2, 500, 1.5),
];

/// A scenario to measure. Each is a column of the book's table.
struct Workload {
    name: &'static str,
    /// The number of large messages that have to cross a link one after another.
    sequential_messages: u64,
    /// The number of additional sequential messages allowed on a lossy link.
    extra_messages_if_lossy: u64,
    /// The time limit is multiplied by this factor on a lossy link that has capacity to spare.
    time_factor_if_lossy: u64,
    run: fn(&Trial) -> Cost,
}

const fn workload(name: &'static str, sequential_messages: u64, run: fn(&Trial) -> Cost) -> Workload {
    Workload { name, sequential_messages, extra_messages_if_lossy: 0, time_factor_if_lossy: 1, run }
}

const WORKLOADS: [Workload; 10] = [
    workload("catch-up", MISSED_COMMANDS, measure_catch_up::<MultiPaxos>),
    // A Raft leader sends at most one window beyond a gap, so it has to pause until the gap is repaired.
    Workload { time_factor_if_lossy: 3, ..workload("Raft catch-up", MISSED_COMMANDS, measure_catch_up::<Raft>) },
    workload("snapshot", SNAPSHOT_PARTS, measure_snapshot::<MultiPaxos>),
    workload("Raft snapshot", SNAPSHOT_PARTS, measure_snapshot::<Raft>),
    workload("quorum snapshot", SNAPSHOT_PARTS, measure_quorum_snapshot::<MultiPaxos>),
    workload("Raft quorum snapshot", SNAPSHOT_PARTS, measure_quorum_snapshot::<Raft>),
    workload("election", 2 * WINDOW, measure_election),
    workload("load", LOAD_COMMANDS, measure_load::<MultiPaxos>),
    workload("Raft load", LOAD_COMMANDS, measure_load::<Raft>),
    // The three windows are the old leader's queue, the promises and the new leader's proposals. The load saturates a
    // slow link, so a follower that misses a message falls several more windows behind. The election must report and
    // re-propose all of those slots.
    Workload { extra_messages_if_lossy: 8 * WINDOW, ..workload("failover", 3 * WINDOW, measure_failover) },
];

const SEED_COUNT: u64 = 3;
const MISSED_COMMANDS: u64 = 5_000;
/// The number of parts in the snapshot, which add up to 10 MiB.
const SNAPSHOT_PARTS: u64 = 160;
/// The maximum number of slots that a leader may have open.
const WINDOW: u64 = 64;
const LOAD_COMMANDS: u64 = 1_000;
/// The time limit for a workload on a perfect link.
const BASELINE_TIMEOUT_MS: u64 = 15_000;

/// The parameters for one run of a workload.
struct Trial {
    node_count: usize,
    link: Link,
    seed: u64,
    /// The trial gives up after this many milliseconds.
    timeout_ms: u64,
}

/// The result of a trial.
#[derive(Clone, Copy, Default)]
struct Cost {
    time_ms: u64,
    /// The number of large messages sent.
    traffic: u64,
}

impl Trial {
    fn new_cluster<P: LogReplica>(&self) -> Cluster<P> {
        assert_eq!(WINDOW, Options::default().window);
        Cluster::with_tunings(&vec![Tuning::SHIPPED; self.node_count], WINDOW, self.seed)
    }

    /// Runs the cluster on this trial's link until `is_done` returns true or the trial times out. Calls `is_done` once
    /// per millisecond.
    fn measure<P: LogReplica>(
        &self,
        cluster: &mut Cluster<P>,
        mut is_done: impl FnMut(&mut Cluster<P>) -> bool,
    ) -> Cost {
        let start = cluster.now;
        cluster.link = self.link;
        cluster.large_message_count = 0;

        while cluster.now - start <= self.timeout_ms && !is_done(cluster) {
            cluster.run_for(1);
        }

        Cost { time_ms: cluster.now - start, traffic: cluster.large_message_count }
    }
}

fn has_n3_caught_up<P: LogReplica>(cluster: &mut Cluster<P>) -> bool {
    cluster.machines[&N3].next_slot >= cluster.machines[&N1].next_slot
}

/// Measures a follower fetching the many commands that it missed.
fn measure_catch_up<P: LogReplica>(trial: &Trial) -> Cost {
    let mut cluster = trial.new_cluster::<P>();
    cluster.leave_n3_behind(MISSED_COMMANDS);
    cluster.start(N3);
    trial.measure(&mut cluster, has_n3_caught_up)
}

/// Measures a follower fetching a snapshot.
fn measure_snapshot<P: LogReplica>(trial: &Trial) -> Cost {
    trial.measure(&mut cluster_in_which_n3_needs_a_snapshot::<P>(trial), has_n3_caught_up)
}

/// Measures a failover after which every quorum includes a follower that needs a snapshot. The time runs until that
/// follower has delivered a new command.
fn measure_quorum_snapshot<P: LogReplica>(trial: &Trial) -> Cost {
    const NEW_COMMAND: u64 = 1_000;

    let mut cluster = cluster_in_which_n3_needs_a_snapshot::<P>(trial);
    cluster.running.retain(|id, _| ![N1, NodeId(5)].contains(id));

    let mut submitted_at = None;
    trial.measure(&mut cluster, |cluster| {
        let is_due = submitted_at.is_none_or(|time| cluster.now >= time + 1_000);
        if is_due && submit_to_leader(cluster, NEW_COMMAND) {
            submitted_at = Some(cluster.now);
        }
        cluster.machines[&N3].last_command == NEW_COMMAND
    })
}

fn cluster_in_which_n3_needs_a_snapshot<P: LogReplica>(trial: &Trial) -> Cluster<P> {
    let mut cluster = trial.new_cluster::<P>();
    cluster.leave_n3_behind(100);
    let state = Bytes::from(vec![0; SNAPSHOT_PARTS as usize * MAX_PART_BYTES]);
    for id in cluster.quorums.members().without(N3).iter() {
        cluster.compact(id, &state);
    }

    cluster.start(N3);
    cluster
}

/// Measures a new leader being elected and completing the full window of slots that the crashed leader left open.
fn measure_election(trial: &Trial) -> Cost {
    let mut cluster = trial.new_cluster::<MultiPaxos>();
    cluster.crash_leader_with_open_slots(WINDOW);
    trial.measure(&mut cluster, |cluster| cluster.machines.values().any(|machine| machine.next_slot >= Slot(WINDOW)))
}

/// Measures normal operation. Clients submit 100 commands per second and retry rejected ones, until every node has
/// delivered them all.
fn measure_load<P: LogReplica>(trial: &Trial) -> Cost {
    let mut cluster = trial.new_cluster::<P>();
    let start = cluster.now;
    let mut attempts = 0;

    trial.measure(&mut cluster, |cluster| {
        let commands_due = LOAD_COMMANDS.min((cluster.now - start) / 10);
        let rejections: u64 = cluster.machines.values().map(|machine| machine.rejection_count).sum();
        // Submit at most one command every 2 ms, and only while fewer have been accepted than are due.
        if attempts - rejections < commands_due && cluster.now % 2 == 0 {
            attempts += u64::from(submit_to_leader(cluster, 1));
        }
        cluster.machines.values().all(|machine| machine.next_slot >= Slot(LOAD_COMMANDS))
    })
}

/// Measures a failover after 10 s in which clients submit 500 commands per second. The time runs from the leader's
/// crash until a new command is delivered. The traffic covers the whole run and is given per 1,000 commands.
fn measure_failover(trial: &Trial) -> Cost {
    let mut cluster = trial.new_cluster::<MultiPaxos>();
    cluster.link = trial.link;
    for _ in 0..5_000 {
        submit_to_leader(&mut cluster, 1);
        cluster.run_for(2);
    }

    // Crash the leader. Commands submitted from here on have the value 2, to distinguish them from the earlier ones.
    let load_traffic = cluster.large_message_count;
    cluster.running.retain(|_, node| node.process().leads().is_none());
    let cost = trial.measure(&mut cluster, |cluster| {
        if cluster.now % 10 == 0 {
            submit_to_leader(cluster, 2);
        }
        cluster.machines.values().any(|machine| machine.last_command == 2)
    });

    let command_count = cluster.machines.values().map(|machine| machine.next_slot.0).max().unwrap();
    Cost { traffic: 1_000 * (load_traffic + cost.traffic) / command_count.max(1), ..cost }
}

/// Submits a command to the leader. Returns false if no leader is ready to serve.
fn submit_to_leader<P: LogReplica>(cluster: &mut Cluster<P>, command: u64) -> bool {
    let Some(&leader) = cluster.running.keys().find(|id| cluster.machines[id].is_serving) else { return false };
    cluster.request(leader, Request::Propose(command));
    true
}

/// Runs the workload with every seed and returns the maximum time and the maximum traffic.
fn worst_cost(workload: &Workload, node_count: usize, link: Link, timeout_ms: u64) -> Cost {
    let mut worst = Cost::default();
    for seed in 0..SEED_COUNT {
        let cost = (workload.run)(&Trial { node_count, link, seed, timeout_ms });
        worst.time_ms = worst.time_ms.max(cost.time_ms);
        worst.traffic = worst.traffic.max(cost.traffic);
    }
    worst
}

/// Measures a workload on one kind of link and returns its cell in the book's table. `baselines` holds the cost on a
/// perfect link for each cluster size. Any exceeded limit is added to `failures`.
fn measure_cell(
    profile: &LinkProfile,
    workload: &Workload,
    baselines: &[(usize, Cost)],
    failures: &mut Vec<String>,
) -> String {
    let mut max_time_ms = 0;
    let mut max_traffic_ratio = 0.0_f64;

    for &(node_count, baseline) in baselines {
        // Even without loss, the messages have to wait for each other on a slow link.
        let extra_messages = if profile.link.loss_percent > 0 { workload.extra_messages_if_lossy } else { 0 };
        let queueing_time = (workload.sequential_messages + extra_messages) * profile.link.transmit_time;
        let ideal_time = baseline.time_ms + queueing_time;
        let mut time_limit = (profile.time_factor * ideal_time as f64) as u64 + profile.slack_ms;
        if profile.link.loss_percent > 0 && profile.link.transmit_time == 0 {
            time_limit *= workload.time_factor_if_lossy;
        }

        let Cost { time_ms, traffic } = worst_cost(workload, node_count, profile.link, time_limit);
        let traffic_ratio = traffic as f64 / baseline.traffic as f64;

        let description = format!("{}, {}, {node_count} nodes", workload.name, profile.name);
        if time_ms > time_limit {
            failures.push(format!("{description}: not done after {time_limit} ms"));
        }
        if traffic_ratio > profile.traffic_factor {
            failures.push(format!(
                "{description}: {traffic_ratio:.2} times the traffic, but at most {} is allowed",
                profile.traffic_factor
            ));
        }

        max_time_ms = max_time_ms.max(time_ms);
        max_traffic_ratio = max_traffic_ratio.max(traffic_ratio);
    }

    format!("{:.1} s, {max_traffic_ratio:.1}×", max_time_ms as f64 / 1000.0)
}

#[test]
#[ignore = "long"]
fn time_and_traffic_stay_within_limits_on_every_link() {
    let baselines = WORKLOADS.each_ref().map(|workload| {
        [3, 5].map(|node_count| (node_count, worst_cost(workload, node_count, PERFECT, BASELINE_TIMEOUT_MS)))
    });
    assert!(baselines.as_flattened().iter().all(|(_, cost)| cost.time_ms < BASELINE_TIMEOUT_MS && cost.traffic > 0));

    let mut failures = Vec::new();
    let headings = WORKLOADS.each_ref().map(|workload| workload.name).join(" | ");
    let mut table = format!("| link | {headings} |\n|---|{}\n", "--:|".repeat(WORKLOADS.len()));
    for profile in &LINK_PROFILES {
        let cells = WORKLOADS
            .iter()
            .zip(&baselines)
            .map(|(workload, baselines)| measure_cell(profile, workload, baselines, &mut failures));
        writeln!(table, "| {} | {} |", profile.name, cells.collect::<Vec<_>>().join(" | ")).unwrap();
    }

    assert!(failures.is_empty(), "{failures:#?}\n{table}");
    compare_with_book(&table);
}

/// Clients offer 300 commands per second for 10 s. The links have room for 1,000 per second, so a leader that responds
/// to reordering with many retransmissions saturates them.
fn assert_keeps_up_despite_reordering<P: LogReplica>() {
    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::<P>::new(WINDOW, seed);
        cluster.link = Link { jitter: 5, transmit_time: 1, ..PERFECT };
        for interval in [3, 3, 4].into_iter().cycle().take(3_000) {
            submit_to_leader(&mut cluster, 1);
            cluster.run_for(interval);
        }

        let delivered = cluster.machines[&N3].next_slot.0;
        let copies = cluster.large_message_count as f64 / (2 * delivered) as f64;
        assert!(delivered >= 2_900 && copies <= 1.2, "seed {seed}: {delivered} commands, {copies:.2} copies of each");
    }
}

#[test]
fn reordering_does_not_reduce_throughput() {
    assert_keeps_up_despite_reordering::<MultiPaxos>();
    assert_keeps_up_despite_reordering::<Raft>();
}

/// Checks that the book contains `table`, or updates the book if `UPDATE_GOLDEN` is set.
fn compare_with_book(table: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src/what-it-costs.md");
    let page = fs::read_to_string(&path).expect("the book's page");
    let start = page.find("| link |").expect("the table");
    let end = start + page[start..].find("\n\n").expect("a paragraph after the table") + 1;

    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, [&page[..start], table, &page[end..]].concat()).expect("the page can be written");
    } else {
        assert!(page[start..end] == *table, "the book's table is outdated; UPDATE_GOLDEN=1 writes this one:\n{table}");
    }
}
