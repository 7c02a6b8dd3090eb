//! Measures the peak memory use of three nodes while clients overwrite the store and a follower rejoins. Requires
//! Linux.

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
use paxos_coordination::api::{Done, Empty, Operation, PutRequest, RangeRequest, StatusResponse, TxnRequest};
use paxos_node::free_addresses;
use paxos_process::NodeSet;
use prost::bytes::Bytes;
use tokio::{runtime::Builder, select, task::JoinSet, time};

use crate::nodes::{Client, Node, find_leader, node_subcommand};

/// Measure the peak memory of three paxos-etcd nodes while a follower rejoins under write load
#[derive(Parser)]
#[command(after_help = "Example:\n  cargo bench -p paxos-etcd --bench memory -- --store 480 --lists 16")]
struct Options {
    /// A paxos or paxos-etcd binary
    #[arg(long, default_value = env!("CARGO_BIN_EXE_paxos-etcd"))]
    program: PathBuf,
    /// Total size of the current keys, as the store counts it
    #[arg(long, value_name = "MIB", default_value_t = 16, value_parser = clap::value_parser!(u16).range(16..=500))]
    store: u16,
    /// Size of each value
    #[arg(long, value_name = "BYTES", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(..=500_000))]
    value: u32,
    /// Number of clients that keep listing 16 MiB on the leader while the follower rejoins
    #[arg(long, default_value_t = 0)]
    lists: u8,
    /// `cargo bench` passes this option.
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> Result<()> {
    let options = Options::parse();
    if !options.bench {
        return Ok(()); // `cargo test --benches` also starts this program
    }
    ensure!(cfg!(target_os = "linux"), "this benchmark needs Linux, which reports the peak memory of a process");

    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { time::timeout(Duration::from_secs(900), measure(&options)).await })?
}

/// Fills the store, rewrites it while a follower is down, and rewrites it again while that follower rejoins. Prints
/// each node's peak memory after each of these phases.
async fn measure(options: &Options) -> Result<()> {
    // Avoid the system's temporary directory, which may be in memory.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    paxos_testbed::write_private(directory.path().join("key"), "5a".repeat(32));
    let addresses: Vec<_> = free_addresses(NodeSet::first(6))?.into_values().collect();
    let program =
        options.program.canonicalize().with_context(|| format!("cannot find {}", options.program.display()))?;

    let start = |index, flags| start_node(&program, directory.path(), &addresses, index, flags);
    let mut nodes = (0..3).map(|index| start(index, "--new-cluster")).collect::<Result<Vec<_>>>()?;
    let mut clients = Vec::new();
    for address in &addresses[..3] {
        clients.push(Client::connect_when_ready(*address).await?);
    }

    let leader = find_leader(&clients).await?;
    let rejoining_follower = (leader + 1) % 3;
    let other_follower = (leader + 2) % 3;
    let dataset = Dataset::new(options);
    let print_peaks = |phase: &str, nodes: &[Node]| {
        let peaks = [leader, other_follower, rejoining_follower]
            .map(|index| peak_memory_mib(&nodes[index]).unwrap_or("down".into()));
        println!("| {phase} | {} |", peaks.join(" | "));
    };
    println!("| peak so far, MiB | leader | follower | follower that rejoins |");

    dataset.rewrite(&clients[leader]).await?;
    print_peaks("filled", &nodes);

    nodes[rejoining_follower].process.kill()?;
    nodes[rejoining_follower].process.wait()?;
    dataset.rewrite(&clients[leader]).await?;
    print_peaks("rewritten without the follower", &nodes);

    nodes[rejoining_follower] = start(rejoining_follower, "")?;
    let mut listing_tasks = JoinSet::new();
    for _ in 0..options.lists {
        let client = Client::connect_when_ready(addresses[leader]).await?;
        listing_tasks.spawn(keep_listing(client, dataset.keys_in(LIST_BYTES)));
    }
    select! {
        result = dataset.rewrite(&clients[leader]) => result?,
        Some(failure) = listing_tasks.join_next() => failure??,
    }

    listing_tasks.shutdown().await;
    // Connecting includes a linearizable read, so this waits until the follower has caught up.
    Client::connect_when_ready(addresses[rejoining_follower]).await?;
    print_peaks("rewritten while it rejoins", &nodes);

    let status: StatusResponse = clients[leader].call("Maintenance/Status", Empty {}).await?;
    println!("The store holds {} MiB, including its history.", status.db_size >> 20);
    Ok(())
}

/// Starts the node at `index`. `addresses` holds the three client addresses followed by the three peer addresses.
fn start_node(program: &Path, directory: &Path, addresses: &[SocketAddr], index: usize, flags: &str) -> Result<Node> {
    let peers = (1..).zip(&addresses[3..]).map(|(id, address)| format!("{id}={address}")).collect::<Vec<_>>().join(",");
    let subcommand = node_subcommand(program);
    let id = index + 1;
    let client_address = addresses[index];
    let arguments = format!(
        "{subcommand} --id {id} --peers {peers} --data n{id} --key key --listen-clients {client_address} {flags}"
    );

    let mut node = Command::new(program);
    node.args(arguments.split_whitespace()).current_dir(directory).stdout(Stdio::null()).stderr(Stdio::null());
    Ok(Node { process: node.spawn()? })
}

/// Returns a node's peak resident memory in MiB, or `None` if it isn't running.
fn peak_memory_mib(node: &Node) -> Option<String> {
    let status = fs::read_to_string(format!("/proc/{}/status", node.process.id())).ok()?;
    // `VmHWM` is the high-water mark of the resident memory, in KiB.
    let line = status.lines().find(|line| line.starts_with("VmHWM"))?;
    let kib: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some((kib >> 10).to_string())
}

/// The data that the benchmark writes. All keys have the same value.
#[derive(Clone)]
struct Dataset {
    /// The total size of the keys, as the store counts it.
    total_bytes: usize,
    value: Bytes,
}

impl Dataset {
    fn new(options: &Options) -> Self {
        Self { total_bytes: usize::from(options.store) << 20, value: vec![b'x'; options.value as usize].into() }
    }

    /// Returns how many keys fit in `bytes` of the store's space.
    fn keys_in(&self, bytes: usize) -> usize {
        bytes / (key(0).len() + self.value.len() + KEY_OVERHEAD_BYTES)
    }

    /// Overwrites the keys in a cycle until the total written equals the store's capacity.
    async fn rewrite(&self, client: &Client) -> Result<()> {
        let keys_per_batch = self.keys_in(MAX_BATCH_BYTES).clamp(1, MAX_TXN_OPERATIONS);
        let mut tasks = JoinSet::new();
        for writer in 0..WRITER_COUNT {
            let dataset = self.clone();
            let client = client.clone();
            tasks.spawn(async move {
                let key_count = dataset.keys_in(dataset.total_bytes);
                let total_puts = dataset.keys_in(paxos_kv::MAX_STORE);
                let put = |key| Operation::Put(PutRequest { key, value: dataset.value.clone(), ..Default::default() });

                // The writers take the batches in turn.
                for batch_start in (writer * keys_per_batch..total_puts).step_by(WRITER_COUNT * keys_per_batch) {
                    let batch = batch_start..batch_start + keys_per_batch;
                    let success = batch.map(|number| put(key(number % key_count)).into()).collect();
                    call_with_retries(&client, "KV/Txn", TxnRequest { success, ..Default::default() }).await?;
                }
                Ok(())
            });
        }
        tasks.join_all().await.into_iter().collect()
    }
}

/// Lists the first `key_count` keys over and over. Returns only if a call fails.
async fn keep_listing(client: Client, key_count: usize) -> Result<()> {
    loop {
        let request = RangeRequest { key: key(0), range_end: key(key_count), ..Default::default() };
        call_with_retries(&client, "KV/Range", request).await?;
    }
}

/// Makes a call and retries it for up to a minute, because a full store rejects writes until its next compaction.
async fn call_with_retries(client: &Client, path: &str, request: impl prost::Message + Clone) -> Result<Done> {
    let start = Instant::now();
    loop {
        match client.call(path, request.clone()).await {
            Err(_) if start.elapsed() < Duration::from_secs(60) => time::sleep(Duration::from_millis(20)).await,
            result => return result,
        }
    }
}

fn key(number: usize) -> Bytes {
    format!("key/{number:07}").into()
}

const WRITER_COUNT: usize = 4;
/// What the store counts for each version of a key, in addition to the key and its value.
const KEY_OVERHEAD_BYTES: usize = 256;
/// The number of operations that the service allows in one transaction.
const MAX_TXN_OPERATIONS: usize = 128;
/// The maximum size of one transaction.
const MAX_BATCH_BYTES: usize = 512 << 10;
/// The amount of data that one list request covers.
const LIST_BYTES: usize = 16 << 20;
