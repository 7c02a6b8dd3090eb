//! Connects to all addresses that the caller has given, to find out which cluster answers there. `Survey` in
//! `paxos-host` says how long to wait.

use std::{boxed::Box, collections::BTreeMap, string::String, time::Duration};

use paxos_host::belief::Survey;
use paxos_node::{Address, ClientError, Connection, Key};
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
pub(super) struct Handshakes {
    pub(super) survey: Survey<NodeId>,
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
}

impl Caller {
    pub(super) async fn connect(&self, node: NodeId, at: &Address, deadline: Instant) -> Result<Shared, ClientError> {
        // Without the box, the future of every request would have room for a handshake.
        Box::pin(Shared::reach_node(Some(node), at, &self.cluster, self.key.as_ref(), deadline.into_std())).await
    }

    /// Connects to all nodes at the same time. Waits until their cluster is decided, and the `wanted` node has a
    /// result.
    pub(super) async fn survey(&self, given: &BTreeMap<NodeId, Address>, wanted: NodeId, limits: Limits) -> Handshakes {
        let begin = Instant::now();
        let time = limits.operation.saturating_duration_since(begin);
        let survey = Survey::of_client(given.keys().copied(), wanted, limits.node, Duration::ZERO, time);
        let end = begin + survey.end_of_handshakes();
        let mut handshakes = Handshakes { survey, results: BTreeMap::new(), late: BTreeMap::new() };
        let (results, mut received) = mpsc::unbounded_channel();
        for (node, address) in given.clone() {
            let caller = self.clone();
            let results = results.clone();
            let (late, receiver) = oneshot::channel();
            handshakes.late.insert(node, receiver);
            tokio::spawn(async move {
                if let Err(unsent) = results.send((node, caller.connect(node, &address, end).await)) {
                    let _ = late.send(unsent.0.1); // the client may not need it
                }
            });
        }
        drop(results);
        while let Some(until) = handshakes.survey.wait_until()
            && let Ok(Some((node, result))) = timeout_at(begin + until, received.recv()).await
        {
            handshakes.note(node, result, begin.elapsed());
        }
        received.close();
        while let Ok((node, result)) = received.try_recv() {
            handshakes.note(node, result, begin.elapsed());
        }
        handshakes
    }
}

impl Handshakes {
    fn note(&mut self, node: NodeId, result: Result<Shared, ClientError>, now: Duration) {
        self.survey.note(node, result.as_ref().ok().map(|connection| connection.fingerprint().claim()), now);
        self.results.insert(node, result);
        self.late.remove(&node);
    }
}
