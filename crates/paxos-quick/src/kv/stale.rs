//! Reads that need no leader: which node answers, and the warning about its state.

use std::time::{Duration, Instant};

use paxos_kv::client::Config;
use paxos_node::ClientError;
use paxos_process::NodeSet;
use paxos_server::{overview::readiness, readiness::Readiness, survey::bind, tools::target::each_node};

use super::{Purpose, Target};
use crate::{knowledge::backup, output::Reported, voters::names};

/// Selects the node for a stale read: the first one that answers. Returns a configuration with only this node.
pub(super) fn one_node(target: &Target) -> Result<(Config, Readiness), Reported> {
    let (mut config, deadline) = (target.config()?, target.deadline());
    let mut patience = Duration::from_secs(1);
    loop {
        let mut errors = bind(&mut config, deadline).err().unwrap_or_default();
        let mut untried = NodeSet::EMPTY;
        for node in config.nodes.clone().into_keys() {
            if errors.contains_key(&node) {
                continue;
            }
            if !errors.is_empty() && deadline <= Instant::now() {
                untried.insert(node);
                continue;
            }
            let error = match readiness(&config, node, deadline.min(Instant::now() + patience)) {
                Ok(knows) => {
                    config.nodes.retain(|other, _| *other == node);
                    return Ok((config, knows));
                }
                Err(error) => error,
            };
            errors.insert(node, error);
        }
        // A last round without enough time would hide the real errors behind timeouts.
        if deadline <= Instant::now() + 2 * PAUSE {
            let mut each = each_node(&errors.iter().map(|(node, error)| (*node, Some(error))).collect::<Vec<_>>());
            if !untried.is_empty() {
                each = format!("{each}; the deadline left no time to try {}", names(untried));
            }
            let mismatch = errors.values().find_map(ClientError::mismatch);
            return Err(target.unavailable(
                Purpose::StaleRead,
                format_args!("the request was not executed: {each}"),
                mismatch,
            ));
        }
        patience = config.deadline / 2;
        std::thread::sleep(PAUSE);
    }
}

/// The warning for a stale read. `None` if the node keeps up with its cluster.
pub(super) fn warning(knows: &Readiness, target: &Target) -> Option<String> {
    let rest = if 0 < knows.unconfirmed && knows.leader.is_none() {
        format!("\nhelp: to save the unconfirmed entries too, run {}", target.advice(backup(knows)))
    } else {
        String::new()
    };
    knows.obstacle.map(|_| format!("warning: {knows}{rest}"))
}

/// The pause before the nodes are asked again.
const PAUSE: Duration = Duration::from_millis(100);
