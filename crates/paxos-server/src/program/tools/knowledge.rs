//! Reports what a single node knows and how out of date that may be. Used by all commands that work without a leader.

use serde_json::{Value, json};

use crate::operator::readiness::Readiness;

/// Returns the command that backs up this node alone, without the flags that select the cluster.
pub fn backup(Readiness { node, .. }: &Readiness) -> String {
    format!("`paxos backup {node}.backup --node {}`", node.0)
}

/// Describes a node's state and its age as JSON. `current` is true if nothing keeps the node from voting, and otherwise
/// `warning` describes the problem.
pub fn to_json(readiness: &Readiness) -> Value {
    let [age, running, last_write] =
        [readiness.age, readiness.running, readiness.last_write].map(|time| Some(time?.as_secs_f64()));
    json!({
        "node": readiness.node.to_string(), "current": readiness.obstacle.is_none(), "applied": readiness.applied.0,
        "unconfirmed": readiness.unconfirmed, "age_seconds": age, "running_seconds": running,
        "last_write_seconds": last_write, "warning": readiness.obstacle.map(|_| readiness.to_string()),
    })
}
