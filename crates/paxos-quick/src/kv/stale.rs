//! Support for `--stale` reads, which work without a leader. This file picks the node to read from and warns the user
//! if that node's state may be out of date.

use std::time::{Duration, Instant};

use paxos_kv::client::Config;
use paxos_node::ClientError;
use paxos_process::NodeSet;
use paxos_server::{
    overview::readiness,
    readiness::{Obstacle, Readiness},
    survey::bind,
    tools::target::each_node,
};

use super::{Purpose, Target};
use crate::{knowledge::backup, membership::names, output::Reported};

/// Picks the first node that responds and whose state hasn't diverged. Returns a client configuration that contains
/// only that node, together with the node's readiness report, which says how up to date it is. If there is no such
/// node, this keeps retrying until the deadline.
pub(super) fn pick_node(target: &Target) -> Result<(Config, Readiness), Reported> {
    let mut config = target.config()?;
    let deadline = target.deadline();
    let mut attempt_timeout = FIRST_ATTEMPT_TIMEOUT;

    loop {
        // Identify the cluster at these addresses. If that fails, every node has an error and none is tried.
        let mut errors = bind(&mut config, deadline).err().unwrap_or_default();
        let mut untried_nodes = NodeSet::EMPTY;
        for node in config.nodes.clone().into_keys() {
            if errors.contains_key(&node) {
                continue;
            }
            // Once the time is up, skip the remaining nodes, provided that there is already an error to report.
            if !errors.is_empty() && Instant::now() >= deadline {
                untried_nodes.insert(node);
                continue;
            }

            let attempt_deadline = deadline.min(Instant::now() + attempt_timeout);
            match readiness(&config, node, attempt_deadline) {
                Ok(report) if report.obstacle == Some(Obstacle::Diverged) => {
                    errors.insert(node, ClientError::Refused(format!("it {}", Obstacle::Diverged)));
                }
                Ok(report) => {
                    config.nodes.retain(|other, _| *other == node);
                    return Ok((config, report));
                }
                Err(error) => {
                    errors.insert(node, error);
                }
            }
        }

        // Give up if there is too little time for another round, whose timeouts would hide the real errors.
        if Instant::now() + 2 * RETRY_DELAY >= deadline {
            let node_errors: Vec<_> = errors.iter().map(|(node, error)| (*node, Some(error))).collect();
            let mut details = each_node(&node_errors);
            if !untried_nodes.is_empty() {
                details = format!("{details}; the deadline left no time to try {}", names(untried_nodes));
            }
            let mismatch = errors.values().find_map(ClientError::mismatch);
            return Err(target.unavailable(
                Purpose::StaleRead,
                format_args!("the request was not executed: {details}"),
                mismatch,
            ));
        }

        // Later rounds give each node half of the client's request timeout.
        attempt_timeout = config.deadline / 2;
        std::thread::sleep(RETRY_DELAY);
    }
}

/// Returns the warning to print with a stale read, or `None` if the node is keeping up with its cluster. If there is no
/// leader and the node stores entries that it doesn't know to be chosen, the warning also says how to back them up.
pub(super) fn staleness_warning(report: &Readiness, target: &Target) -> Option<String> {
    let help = if report.unconfirmed > 0 && report.leader.is_none() {
        format!("\nhelp: to save the unconfirmed entries too, run {}", target.advice(backup(report)))
    } else {
        String::new()
    };
    // An obstacle is a reason why the node can't vote, such as lagging behind or having no leader.
    report.obstacle.map(|_| format!("warning: {report}{help}"))
}

/// How long to wait for each node in the first round.
const FIRST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to wait before trying all the nodes again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
