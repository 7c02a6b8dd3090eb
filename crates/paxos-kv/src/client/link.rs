//! A client's link to one node: a network connection, or a function call if the node runs in the same process.

use std::{boxed::Box, sync::Arc};

use paxos_host::trust::Era;
use paxos_node::{ClientError, Connection};
use paxos_process::NodeId;
use tokio::sync::oneshot;

use super::runtime::Runtime;
use crate::{Ask, Reply};

/// A function that sends a request to a node in the same process.
#[doc(hidden)]
pub type AskOwn = Arc<dyn Fn(Ask) -> Result<oneshot::Receiver<Reply>, ClientError> + Send + Sync>;

/// A node that runs in the same process as the client.
pub(super) struct LocalNode {
    pub(super) node: NodeId,
    /// Returns the function that sends requests to the node, or `None` if the node isn't running.
    pub(super) find_sender: Box<dyn Fn() -> Option<AskOwn> + Send + Sync>,
    /// Runs the connections to the other nodes.
    pub(super) runtime: Runtime,
}

/// A channel to one incarnation of a node. A link breaks when its node stops, so the state seen through one link never
/// goes backwards, even though a restarted node can have an older state than before.
pub(super) enum Link {
    /// A network connection.
    Remote(Connection<Ask, Reply>, Era),
    /// A direct call to the node in this process.
    Local(AskOwn, Era),
}

impl Link {
    /// Sends a request and waits for the response, without a timeout.
    pub(super) async fn send(&self, request: &Ask) -> Result<Reply, ClientError> {
        match self {
            Self::Remote(connection, _) => connection.ask(request).await,
            Self::Local(send, _) => {
                let receiver = send(request.clone())?;
                receiver.await.map_err(|_| ClientError::ClosedByNode("it has stopped or is overloaded".into()))
            }
        }
    }

    /// Returns the network connection, or `None` for a local link.
    pub(super) const fn connection(&self) -> Option<&Connection<Ask, Reply>> {
        if let Self::Remote(connection, _) = self { Some(connection) } else { None }
    }

    /// Returns the era in which this link was opened. A new era starts whenever the client switches to another cluster.
    pub(super) const fn era(&self) -> Era {
        let (Self::Remote(_, era) | Self::Local(_, era)) = self;
        *era
    }
}
