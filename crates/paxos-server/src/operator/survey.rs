//! Finds out which cluster answers at the addresses that the user of a tool has given, and binds the tool to it.
//! `Survey` in `paxos-host` says how long to wait, and draws the conclusions.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::mpsc,
    time::{Duration, Instant},
};

use paxos_host::belief::Survey;
use paxos_kv::{Ask, Reply, client::Config};
use paxos_node::{Address, Client, ClientError, Fingerprint, Key};
use paxos_process::NodeId;

use crate::os::threads::spawn;

/// A survey that has ended.
pub(crate) struct Handshakes {
    /// It names each address by its position.
    pub(crate) survey: Survey<usize>,
    /// The result at each address, in the order of the addresses.
    pub(crate) results: Vec<Result<Contact, ClientError>>,
}

/// A node that has completed a handshake.
pub(crate) struct Contact {
    pub(crate) node: NodeId,
    pub(crate) address: SocketAddr,
    pub(crate) fingerprint: Fingerprint,
    /// How long this has taken.
    time: Duration,
}

/// Binds `config` to the cluster that answers at its addresses, unless it is already bound. All later connections with
/// its key then refuse the nodes of other clusters.
///
/// # Errors
///
/// If no node answers, or if several clusters answer and none has more than half of the answers. The error has the
/// reason for each node.
pub fn bind(config: &mut Config, deadline: Instant) -> Result<(), BTreeMap<NodeId, ClientError>> {
    if config.key.as_ref().is_some_and(Key::is_bound) {
        return Ok(());
    }
    let addresses: Vec<_> = config.nodes.values().copied().map(Address::from).collect();
    let time = deadline.saturating_duration_since(Instant::now());
    let handshakes = Handshakes::run(Survey::of_tool(0..addresses.len(), Duration::ZERO, time), &addresses, config);
    let Err(tie) = handshakes.bind(config) else { return Ok(()) };
    let errors = handshakes.results.into_iter().map(|it| it.err().unwrap_or_else(|| ClientError::Refused(tie.clone())));
    Err(config.nodes.keys().copied().zip(errors).collect())
}

impl Handshakes {
    /// Connects to all `addresses` at the same time. The times of `survey` count from now.
    pub(crate) fn run(mut survey: Survey<usize>, addresses: &[Address], config: &Config) -> Self {
        let begin = Instant::now();
        let deadline = begin + survey.end_of_handshakes();
        let (sender, receiver) = mpsc::channel();
        let mut results: Vec<_> = addresses.iter().map(|_| Err(ClientError::TimedOut)).collect();
        for (position, name) in addresses.iter().cloned().enumerate() {
            let config = config.clone();
            let sender = sender.clone();
            let spawned = spawn("survey", move || {
                let contact = name.reach(deadline, |address, until| {
                    let operator = Client::<Ask, Reply>::operate(address, &config.cluster, config.key.as_ref(), until)?;
                    let fingerprint = operator.fingerprint().clone();
                    Ok(Contact { node: operator.node(), address, fingerprint, time: begin.elapsed() })
                });
                let _ = sender.send((position, contact)); // the survey may be over
            });
            if let Err(error) = spawned {
                survey.note(position, None, begin.elapsed());
                results[position] = Err(ClientError::Unreachable(error));
            }
        }
        drop(sender);
        while let Some(until) = survey.wait_until()
            && let Ok((position, result)) = receiver.recv_timeout(until.saturating_sub(begin.elapsed()))
        {
            survey.note(position, result.as_ref().ok().map(|contact| contact.fingerprint.claim()), begin.elapsed());
            results[position] = result;
        }
        Self { survey, results }
    }

    /// Binds `config` to the cluster that has answered, or says why there is none. Far nodes get more time for each
    /// attempt.
    pub(crate) fn bind(&self, config: &mut Config) -> Result<(), String> {
        let belief = self.survey.belief()?;
        let quickest = self.results.iter().flatten().map(|it| it.time).min().expect("a belief needs an answer");
        config.attempt = config.attempt.max(3 * quickest);
        config.key = Some(Key::bound(config.key.take(), belief));
        Ok(())
    }
}
