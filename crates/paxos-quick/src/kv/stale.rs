//! Reads that need no leader: which node answers, and the warning about its state.

use std::time::{Duration, Instant};

use paxos_kv::client::Config;
use paxos_node::ClientError;
use paxos_server::{overview::readiness, readiness::Readiness, survey::bind};

use super::Target;
use crate::{knowledge::backup, output::Reported};

/// Selects the node for a stale read: the first one that answers. Returns a configuration with only this node.
pub(super) fn one_node(target: &Target) -> Result<(Config, Readiness), Reported> {
    let (mut config, deadline) = (target.config()?, target.deadline());
    let mut patience = Duration::from_secs(1);
    loop {
        let errors = bind(&mut config, deadline).err().unwrap_or_default();
        let mut mismatch = errors.values().find_map(ClientError::mismatch);
        let mut failures: Vec<_> = errors.iter().map(|(node, error)| format!("{node}: {error}")).collect();
        for node in config.nodes.clone().into_keys().filter(|node| !errors.contains_key(node)) {
            match readiness(&config, node, deadline.min(Instant::now() + patience)) {
                Ok(knows) => {
                    config.nodes.retain(|other, _| *other == node);
                    return Ok((config, knows));
                }
                Err(error) => {
                    mismatch = mismatch.or(error.mismatch());
                    failures.push(format!("{node}: {error}"));
                }
            }
        }
        if deadline <= Instant::now() + PAUSE {
            return Err(target.not_done(format_args!("not done: {}", failures.join("; ")), mismatch));
        }
        patience = config.deadline / 2;
        std::thread::sleep(PAUSE);
    }
}

/// The warning for a stale read. `None` if the node keeps up with its cluster.
pub(super) fn warning(knows: &Readiness, target: &Target) -> Option<String> {
    let rest = if 0 < knows.unconfirmed && knows.leader.is_none() {
        format!(" To save them too, use {}.", target.advice(backup(knows)))
    } else {
        String::new()
    };
    knows.obstacle.map(|_| format!("warning: {knows}{rest}"))
}

/// The pause before the nodes are asked again.
const PAUSE: Duration = Duration::from_millis(100);
