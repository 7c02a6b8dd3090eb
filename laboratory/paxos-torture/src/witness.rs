//! Two extra clients whose operations aren't part of the checked history.
//!
//! The *witness* looks for stale reads. Ordinary clients move away from a leader that doesn't respond, so they rarely
//! read from a deposed one. The witness writes a key and then sends a read to every node, even one that is paused or
//! cut off. Every response must reflect the write.
//!
//! The *ballast* client writes large values to make the nodes take snapshots.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{
    Ask, Found, Query, Reply,
    client::{Bytes, Client, Config},
};
use paxos_node::Connection;
use paxos_process::NodeId;
use tokio::{
    runtime::Builder,
    select,
    sync::{oneshot, watch},
    time::{sleep, timeout},
};

/// Runs the witness and the ballast client on a background thread, until this value is dropped.
pub(super) struct Witness {
    /// Tells the witness which nodes to read from.
    config_sender: watch::Sender<Config>,
    reads: Arc<Mutex<DirectReads>>,
    /// Dropping this sender stops the thread.
    _stop_on_drop: oneshot::Sender<()>,
}

/// The results of the reads that the witness sent directly to each node.
#[derive(Clone, Debug, Default)]
pub struct DirectReads {
    /// The number of reads that a node served.
    pub served: u64,
    /// A description of each response that was missing an acknowledged write.
    pub stale: Vec<String>,
}

type NodeConnection = Connection<Ask, Reply>;

impl Witness {
    /// Starts the thread. The witness only runs if the protocol has a leader.
    pub(super) fn start(config: Config, has_leader: bool, has_ballast: bool) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let (config_sender, config_receiver) = watch::channel(config);
        let (stop_sender, stop_receiver) = oneshot::channel();
        let reads = Arc::default();
        let shared_reads = Arc::clone(&reads);
        let initial_config = config_receiver.borrow().clone();

        thread::Builder::new().name("witness".into()).spawn(move || {
            runtime.block_on(async {
                select! {
                    () = probe_for_stale_reads(config_receiver, shared_reads), if has_leader => {}
                    () = write_ballast(initial_config), if has_ballast => {}
                    _ = stop_receiver => {}
                }
            });
        })?;

        Ok(Self { config_sender, reads, _stop_on_drop: stop_sender })
    }

    /// Changes the set of nodes that the witness reads from.
    pub(super) fn set_config(&self, config: Config) {
        self.config_sender.send_replace(config);
    }

    /// Stops both clients and returns the results of the direct reads.
    pub(super) fn finish(self) -> DirectReads {
        lock(&self.reads).clone()
    }
}

/// Repeatedly appends one byte to a key and then reads that key from every node.
///
/// A value can only grow, even through a write whose outcome is unknown. A read is therefore stale if it returns a
/// shorter value than the append reported.
async fn probe_for_stale_reads(config_receiver: watch::Receiver<Config>, reads: Arc<Mutex<DirectReads>>) {
    let client = Client::new(config_receiver.borrow().clone());
    let mut connections: BTreeMap<NodeId, watch::Receiver<Option<NodeConnection>>> = BTreeMap::new();

    for round in 0..u64::MAX {
        sleep(WRITE_INTERVAL).await;
        let key = Bytes::from(format!("witness-{}", round / WRITES_PER_KEY));
        let Ok(written_len) = client.append(key.clone(), ".").await else { continue };

        let config = config_receiver.borrow().clone();
        connections.retain(|node, _| config.nodes.contains_key(node));
        for &node in config.nodes.keys() {
            let connection_receiver = connections.entry(node).or_insert_with(|| keep_connected(config.clone(), node));
            let pending_reply = match &*connection_receiver.borrow() {
                Some(connection) => connection.ask(&Ask::Read(Query::Get { key: key.clone() })),
                None => continue,
            };

            let reads = Arc::clone(&reads);
            tokio::spawn(async move {
                if let Ok(Ok(Reply::Found(Found::Value(value)))) = timeout(READ_TIMEOUT, pending_reply).await {
                    let read_len = value.map_or(0, |value| value.len() as u64);
                    lock(&reads).record_read(node, written_len, read_len);
                }
            });
        }
    }
}

/// Keeps a connection to `node` open, reconnecting as needed until the returned receiver is dropped. It connects in a
/// separate task, so that a paused node doesn't delay the reads from the others.
fn keep_connected(config: Config, node: NodeId) -> watch::Receiver<Option<NodeConnection>> {
    let (sender, receiver) = watch::channel(None);
    tokio::spawn(async move {
        while !sender.is_closed() {
            if sender.borrow().as_ref().is_none_or(NodeConnection::is_over) {
                let address = config.nodes[&node];
                let deadline = Instant::now() + READ_TIMEOUT;
                let connection = NodeConnection::connect(address, &config.cluster, config.key.as_ref(), deadline).await;
                sender.send_replace(connection.ok());
            }
            sleep(RECONNECT_INTERVAL).await;
        }
    });
    receiver
}

/// Keeps overwriting one key with a large value, to make the log grow.
async fn write_ballast(config: Config) {
    let client = Client::new(config);
    let value = Bytes::from(vec![0; BALLAST_BYTES]);
    loop {
        let _ = client.put("ballast", value.clone()).await; // if this write fails, the next one replaces it
        sleep(WRITE_INTERVAL).await;
    }
}

impl DirectReads {
    /// Records that `node` returned a value of `read_len` bytes after an append had been acknowledged at a length of
    /// `written_len`.
    pub(super) fn record_read(&mut self, node: NodeId, written_len: u64, read_len: u64) {
        self.served += 1;
        if read_len < written_len {
            self.stale.push(format!(
                "{node} served a stale value of length {read_len} after an append had reached length {written_len}"
            ));
        }
    }
}

fn lock(reads: &Mutex<DirectReads>) -> MutexGuard<'_, DirectReads> {
    reads.lock().expect("no thread panics while it holds the lock")
}

/// The delay between writes, which is much shorter than a lease.
const WRITE_INTERVAL: Duration = Duration::from_millis(20);
/// How often to check a connection, and reopen it if it has closed.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a read waits for its response. This is longer than any pause of a node.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of writes after which the witness moves to a new key, to keep its values short.
const WRITES_PER_KEY: u64 = 1_000;
/// The size of each ballast value. A node takes a snapshot after 8 MiB, which these writes reach in a few seconds.
const BALLAST_BYTES: usize = 128 << 10;
