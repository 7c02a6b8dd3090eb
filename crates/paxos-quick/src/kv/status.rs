//! `paxos kv status`, which shows the state of every node, and `paxos kv transfer`, which transfers leadership.
//!
//! The status combines three sources: each node's *inspection* (its own status and statistics), an *overview* of which
//! nodes can vote, and a *comparison* of their state digests. [`Named`] is the cluster that the user selected, and its
//! `silent` addresses are those at which no node has reported its ID.

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use paxos_kv::{Inspection, client::Config, members::Configuration};
use paxos_node::{Address, ClientError};
use paxos_process::NodeId;
use paxos_server::{
    args,
    inspect::{Inspected, TransferError, inspect_members, is_leaderless, leader, silent_leader, transfer},
    overview::Overview,
    states::{Comparison, compare},
    tools::{command_line::protocols, target::each_inspected},
    versions::versions,
};
use serde_json::{Value, json};

use super::{Named, Purpose, Target};
use crate::{
    membership::{self, in_parallel},
    output::{Reported, invalid, may_change_cluster, on_stderr, say, tell},
};

mod catch_up;
mod table;
mod versions;
mod warnings;

use catch_up::{LaggingNode, find_lagging_nodes};
use table::format_table;
use warnings::{Warning, data_loss_warnings, divergence_alarm, uncompared_nodes_note};

/// Show which node is the leader, and the state of each node's log, queues and disk
#[derive(clap::Args)]
#[command(after_help = format!("Examples:
  cargo paxos kv status
  cargo paxos kv status --json | jq '.nodes[].applied'

Columns:
  node     A star marks the leader. A question mark means that no node replied at this address.
  chosen   The first slot that is not known to be chosen.
  applied  The first slot that has not been applied.
  queue    Waiting commands + batches in flight + waiting reads.
  sync     The average and maximum duration of a disk sync (fsync).
  digest   Nodes with equal digests at the same slot have the same state. With your own state machine, the
           digest comes from the last comparison, and is followed by its slot if that differs.

With {}, there is no leader. With cas, there is no log, and therefore no slots or digests. With epaxos, chosen and \
applied count executed commands, and a node has a digest only while all nodes are running and idle.

The last lines list the nodes that currently can't vote, and how much longer those that are catching up will take. If \
there is no leader, they show how stale each node's state may be. They also list any nodes that have lost their data \
and tell you what to do. Nodes with different states at the same slot raise an alarm; while writes are in progress, \
the states are compared at a recent slot. With your own state machine, one line shows the version in effect and the \
nodes that still need upgrading.

Exit code: 0 a leader serves clients, or the store needs no leader and most nodes reply; 1 neither is true, or nodes \
have different states; 2 invalid arguments; 4 the command failed: it does not know the cluster's nodes.", protocols(|protocol| !protocol.has_leader())))]
pub(super) struct StatusCommand {
    #[command(flatten)]
    target: Target,
}

/// Transfer leadership to another node
#[derive(clap::Args)]
#[command(after_help = "Examples:
  cargo paxos kv transfer 2

The transfer is rejected immediately if the node can't lead because it is a learner, is down or is catching up.

Exit code: 0 the node is the leader; 2 invalid arguments; 3 the outcome is unknown: the transfer was requested, and \
the node may still be elected; 4 the command failed without requesting a transfer.")]
pub(super) struct TransferCommand {
    /// ID of the new leader
    #[arg(value_parser = args::node_id)]
    node: NodeId,
    #[command(flatten)]
    target: Target,
}

impl StatusCommand {
    /// Queries all nodes and prints their status. The exit code is 1 if the store is unavailable or states have
    /// diverged.
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let mut cluster = self.target.find()?;
        let deadline = self.target.deadline();
        let (mut inspections, members) = inspect_members(&mut cluster.config, deadline);
        merge_unresponsive_addresses(&mut cluster, &mut inspections);
        let config = &cluster.config;
        let running_nodes = inspections.iter().filter(|(_, result)| result.is_ok()).map(|(node, _)| *node).collect();

        // Run the follow-up queries in parallel. Each round of queries gets a fresh deadline, because an unresponsive
        // node can use up the previous one, which would make the other nodes look unresponsive too.
        let deadline = self.target.deadline();
        let ((overview, mut warnings), (comparison, versions)) = in_parallel(
            || {
                in_parallel(
                    || Overview::of(config, &inspections),
                    || data_loss_warnings(&cluster, &inspections, members.as_ref(), deadline),
                )
            },
            || in_parallel(|| compare(config, &inspections, deadline), || versions(config, running_nodes, deadline)),
        );
        let members = members.map(|chosen| membership::effective_membership(chosen, &overview));
        let lagging_nodes = find_lagging_nodes(config, &mut inspections, &overview, self.target.deadline());
        let leader = leader(&inspections);
        warnings.splice(..0, divergence_alarm(&inspections, &comparison)); // an alarm goes first

        if self.target.json() {
            let unresponsive_address_json =
                |(address, reason)| json!({ "node": null, "address": address, "error": reason });
            let known_nodes = inspections.iter().map(|(node, result)| {
                let mut fields =
                    membership::with_voting_status(node_to_json(*node, config, result, &comparison), *node, &overview);
                if let Some(version) = versions.get(node) {
                    fields["version"] = json!({ "program": version.program, "in_effect": version.in_effect });
                }
                fields
            });
            let nodes: Vec<_> = known_nodes.chain(cluster.silent.iter().map(unresponsive_address_json)).collect();
            say(json!({
                "cluster": config.cluster, "leader": leader.map(|leader| leader.to_string()), "nodes": nodes,
                "members": members.as_ref().map(|configuration| membership::to_json(configuration, &overview)),
                "behind": lagging_nodes.iter().map(LaggingNode::to_json).collect::<Vec<_>>(),
                "warnings": warnings.iter().map(Warning::to_json).collect::<Vec<_>>(),
            }));
        } else {
            print_status(&cluster, &inspections, &comparison, leader, &warnings);
            if let Some(configuration) = &members {
                // Mention the members only if they have ever changed, or if some of them can't vote.
                let has_changed = configuration.members.number > 0;
                if has_changed || overview.can_vote(configuration.nodes()) != configuration.nodes() {
                    say(membership::summary(configuration, &overview));
                }
            }
            print_nodes_unable_to_vote(&overview, &warnings);
            if let Some(version_summary) = versions::upgrade_summary(inspections.keys().copied().collect(), &versions) {
                say(version_summary);
            }
            for lagging_node in &lagging_nodes {
                say(format_args!("{lagging_node}."));
            }
        }

        let is_available = leader.is_some() || is_leaderless(&inspections);
        if !is_available && !self.target.json() {
            for remedy in self.target.remedies(Purpose::Other, config, &inspections, members.as_ref()) {
                on_stderr(remedy);
            }
        }

        let has_alarm = warnings.iter().any(|warning| warning.is_alarm);
        Ok(ExitCode::from(u8::from(!is_available || has_alarm)))
    }
}

/// Removes the unresponsive addresses that turn out to belong to known members, so that they aren't listed twice. If
/// such a member rejected the connection, this keeps the reason from the first attempt, which is more informative.
fn merge_unresponsive_addresses(cluster: &mut Named, inspections: &mut Inspected) {
    for (node, result) in inspections {
        let address = cluster.config.nodes[node];
        // The address may be listed either as an IP address or under the host name that resolved to it.
        for address_text in [address.to_string(), Address::behind(address).to_string()] {
            if let (Some(first_error), Err(ClientError::Refused(reason))) =
                (cluster.silent.remove(&address_text), &mut *result)
            {
                // `first_error` is already formatted. Strip its prefix, or displaying the error would repeat it.
                let prefix = ClientError::Refused(String::new()).to_string();
                *reason = first_error.strip_prefix(&prefix).unwrap_or(&first_error).to_owned();
            }
        }
    }
}

/// Prints the status table and its legend, followed by the leader and any warnings.
fn print_status(
    cluster: &Named,
    inspections: &Inspected,
    comparison: &Comparison,
    leader: Option<NodeId>,
    warnings: &[Warning],
) {
    for line in format_table(cluster, inspections, comparison, leader) {
        say(line);
    }
    if inspections.values().any(Result::is_ok) {
        let has_slots = inspections.values().flatten().any(|inspection| !inspection.status.leaderless);
        let slot_legend =
            if has_slots { "chosen, applied: number of log slots; " } else { "ballot, chosen, applied: not used; " };
        say(format_args!("({slot_legend}queue: waiting commands + batches in flight + waiting reads;"));
        say(" sync: average / longest fsync; log: size on disk; digest: hash of the node's state)");
    }

    match leader {
        Some(leader) => say(format_args!("{leader} is the leader.")),
        None if inspections.values().all(Result::is_err) => say("No node reported its status."),
        None if is_leaderless(inspections) => say("This store has no leader: every node serves clients."),
        None if inspections.values().flatten().any(|inspection| inspection.status.leaderless) => {
            say("Too few nodes responded. More than half of all nodes must be running, and you must specify all of \
                 them.");
        }
        None if let Some(message) = silent_leader(inspections) => say(format_args!("{message}.")),
        None => say("None of the nodes that responded is the leader."),
    }

    if let Some(note) = uncompared_nodes_note(inspections, comparison) {
        say(note);
    }
    for warning in warnings {
        say(format_args!("{}.", warning.text));
    }
}

/// Lists the running nodes that can't vote. If there is no leader, this also reports how stale their rows in the table
/// may be.
fn print_nodes_unable_to_vote(overview: &Overview, warnings: &[Warning]) {
    for (node, readiness) in &overview.nodes {
        let has_lost_data = warnings.iter().any(|warning| !warning.is_alarm && warning.nodes.contains(node));
        match overview.obstacle(*node) {
            // A warning has already explained why this node can't vote.
            Some(_) if has_lost_data => {
                say(format_args!("{node}'s row may be out of date, because it has lost its data."));
            }
            Some(_) if overview.leader.is_none() => say(readiness),
            Some(obstacle) => say(format_args!("{node} cannot vote now because it {obstacle}.")),
            None => {}
        }
    }
}

/// Returns the average duration of a disk sync, or zero if there have been none.
fn mean_sync_time(inspection: &Inspection) -> Duration {
    inspection.sync_time.div_f64((inspection.syncs as f64).max(1.0))
}

/// Converts one node's status, or the error from querying it, to the format of `--json`.
fn node_to_json(
    node: NodeId,
    config: &Config,
    result: &Result<Inspection, ClientError>,
    comparison: &Comparison,
) -> Value {
    let name = node.to_string();
    let address = config.nodes[&node];
    let inspection = match result {
        Ok(inspection) => inspection,
        Err(error) => return json!({ "node": name, "address": address, "error": error.to_string() }),
    };

    let status = &inspection.status;
    let compared_digest = comparison.compared.get(&node);
    let compared = compared_digest.map(|(slot, digest)| json!({ "slot": slot.0, "digest": format!("{digest:016x}") }));
    let peers = inspection.peers.iter().map(|peer| {
        json!({
            "node": peer.node.to_string(), "connected": peer.connected, "queued_bytes": peer.queued_bytes,
            "sent": peer.sent, "bytes_sent": peer.bytes_sent, "received": peer.received,
            "bytes_received": peer.bytes_received,
        })
    });

    json!({
        "node": name, "address": address, "leaderless": status.leaderless, "leads": status.leads,
        "leader": status.leader.map(|leader| leader.to_string()),
        "ballot": status.ballot.map(|ballot| ballot.to_string()),
        "chosen": status.chosen.0, "applied": status.applied.0, "digest": format!("{:016x}", status.digest),
        "keys": status.keys, "bytes": status.bytes, "sessions": status.sessions, "compared": compared,
        "queued": status.queued, "under_way": status.under_way, "reads": status.reads,
        "records": inspection.records, "bytes_appended": inspection.bytes_appended, "log_bytes": inspection.log_bytes,
        "syncs": inspection.syncs, "mean_sync_ms": mean_sync_time(inspection).as_secs_f64() * 1e3,
        "longest_sync_ms": inspection.longest_sync.as_secs_f64() * 1e3, "checkpoints": inspection.checkpoints,
        "checkpoint_seconds": inspection.checkpoint_time.as_secs_f64(), "dropped": inspection.dropped,
        "clients": inspection.clients, "strangers_refused": inspection.strangers_refused,
        "peers": peers.collect::<Vec<_>>(),
    })
}

impl TransferCommand {
    /// Asks the cluster to make the requested node its leader, and prints the result.
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let mut cluster = self.target.find()?;
        let deadline = self.target.deadline();
        let (inspections, members) = inspect_members(&mut cluster.config, deadline);
        // A mismatch means that a node and this client disagree about a setting such as the cluster's name. It selects
        // the advice in error messages.
        let mismatch = inspections.values().find_map(|result| result.as_ref().err()?.mismatch());
        let config = &cluster.config;

        if !config.nodes.contains_key(&self.node) {
            return Err(self.report_unknown_node(&cluster, members.as_ref()).into());
        }
        if Instant::now() >= deadline {
            let node = self.node;
            let details = each_inspected(&inspections);
            let problem = format!("leadership was not transferred to {node} before the deadline: {details}");
            return Err(self.target.unavailable(Purpose::Transfer(node), problem, mismatch).into());
        }

        let result = transfer(config, self.node, deadline);
        if matches!(result, Ok(Some(_)) | Err(TransferError::Failed { was_requested: true, .. })) {
            may_change_cluster();
        }

        let previous_leader = result.map_err(|error| match error {
            TransferError::Leaderless => invalid(error),
            TransferError::Failed { was_requested: true, .. } => {
                let problem = format!("{}\nnote: it is safe to run the transfer again", self.target.advice(error));
                self.target.failed(problem, /* is_outcome_unknown */ true)
            }
            TransferError::Failed { was_requested: false, .. } => {
                self.target.unavailable(Purpose::Transfer(self.node), self.target.advice(error), mismatch)
            }
        })?;

        let fields = json!({ "leader": self.node.to_string(), "from": previous_leader.map(|node| node.to_string()) });
        tell(self.target.json(), &fields, format_args!("{} leads", self.node));
        Ok(ExitCode::SUCCESS)
    }

    /// Reports why the client has no address for the requested leader.
    fn report_unknown_node(&self, cluster: &Named, members: Option<&Configuration>) -> Reported {
        let node = self.node;
        if let Some(configuration) = members
            && configuration.nodes().contains(node)
            && let Some(address) = configuration.members.addresses.get(&node)
        {
            return self.target.failed(format_args!("cannot resolve {address}, the address of {node}"), false);
        }
        // The node certainly doesn't exist if the membership is known, or if every node in the configuration file is.
        if members.is_some() || (!cluster.by_address && cluster.silent.is_empty()) {
            return invalid(format_args!("{node} is not a member of this cluster"));
        }
        if cluster.silent.is_empty() {
            return invalid(format!("none of the nodes at --to is {node}"));
        }

        // The node may be at one of the addresses that didn't respond.
        let problem = format!("leadership was not transferred, because none of the nodes that responded is {node}");
        self.target.unavailable(Purpose::Transfer(node), problem, cluster.mismatch)
    }
}
