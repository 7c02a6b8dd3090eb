//! What a single node knows, and how old this may be. For all commands that answer without a leader.

use serde_json::{Value, json};

use crate::operator::readiness::Readiness;

/// The command that saves what this node knows, without the options that name the cluster.
pub fn backup(Readiness { node, .. }: &Readiness) -> String {
    format!("`paxos backup {node}.backup --node {}`", node.0)
}

pub fn to_json(knows: &Readiness) -> Value {
    let [age, running, last_write] = [knows.age, knows.running, knows.last_write].map(|time| Some(time?.as_secs_f64()));
    json!({
        "node": knows.node.to_string(), "current": knows.obstacle.is_none(), "applied": knows.applied.0,
        "unconfirmed": knows.unconfirmed, "age_seconds": age, "running_seconds": running,
        "last_write_seconds": last_write, "warning": knows.obstacle.map(|_| knows.to_string()),
    })
}
