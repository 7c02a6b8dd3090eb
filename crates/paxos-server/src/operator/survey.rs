//! Finds out which cluster is running at the addresses given to a tool, and *binds* the tool to that cluster, so that
//! it rejects nodes from any other.
//!
//! The search is called a *survey*: a handshake with every address, in parallel. This file performs the handshakes,
//! while `Survey` in `paxos-host` decides how long to wait and interprets the results.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::mpsc,
    time::{Duration, Instant},
};

use paxos_host::trust::Survey;
use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{Address, Client, ClientError, Fingerprint, Key};
use paxos_process::NodeId;

use crate::os::threads::spawn;

/// The outcome of a finished survey.
pub(crate) struct Handshakes {
    /// The survey's state, which identifies each address by its index.
    pub(crate) survey: Survey<usize>,
    /// The result of the handshake with each address, in the same order as the addresses.
    pub(crate) results: Vec<Result<Contact, ClientError>>,
}

/// A node that has completed a handshake.
pub(crate) struct Contact {
    pub(crate) node: NodeId,
    pub(crate) address: SocketAddr,
    /// The identifying information that the node sent, including its cluster ID.
    pub(crate) fingerprint: Fingerprint,
    /// The time from the start of the survey until the handshake completed.
    latency: Duration,
}

/// Binds `config` to the cluster that responds at its addresses, unless it is already bound. All later connections that
/// use its key then reject nodes from other clusters.
///
/// # Errors
///
/// Fails if no node responds, or if several clusters respond and none has more than half of the responses. The error
/// contains the reason for each node.
pub fn bind(config: &mut Config, deadline: Instant) -> Result<(), BTreeMap<NodeId, ClientError>> {
    if config.key.as_ref().is_some_and(Key::is_bound) {
        return Ok(());
    }

    let addresses: Vec<_> = config.nodes.values().copied().map(Address::from).collect();
    let timeout = deadline.saturating_duration_since(Instant::now());
    let survey = Survey::for_tool(0..addresses.len(), Duration::ZERO, timeout);
    let handshakes = Handshakes::run(survey, &addresses, config);

    let Err(reason) = handshakes.bind(config) else { return Ok(()) };
    // A node whose handshake succeeded has no error of its own, so it gets the reason why the survey failed.
    let errors = handshakes
        .results
        .into_iter()
        .map(|result| result.err().unwrap_or_else(|| ClientError::Refused(reason.clone())));
    Err(config.nodes.keys().copied().zip(errors).collect())
}

impl Handshakes {
    /// Connects to all `addresses` in parallel. The times in `survey` are measured from the start of this call.
    pub(crate) fn run(mut survey: Survey<usize>, addresses: &[Address], config: &Config) -> Self {
        let start = Instant::now();
        let deadline = start + survey.handshake_deadline();
        let (sender, receiver) = mpsc::channel();
        let mut results: Vec<_> = addresses.iter().map(|_| Err(ClientError::TimedOut)).collect();

        for (index, target) in addresses.iter().cloned().enumerate() {
            let config = config.clone();
            let sender = sender.clone();
            let spawn_result = spawn("survey", move || {
                let contact = target.reach(deadline, |address, attempt_deadline| {
                    let client =
                        Client::<Ask, Reply>::operate(address, &config.cluster, config.key.as_ref(), attempt_deadline)?;
                    let fingerprint = client.fingerprint().clone();
                    Ok(Contact { node: client.node(), address, fingerprint, latency: start.elapsed() })
                });
                let _ = sender.send((index, contact)); // the survey may already be over
            });
            if let Err(error) = spawn_result {
                survey.record_result(index, None, start.elapsed());
                results[index] = Err(ClientError::Unreachable(error));
            }
        }
        drop(sender);

        // Collect results until the survey has enough or times out. An address without a result keeps its `TimedOut`
        // error.
        while let Some(wait_limit) = survey.wait_deadline()
            && let Ok((index, result)) = receiver.recv_timeout(wait_limit.saturating_sub(start.elapsed()))
        {
            let claimed_cluster = result.as_ref().ok().map(|contact| contact.fingerprint.claim());
            survey.record_result(index, claimed_cluster, start.elapsed());
            results[index] = result;
        }
        Self { survey, results }
    }

    /// Binds `config` to the cluster that responded, or returns the reason why no cluster could be identified. In case
    /// the nodes are far away, also raises the timeout for each attempt to at least three times the fastest handshake.
    pub(crate) fn bind(&self, config: &mut Config) -> Result<(), String> {
        let trusted_cluster = self.survey.trusted_cluster()?;
        let min_latency =
            self.results.iter().flatten().map(|contact| contact.latency).min().expect("a belief needs an answer");
        config.attempt = config.attempt.max(3 * min_latency);
        config.key = Some(Key::bound(config.key.take(), trusted_cluster));
        Ok(())
    }
}
