//! What a server for clients gets from its node: see `etcd.rs`.

use std::{any::Any, net::SocketAddr, sync::Arc};

use paxos_kv::{Ask, Query, Reply, client::Client};
use paxos_node::AskError;
use paxos_process::NodeId;
use tokio::sync::oneshot;

use crate::{owner::Access, settings::Settings};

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

/// How a node serves clients.
pub(super) struct Serve {
    pub(super) start: Start,
    pub(super) listen: SocketAddr,
    pub(super) advertised: String,
}

impl Serve {
    /// Starts the server of this node.
    pub(super) fn start(&self, settings: &Settings, node: Arc<dyn Access>) -> anyhow::Result<Box<dyn Any>> {
        let (nodes, config) = settings.for_client();
        (self.start)(Running {
            id: settings.id,
            cluster: settings.cluster.clone(),
            listen: self.listen,
            advertised: self.advertised.clone(),
            ask: Box::new(move |ask| match &ask {
                // The process divides a call that is too long for a frame.
                Ask::ReadStale(Query::Custom { query }) => {
                    let bytes = query.len();
                    node.ask_sized(ask.into(), bytes)
                }
                _ => node.ask(ask.into()),
            }),
            client: Client::at(nodes, config),
        })
    }
}
