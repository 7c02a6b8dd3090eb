//! The nodes of the demonstration, and its clients.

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

/// Three nodes of `paxos node basic` on this machine.
pub(super) struct Cluster {
    /// The directory of all data.
    pub(super) directory: PathBuf,
    pub(super) name: String,
    /// The delay of each message between nodes.
    pub(super) delay: Duration,
    pub(super) addresses: BTreeMap<NodeId, SocketAddr>,
    /// Each client sends the answer that it has received into this channel.
    pub(super) answers: Sender<Answer>,
}

/// The number of a client that proposes, or `None` for a client that asks for the chosen value, and its answer.
pub(super) type Answer = (Option<usize>, Result<Output<Decree>, ClientError>);

impl Nodes for Cluster {
    /// A node logs one JSON object per line on stderr, and the supervisor reads them.
    fn prepare(&self, node: NodeId, command: &mut Command) -> anyhow::Result<()> {
        let peers: Vec<_> = self.addresses.iter().map(|(id, address)| format!("{id}={address}")).collect();
        let delay = self.delay.as_millis();
        // If only one node proposes, a decision takes four message delays. An earlier retry would interrupt it without
        // need.
        let retry = format!("{}..{}", 100 + 5 * delay, 200 + 10 * delay);
        command
            .args(["node", "basic", "--id", &node.to_string(), "--peers", &peers.join(","), "--name", &self.name])
            .args(["--retry", &retry, "--delay", &format!("{delay}ms"), "--json", "--stop-with-stdin", "--data"])
            .arg(self.directory.join(node.to_string()))
            .env("RUST_LOG", "info,paxos::received=debug")
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        Ok(())
    }
}

impl Cluster {
    /// Starts one client for each value. All clients connect first, and then send their proposals at the same time.
    pub(super) fn propose(&self, values: &[Decree]) {
        let together = Arc::new(Barrier::new(values.len()));
        for (client, value) in values.iter().cloned().enumerate() {
            self.client(Some(client), asked_by(client), Request::Propose(value), Arc::clone(&together));
        }
    }

    /// Asks `node` for the chosen value.
    pub(super) fn learn(&self, node: NodeId) {
        self.client(None, node, Request::Learn, Arc::new(Barrier::new(1)));
    }

    /// Starts a client that connects, waits until the other clients are `together` with it, and sends its request.
    fn client(&self, client: Option<usize>, node: NodeId, request: Request<Decree>, together: Arc<Barrier>) {
        let (address, cluster, answers) = (self.addresses[&node], self.name.clone(), self.answers.clone());
        thread::spawn(move || {
            let connected = DecreeClient::connect(address, &cluster, None, deadline());
            together.wait(); // also without a connection, because the other clients wait
            let answer = connected.and_then(|mut asker| asker.ask(&request, deadline()));
            let _ = answers.send((client, answer)); // the demonstration may have ended
        });
    }
}

/// The node to which a client sends its proposal. It is never n3, which will be killed.
pub(super) const fn asked_by(client: usize) -> NodeId {
    NODES[client % 2]
}

/// The deadline for the next step of the demonstration.
pub(super) fn deadline() -> Instant {
    Instant::now() + STEP_TIMEOUT
}

/// Much longer than any step takes, also on a busy machine.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(20);
