//! Connects to all addresses that the caller has given, to find out which cluster answers there. `Belief` in `paxos-node`
//! draws the conclusions.

use std::{boxed::Box, collections::BTreeMap, format, iter, string::String, time::Duration, vec::Vec};

use paxos_node::{Address, Belief, ClientError, Connection, Fingerprint, Key};
use paxos_process::NodeId;
use tokio::{
    sync::{mpsc, oneshot},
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

/// The connections to the given addresses.
#[derive(Default)]
pub(super) struct Survey {
    /// The result at each address that has given one in time.
    pub(super) results: BTreeMap<NodeId, Result<Shared, ClientError>>,
    /// The handshakes with the other addresses go on, so that the client need not connect twice.
    pub(super) late: BTreeMap<NodeId, Late>,
}

/// A handshake that may not have ended yet.
pub(super) type Late = oneshot::Receiver<Result<Shared, ClientError>>;

impl Limits {
    /// The deadline for a connection that begins now.
    pub(super) fn deadline(self) -> Instant {
        self.operation.min(Instant::now() + self.node)
    }

    /// The end of a wait for this number of connections. It leaves half of the time to the request.
    fn after(self, connections: u32) -> Instant {
        let now = Instant::now();
        now + self.node.saturating_mul(connections).min(self.operation.saturating_duration_since(now) / 2)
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
        let ((results, mut received), mut survey) = (mpsc::unbounded_channel(), Survey::default());
        let end = Limits { node: limits.node.saturating_mul(LONG + 1), ..limits }.deadline();
        let (mut until, mut patience) = (limits.deadline(), None);
        for (node, address) in given.clone() {
            let (caller, results) = (self.clone(), results.clone());
            let (late, receiver) = oneshot::channel();
            survey.late.insert(node, receiver);
            tokio::spawn(async move {
                if let Err(unsent) = results.send((node, caller.connect(node, &address, end).await)) {
                    let _ = late.send(unsent.0.1); // the client may not need it
                }
            });
        }
        drop(results);
        while let Ok(Some((node, result))) = timeout_at(until, received.recv()).await {
            survey.results.insert(node, result);
            let answers = survey.answers();
            if !answers.is_empty() {
                let (short, long) = *patience.get_or_insert_with(|| (limits.after(1), limits.after(LONG)));
                until = if Belief::is_open(&answers, given.len() - survey.results.len()) { long } else { short };
            }
            let is_awaited = given.contains_key(&wanted) && !survey.results.contains_key(&wanted);
            if !is_awaited && Belief::is_decided(&answers, given.len()) {
                break;
            }
        }
        received.close();
        survey.results.extend(iter::from_fn(|| received.try_recv().ok()));
        survey.late.retain(|node, _| !survey.results.contains_key(node));
        survey
    }
}

impl Survey {
    pub(super) fn answers(&self) -> Vec<Fingerprint> {
        self.results.values().flatten().map(|connection| connection.fingerprint().clone()).collect()
    }
}

/// Addresses that can still change the result get the time of this many connections.
const LONG: u32 = 5;
