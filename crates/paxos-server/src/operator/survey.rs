//! Finds out which cluster answers at the addresses that the user of a tool has given, and binds the tool to it. `Belief` in
//! `paxos-node` draws the conclusions.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::mpsc,
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{Address, Belief, Client, ClientError, Fingerprint, Key};
use paxos_process::NodeId;

use crate::os::threads::spawn;

/// The result at each address, in the order of the addresses.
pub(crate) struct Survey(pub(crate) Vec<Result<Reached, ClientError>>);

/// A node that has completed a handshake.
pub(crate) struct Reached {
    pub(crate) node: NodeId,
    pub(crate) address: SocketAddr,
    pub(crate) fingerprint: Fingerprint,
    /// How long this has taken.
    time: Duration,
}

/// Binds `config` to the cluster that answers at its addresses, unless it is already bound. All later connections with its key
/// then refuse the nodes of other clusters.
///
/// # Errors
///
/// If no node answers, or if several clusters answer and none has more than half of the answers. The error has the reason
/// for each node.
pub fn bind(config: &mut Config, deadline: Instant) -> Result<(), BTreeMap<NodeId, ClientError>> {
    if config.key.as_ref().is_some_and(Key::is_bound) {
        return Ok(());
    }
    let addresses: Vec<_> = config.nodes.values().copied().map(Address::from).collect();
    let is_decided = |answers: &[Fingerprint]| Belief::is_decided(answers, addresses.len());
    let survey = Survey::of(&addresses, config, deadline.min(Instant::now() + 2 * SLOW_NODE), is_decided);
    if survey.bind(config).is_some() {
        return Ok(());
    }
    let tie = Belief::tie(&survey.answers());
    let several = || ClientError::Refused(tie.clone());
    Err(config.nodes.keys().copied().zip(survey.0.into_iter().map(|it| it.err().unwrap_or_else(several))).collect())
}

impl Survey {
    /// Connects to all `addresses` at the same time, so that a silent node does not delay the others. After the first
    /// answer, the others have only a short time, unless they can change the result. They have none if the answers are `enough`.
    pub(crate) fn of(
        addresses: &[Address],
        config: &Config,
        deadline: Instant,
        enough: impl Fn(&[Fingerprint]) -> bool,
    ) -> Self {
        let ((results, received), begin) = (mpsc::channel(), Instant::now());
        let mut survey = Self(addresses.iter().map(|_| Err(ClientError::TimedOut)).collect());
        for (position, name) in addresses.iter().cloned().enumerate() {
            let (config, results) = (config.clone(), results.clone());
            let spawned = spawn("survey", move || {
                let reached = name.reach(deadline, |address, until| {
                    let operator = Client::<Ask, Reply>::operate(address, &config.cluster, config.key.as_ref(), until)?;
                    let fingerprint = operator.fingerprint().clone();
                    Ok(Reached { node: operator.node(), address, fingerprint, time: begin.elapsed() })
                });
                let _ = results.send((position, reached)); // the survey may be over
            });
            if let Err(error) = spawned {
                survey.0[position] = Err(ClientError::Unreachable(error));
            }
        }
        drop(results);
        let mut until = deadline + LATER; // each thread sends its result at the deadline, or before
        let (mut silent, mut patience) = (addresses.len(), None);
        while let Ok((position, result)) = received.recv_timeout(until.saturating_duration_since(Instant::now())) {
            survey.0[position] = result;
            silent -= 1;
            let answers = survey.answers();
            if enough(&answers) {
                break;
            } else if !answers.is_empty() {
                // The tool needs time for its requests too.
                let after =
                    |time: Duration| Instant::now() + time.min(deadline.saturating_duration_since(Instant::now()) / 2);
                let (short, long) = *patience.get_or_insert_with(|| (after(LATER), after(SLOW_NODE)));
                until = if Belief::is_open(&answers, silent) { long } else { short };
            }
        }
        survey
    }

    /// Binds `config` to the cluster that has answered, if there is one, and returns this belief. If the nodes are far,
    /// they get more time for each attempt.
    pub(crate) fn bind(&self, config: &mut Config) -> Option<Belief> {
        let (belief, quickest) = (Belief::first(&self.answers())?, self.0.iter().flatten().map(|it| it.time).min()?);
        config.attempt = config.attempt.max(3 * quickest);
        config.key = Some(Key::bound(config.key.take(), belief.clone()));
        Some(belief)
    }

    pub(crate) fn answers(&self) -> Vec<Fingerprint> {
        self.0.iter().flatten().map(|reached| reached.fingerprint.clone()).collect()
    }
}

/// How long to wait for the other nodes after the first one has answered.
pub(crate) const LATER: Duration = Duration::from_secs(1);
/// How long a healthy node can need for a connection and an answer, with round trips or syncs of one second.
pub(crate) const SLOW_NODE: Duration = Duration::from_secs(6);
