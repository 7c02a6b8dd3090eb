//! What a server for clients gets from its node: see `etcd.rs`.

use std::{any::Any, net::SocketAddr};

use paxos_kv::{Ask, Reply, client::Client};
use paxos_node::AskError;
use paxos_process::NodeId;
use tokio::sync::oneshot;

/// A running node, for its gRPC server.
pub struct Running {
    /// The ID of the node.
    pub id: NodeId,
    /// The name of its cluster.
    pub cluster: String,
    /// The address at which it must serve clients.
    pub listen: SocketAddr,
    /// The URL at which clients reach it.
    pub advertised: String,
    /// Sends a request to its process.
    pub ask: Box<dyn Fn(Ask) -> Result<oneshot::Receiver<Reply>, AskError> + Send + Sync>,
    /// A client of the cluster, for changes of members.
    pub client: Client,
}

/// Starts a server. It stops when the result is dropped.
pub type Start = fn(Running) -> anyhow::Result<Box<dyn Any>>;

/// How a node serves clients: the function, and the two addresses of [`Running`].
pub(super) type Serve = (Start, SocketAddr, String);
