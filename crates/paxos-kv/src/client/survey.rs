//! Connects to all addresses that the caller has given, to find out which cluster answers there. `Belief` in `paxos-node`
//! draws the conclusions.

use std::{boxed::Box, collections::BTreeMap, format, string::String, time::Duration, vec::Vec};

use paxos_node::{Address, Belief, ClientError, Connection, Fingerprint, Key};
use paxos_process::NodeId;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

use crate::{Ask, Reply};

pub(super) type Shared = Connection<Ask, Reply>;

/// What a client says in each handshake.
#[derive(Clone)]
pub(super) struct Caller {
    pub(super) cluster: String,
    pub(super) key: Option<Key>,
}

/// The time for a connection.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    /// For one node.
    pub(super) node: Duration,
    /// The deadline of the whole operation.
    pub(super) operation: Instant,
}

/// The result at each address that has given one in time.
pub(super) struct Survey(pub(super) BTreeMap<NodeId, Result<Shared, ClientError>>);

impl Limits {
    /// The deadline for a connection that begins now.
    pub(super) fn deadline(self) -> Instant {
        self.operation.min(Instant::now() + self.node)
    }
}

impl Caller {
    pub(super) async fn connect(&self, node: NodeId, at: &Address, deadline: Instant) -> Result<Shared, ClientError> {
        // Without the box, the future of every request would have room for a handshake.
        let reach = Box::pin(Shared::reach(at, &self.cluster, self.key.as_ref(), deadline.into_std()));
        match reach.await? {
            connection if connection.node() == node => Ok(connection),
            other => Err(ClientError::Unsent(format!("expected {node} at {at}, but found {}", other.node()))),
        }
    }

    /// Connects to all nodes at the same time. Waits until their cluster is decided, and the `wanted` node has a result.
    pub(super) async fn survey(&self, given: &BTreeMap<NodeId, Address>, wanted: NodeId, limits: Limits) -> Survey {
        let ((results, mut received), mut survey) = (mpsc::unbounded_channel(), Survey(BTreeMap::new()));
        let (mut until, end) = (limits.deadline(), Instant::now() + 2 * limits.node);
        for (node, address) in given.clone() {
            let (caller, results) = (self.clone(), results.clone());
            // A late handshake still runs to its end, because a node would report an interrupted one.
            tokio::spawn(async move { drop(results.send((node, caller.connect(node, &address, end).await))) });
        }
        drop(results);
        while let Ok(Some((node, result))) = timeout_at(until, received.recv()).await {
            if result.is_ok() && survey.answers().is_empty() {
                // The quickest node may be the wrong one, so the others get time. But the request needs some too.
                let now = Instant::now();
                until = now + limits.node.min(limits.operation.saturating_duration_since(now) / 2);
            }
            survey.0.insert(node, result);
            let is_awaited = given.contains_key(&wanted) && !survey.0.contains_key(&wanted);
            if !is_awaited && Belief::is_decided(&survey.answers(), given.len()) {
                break;
            }
        }
        survey
    }
}

impl Survey {
    pub(super) fn answers(&self) -> Vec<Fingerprint> {
        self.0.values().flatten().map(|connection| connection.fingerprint().clone()).collect()
    }
}
