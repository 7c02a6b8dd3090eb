//! Support for `--stale` reads, which work without a leader. This file picks the node to read from and warns the user
//! if that node's state may be out of date.

use std::time::{Duration, Instant};

use paxos_kv::client::Config;
use paxos_node::ClientError;
use paxos_process::NodeSet;
use paxos_server::{overview::readiness, readiness::Readiness, survey::bind, tools::target::each_node};

use super::{Purpose, Target};
use crate::{knowledge::backup, membership::names, output::Reported};

/// Picks the first node that responds. Returns a client configuration that contains only that node, together with the
/// node's readiness report. If no node responds, this keeps retrying until the deadline.
pub(super) fn pick_node(target: &Target) -> Result<(Config, Readiness), Reported> {
    let mut config = target.config()?;
    let deadline = target.deadline();
    let mut attempt_timeout = Duration::from_secs(1);

    loop {
        let mut errors = bind(&mut config, deadline).err().unwrap_or_default();
        let mut untried_nodes = NodeSet::EMPTY;
        for node in config.nodes.clone().into_keys() {
            if errors.contains_key(&node) {
                continue;
            }
            if !errors.is_empty() && Instant::now() >= deadline {
                untried_nodes.insert(node);
                continue;
            }

            match readiness(&config, node, deadline.min(Instant::now() + attempt_timeout)) {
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
            let mut details = each_node(&errors.iter().map(|(node, error)| (*node, Some(error))).collect::<Vec<_>>());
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

        attempt_timeout = config.deadline / 2;
        std::thread::sleep(RETRY_DELAY);
    }
}

/// Returns the warning to print with a stale read, or `None` if the node is keeping up with its cluster.
pub(super) fn staleness_warning(report: &Readiness, target: &Target) -> Option<String> {
    let help = if report.unconfirmed > 0 && report.leader.is_none() {
        format!("\nhelp: to save the unconfirmed entries too, run {}", target.advice(backup(report)))
    } else {
        String::new()
    };
    report.obstacle.map(|_| format!("warning: {report}{help}"))
}

/// How long to wait before trying all the nodes again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
