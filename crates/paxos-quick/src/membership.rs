//! Discovers a store's membership and describes it as text or JSON, including how many failures it tolerates. Used by
//! `paxos members` and `paxos kv status`.
//!
//! A [`Configuration`] is a membership, including any change in progress. An [`Overview`] says which nodes can vote
//! right now, and gives the reason (an *obstacle*) for each one that can't.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    thread,
    time::{Duration, Instant},
};

use paxos_host::readiness::tolerated;
use paxos_kv::{client::Config, members::Configuration};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
pub(crate) use paxos_server::tools::target::names;
use paxos_server::{
    inspect::{Inspected, inspect_members, inspect_others, misaddressed_nodes, resolved},
    overview::Overview,
};
use serde_json::{Value, json};

use crate::{checks::counted, knowledge};

/// Discovers the current members by querying the nodes in `config`, then the members that those nodes know about, and
/// so on. Even a node that has missed membership changes therefore leads to the current members, which are added to
/// `config`.
///
/// Returns each node's reply, the latest chosen membership, the nodes found at unexpected addresses (see
/// [`misaddressed_nodes`]), and an overview of which nodes can vote.
pub(crate) fn discover(config: &mut Config) -> (Inspected, Option<Configuration>, BTreeMap<NodeId, String>, Overview) {
    let mut queried_nodes = NodeSet::EMPTY;
    let mut relocated_nodes = NodeSet::EMPTY;
    loop {
        queried_nodes = queried_nodes.union(config.nodes.keys().copied().collect());
        let (mut inspections, chosen_membership) = inspect_members(config, Instant::now() + config.deadline);
        let (overview, moved_nodes) = in_parallel(
            || Overview::of(config, &inspections),
            || misaddressed_nodes(config, &inspections, Instant::now() + config.deadline),
        );

        // Try the members that haven't responded yet, at their latest known addresses.
        let unresponsive_nodes: NodeSet =
            inspections.iter().filter(|(_, reply)| reply.is_err()).map(|(node, _)| *node).collect();
        if let Some(mut membership) = chosen_membership.clone().map(|chosen| effective_membership(chosen, &overview)) {
            membership.members.addresses.extend(moved_nodes.clone());
            inspect_others(config, &mut inspections, &membership, Instant::now() + config.deadline);
        }

        // A node that has just been found at another address is missing from the overview, so run another round. This
        // happens at most once per node.
        let newly_found =
            unresponsive_nodes.difference(relocated_nodes).iter().filter(|node| inspections[node].is_ok()).collect();
        relocated_nodes = relocated_nodes.union(newly_found);
        let has_unqueried_node =
            inspections.iter().any(|(node, reply)| reply.is_ok() && !queried_nodes.contains(*node));
        if newly_found.is_empty() && !has_unqueried_node {
            return (inspections, chosen_membership, moved_nodes, overview);
        }
    }
}

/// Runs two queries in parallel, because each can take seconds if the nodes are far away.
pub(crate) fn in_parallel<A, B: Send>(first: impl FnOnce() -> A, second: impl FnOnce() -> B + Send) -> (A, B) {
    thread::scope(|scope| {
        let second_thread = scope.spawn(second);
        (first(), second_thread.join().expect("asking does not panic"))
    })
}

/// Returns an overview of which nodes can vote after a change to `membership`. Waits until there is a leader or the
/// deadline passes, because a removed leader may still be transferring leadership.
pub(crate) fn overview_after_change(mut config: Config, membership: &Configuration) -> Overview {
    let deadline = Instant::now() + config.deadline;
    config.nodes.retain(|node, _| membership.nodes().contains(*node));
    // If none of the known nodes is still a member, start from the addresses in the new membership.
    if config.nodes.is_empty() {
        config.nodes = resolved(membership, NodeSet::EMPTY, deadline);
    }

    loop {
        let (.., overview) = discover(&mut config);
        if overview.leader.is_some() || Instant::now() >= deadline {
            return overview;
        }
        thread::sleep(LEADER_POLL_INTERVAL);
    }
}

/// Returns the membership whose votes the nodes currently request.
///
/// This is normally `chosen`, but while there is no leader, a Raft node's log can hold a newer membership. That change
/// can still be undone, so it doesn't make any more nodes safe to stop.
pub(crate) fn effective_membership(chosen: Configuration, overview: &Overview) -> Configuration {
    // Memberships are ordered by their number. For the same number, a completed change is newer than one in progress.
    let version = |membership: &Configuration| (membership.members.number, membership.old.is_none());
    let newest_in_logs =
        overview.nodes.values().filter_map(|node| node.members.as_ref()).max_by_key(|membership| version(membership));
    match newest_in_logs.filter(|newest| overview.leader.is_none() && version(newest) > version(&chosen)) {
        Some(newest) => Configuration { removed: chosen.may_stop(), ..newest.clone() },
        None => chosen,
    }
}

/// Describes the membership and its fault tolerance in a few sentences.
pub(crate) fn summary(membership: &Configuration, overview: &Overview) -> String {
    let quorums = membership.members.quorums;
    let voters = membership.members.voters();
    let [tolerated_now, tolerated_at_best] = tolerated_failures(membership, overview);
    let failures = if tolerated_now == 0 { "no failures".into() } else { counted(tolerated_now, "failure") };

    let mut text = format!("Voters: {}. They tolerate {failures}", names(voters));
    if overview.leader.is_none() {
        text = format!("Voters: {}. They can't accept writes without a leader", names(voters));
    } else if tolerated_now < tolerated_at_best {
        let extra_failures =
            if tolerated_now == 0 { "another failure".into() } else { format!("more than {failures} on top of that") };
        text = format!(
            "Voters: {}. Not all of them can vote right now, and the cluster can't tolerate {extra_failures}. With \
             every voter available, it tolerates {}",
            names(voters),
            counted(tolerated_at_best, "failure")
        );
    }

    match quorums.rule() {
        Rule::Majority if voters.len().is_multiple_of(2) && overview.leader.is_some() => {
            text.push_str(", the same as with one voter fewer.");
        }
        Rule::Majority => text.push('.'),
        Rule::Flexible(phase1_size, phase2_size) => {
            _ = write!(text, ", with quorums of {phase1_size} in phase 1 and {phase2_size} in phase 2.");
        }
        rule => _ = write!(text, ", with the quorum system `{rule}`."),
    }

    if !membership.members.learners.is_empty() {
        _ = write!(text, " Learners: {}.", names(membership.members.learners));
    }
    if let Some(old_quorums) = membership.old {
        _ = write!(
            text,
            " A membership change is in progress, so the old voters ({}) are still needed.",
            names(old_quorums.members())
        );
    }
    if overview.leader.is_none() {
        text.push_str(" No leader has confirmed this membership, so it may be out of date.");
    }
    text
}

/// Describes the membership as a JSON object.
pub(crate) fn to_json(membership: &Configuration, overview: &Overview) -> Value {
    let [tolerated_now, tolerated_at_best] = tolerated_failures(membership, overview);
    let node_names = |nodes: NodeSet| nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>();
    let addresses = membership.members.addresses.iter().filter(|(node, _)| membership.nodes().contains(**node));

    json!({
        "changes": membership.members.number,
        "voters": node_names(membership.members.voters()),
        "learners": node_names(membership.members.learners),
        "leaving": node_names(membership.nodes().difference(membership.members.nodes())),
        "may_stop": node_names(membership.may_stop()),
        "quorums": membership.members.quorums.rule().to_string(),
        "tolerates": tolerated_now,
        "tolerates_at_best": tolerated_at_best,
        "can_vote": node_names(overview.can_vote(membership.all_voters())),
        "confirmed": overview.leader.is_some(),
        "addresses": addresses.map(|(node, address)| (node.to_string(), json!(address))).collect::<Value>(),
    })
}

/// Extends the JSON `fields` of `node` with whether it can vote, the reason if it can't, and what it knows of the log.
pub(crate) fn with_voting_status(mut fields: Value, node: NodeId, overview: &Overview) -> Value {
    let reason = overview.obstacle(node).map(|obstacle| format!("{node} {obstacle}"));
    let leader_membership = overview.leader.and_then(|leader| overview.nodes.get(&leader)?.members.as_ref());
    let learner_reason = || leader_membership?.members.learners.contains(node).then(|| format!("{node} is a learner"));
    let reason = reason.or_else(learner_reason);

    fields["can_vote"] = reason.is_none().into();
    fields["why"] = reason.into();
    fields["knows"] = overview.nodes.get(&node).map(knowledge::to_json).into();
    fields
}

/// Returns how many voters may fail now, and how many could fail if all of them were able to vote. Without a leader,
/// the first number is 0.
fn tolerated_failures(membership: &Configuration, overview: &Overview) -> [usize; 2] {
    let able_to_vote = overview.leader.map_or(NodeSet::EMPTY, |_| overview.can_vote(membership.nodes()));
    [able_to_vote, membership.nodes()].map(|nodes| tolerated(membership, nodes).unwrap_or(0))
}

/// Formats a number of slots, such as "1 slot" or "2 slots".
pub(crate) fn format_slots(count: u64) -> String {
    counted(count, "slot")
}

/// How often to check whether a leader has been elected after a membership change.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(50);
