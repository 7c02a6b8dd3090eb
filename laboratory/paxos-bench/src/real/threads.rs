//! Nodes as threads of this process, with memory instead of a disk.
//!
//! So these runs show how much time the protocol, its store and its connections need without a disk. A crash ends the
//! threads of a node, and the state of its process is lost. The records that the node has written are still there when
//! it starts again. This is like the end of a process, not like a power failure of the machine.

use std::{
    convert::Infallible,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, OnceLock, atomic::AtomicBool},
    time::Duration,
};

use paxos_catalogue::StoreNode;
use paxos_kv::{Ask, Output, Reply, Request, client::Config as Clients};
use paxos_messages::Timed as _;
use paxos_node::{Carried, Config, Disk, Identity, Node, Observer, free_addresses};
use paxos_process::{EventOf, NodeId, NodeSet};
use serde::Serialize;

use super::{Cluster, Count, NOTHING, check, processor, run};
use crate::{
    Contender, Outcome, Setting, Storage, Time, Traffic,
    steps::position,
    store::{size, timeouts},
};

/// Runs a cluster on threads. `make` creates the process of each node. `seed` determines all random numbers. Two runs
/// with the same seed still differ, because the speed of the threads does.
pub(crate) fn on_threads<P: StoreNode>(
    contender: &Contender,
    setting: &Setting,
    seed: u64,
    stop: &AtomicBool,
    make: impl Fn(NodeId) -> P,
) -> Result<Outcome, String> {
    check(contender, setting)?;
    let members = NodeSet::first(setting.nodes.len() as u8);
    let addresses = free_addresses(members).map_err(|error| format!("cannot start a cluster: {error}"))?;
    let clients = Clients::new(addresses, "threads".into());
    let nodes =
        members.iter().map(|id| Thread { id, driving: Driving::new(id), records: Memory(Arc::default()), node: None });
    let threads = Threads { make, setting, seed, clients: &clients, nodes: nodes.collect() };
    run(Box::new(threads), &clients, Storage::Memory, contender.protocol.has_leader(), setting, seed, stop)
}

struct Threads<'a, P: StoreNode, M: Fn(NodeId) -> P> {
    make: M,
    setting: &'a Setting,
    seed: u64,
    clients: &'a Clients,
    nodes: Vec<Thread<P>>,
}

/// A node, which runs on threads while it is up.
struct Thread<P: StoreNode> {
    id: NodeId,
    records: Memory<P::Record>,
    node: Option<Node<P, Carried<P, Ask, Reply>>>,
    driving: Driving,
}

/// What a node reports since its last start.
#[derive(Clone)]
struct Driving {
    id: NodeId,
    /// The path in `/proc` of the thread that runs the process, as soon as it has an event.
    thread: Arc<OnceLock<Option<PathBuf>>>,
    /// The messages to other nodes.
    sent: Arc<Mutex<Traffic>>,
}

impl Driving {
    fn new(id: NodeId) -> Self {
        Self { id, thread: Arc::default(), sent: Arc::new(Mutex::new(Traffic::none())) }
    }

    fn sent(&self) -> MutexGuard<'_, Traffic> {
        self.sent.lock().expect("the lock is not poisoned")
    }
}

impl<P: StoreNode> Observer<P> for Driving {
    fn stepping(&mut self, _: &EventOf<P>) {
        self.thread.get_or_init(processor::this_thread);
    }

    fn sending(&mut self, to: NodeSet, message: &P::Message) {
        self.sent().count(P::phase(message), to.without(self.id).len() as u64, size(message));
    }
}

impl<P: StoreNode, M: Fn(NodeId) -> P> Drop for Threads<'_, P, M> {
    fn drop(&mut self) {
        self.crash(NodeSet::first(self.nodes.len() as u8));
    }
}

impl<P: StoreNode, M: Fn(NodeId) -> P> Cluster for Threads<'_, P, M> {
    /// A node listens as soon as it has started, so it is ready at once.
    fn start(&mut self, nodes: NodeSet) -> Result<(), String> {
        let down = self.nodes.iter_mut().filter(|thread| thread.node.is_none() && nodes.contains(thread.id));
        for Thread { id, records, node, driving } in down {
            let mut peers = self.clients.nodes.clone();
            let listen = peers.remove(id).expect("every node has an address");
            let (timeouts, cluster) = (timeouts(&self.setting.timing), self.clients.cluster.clone());
            let config = Config {
                identity: Identity { node: *id, cluster, membership: String::new(), protocol: String::new() },
                listen,
                peers,
                durations: Box::new(move |timer: P::Timer| timer.length(&timeouts)),
                answers: Carried::new(request, Output::answer),
                key: None,
                seed: self.seed ^ (u64::from(id.0) << 32),
                delay: Duration::ZERO,
            };
            let stored = records.lock().0.clone();
            *driving = Driving::new(*id);
            let started = Node::start(config, (self.make)(*id), stored, records.clone(), driving.clone());
            *node = Some(started.map_err(|error| format!("cannot start the nodes: {error}"))?);
        }
        Ok(())
    }

    fn lead(&mut self, node: NodeId) -> Result<(), String> {
        for Thread { id, node: running, .. } in &self.nodes {
            let ask = Ask::Transfer(if *id == node { ITSELF } else { node });
            drop(running.as_ref().map(|running| running.handle().ask(ask))); // there is no answer
        }
        Ok(())
    }

    fn crash(&mut self, nodes: NodeSet) {
        let ending = self.nodes.iter_mut().filter(|thread| nodes.contains(thread.id));
        let ending: Vec<_> = ending.filter_map(|thread| thread.node.take()).collect();
        ending.iter().for_each(|node| node.handle().stop());
        ending.into_iter().for_each(|node| node.join().expect("a node does not panic"));
    }

    fn count(&mut self, node: NodeId) -> Count {
        let Thread { node, driving, .. } = &self.nodes[position(node)];
        let Some(running) = node else { return Box::new(|| Ok(NOTHING)) };
        let counts = running.handle().stats().counts();
        let work = Traffic {
            syncs: counts.syncs,
            syncing: counts.sync_time.as_nanos() as Time,
            written: counts.bytes_appended,
            busy: driving.thread.get().map_or(Some(0), |thread| processor::thread(thread.as_ref()?)),
            ..driving.sent().clone()
        };
        Box::new(move || Ok(work))
    }
}

/// The request of a client.
fn request(token: u64, ask: Ask) -> Request {
    if ask == Ask::Transfer(ITSELF) { Request::Campaign } else { Request::client(token, ask) }
}

/// No node has this ID. A node that must hand over to it campaigns itself, because clients have no request for this.
const ITSELF: NodeId = NodeId(0);

/// A replacement for a disk. It has the records of the last checkpoint of a node, and all that it has written since.
/// They are still there after a crash of the node. A sync takes no time. The number counts the written bytes.
#[derive(Clone)]
struct Memory<R>(Arc<Mutex<(Vec<R>, u64)>>);

impl<R> Memory<R> {
    fn lock(&self) -> MutexGuard<'_, (Vec<R>, u64)> {
        self.0.lock().expect("the lock is not poisoned")
    }
}

impl<R: Clone + Serialize> Disk<R> for Memory<R> {
    type Error = Infallible;

    fn append(&mut self, record: &R) -> Result<(), Infallible> {
        let (records, written) = &mut *self.lock();
        records.push(record.clone());
        *written += size(record);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn is_long(&self) -> bool {
        LONG < self.lock().0.len()
    }

    fn len_bytes(&self) -> u64 {
        self.lock().1
    }

    fn checkpoint(&mut self, records: Vec<R>) -> Result<(), Infallible> {
        self.lock().0 = records;
        Ok(())
    }
}

/// If a log has more records than this, a checkpoint replaces it.
const LONG: usize = 1 << 18;
