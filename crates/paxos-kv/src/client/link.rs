//! The way from a client to one node: a connection, or a call if the node runs in the same process.

use std::{boxed::Box, string::ToString, sync::Arc};

use paxos_host::belief::Era;
use paxos_node::{AskError, ClientError, Connection};
use paxos_process::NodeId;
use tokio::sync::oneshot;

use super::runtime::Runtime;
use crate::{Ask, Reply};

/// Sends a request to a node of this process.
#[doc(hidden)]
pub type AskOwn = Arc<dyn Fn(Ask) -> Result<oneshot::Receiver<Reply>, AskError> + Send + Sync>;

/// A node of this process.
pub(super) struct Own {
    pub(super) node: NodeId,
    /// Returns the way to the node while it runs.
    pub(super) find: Box<dyn Fn() -> Option<AskOwn> + Send + Sync>,
    /// Has the connections to the other nodes.
    pub(super) runtime: Runtime,
}

/// A link ends when its node stops. So the state behind it only becomes newer, while a node that has restarted can have
/// an older state than before.
pub(super) enum Link {
    Remote(Connection<Ask, Reply>, Era),
    Own(AskOwn, Era),
}

impl Link {
    pub(super) async fn ask(&self, ask: &Ask) -> Result<Reply, ClientError> {
        match self {
            Self::Remote(connection, _) => connection.ask(ask).await,
            Self::Own(send, _) => match send(ask.clone()) {
                Ok(reply) => reply.await.map_err(|_| ClientError::Dismissed("it has stopped or is overloaded".into())),
                Err(AskError::Busy) => Err(ClientError::Busy),
                Err(error) => Err(ClientError::Unsent(error.to_string())),
            },
        }
    }

    pub(super) const fn connection(&self) -> Option<&Connection<Ask, Reply>> {
        if let Self::Remote(connection, _) = self { Some(connection) } else { None }
    }

    /// The era of the cluster to which this link leads.
    pub(super) const fn era(&self) -> Era {
        let (Self::Remote(_, era) | Self::Own(_, era)) = self;
        *era
    }
}
