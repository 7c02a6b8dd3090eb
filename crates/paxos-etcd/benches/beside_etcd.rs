//! Measures three nodes of this program and three of etcd in turns, with the same client. Each turn has new nodes.

mod nodes;

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use paxos_coordination::api::{Done, PutRequest, RangeRequest};
use paxos_node::free_addresses;
use paxos_process::NodeSet;
use prost::bytes::Bytes;
use tokio::{runtime::Builder, task::JoinSet, time};

use crate::nodes::{Client, Node, leader, node_command};

/// Compare the performance of paxos-etcd and etcd on this machine
#[derive(Parser)]
#[command(after_help = "Example:\n  cargo bench -p paxos-etcd --bench beside_etcd -- --rounds 9")]
struct Options {
    /// The etcd server binary
    #[arg(long, default_value = "etcd")]
    etcd: PathBuf,
    /// A paxos or paxos-etcd binary. Repeat the option to compare several builds
    #[arg(long, default_value = env!("CARGO_BIN_EXE_paxos-etcd"))]
    program: Vec<PathBuf>,
    /// Number of times to measure each program
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// Measure latency instead, delaying each sync by this many milliseconds. Requires strace
    #[arg(long, value_name = "MS")]
    slow_syncs: Option<u16>,
    /// `cargo bench` passes this option.
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> Result<()> {
    let options = Options::parse();
    if !options.bench {
        return Ok(()); // `cargo test --benches` also starts this program
    }
    let mut rounds = Vec::new();
    for round in 1..=options.rounds {
        eprintln!("round {round} of {}", options.rounds);
        let programs: Vec<_> = [&options.etcd].into_iter().chain(&options.program).collect();
        let mut results = vec![Vec::new(); programs.len()];
        // A turn can slow down the next one, so the order is reversed in each second round, and each program begins in
        // turn.
        let mut order: Vec<_> = (0..programs.len()).collect();
        order.rotate_left(usize::from(round / 2) % programs.len());
        if round % 2 == 0 {
            order.reverse();
        }
        for column in order {
            results[column] = turn(programs[column], column == 0, options.slow_syncs)?;
        }
        rounds.push(results);
    }
    for (column, program) in (1..).zip(&options.program) {
        let (unit, digits) = if options.slow_syncs.is_some() { ("mean, ms", 1) } else { ("per second", 0) };
        println!("\n{}\n\n| {unit} | etcd | these nodes | ratio: median (range) |", program.display());
        println!("|---|---:|---:|---:|");
        for (row, (name, _)) in rounds[0][0].iter().enumerate() {
            let [etcd, own] = [0, column].map(|column| spread(rounds.iter().map(|round| round[column][row].1))[1]);
            let [least, median, most] = spread(rounds.iter().map(|round| round[column][row].1 / round[0][row].1));
            println!("| {name} | {etcd:.digits$} | {own:.digits$} | {median:.2} ({least:.2} to {most:.2}) |");
        }
    }
    Ok(())
}

/// The least value, the median and the greatest value.
fn spread(values: impl Iterator<Item = f64>) -> [f64; 3] {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    [0, (values.len() - 1) / 2, values.len() - 1].map(|index| values[index])
}

/// Starts three nodes, and returns the name and the result of each row.
fn turn(program: &Path, is_etcd: bool, slow_syncs: Option<u16>) -> Result<Vec<(String, f64)>> {
    // The temporary directory of the system can be in memory, where a sync costs nothing.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let addresses: Vec<_> = free_addresses(NodeSet::first(6))?.into_values().collect();
    let ((clients, peers), mut nodes) = (addresses.split_at(3), Vec::new());
    fs::write(directory.path().join("key"), "5a".repeat(32))?;
    let scheme = if is_etcd { "http://" } else { "" };
    let all = (1..).zip(peers).map(|(id, at)| format!("{id}={scheme}{at}")).collect::<Vec<_>>().join(",");
    for (id, (client, peer)) in (1..).zip(clients.iter().zip(peers)) {
        let arguments = if is_etcd {
            format!(
                "--name {id} --initial-cluster {all} --listen-client-urls http://{client} --advertise-client-urls \
                 http://{client} --listen-peer-urls http://{peer} --initial-advertise-peer-urls http://{peer}"
            )
        } else {
            let subcommand = node_command(program);
            format!("{subcommand} --new-cluster --id {id} --peers {all} --data n{id} --key key --clients {client}")
        };
        let mut node = command(program.canonicalize().as_deref().unwrap_or(program), slow_syncs);
        node.args(arguments.split(' ')).current_dir(&directory).stdout(Stdio::null()).stderr(Stdio::null());
        let name = node.get_program().display().to_string();
        let advice = || format!("cannot start {name} (install it, or pass its path with --etcd or --program)");
        nodes.push(Node(node.spawn().with_context(advice)?));
    }
    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { time::timeout(Duration::from_secs(600), measure(clients, slow_syncs.is_some())).await })?
}

/// With `-D`, strace does not become the parent of the program, so killing the child ends both.
fn command(program: &Path, slow_syncs: Option<u16>) -> Command {
    let Some(milliseconds) = slow_syncs else { return Command::new(program) };
    let mut strace = Command::new("strace");
    strace.args("-D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync -e".split(' '));
    strace.arg(format!("inject=fsync,fdatasync:delay_exit={milliseconds}ms")).arg(program);
    strace
}

async fn measure(addresses: &[SocketAddr], has_slow_syncs: bool) -> Result<Vec<(String, f64)>> {
    let (mut all, mut rows) = (Vec::new(), Vec::new());
    for address in addresses.iter().cycle().take(CONNECTIONS) {
        all.push(Client::when_ready(*address).await?);
    }
    work(&all, 500, true, |number, _| number < KEYS).await?;
    let leader = leader(&all[..3]).await?;
    all.rotate_left(leader);
    if has_slow_syncs {
        return latencies(&all).await;
    }
    rows.push(("listed keys, in pages of 500".into(), list(&all[0]).await?));
    for (what, writes) in [("writes", true), ("linearizable reads", false)] {
        for (who, connections, clients) in [
            ("1 client at the leader", &all[..1], 1),
            ("1 client at a follower", &all[1..2], 1),
            ("64 clients", &all[..], 64),
            ("1,024 clients", &all[..], 1_024),
        ] {
            rows.push((format!("{what}, {who}"), work(connections, clients, writes, |_, time| time < LENGTH).await?));
        }
    }
    Ok(rows)
}

/// Each client waits for its answer, so the mean latency follows from the rate (Little's law).
async fn latencies(all: &[Client]) -> Result<Vec<(String, f64)>> {
    let mean = async |clients: u8, writes| {
        let rate = work(all, clients.into(), writes, |_, time| time < 2 * LENGTH).await?;
        anyhow::Ok(1_000.0 * f64::from(clients) / rate)
    };
    let (alone, (writes, reads)) = (mean(1, true).await?, tokio::try_join!(mean(16, true), mean(3, false))?);
    let names = ["1 writer at the leader", "16 writers at all nodes", "3 readers beside them"].map(String::from);
    Ok(names.into_iter().zip([alone, writes, reads]).collect())
}

/// Returns the requests per second. Each client sends its next request when it has the answer, while it `goes_on`.
async fn work(
    connections: &[Client],
    clients: usize,
    writes: bool,
    goes_on: fn(usize, Duration) -> bool,
) -> Result<f64> {
    let (start, mut tasks) = (Instant::now(), JoinSet::new());
    for (first, client) in (0..clients).zip(connections.iter().cycle().cloned()) {
        tasks.spawn(async move {
            let mut answers = 0.0;
            for number in (first..).step_by(clients).take_while(|number| goes_on(*number, start.elapsed())) {
                let key = format!("key/{:06}", number * 7_919 % KEYS).into(); // a prime, so that each key gets its turn
                if writes {
                    let value = Bytes::from_static(&[b'x'; 256]);
                    client.call::<Done>("KV/Put", PutRequest { key, value, ..Default::default() }).await?;
                } else {
                    ensure!(
                        client.range(RangeRequest { key, ..Default::default() }).await?.count == 1,
                        "a key is missing"
                    );
                }
                answers += 1.0;
            }
            Ok(answers)
        });
    }
    Ok(tasks.join_all().await.into_iter().sum::<Result<f64>>()? / start.elapsed().as_secs_f64())
}

/// Reads all keys at one revision, as Kubernetes does. Returns the keys per second.
async fn list(client: &Client) -> Result<f64> {
    let start = Instant::now();
    let mut request = RangeRequest { key: "key/".into(), range_end: "key0".into(), limit: 500, ..Default::default() };
    for listed in (0..KEYS).step_by(500) {
        let page = client.range(request.clone()).await?;
        ensure!((page.kvs.len(), page.count as usize) == (500, KEYS - listed), "the page after {listed} keys is wrong");
        request.key = [&page.kvs[499].key[..], &[0]].concat().into();
        request.revision = page.header.context("a page has no header")?.revision;
    }
    Ok(KEYS as f64 / start.elapsed().as_secs_f64())
}

const KEYS: usize = 100_000;
/// The clients share these connections, a third of them to each node.
const CONNECTIONS: usize = 63;
/// The time of one measurement.
const LENGTH: Duration = Duration::from_millis(1_500);
