//! Measures the peak memory of three nodes while clients rewrite the store and a follower rejoins. Needs Linux.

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

use crate::nodes::{Client, Node, leader, node_command};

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

async fn measure(options: &Options) -> Result<()> {
    // The temporary directory of the system can be in memory.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    fs::write(directory.path().join("key"), "5a".repeat(32))?;
    let addresses: Vec<_> = free_addresses(NodeSet::first(6))?.into_values().collect();
    let program =
        options.program.canonicalize().with_context(|| format!("cannot find {}", options.program.display()))?;
    let start = |index, flags| start(&program, directory.path(), &addresses, index, flags);
    let mut nodes = (0..3).map(|index| start(index, "--new-cluster")).collect::<Result<Vec<_>>>()?;
    let mut clients = Vec::new();
    for address in &addresses[..3] {
        clients.push(Client::when_ready(*address).await?);
    }
    let first = leader(&clients).await?;
    let follower = (first + 1) % 3;
    let data = Data::new(options);
    let report = |phase: &str, nodes: &[Node]| {
        let peaks = [first, (first + 2) % 3, follower].map(|index| peak(&nodes[index]).unwrap_or("down".into()));
        println!("| {phase} | {} |", peaks.join(" | "));
    };
    println!("| peak so far, MiB | leader | follower | follower that rejoins |");

    data.rewrite(&clients[first]).await?;
    report("filled", &nodes);
    nodes[follower].0.kill()?;
    nodes[follower].0.wait()?;
    data.rewrite(&clients[first]).await?;
    report("rewritten without the follower", &nodes);

    nodes[follower] = start(follower, "")?;
    let mut lists = JoinSet::new();
    for _ in 0..options.lists {
        lists.spawn(keep_listing(Client::when_ready(addresses[first]).await?, data.keys_in(LIST)));
    }
    select! {
        rewritten = data.rewrite(&clients[first]) => rewritten?,
        Some(failed) = lists.join_next() => failed??,
    }
    lists.shutdown().await;
    Client::when_ready(addresses[follower]).await?; // its linearizable read shows that the follower has caught up
    report("rewritten while it rejoins", &nodes);
    let status: StatusResponse = clients[first].call("Maintenance/Status", Empty {}).await?;
    println!("The store holds {} MiB, including its history.", status.db_size >> 20);
    Ok(())
}

/// `addresses` has the three addresses for clients, followed by those for peers.
fn start(program: &Path, directory: &Path, addresses: &[SocketAddr], index: usize, flags: &str) -> Result<Node> {
    let peers = (1..).zip(&addresses[3..]).map(|(id, at)| format!("{id}={at}")).collect::<Vec<_>>().join(",");
    let (subcommand, id, client) = (node_command(program), index + 1, addresses[index]);
    let arguments = format!("{subcommand} --id {id} --peers {peers} --data n{id} --key key --clients {client} {flags}");
    let mut node = Command::new(program);
    node.args(arguments.split_whitespace()).current_dir(directory).stdout(Stdio::null()).stderr(Stdio::null());
    Ok(Node(node.spawn()?))
}

/// The peak resident memory of a running node, in MiB.
fn peak(node: &Node) -> Option<String> {
    let status = fs::read_to_string(format!("/proc/{}/status", node.0.id())).ok()?;
    let line = status.lines().find(|line| line.starts_with("VmHWM"))?;
    let kib: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some((kib >> 10).to_string())
}

/// The keys of the store, which all have the same value.
#[derive(Clone)]
struct Data {
    bytes: usize,
    value: Bytes,
}

impl Data {
    fn new(options: &Options) -> Self {
        Self { bytes: usize::from(options.store) << 20, value: vec![b'x'; options.value as usize].into() }
    }

    /// How many keys count as this many bytes in the store.
    fn keys_in(&self, bytes: usize) -> usize {
        bytes / (key(0).len() + self.value.len() + 256)
    }

    /// Writes every key, and starts over until it has written as much as the store can hold.
    async fn rewrite(&self, client: &Client) -> Result<()> {
        let batch = self.keys_in(BATCH).clamp(1, 128);
        let mut tasks = JoinSet::new();
        for writer in 0..WRITERS {
            let (data, client) = (self.clone(), client.clone());
            tasks.spawn(async move {
                let keys = data.keys_in(data.bytes);
                for first in (writer * batch..data.keys_in(paxos_kv::MAX_STORE)).step_by(WRITERS * batch) {
                    let put = |key| Operation::Put(PutRequest { key, value: data.value.clone(), ..Default::default() });
                    let success = (first..first + batch).map(|number| put(key(number % keys)).into()).collect();
                    insist(&client, "KV/Txn", TxnRequest { success, ..Default::default() }).await?;
                }
                Ok(())
            });
        }
        tasks.join_all().await.into_iter().collect()
    }
}

/// Lists the first keys again and again. Returns only with an error.
async fn keep_listing(client: Client, keys: usize) -> Result<()> {
    loop {
        let request = RangeRequest { key: key(0), range_end: key(keys), ..Default::default() };
        insist(&client, "KV/Range", request).await?;
    }
}

/// Retries a call for a minute, because a full store rejects writes until its next compaction.
async fn insist(client: &Client, path: &str, request: impl prost::Message + Clone) -> Result<Done> {
    let begin = Instant::now();
    loop {
        match client.call(path, request.clone()).await {
            Err(_) if begin.elapsed() < Duration::from_secs(60) => time::sleep(Duration::from_millis(20)).await,
            result => return result,
        }
    }
}

fn key(number: usize) -> Bytes {
    format!("key/{number:07}").into()
}

const WRITERS: usize = 4;
/// The most bytes in one transaction.
const BATCH: usize = 512 << 10;
/// The bytes in one list.
const LIST: usize = 16 << 20;
