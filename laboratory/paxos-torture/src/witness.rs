//! Two clients besides those of the history.
//!
//! The *witness* looks for stale reads. Other clients leave a leader that does not answer, so they rarely read from a
//! former leader. The witness writes a key, and then sends a read to every node, also to one that is paused or cut off.
//! Each answer must contain the write. The *ballast* writes large values, so that the nodes make snapshots.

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

/// Both clients, on their own thread. They end when this value is dropped.
pub(super) struct Witness {
    config: watch::Sender<Config>,
    reads: Arc<Mutex<DirectReads>>,
    _running: oneshot::Sender<()>,
}

/// The reads that were sent directly to each node.
#[derive(Clone, Debug, Default)]
pub struct DirectReads {
    /// How many of them a node has answered with a value.
    pub answered: u64,
    /// A description of each answer that lacks an acknowledged write.
    pub stale: Vec<String>,
}

type Link = Connection<Ask, Reply>;

impl Witness {
    pub(super) fn start(config: Config, has_leader: bool, has_ballast: bool) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let ((config, nodes), (running, stopped)) = (watch::channel(config), oneshot::channel());
        let reads = Arc::default();
        let (found, first) = (Arc::clone(&reads), nodes.borrow().clone());
        thread::Builder::new().name("witness".into()).spawn(move || {
            runtime.block_on(async {
                select! {
                    () = write_and_read(nodes, found), if has_leader => {}
                    () = write_ballast(first), if has_ballast => {}
                    _ = stopped => {}
                }
            });
        })?;
        Ok(Self { config, reads, _running: running })
    }

    /// Reads from these nodes from now on.
    pub(super) fn watch(&self, config: Config) {
        self.config.send_replace(config);
    }

    pub(super) fn end(self) -> DirectReads {
        lock(&self.reads).clone()
    }
}

/// Each write appends a byte. So a value can only become longer, also by a write whose outcome is unknown.
async fn write_and_read(config: watch::Receiver<Config>, reads: Arc<Mutex<DirectReads>>) {
    let client = Client::new(config.borrow().clone());
    let mut links: BTreeMap<NodeId, watch::Receiver<Option<Link>>> = BTreeMap::new();
    for round in 0_u64.. {
        sleep(BETWEEN_WRITES).await;
        let key = Bytes::from(format!("witness-{}", round / WRITES_PER_KEY));
        let Ok(length) = client.append(key.clone(), ".").await else { continue };
        let config = config.borrow().clone();
        links.retain(|node, _| config.nodes.contains_key(node));
        for &node in config.nodes.keys() {
            let link = links.entry(node).or_insert_with(|| keep_connected(config.clone(), node));
            let Some(answer) = link.borrow().as_ref().map(|link| link.ask(&Ask::Read(Query::Get { key: key.clone() })))
            else {
                continue;
            };
            let reads = Arc::clone(&reads);
            tokio::spawn(async move {
                if let Ok(Ok(Reply::Found(Found::Value(value)))) = timeout(READ_TIMEOUT, answer).await {
                    lock(&reads).note(node, length, value.map_or(0, |value| value.len() as u64));
                }
            });
        }
    }
}

/// Connects to a node again and again, until the receiver is dropped. A paused node must not delay the other reads.
fn keep_connected(config: Config, node: NodeId) -> watch::Receiver<Option<Link>> {
    let (link, receiver) = watch::channel(None);
    tokio::spawn(async move {
        while !link.is_closed() {
            if link.borrow().as_ref().is_none_or(Link::is_over) {
                let (address, deadline) = (config.nodes[&node], Instant::now() + READ_TIMEOUT);
                link.send_replace(Link::connect(address, &config.cluster, config.key.as_ref(), deadline).await.ok());
            }
            sleep(BETWEEN_ATTEMPTS).await;
        }
    });
    receiver
}

async fn write_ballast(config: Config) {
    let (client, value) = (Client::new(config), Bytes::from(vec![0; BALLAST]));
    loop {
        let _ = client.put("ballast", value.clone()).await; // the next write replaces one that has failed
        sleep(BETWEEN_WRITES).await;
    }
}

impl DirectReads {
    /// `node` has answered with `found` bytes, after a write was acknowledged with `written` bytes.
    pub(super) fn note(&mut self, node: NodeId, written: u64, found: u64) {
        self.answered += 1;
        if found < written {
            self.stale.push(format!(
                "{node} served a stale value of length {found} after an append had reached length {written}"
            ));
        }
    }
}

fn lock(reads: &Mutex<DirectReads>) -> MutexGuard<'_, DirectReads> {
    reads.lock().expect("no thread panics while it holds the lock")
}

/// The pause after each write. It is much shorter than a lease.
const BETWEEN_WRITES: Duration = Duration::from_millis(20);
/// The pause between two attempts to connect.
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(100);
/// How long a read waits. It is longer than every pause of a node.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// After this many writes, the witness uses a new key, so that its values stay short.
const WRITES_PER_KEY: u64 = 1_000;
/// The size of a large value, in bytes. A node makes a snapshot after 8 MiB, which then take a few seconds.
const BALLAST: usize = 128 << 10;
