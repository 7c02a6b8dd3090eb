//! Recovery time as a property: each kind of work runs on each kind of link, with three and with five nodes. Its time
//! and its traffic must stay within a multiple of those on a perfect link.
//!
//! The book prints the results. `UPDATE_GOLDEN=1 cargo test -p paxos-protocols --test backlogs` rewrites its table.

use std::{env, fmt::Write, fs, path::Path};

use paxos_protocols::{
    messages::{Bytes, Slot, Tuning, multi::PART, multi::Request},
    multi::Options,
};

use crate::cluster::{Cluster, Link, Log, Multi, N1, N3, Raft};

/// A link, and how much worse than a perfect link it may make things.
struct Row {
    name: &'static str,
    link: Link,
    /// The time may be this multiple of the ideal time, plus `slack`.
    time_factor: f64,
    /// In milliseconds. Lost messages can cost a few timeouts, however short the work is.
    slack: u64,
    traffic_factor: f64,
}

const fn row(name: &'static str, link: Link, time_factor: f64, slack: u64, traffic_factor: f64) -> Row {
    Row { name, link, time_factor, slack, traffic_factor }
}

const PERFECT: Link = Link::PERFECT;
const SLOW: Link = Link { per_large: 10, ..PERFECT };
const VERY_SLOW: Link = Link { per_large: 50, ..PERFECT };

const ROWS: [Row; 11] = [
    row("perfect", PERFECT, 1.0, 0, 1.0),
    row("1% loss", Link { loss_percent: 1, ..PERFECT }, 1.2, 1_500, 1.5),
    row("5% loss", Link { loss_percent: 5, ..PERFECT }, 1.5, 2_000, 2.0),
    row("20% loss", Link { loss_percent: 20, ..PERFECT }, 2.5, 6_000, 3.0),
    row("reordering", Link { jitter: 20, ..PERFECT }, 1.5, 500, 1.5),
    row("reordering, 5% loss", Link { jitter: 20, loss_percent: 5, ..PERFECT }, 1.5, 2_000, 2.0),
    row("slow", SLOW, 1.2, 500, 1.5),
    row("slow, 5% loss", Link { loss_percent: 5, ..SLOW }, 1.5, 2_000, 2.0),
    row("slow, small messages first", Link { small_first: true, ..SLOW }, 1.2, 500, 1.5),
    row("very slow", VERY_SLOW, 1.3, 500, 1.5),
    row("very slow, small messages first", Link { small_first: true, ..VERY_SLOW }, 1.2, 500, 1.5),
];

/// A kind of work.
struct Column {
    name: &'static str,
    /// The number of large messages that have to cross one link after another.
    in_sequence: u64,
    /// How many more there may be if messages are lost.
    after_loss: u64,
    run: fn(&Trial) -> Cost,
}

const COLUMNS: [Column; 6] = [
    Column { name: "catch-up", in_sequence: BACKLOG, after_loss: 0, run: catch_up },
    Column { name: "snapshot", in_sequence: PARTS, after_loss: 0, run: snapshot::<Multi> },
    Column { name: "Raft snapshot", in_sequence: PARTS, after_loss: 0, run: snapshot::<Raft> },
    Column { name: "election", in_sequence: 2 * WINDOW, after_loss: 0, run: election },
    Column { name: "load", in_sequence: COMMANDS, after_loss: 0, run: load },
    // The old leader's queue, the promises, and the new leader's proposals. The load saturates a slow link, so a
    // follower with a gap falls several windows behind. The election must report and re-propose all of those slots.
    Column { name: "failover", in_sequence: 3 * WINDOW, after_loss: 8 * WINDOW, run: failover },
];

const SEEDS: u64 = 3;
const BACKLOG: u64 = 5_000;
/// 10 MiB.
const PARTS: u64 = 160;
const WINDOW: u64 = 64;
const COMMANDS: u64 = 1_000;

struct Trial {
    nodes: usize,
    link: Link,
    seed: u64,
    /// The trial gives up after this time.
    limit: u64,
}

#[derive(Clone, Copy, Default)]
struct Cost {
    time: u64,
    /// The number of large messages.
    traffic: u64,
}

impl Trial {
    fn cluster<P: Log>(&self) -> Cluster<P> {
        assert_eq!(WINDOW, Options::default().window);
        Cluster::tuned(&vec![Tuning::SHIPPED; self.nodes], WINDOW, self.seed)
    }

    /// Runs the cluster on this trial's link, and calls `is_done` every millisecond until it returns true.
    fn measure<P: Log>(&self, cluster: &mut Cluster<P>, mut is_done: impl FnMut(&mut Cluster<P>) -> bool) -> Cost {
        let start = cluster.now;
        cluster.link = self.link;
        cluster.large_sent = 0;
        while cluster.now - start <= self.limit && !is_done(cluster) {
            cluster.run(1);
        }
        Cost { time: cluster.now - start, traffic: cluster.large_sent }
    }
}

fn has_caught_up<P: Log>(cluster: &mut Cluster<P>) -> bool {
    cluster.machines[&N1].end <= cluster.machines[&N3].end
}

/// A follower has missed many commands.
fn catch_up(trial: &Trial) -> Cost {
    let mut cluster = trial.cluster::<Multi>();
    cluster.leave_behind(BACKLOG);
    cluster.start(N3);
    trial.measure(&mut cluster, has_caught_up)
}

/// A follower needs a snapshot.
fn snapshot<P: Log>(trial: &Trial) -> Cost {
    let mut cluster = trial.cluster::<P>();
    cluster.leave_behind(100);
    let state = Bytes::from(vec![0; PARTS as usize * PART]);
    for id in cluster.quorums.members().without(N3).iter() {
        cluster.compact(id, &state);
    }

    cluster.start(N3);
    trial.measure(&mut cluster, has_caught_up)
}

/// The leader fails with a full window of open slots, which its successor must complete.
fn election(trial: &Trial) -> Cost {
    let mut cluster = trial.cluster::<Multi>();
    cluster.leave_open(WINDOW);
    trial.measure(&mut cluster, |cluster| cluster.machines.values().any(|machine| Slot(WINDOW) <= machine.end))
}

/// Clients offer 100 commands a second and retry those that are refused, until all nodes have delivered all of them.
fn load(trial: &Trial) -> Cost {
    let mut cluster = trial.cluster::<Multi>();
    let start = cluster.now;
    let mut attempts = 0;
    trial.measure(&mut cluster, |cluster| {
        let offered = COMMANDS.min((cluster.now - start) / 10);
        let refused: u64 = cluster.machines.values().map(|machine| machine.refused).sum();
        if attempts - refused < offered && cluster.now % 2 == 0 {
            attempts += u64::from(offer(cluster, 1));
        }
        cluster.machines.values().all(|machine| Slot(COMMANDS) <= machine.end)
    })
}

/// The leader fails after 10 s in which clients have offered it 500 commands a second. The time runs from its failure
/// until a new command is delivered, and the traffic is that of the whole run, per 1,000 commands.
fn failover(trial: &Trial) -> Cost {
    let mut cluster = trial.cluster::<Multi>();
    cluster.link = trial.link;
    for _ in 0..5_000 {
        offer(&mut cluster, 1);
        cluster.run(2);
    }

    let load_traffic = cluster.large_sent;
    cluster.running.retain(|_, node| node.process().leads().is_none());
    let cost = trial.measure(&mut cluster, |cluster| {
        if cluster.now % 10 == 0 {
            offer(cluster, 2);
        }
        cluster.machines.values().any(|machine| machine.delivered == 2)
    });

    let commands = cluster.machines.values().map(|machine| machine.end.0).max().unwrap();
    Cost { traffic: 1_000 * (load_traffic + cost.traffic) / commands.max(1), ..cost }
}

/// Sends a command to the leader. Returns false if there is none.
fn offer(cluster: &mut Cluster<Multi>, command: u64) -> bool {
    let Some(leader) = cluster.running.values_mut().find(|node| node.process().serves()) else { return false };
    leader.request(Request::Propose(command));
    true
}

/// The highest time and the highest traffic of all seeds.
fn worst(column: &Column, nodes: usize, link: Link, limit: u64) -> Cost {
    let mut worst = Cost::default();
    for seed in 0..SEEDS {
        let cost = (column.run)(&Trial { nodes, link, seed, limit });
        worst.time = worst.time.max(cost.time);
        worst.traffic = worst.traffic.max(cost.traffic);
    }
    worst
}

/// Returns a cell of the book's table, and adds any bound that is exceeded to `failures`.
fn cell(row: &Row, column: &Column, perfect: &[(usize, Cost)], failures: &mut Vec<String>) -> String {
    let mut longest = 0;
    let mut highest_ratio = 0.0_f64;
    for &(nodes, perfect) in perfect {
        // Even without loss, the messages have to wait for each other on a slow link.
        let in_sequence = column.in_sequence + if 0 < row.link.loss_percent { column.after_loss } else { 0 };
        let ideal = perfect.time + in_sequence * row.link.per_large;
        let limit = (row.time_factor * ideal as f64) as u64 + row.slack;
        let Cost { time, traffic } = worst(column, nodes, row.link, limit);
        let ratio = traffic as f64 / perfect.traffic as f64;

        let what = format!("{}, {}, {nodes} nodes", column.name, row.name);
        if limit < time {
            failures.push(format!("{what}: not done after {limit} ms"));
        }
        if row.traffic_factor < ratio {
            failures
                .push(format!("{what}: {ratio:.2} times the traffic, but at most {} is allowed", row.traffic_factor));
        }
        longest = longest.max(time);
        highest_ratio = highest_ratio.max(ratio);
    }
    format!("{:.1} s, {highest_ratio:.1}×", longest as f64 / 1000.0)
}

#[test]
fn time_and_traffic_stay_close_to_those_on_a_perfect_link() {
    let perfect = COLUMNS.each_ref().map(|column| [3, 5].map(|nodes| (nodes, worst(column, nodes, PERFECT, 15_000))));
    assert!(perfect.as_flattened().iter().all(|(_, cost)| cost.time < 15_000 && 0 < cost.traffic));

    let mut failures = Vec::new();
    let names = COLUMNS.each_ref().map(|column| column.name).join(" | ");
    let mut table = format!("| link | {names} |\n|---|{}\n", "--:|".repeat(COLUMNS.len()));
    for row in &ROWS {
        let cells = COLUMNS.iter().zip(&perfect).map(|(column, perfect)| cell(row, column, perfect, &mut failures));
        writeln!(table, "| {} | {} |", row.name, cells.collect::<Vec<_>>().join(" | ")).unwrap();
    }

    assert!(failures.is_empty(), "{failures:#?}\n{table}");
    compare_with_book(&table);
}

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
