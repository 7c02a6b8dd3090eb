//! The backend that runs nodes as threads in this process, with memory in place of a disk.
//!
//! These runs show how much time the protocol, the store and the connections take on their own. A crash stops a node's
//! threads and discards its state, but the records that it has written are still there when it restarts. This models a
//! process crash rather than a power failure.

use std::{
    convert::Infallible,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, OnceLock, atomic::AtomicBool},
    time::Duration,
};

use paxos_catalogue::StoreNode;
use paxos_kv::{Ask, Output, Reply, Request, client::Config as ClientConfig};
use paxos_messages::Timed as _;
use paxos_node::{Config, Disk, Identity, Node, Observer, TokenCarrying, free_addresses};
use paxos_process::{EventOf, NodeId, NodeSet};
use serde::Serialize;

use super::{Cluster, CounterReader, NO_WORK, check_supported, cpu_time, run_on_cluster};
use crate::{
    Contender, Outcome, Setting, Storage, Time, Traffic,
    node_common::{framed_size, node_timeouts},
    steps::node_index,
};

/// Runs the benchmark once on a cluster of threads. `make_process` creates each node's process, and `seed` determines
/// all random numbers. Two runs with the same seed still differ, because thread timing varies.
pub(crate) fn run_on_threads<P: StoreNode>(
    contender: &Contender,
    setting: &Setting,
    seed: u64,
    stop: &AtomicBool,
    make_process: impl Fn(NodeId) -> P,
) -> Result<Outcome, String> {
    check_supported(contender, setting)?;

    let node_ids = NodeSet::first(setting.nodes.len() as u8);
    let addresses = free_addresses(node_ids).map_err(|error| format!("cannot start a cluster: {error}"))?;
    let client_config = ClientConfig::new(addresses, "threads".into());

    let nodes =
        node_ids.iter().map(|id| Member { id, observer: NodeObserver::new(id), disk: MemoryDisk::new(), node: None });
    let cluster =
        ThreadCluster { make_process, setting, seed, client_config: &client_config, members: nodes.collect() };

    run_on_cluster(Box::new(cluster), &client_config, Storage::Memory, contender.protocol, setting, seed, stop)
}

/// A cluster whose nodes run as threads in this process.
struct ThreadCluster<'a, P: StoreNode, M: Fn(NodeId) -> P> {
    make_process: M,
    setting: &'a Setting,
    seed: u64,
    client_config: &'a ClientConfig,
    members: Vec<Member<P>>,
}

/// A member of the cluster. Its records outlive its threads.
struct Member<P: StoreNode> {
    id: NodeId,
    disk: MemoryDisk<P::Record>,
    /// The running node, or `None` while it is down.
    node: Option<Node<P, TokenCarrying<P, Ask, Reply>>>,
    observer: NodeObserver,
}

/// Collects a node's measurements since it last started.
#[derive(Clone)]
struct NodeObserver {
    id: NodeId,
    /// The `/proc` directory of the thread that runs the process. It is set when the first event arrives.
    thread_path: Arc<OnceLock<Option<PathBuf>>>,
    /// Counts the messages sent to other nodes.
    sent: Arc<Mutex<Traffic>>,
}

impl NodeObserver {
    fn new(id: NodeId) -> Self {
        Self { id, thread_path: Arc::default(), sent: Arc::new(Mutex::new(Traffic::zeroed())) }
    }

    fn sent(&self) -> MutexGuard<'_, Traffic> {
        self.sent.lock().expect("the lock is not poisoned")
    }
}

impl<P: StoreNode> Observer<P> for NodeObserver {
    fn stepping(&mut self, _: &EventOf<P>) {
        self.thread_path.get_or_init(cpu_time::current_thread_path);
    }

    fn sending(&mut self, to: NodeSet, message: &P::Message) {
        self.sent().record_sent(P::phase(message), to.without(self.id).len() as u64, framed_size(message));
    }
}

impl<P: StoreNode, M: Fn(NodeId) -> P> Drop for ThreadCluster<'_, P, M> {
    fn drop(&mut self) {
        self.crash(NodeSet::first(self.members.len() as u8));
    }
}

impl<P: StoreNode, M: Fn(NodeId) -> P> Cluster for ThreadCluster<'_, P, M> {
    /// A node is listening as soon as it has started, so there is no need to wait for it to be ready.
    fn start(&mut self, nodes: NodeSet) -> Result<(), String> {
        let stopped_members =
            self.members.iter_mut().filter(|member| member.node.is_none() && nodes.contains(member.id));
        for Member { id, disk, node, observer } in stopped_members {
            let mut peers = self.client_config.nodes.clone();
            let listen = peers.remove(id).expect("every node has an address");
            let timeouts = node_timeouts(&self.setting.timing);
            let cluster = self.client_config.cluster.clone();
            let config = Config {
                identity: Identity { node: *id, cluster, membership: String::new(), protocol: String::new() },
                listen,
                peers,
                durations: Box::new(move |timer: P::Timer| timer.length(&timeouts)),
                answers: TokenCarrying::new(to_node_request, Output::answer),
                key: None,
                seed: self.seed ^ (u64::from(id.0) << 32),
                delay: Duration::ZERO,
            };

            let stored_records = disk.lock().records.clone();
            *observer = NodeObserver::new(*id);
            let result = Node::start(config, (self.make_process)(*id), stored_records, disk.clone(), observer.clone());
            *node = Some(result.map_err(|error| format!("cannot start the nodes: {error}"))?);
        }
        Ok(())
    }

    fn make_leader(&mut self, node: NodeId) -> Result<(), String> {
        for Member { id, node: running, .. } in &self.members {
            let transfer = Ask::Transfer(if *id == node { CAMPAIGN_MARKER } else { node });
            if let Some(running) = running {
                drop(running.handle().ask(transfer)); // there is no response
            }
        }
        Ok(())
    }

    fn crash(&mut self, nodes: NodeSet) {
        let crashing = self.members.iter_mut().filter(|member| nodes.contains(member.id));
        let running: Vec<_> = crashing.filter_map(|member| member.node.take()).collect();

        for node in &running {
            node.handle().stop();
        }
        for node in running {
            node.join().expect("a node does not panic");
        }
    }

    fn counter_reader(&mut self, node: NodeId) -> CounterReader {
        let Member { node, observer, .. } = &self.members[node_index(node)];
        let Some(running) = node else { return Box::new(|| Ok(NO_WORK)) };

        let counts = running.handle().stats().counts();
        let work = Traffic {
            syncs: counts.syncs,
            syncing: counts.sync_time.as_nanos() as Time,
            written: counts.bytes_appended,
            busy: observer.thread_path.get().map_or(Some(0), |path| cpu_time::of_thread(path.as_ref()?)),
            ..observer.sent().clone()
        };
        Box::new(move || Ok(work))
    }
}

/// Converts a client's request into a request for the node's process.
fn to_node_request(token: u64, request: Ask) -> Request {
    if request == Ask::Transfer(CAMPAIGN_MARKER) { Request::Campaign } else { Request::client(token, request) }
}

/// An ID that no node has. Clients have no request that starts an election, so a leadership transfer to this ID is used
/// to make the recipient campaign.
const CAMPAIGN_MARKER: NodeId = NodeId(0);

/// An in-memory disk that survives the crash of its node and syncs instantly.
#[derive(Clone)]
struct MemoryDisk<R>(Arc<Mutex<DiskContents<R>>>);

struct DiskContents<R> {
    /// The records from the last checkpoint onwards.
    records: Vec<R>,
    bytes_appended: u64,
}

impl<R> MemoryDisk<R> {
    fn new() -> Self {
        Self(Arc::new(Mutex::new(DiskContents { records: Vec::new(), bytes_appended: 0 })))
    }

    fn lock(&self) -> MutexGuard<'_, DiskContents<R>> {
        self.0.lock().expect("the lock is not poisoned")
    }
}

impl<R: Clone + Serialize> Disk<R> for MemoryDisk<R> {
    type Error = Infallible;

    fn append(&mut self, record: &R) -> Result<(), Infallible> {
        let mut contents = self.lock();
        contents.records.push(record.clone());
        contents.bytes_appended += framed_size(record);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn is_long(&self) -> bool {
        self.lock().records.len() > MAX_LOG_RECORDS
    }

    fn len_bytes(&self) -> u64 {
        self.lock().bytes_appended
    }

    fn checkpoint(&mut self, records: Vec<R>) -> Result<(), Infallible> {
        self.lock().records = records;
        Ok(())
    }
}

/// A log with more records than this is replaced by a checkpoint.
const MAX_LOG_RECORDS: usize = 1 << 18;
