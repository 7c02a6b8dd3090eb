//! `paxos members` without a subcommand: prints each member's address, role and state, with advice about any that can't
//! vote.
//!
//! The [`Overview`] collects the running nodes' reports. It gives an [`Obstacle`] for each node that can't vote, such
//! as `Silent` (down or unreachable) or `Recovers` (recovering from data loss).

use std::process::ExitCode;

use paxos_host::readiness::tolerated;
use paxos_kv::{
    Ask, Reply,
    members::{Configuration, Objection},
};
use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    inspect::{Inspected, ask, silent_leader},
    overview::Overview,
    readiness::Obstacle,
    tools::target::each_inspected,
    update_members,
};
use serde_json::json;

use super::advice::print_warnings;
use crate::{
    kv::{Purpose, Target},
    membership::{discover, effective_membership, format_slots, names, summary, to_json, with_voting_status},
    output::{on_stderr, say},
};

/// Shows the members. This works without a leader, because that is when the user needs it most, but the exit code is
/// then 1.
pub(super) fn run(target: &Target) -> anyhow::Result<ExitCode> {
    let mut config = target.config()?;
    let (inspections, membership, moved_nodes, overview) = discover(&mut config);
    let deadline = target.deadline();
    let running_nodes: NodeSet = inspections.iter().filter(|(_, reply)| reply.is_ok()).map(|(node, _)| *node).collect();

    let Some(membership) = membership else {
        if inspections.values().flatten().any(|reply| reply.status.leaderless) {
            return Err(target.failed(Objection::Fixed, false).into());
        }

        let problem = format!("cannot get the members from any node: {}", each_inspected(&inspections));
        let mismatch = inspections.values().find_map(|reply| reply.as_ref().err()?.mismatch());
        return Err(target.unavailable(Purpose::Members, problem, mismatch).into());
    };

    // Bring `cluster.toml` up to date, in case an earlier command was interrupted or ran without `--cluster`.
    if let Some(file) = target.description()
        && membership.members.number > 0
        && let Some(node) = running_nodes.iter().next()
        && let Ok(Reply::Founding { members, .. }) = ask(&config, node, &Ask::Founding, deadline)
        && let Err(error) = update_members(&file, &members.quorums, &membership)
    {
        on_stderr(format_args!("warning: {error:#}"));
    }

    let membership = effective_membership(membership, &overview);
    print_members(&membership, &overview, &inspections, target);
    print_warnings(&membership, &moved_nodes, overview.leader.is_some(), target);
    if overview.leader.is_none() && !target.json() {
        for remedy in target.remedies(Purpose::Members, &config, &inspections, Some(&membership)) {
            on_stderr(remedy);
        }
    }
    Ok(ExitCode::from(u8::from(overview.leader.is_none())))
}

/// Prints the members as JSON, or as a table followed by a summary and advice.
fn print_members(membership: &Configuration, overview: &Overview, inspections: &Inspected, target: &Target) {
    let applied_slot = |node| Some(overview.nodes.get(&node)?.applied.0);
    let leader = overview.leader;
    let max_applied = membership.nodes().iter().filter_map(applied_slot).max().unwrap_or(0);
    let address = |node| membership.members.addresses.get(&node).map_or("?", String::as_str);
    let lag = |node| applied_slot(node).map(|applied| max_applied - applied);

    if target.json() {
        let node_json = |node: NodeId| {
            json!({
                "node": node.to_string(), "address": address(node), "role": role(node, membership), "behind": lag(node),
            })
        };
        let mut fields = to_json(membership, overview);
        fields["advice"] = recovery_advice(membership, overview, inspections, target).into();
        fields["leader"] = leader.map(|leader| leader.to_string()).into();
        fields["nodes"] = membership.nodes().iter().map(|id| with_voting_status(node_json(id), id, overview)).collect();
        return say(fields);
    }

    let address_width = membership.nodes().iter().map(|node| address(node).len()).fold("address".len(), usize::max);
    say(format_args!("node  {:address_width$}  role     state", "address"));
    for node in membership.nodes() {
        let state = match (overview.obstacle(node), lag(node)) {
            (Some(Obstacle::Behind), Some(missing_slots)) => {
                format!("can't vote yet: catching up, {} behind", format_slots(missing_slots))
            }
            (Some(Obstacle::Silent), Some(_)) => "running, but not responding to the leader".into(),
            (Some(Obstacle::Silent), None) if handshake_error(node, inspections).is_some() => {
                HANDSHAKE_FAILS_MESSAGE.into()
            }
            (Some(obstacle), _) => obstacle.to_string(),
            (None, _) if leader == Some(node) => "leader".into(),
            (None, None) => "responds to the leader, but not to this command".into(),
            (None, Some(_)) => "up to date".into(),
        };
        say(format_args!(
            "{:4}  {:address_width$}  {:7}  {state}",
            node.to_string(),
            address(node),
            role(node, membership)
        ));
    }

    say(summary(membership, overview));
    if !membership.may_stop().is_empty() {
        say(format_args!("Removed and safe to stop: {}.", names(membership.may_stop())));
    }
    if leader.is_none() {
        for readiness in overview.nodes.values() {
            say(readiness);
        }
    }
    for line in recovery_advice(membership, overview, inspections, target) {
        say(line);
    }
}

/// Returns advice on what to do about the voters that can't vote, one line per problem.
fn recovery_advice(
    membership: &Configuration,
    overview: &Overview,
    inspections: &Inspected,
    target: &Target,
) -> Vec<String> {
    let voters = membership.all_voters();
    let mut lines = Vec::new();
    let able_to_vote = overview.can_vote(voters);
    let is_down =
        |node: &NodeId| !overview.nodes.contains_key(node) && overview.obstacle(*node) == Some(Obstacle::Silent);
    let down_nodes: NodeSet = voters.iter().filter(is_down).collect();

    lines.extend(membership.nodes().iter().filter_map(|node| {
        Some(format!("{node} {HANDSHAKE_FAILS_MESSAGE}: {}.", handshake_error(node, inspections)?))
    }));

    // A member whose handshake fails still counts as failed, because the rejection may come from a node of another
    // cluster that has taken over the dead member's address. TLS errors are the exception.
    let has_failed =
        |node: &NodeId| handshake_error(*node, inspections).is_none_or(|reason| !reason.starts_with("TLS: "));
    let failed_nodes: NodeSet = down_nodes.iter().filter(has_failed).collect();
    if let Some(node) = failed_nodes.iter().next() {
        // Suggest a healthy learner as the replacement, if there is one.
        let learner = membership.members.learners.iter().find(|learner| overview.obstacle(*learner).is_none());
        let replacement = learner.map_or_else(|| "NEW=HOST:PORT".into(), |learner| learner.0.to_string());
        // A change needs a leader, no other change in progress, and a quorum. `tolerated` returns `None` without a
        // quorum.
        let can_change_membership =
            overview.leader.is_some() && membership.old.is_none() && tolerated(membership, able_to_vote).is_some();
        let suggestion = format!("Restart {node}, or replace it with `paxos members replace {} {replacement}`", node.0);
        let advice = if can_change_membership {
            target.advice(suggestion)
        } else {
            "Restart the failed nodes before you change the membership".into()
        };
        lines.push(format!("Not responding: {}. {advice}.", names(failed_nodes)));
    }

    let unable_to_vote = voters.difference(able_to_vote).difference(failed_nodes);
    let running_with_data =
        voters.difference(down_nodes).iter().filter(|node| overview.obstacle(*node) != Some(Obstacle::Recovers));
    let has_entries = overview.nodes.values().any(|report| report.applied.0 + report.unconfirmed > 0);

    // If there is no leader, suggest restoring a backup only when the running voters can't form a quorum.
    if overview.leader.is_some() {
        if !unable_to_vote.is_empty() {
            lines.push(format!("Cannot vote now: {}. Each such node counts as a failure.", names(unable_to_vote)));
        }
    } else if let Some(message) = silent_leader(inspections) {
        lines.push(format!("{message}."));
    } else if tolerated(membership, running_with_data.collect()).is_some() {
        lines.push(
            "There is no leader, although enough voters are running. Try again, and check that they can reach each \
             other."
                .into(),
        );
    } else if has_entries {
        lines.push(
            "There is no leader. Restart enough voters for a quorum, at new addresses if necessary. Only if too few \
             voters still have their data to form a quorum, stop the remaining nodes, combine their directories with \
             `paxos backup FILE --data DIR --data DIR`, and restore that backup as a new cluster. \"Disaster \
             recovery\" in docs/src/backups.md has the steps."
                .into(),
        );
    } else {
        lines.push("There is no leader, and no running node has any data. Start the voters that have it.".into());
    }
    lines
}

/// Returns the reason why the handshake with `node` failed, if it did.
fn handshake_error(node: NodeId, inspections: &Inspected) -> Option<&str> {
    if let Err(ClientError::Refused(reason)) = inspections.get(&node)? { Some(reason) } else { None }
}

/// Returns the node's role. A node that is neither a voter nor a learner is being removed.
fn role(node: NodeId, membership: &Configuration) -> &'static str {
    match (membership.members.voters().contains(node), membership.members.learners.contains(node)) {
        (true, _) => "voter",
        (false, true) => "learner",
        (false, false) => "leaving",
    }
}

/// Describes a node that rejects this command's connection, or that this command rejects.
pub(super) const HANDSHAKE_FAILS_MESSAGE: &str = "responds, but the handshake fails";
