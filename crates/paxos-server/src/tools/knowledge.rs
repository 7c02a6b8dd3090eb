//! What a single node knows, and how old this may be. For all commands that answer without a leader.

use std::time::{Duration, Instant};

use paxos_kv::client::Config;
use serde_json::{Value, json};

use super::{output::Reported, target::Target};
use crate::{overview::readiness, readiness::Readiness};

/// Selects the node for a stale read: the first one that answers. Returns a configuration with only this node.
pub fn one_node(target: &Target) -> Result<(Config, Readiness), Reported> {
    let (mut config, deadline) = (target.config()?, target.deadline());
    let mut patience = Duration::from_secs(1);
    loop {
        let mut failures = Vec::new();
        for node in config.nodes.clone().into_keys() {
            match readiness(&config, node, deadline.min(Instant::now() + patience)) {
                Ok(knows) => {
                    config.nodes.retain(|other, _| *other == node);
                    return Ok((config, knows));
                }
                Err(error) => failures.push(format!("{node}: {error}")),
            }
        }
        if deadline <= Instant::now() + PAUSE {
            return Err(target.failed(format_args!("not done: {}", failures.join("; ")), false));
        }
        patience = config.deadline / 2;
        std::thread::sleep(PAUSE);
    }
}

/// The warning for a stale read. `None` if the node keeps up with its cluster.
pub fn warning(knows: &Readiness, target: &Target) -> Option<String> {
    let rest = if 0 < knows.unconfirmed && knows.leader.is_none() {
        format!(" To save them too, use {}.", backup(knows, target))
    } else {
        String::new()
    };
    knows.obstacle.map(|_| format!("warning: {knows}{rest}"))
}

/// The command that saves what this node knows.
pub fn backup(Readiness { node, .. }: &Readiness, target: &Target) -> String {
    target.advice(format_args!("`paxos backup {node}.backup --node {}`", node.0))
}

pub fn to_json(knows: &Readiness) -> Value {
    let [age, running, last_write] = [knows.age, knows.running, knows.last_write].map(|time| Some(time?.as_secs_f64()));
    json!({
        "node": knows.node.to_string(), "current": knows.obstacle.is_none(), "applied": knows.applied.0,
        "unconfirmed": knows.unconfirmed, "age_seconds": age, "running_seconds": running,
        "last_write_seconds": last_write, "warning": knows.obstacle.map(|_| knows.to_string()),
    })
}

/// The pause before the nodes are asked again.
const PAUSE: Duration = Duration::from_millis(100);
