//! Compares the performance of `paxos-etcd` and etcd. The programs take turns, each on a fresh three-node cluster, and
//! are measured with the same client.

mod nodes;

use std::{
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

use crate::nodes::{Client, Node, find_leader, node_subcommand};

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

/// One program's result in one row of the table.
#[derive(Clone)]
struct Measurement {
    name: String,
    /// A rate per second, or a mean latency in milliseconds.
    value: f64,
}

fn main() -> Result<()> {
    let options = Options::parse();
    if !options.bench {
        return Ok(()); // `cargo test --benches` also starts this program
    }

    // The measurements, indexed by round, then by program (etcd first), then by table row.
    let mut rounds = Vec::new();
    for round in 1..=options.rounds {
        eprintln!("round {round} of {}", options.rounds);
        let programs: Vec<_> = [&options.etcd].into_iter().chain(&options.program).collect();
        let mut results = vec![Vec::new(); programs.len()];

        // One measurement can slow down the next, so reverse the order in every second round and rotate which program
        // goes first.
        let mut order: Vec<_> = (0..programs.len()).collect();
        order.rotate_left(usize::from(round / 2) % programs.len());
        if round % 2 == 0 {
            order.reverse();
        }

        for column in order {
            let is_etcd = column == 0;
            results[column] = benchmark_program(programs[column], is_etcd, options.slow_syncs)?;
        }
        rounds.push(results);
    }

    // Print a table for each program, with the medians and the program's ratio to etcd.
    for (column, program) in (1..).zip(&options.program) {
        let (unit, digits) = if options.slow_syncs.is_some() { ("mean, ms", 1) } else { ("per second", 0) };
        println!("\n{}\n\n| {unit} | etcd | these nodes | ratio: median (range) |", program.display());
        println!("|---|---:|---:|---:|");

        for (row, Measurement { name, .. }) in rounds[0][0].iter().enumerate() {
            let [[_, etcd, _], [_, paxos, _]] =
                [0, column].map(|column| min_median_max(rounds.iter().map(|round| round[column][row].value)));
            let ratios = rounds.iter().map(|round| round[column][row].value / round[0][row].value);
            let [min, median, max] = min_median_max(ratios);
            println!("| {name} | {etcd:.digits$} | {paxos:.digits$} | {median:.2} ({min:.2} to {max:.2}) |");
        }
    }
    Ok(())
}

fn min_median_max(values: impl Iterator<Item = f64>) -> [f64; 3] {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    [0, (values.len() - 1) / 2, values.len() - 1].map(|index| values[index])
}

/// Starts a three-node cluster of `program`, and returns its measurement for each table row.
fn benchmark_program(program: &Path, is_etcd: bool, sync_delay_ms: Option<u16>) -> Result<Vec<Measurement>> {
    // Avoid the system's temporary directory, which may be in memory, where syncs cost nothing.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let addresses: Vec<_> = free_addresses(NodeSet::first(6))?.into_values().collect();
    let (client_addresses, peer_addresses) = addresses.split_at(3);
    paxos_testbed::write_private(directory.path().join("key"), "5a".repeat(32));

    let scheme = if is_etcd { "http://" } else { "" };
    let members =
        (1..).zip(peer_addresses).map(|(id, address)| format!("{id}={scheme}{address}")).collect::<Vec<_>>().join(",");

    let mut nodes = Vec::new();
    for (id, (client, peer)) in (1..).zip(client_addresses.iter().zip(peer_addresses)) {
        let arguments = if is_etcd {
            format!(
                "--name {id} --initial-cluster {members} --listen-client-urls http://{client} --advertise-client-urls \
                 http://{client} --listen-peer-urls http://{peer} --initial-advertise-peer-urls http://{peer}"
            )
        } else {
            let subcommand = node_subcommand(program);
            format!(
                "{subcommand} --new-cluster --id {id} --peers {members} --data n{id} --key key --listen-clients {client}"
            )
        };

        let mut node = command_with_sync_delay(program.canonicalize().as_deref().unwrap_or(program), sync_delay_ms);
        node.args(arguments.split(' ')).current_dir(&directory).stdout(Stdio::null()).stderr(Stdio::null());
        let name = node.get_program().display().to_string();
        let error_message = || format!("cannot start {name} (install it, or pass its path with --etcd or --program)");
        nodes.push(Node { process: node.spawn().with_context(error_message)? });
    }

    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        time::timeout(Duration::from_secs(600), measure(client_addresses, sync_delay_ms.is_some())).await
    })?
}

/// Builds the command for `program`, wrapped in strace if its syncs are to be delayed. `-D` keeps strace from becoming
/// the program's parent, so killing the child process stops both.
fn command_with_sync_delay(program: &Path, sync_delay_ms: Option<u16>) -> Command {
    let Some(milliseconds) = sync_delay_ms else { return Command::new(program) };
    let mut strace = Command::new("strace");
    strace.args("-D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync -e".split(' '));
    strace.arg(format!("inject=fsync,fdatasync:delay_exit={milliseconds}ms")).arg(program);
    strace
}

/// Fills the store and then measures throughput, or latency if syncs are slow.
async fn measure(addresses: &[SocketAddr], has_slow_syncs: bool) -> Result<Vec<Measurement>> {
    let mut connections = Vec::new();
    for address in addresses.iter().cycle().take(CONNECTION_COUNT) {
        connections.push(Client::connect_when_ready(*address).await?);
    }

    // Write every key once, then move a connection to the leader to the front.
    run_load(&connections, FILLING_CLIENT_COUNT, RequestKind::Write, |number, _| number < KEY_COUNT).await?;
    let leader_index = find_leader(&connections[..3]).await?;
    connections.rotate_left(leader_index);
    if has_slow_syncs {
        return measure_latencies(&connections).await;
    }

    let listing_rate = measure_listing(&connections[0]).await?;
    let mut rows = vec![Measurement { name: "listed keys, in pages of 500".into(), value: listing_rate }];
    for (operation, kind) in [("writes", RequestKind::Write), ("linearizable reads", RequestKind::Read)] {
        for (scenario, targets, client_count) in [
            ("1 client at the leader", &connections[..1], 1),
            ("1 client at a follower", &connections[1..2], 1),
            ("64 clients", &connections[..], 64),
            ("1,024 clients", &connections[..], 1_024),
        ] {
            let rate = run_load(targets, client_count, kind, |_, elapsed| elapsed < MEASUREMENT_PERIOD).await?;
            rows.push(Measurement { name: format!("{operation}, {scenario}"), value: rate });
        }
    }
    Ok(rows)
}

/// Measures mean latencies in milliseconds. Each client waits for its response before it sends another request, so the
/// mean latency follows from the request rate (Little's law).
async fn measure_latencies(connections: &[Client]) -> Result<Vec<Measurement>> {
    let mean_latency = async |client_count: u8, kind| {
        let rate =
            run_load(connections, client_count.into(), kind, |_, elapsed| elapsed < 2 * MEASUREMENT_PERIOD).await?;
        anyhow::Ok(1_000.0 * f64::from(client_count) / rate)
    };

    let single_writer = mean_latency(1, RequestKind::Write).await?;
    let (writers, readers) =
        tokio::try_join!(mean_latency(16, RequestKind::Write), mean_latency(3, RequestKind::Read))?;
    let names = ["1 writer at the leader", "16 writers at all nodes", "3 readers beside them"].map(String::from);
    Ok(names
        .into_iter()
        .zip([single_writer, writers, readers])
        .map(|(name, value)| Measurement { name, value })
        .collect())
}

/// What the clients of a load request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RequestKind {
    Write,
    Read,
}

/// Runs `client_count` concurrent clients and returns their combined requests per second. Each client sends one request
/// at a time for as long as `should_continue` returns true for the request's number and the elapsed time.
async fn run_load(
    connections: &[Client],
    client_count: usize,
    kind: RequestKind,
    should_continue: fn(usize, Duration) -> bool,
) -> Result<f64> {
    let start = Instant::now();
    let mut tasks = JoinSet::new();
    for (first_number, client) in (0..client_count).zip(connections.iter().cycle().cloned()) {
        tasks.spawn(async move {
            let mut response_count = 0.0;
            for number in
                (first_number..).step_by(client_count).take_while(|number| should_continue(*number, start.elapsed()))
            {
                let key = format!("key/{:06}", number * 7_919 % KEY_COUNT).into(); // a prime, so all keys are used
                if kind == RequestKind::Write {
                    let value = Bytes::from_static(&[b'x'; 256]);
                    client.call::<Done>("KV/Put", PutRequest { key, value, ..Default::default() }).await?;
                } else {
                    ensure!(
                        client.range(RangeRequest { key, ..Default::default() }).await?.count == 1,
                        "a key is missing"
                    );
                }
                response_count += 1.0;
            }
            Ok(response_count)
        });
    }

    Ok(tasks.join_all().await.into_iter().sum::<Result<f64>>()? / start.elapsed().as_secs_f64())
}

/// Lists all keys page by page at a single revision, as Kubernetes does. Returns the number of keys listed per second.
async fn measure_listing(client: &Client) -> Result<f64> {
    let start = Instant::now();
    let mut request =
        RangeRequest { key: "key/".into(), range_end: "key0".into(), limit: PAGE_KEYS as i64, ..Default::default() };

    for listed_keys in (0..KEY_COUNT).step_by(PAGE_KEYS) {
        let page = client.range(request.clone()).await?;
        ensure!(
            (page.kvs.len(), page.count as usize) == (PAGE_KEYS, KEY_COUNT - listed_keys),
            "the page after {listed_keys} keys is wrong"
        );

        // The next page starts just after this page's last key.
        request.key = [&page.kvs[PAGE_KEYS - 1].key[..], &[0]].concat().into();
        request.revision = page.header.context("a page has no header")?.revision;
    }

    Ok(KEY_COUNT as f64 / start.elapsed().as_secs_f64())
}

const KEY_COUNT: usize = 100_000;
/// The number of keys in each page of a listing.
const PAGE_KEYS: usize = 500;
/// The number of clients that fill the store before the measurements.
const FILLING_CLIENT_COUNT: usize = 500;
/// The number of connections that the clients share. A third of them go to each node.
const CONNECTION_COUNT: usize = 63;
const MEASUREMENT_PERIOD: Duration = Duration::from_millis(1_500);
