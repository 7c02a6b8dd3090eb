//! Starts the node processes and the client threads of `paxos demo basic`. Each client sends one request, either to
//! propose a value (a [`Decree`]) or to learn the chosen one.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::PathBuf,
    process::{Command, Stdio},
    sync::{Arc, Barrier, mpsc::Sender},
    thread,
    time::{Duration, Instant},
};

use paxos_messages::single::{Output, Request};
use paxos_node::ClientError;
use paxos_process::NodeId;
use paxos_server::{Decree, cluster::Nodes};

use super::NODES;
use crate::client::DecreeClient;

/// A cluster of three `paxos node basic` processes on this machine.
pub(super) struct Cluster {
    /// The parent of the nodes' data directories.
    pub(super) directory: PathBuf,
    pub(super) name: String,
    /// The artificial delay of each message between nodes.
    pub(super) delay: Duration,
    pub(super) addresses: BTreeMap<NodeId, SocketAddr>,
    /// The channel on which each client passes its response to the demo.
    pub(super) responses: Sender<ClientResponse>,
}

/// A client's index and the response that it received. The index is `None` if the client only asked for the chosen
/// value.
pub(super) type ClientResponse = (Option<usize>, Result<Output<Decree>, ClientError>);

impl Nodes for Cluster {
    /// Builds the command line for `node`. The node logs one JSON object per line to stderr, which the supervisor
    /// reads.
    fn prepare(&self, node: NodeId, command: &mut Command) -> anyhow::Result<()> {
        let peers: Vec<_> = self.addresses.iter().map(|(id, address)| format!("{id}={address}")).collect();
        let delay_ms = self.delay.as_millis();
        // The range of a proposer's retry timeout, in milliseconds. A single proposer needs four message delays to
        // reach a decision, so retrying any sooner would interrupt it needlessly.
        let retry_range = format!("{}..{}", 100 + 5 * delay_ms, 200 + 10 * delay_ms);

        // The demo has just created the parent directory and never deletes a log, so a node without one is new.
        let data_directory = self.directory.join(node.to_string());
        let is_first_start = !data_directory.join("wal").exists();

        command
            .args(["node", "basic", "--id", &node.to_string(), "--peers", &peers.join(","), "--name", &self.name])
            .args([
                "--retry",
                &retry_range,
                "--delay",
                &format!("{delay_ms}ms"),
                "--json",
                "--stop-with-stdin",
                "--data",
            ])
            .arg(&data_directory)
            .args(is_first_start.then_some("--new-cluster"))
            .env("RUST_LOG", "info,paxos::received=debug")
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        Ok(())
    }
}

impl Cluster {
    /// Starts one client for each value. The clients connect first and then all send their proposals at the same time.
    pub(super) fn propose(&self, values: &[Decree]) {
        let barrier = Arc::new(Barrier::new(values.len()));
        for (client_index, value) in values.iter().cloned().enumerate() {
            self.spawn_client(
                Some(client_index),
                proposer_for(client_index),
                Request::Propose(value),
                Arc::clone(&barrier),
            );
        }
    }

    /// Starts a client that asks `node` for the chosen value.
    pub(super) fn learn(&self, node: NodeId) {
        self.spawn_client(None, node, Request::Learn, Arc::new(Barrier::new(1)));
    }

    /// Starts a thread that connects to `node`, waits for the other clients at `barrier`, and sends `request`.
    fn spawn_client(&self, client_index: Option<usize>, node: NodeId, request: Request<Decree>, barrier: Arc<Barrier>) {
        let address = self.addresses[&node];
        let cluster_name = self.name.clone();
        let responses = self.responses.clone();

        thread::spawn(move || {
            let connection = DecreeClient::connect(address, &cluster_name, None, step_deadline());
            barrier.wait(); // even if the connection failed, because the other clients are waiting
            let response = connection.and_then(|mut decree_client| decree_client.ask(&request, step_deadline()));
            let _ = responses.send((client_index, response)); // the demo may already have finished
        });
    }
}

/// Returns the node to which a client sends its proposal. Clients alternate between n1 and n2, because the demo kills
/// n3.
pub(super) const fn proposer_for(client_index: usize) -> NodeId {
    NODES[client_index % 2]
}

/// Returns the deadline for a step that starts now.
pub(super) fn step_deadline() -> Instant {
    Instant::now() + STEP_TIMEOUT
}

/// The time limit for one step of the demo. It is much longer than any step takes, even on a busy machine.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(20);
