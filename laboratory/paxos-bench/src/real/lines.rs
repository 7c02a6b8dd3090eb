//! Connections to all nodes. They have their own thread, so the clients do not wait when they send a request.
//!
//! Requests and answers pass between the two threads in batches. If they passed one by one, the scheduler of the system
//! would decide how many requests share a frame, and so how large the batches of the nodes are.

use std::{
    path::PathBuf,
    sync::{
        Arc, Mutex,
        mpsc::{self, Sender},
    },
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{ClientError, Connection};
use paxos_process::NodeId;
use tokio::{
    runtime::{Builder, Handle},
    sync::{
        mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
        oneshot,
    },
};

use super::{Answer, processor};
use crate::{Time, steps::position};

type Wire = Connection<Ask, Reply>;

/// One connection to each node. While a connection is broken, requests to its node fail at once, and a new connection
/// is made.
pub(super) struct Lines {
    runtime: Handle,
    answers: UnboundedSender<Answer>,
    /// The requests that are not sent yet, with their nodes and their tokens.
    asked: Vec<(NodeId, u64, Ask)>,
    /// The connection to each node. `None` while a new one is made.
    lines: Vec<Arc<Mutex<Option<Wire>>>>,
    cluster: Arc<Config>,
    /// The path of the thread of the connections in `/proc`. `None` if the system has no such path.
    thread: Option<PathBuf>,
    /// When this sender is dropped, the thread of the connections ends.
    _open: oneshot::Sender<()>,
}

async fn connect(config: &Config, node: NodeId) -> Result<Wire, ClientError> {
    Wire::connect(config.nodes[&node], &config.cluster, config.key.as_ref(), Instant::now() + CONNECT_TIMEOUT).await
}

impl Lines {
    pub(super) fn new(cluster: &Config, clients: Sender<Vec<Answer>>) -> Result<Self, String> {
        let unable = |error| format!("cannot start the thread for the clients' connections: {error}");
        let runtime = Builder::new_current_thread().enable_all().build().map_err(unable)?;
        let (_open, closed) = oneshot::channel::<()>();
        let handle = runtime.handle().clone();
        let (answers, arrived) = unbounded_channel();
        handle.spawn(gather(arrived, clients));
        let (tell, told) = mpsc::channel();
        let carry = move || {
            let _ = tell.send(processor::this_thread()); // the receiver waits below
            let _ = runtime.block_on(closed); // returns an error when `_open` is dropped, which ends the thread
        };
        thread::Builder::new().name("lines".into()).spawn(carry).map_err(unable)?;
        let lines = cluster.nodes.keys().map(|_| Arc::default()).collect();
        let (cluster, thread) = (Arc::new(cluster.clone()), told.recv().ok().flatten());
        Ok(Self { runtime: handle, answers, asked: Vec::new(), lines, cluster, thread, _open })
    }

    /// Connects to all nodes.
    pub(super) fn connect(&self) -> Result<(), String> {
        for (&node, line) in self.cluster.nodes.keys().zip(&self.lines) {
            // If the machine stalls during the handshake, the node closes the connection. So there is a second attempt.
            let connected = || self.runtime.block_on(connect(&self.cluster, node));
            let wire = connected().or_else(|_| connected());
            let wire = wire.map_err(|error| format!("cannot connect to {node}: {error}"))?;
            *line.lock().expect("the lock is not poisoned") = Some(wire);
        }
        Ok(())
    }

    /// The processor time of the thread of the connections. `None` if the system does not report it.
    pub(super) fn carried(&self) -> Option<Time> {
        processor::thread(self.thread.as_deref()?)
    }

    /// Adds a request to those of the next [`flush`](Self::flush).
    pub(super) fn ask(&mut self, node: NodeId, token: u64, ask: Ask) {
        self.asked.push((node, token, ask));
    }

    /// Sends the requests.
    pub(super) fn flush(&mut self) {
        if self.asked.is_empty() {
            return;
        }
        let (asked, lines) = (std::mem::take(&mut self.asked), self.lines.clone());
        let (answers, cluster) = (self.answers.clone(), Arc::clone(&self.cluster));
        self.runtime.spawn(async move {
            for (node, token, ask) in asked {
                let (shared, answers) = (&lines[position(node)], answers.clone());
                let mut line = shared.lock().expect("the lock is not poisoned");
                if let Some(wire) = line.as_ref().filter(|wire| !wire.is_over()) {
                    let answer = wire.ask(&ask);
                    tokio::spawn(async move {
                        let _ = answers.send((node, token, answer.await.ok())); // the run may be over
                    });
                    continue;
                }
                if line.take().is_some() {
                    tokio::spawn(again(Arc::clone(shared), Arc::clone(&cluster), node));
                }
                let _ = answers.send((node, token, None)); // the run may be over
            }
        });
    }
}

/// Passes the answers to the clients. Tasks run in the order in which they were woken, so this one runs after those of
/// all answers of a frame.
async fn gather(mut answers: UnboundedReceiver<Answer>, clients: Sender<Vec<Answer>>) {
    let mut batch = Vec::new();
    while 0 < answers.recv_many(&mut batch, usize::MAX).await {
        let _ = clients.send(std::mem::take(&mut batch)); // the run may be over
    }
}

/// Connects to a node again as soon as it is up.
async fn again(line: Arc<Mutex<Option<Wire>>>, cluster: Arc<Config>, node: NodeId) {
    loop {
        if let Ok(wire) = connect(&cluster, node).await {
            *line.lock().expect("the lock is not poisoned") = Some(wire);
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The longest time to connect to a running node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause before the next attempt to connect to a node that is down.
const PAUSE: Duration = Duration::from_millis(10);
