//! The clients' connections to real nodes. They run on their own thread, so that sending a request never blocks the
//! clients.
//!
//! Requests and responses pass between the two threads in batches. If they were passed individually, the operating
//! system's scheduler would decide how many requests share a frame, and therefore how large the nodes' batches are.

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

use super::{Response, cpu_time};
use crate::{Time, steps::node_index};

type NodeConnection = Connection<Ask, Reply>;

/// Holds the connection to one node, or `None` while it is being established.
type ConnectionSlot = Arc<Mutex<Option<NodeConnection>>>;

/// One connection to each node. While a connection is broken, requests to its node fail immediately and a background
/// task reconnects.
pub(super) struct Connections {
    runtime: Handle,
    responses: UnboundedSender<Response>,
    /// The requests that are waiting for the next flush, each with its recipient and the token that identifies it.
    unsent: Vec<(NodeId, u64, Ask)>,
    connections: Vec<ConnectionSlot>,
    config: Arc<Config>,
    /// The connection thread's directory in `/proc`, if the operating system has one.
    thread_path: Option<PathBuf>,
    /// Dropping this sender stops the connection thread.
    _shutdown: oneshot::Sender<()>,
}

async fn connect(config: &Config, node: NodeId) -> Result<NodeConnection, ClientError> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    NodeConnection::connect(config.nodes[&node], &config.cluster, config.key.as_ref(), deadline).await
}

impl Connections {
    /// Starts the connection thread, which sends batches of responses to `to_clients`.
    pub(super) fn new(config: &Config, to_clients: Sender<Vec<Response>>) -> Result<Self, String> {
        let start_error = |error| format!("cannot start the thread for the clients' connections: {error}");
        let runtime = Builder::new_current_thread().enable_all().build().map_err(start_error)?;

        let (_shutdown, shutdown_signal) = oneshot::channel::<()>();
        let handle = runtime.handle().clone();
        let (responses, response_receiver) = unbounded_channel();
        handle.spawn(forward_responses(response_receiver, to_clients));

        let (path_sender, path_receiver) = mpsc::channel();
        let run_runtime = move || {
            let _ = path_sender.send(cpu_time::current_thread_path()); // the receiver is waiting below
            let _ = runtime.block_on(shutdown_signal); // returns when `_shutdown` is dropped
        };
        thread::Builder::new().name("lines".into()).spawn(run_runtime).map_err(start_error)?;

        let connections = config.nodes.keys().map(|_| Arc::default()).collect();
        let config = Arc::new(config.clone());
        let thread_path = path_receiver.recv().ok().flatten();
        Ok(Self { runtime: handle, responses, unsent: Vec::new(), connections, config, thread_path, _shutdown })
    }

    pub(super) fn connect_all(&self) -> Result<(), String> {
        for (&node, slot) in self.config.nodes.keys().zip(&self.connections) {
            // Try twice, because the node closes the connection if the machine stalls during the handshake.
            let try_connect = || self.runtime.block_on(connect(&self.config, node));
            let result = try_connect().or_else(|_| try_connect());
            let connection = result.map_err(|error| format!("cannot connect to {node}: {error}"))?;
            *slot.lock().expect("the lock is not poisoned") = Some(connection);
        }
        Ok(())
    }

    /// Returns the connection thread's CPU time, or `None` if the operating system doesn't report it.
    pub(super) fn cpu_time(&self) -> Option<Time> {
        cpu_time::of_thread(self.thread_path.as_deref()?)
    }

    /// Queues a request for the next [`flush`](Self::flush).
    pub(super) fn enqueue(&mut self, node: NodeId, token: u64, request: Ask) {
        self.unsent.push((node, token, request));
    }

    /// Hands all queued requests to the connection thread, which sends them.
    pub(super) fn flush(&mut self) {
        if self.unsent.is_empty() {
            return;
        }

        let requests = std::mem::take(&mut self.unsent);
        let connections = self.connections.clone();
        let responses = self.responses.clone();
        let config = Arc::clone(&self.config);
        self.runtime.spawn(async move {
            for (node, token, request) in requests {
                let slot = &connections[node_index(node)];
                let responses = responses.clone();
                let mut guard = slot.lock().expect("the lock is not poisoned");

                if let Some(connection) = guard.as_ref().filter(|connection| !connection.is_over()) {
                    let response = connection.ask(&request);
                    tokio::spawn(async move {
                        let _ = responses.send((node, token, response.await.ok())); // the run may be over
                    });
                    continue;
                }

                // The connection is down. The first request that notices this starts the reconnection.
                if guard.take().is_some() {
                    tokio::spawn(reconnect(Arc::clone(slot), Arc::clone(&config), node));
                }
                let _ = responses.send((node, token, None)); // the run may be over
            }
        });
    }
}

/// Forwards responses to the clients in batches. Tasks run in the order in which they were woken, so this task runs
/// only after the tasks for all the responses in a frame.
async fn forward_responses(mut responses: UnboundedReceiver<Response>, to_clients: Sender<Vec<Response>>) {
    let mut batch = Vec::new();
    while responses.recv_many(&mut batch, usize::MAX).await > 0 {
        let _ = to_clients.send(std::mem::take(&mut batch)); // the run may be over
    }
}

/// Reconnects to a node as soon as it is up again.
async fn reconnect(slot: ConnectionSlot, config: Arc<Config>, node: NodeId) {
    loop {
        if let Ok(connection) = connect(&config, node).await {
            *slot.lock().expect("the lock is not poisoned") = Some(connection);
            return;
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

/// How long connecting to a running node may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The delay between attempts to connect to a node that is down.
const RECONNECT_DELAY: Duration = Duration::from_millis(10);
