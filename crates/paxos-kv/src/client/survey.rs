//! Surveys the configured addresses: connects to all of them to find out which cluster each one belongs to. `Survey` in
//! `paxos-host` decides how long to wait for the results.

use std::{boxed::Box, collections::BTreeMap, string::String, time::Duration};

use paxos_host::trust::Survey;
use paxos_node::{Address, ClientError, Connection, Key};
use paxos_process::NodeId;
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, timeout_at},
};

use crate::{Ask, Reply};

/// A connection to a node. Clones share the same underlying connection.
pub(super) type NodeConnection = Connection<Ask, Reply>;

/// Opens connections, using the cluster's name and key for the handshake.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) cluster: String,
    pub(super) key: Option<Key>,
}

/// The limits on how long connecting may take.
#[derive(Clone, Copy)]
pub(super) struct ConnectTimeouts {
    /// The timeout for connecting to one node.
    pub(super) per_node: Duration,
    /// The deadline of the operation that needs the connection.
    pub(super) operation_deadline: Instant,
}

/// The results of a survey's handshakes.
pub(super) struct Handshakes {
    /// Tallies the clusters that the nodes belong to.
    pub(super) survey: Survey<NodeId>,
    /// The result of each handshake that finished in time.
    pub(super) results: BTreeMap<NodeId, Result<NodeConnection, ClientError>>,
    /// The remaining handshakes. They keep running so that the client doesn't have to connect twice.
    pub(super) pending: BTreeMap<NodeId, PendingHandshake>,
}

/// Receives the result of a handshake that may still be in progress.
pub(super) type PendingHandshake = oneshot::Receiver<Result<NodeConnection, ClientError>>;

impl ConnectTimeouts {
    /// Returns the deadline for a connection attempt that starts now.
    pub(super) fn deadline(self) -> Instant {
        self.operation_deadline.min(Instant::now() + self.per_node)
    }
}

impl Connector {
    /// Connects to `node` at `address` and completes the handshake.
    pub(super) async fn connect(
        &self,
        node: NodeId,
        address: &Address,
        deadline: Instant,
    ) -> Result<NodeConnection, ClientError> {
        // The box keeps the handshake's state out of every request's future.
        Box::pin(NodeConnection::reach_node(Some(node), address, &self.cluster, self.key.as_ref(), deadline.into_std()))
            .await
    }

    /// Connects to all nodes concurrently. Waits until it is clear which cluster they belong to and the handshake with
    /// `target_node` has finished.
    pub(super) async fn survey(
        &self,
        addresses: &BTreeMap<NodeId, Address>,
        target_node: NodeId,
        timeouts: ConnectTimeouts,
    ) -> Handshakes {
        let start = Instant::now();
        let time_left = timeouts.operation_deadline.saturating_duration_since(start);
        let survey =
            Survey::for_client(addresses.keys().copied(), target_node, timeouts.per_node, Duration::ZERO, time_left);
        let handshake_deadline = start + survey.handshake_deadline();
        let mut handshakes = Handshakes { survey, results: BTreeMap::new(), pending: BTreeMap::new() };

        // Each handshake sends its result to the shared channel, or to its own channel if the survey is already over.
        let (result_sender, mut result_receiver) = mpsc::unbounded_channel();
        for (node, address) in addresses.clone() {
            let connector = self.clone();
            let result_sender = result_sender.clone();
            let (late_sender, late_receiver) = oneshot::channel();
            handshakes.pending.insert(node, late_receiver);
            tokio::spawn(async move {
                let result = connector.connect(node, &address, handshake_deadline).await;
                if let Err(mpsc::error::SendError((_, result))) = result_sender.send((node, result)) {
                    let _ = late_sender.send(result); // the client may no longer need it
                }
            });
        }
        drop(result_sender);

        while let Some(wait_limit) = handshakes.survey.wait_deadline()
            && let Ok(Some((node, result))) = timeout_at(start + wait_limit, result_receiver.recv()).await
        {
            handshakes.record(node, result, start.elapsed());
        }

        // Stop listening, but keep the results that have already arrived.
        result_receiver.close();
        while let Ok((node, result)) = result_receiver.try_recv() {
            handshakes.record(node, result, start.elapsed());
        }
        handshakes
    }
}

impl Handshakes {
    /// Records a finished handshake, `elapsed` after the survey started.
    fn record(&mut self, node: NodeId, result: Result<NodeConnection, ClientError>, elapsed: Duration) {
        let claimed_cluster = result.as_ref().ok().map(|connection| connection.fingerprint().claim());
        self.survey.record_result(node, claimed_cluster, elapsed);
        self.results.insert(node, result);
        self.pending.remove(&node);
    }
}
