//! Describes the members: their roles, and how far each of them is.

use std::process::ExitCode;

use paxos_kv::{
    Ask, Reply,
    members::{Configuration, Objection},
};
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    inspect::{Inspected, ask, inspect_members, inspect_others, leader, strays},
    update_members,
};
use serde_json::json;

use super::advice::advise;
use crate::{
    kv::Target,
    output::{on_stderr, say},
    voters::{names, summary, to_json},
};

/// Shows the members. This needs no leader, because the user needs it most when there is none.
pub(super) fn run(target: &Target) -> anyhow::Result<ExitCode> {
    let (mut config, deadline) = (target.config()?, target.deadline());
    let (mut inspected, now) = inspect_members(&mut config, deadline);
    let running: NodeSet = inspected.iter().filter(|(_, found)| found.is_ok()).map(|(node, _)| *node).collect();
    let Some(now) = now else {
        let why = match inspected.values().flatten().next() {
            None => format!("no node answers. {NO_LEADER}"),
            Some(found) if found.status.leaderless => Objection::Fixed.to_string(),
            Some(_) => Objection::Version(running).to_string(),
        };
        return Err(target.failed(why, false).into());
    };
    // Before the first change, `inspect_members` asks only the nodes that the user has named.
    if now.members.number == 0 && inspected.len() < now.nodes().len() {
        inspect_others(&mut config, &mut inspected, &now, deadline);
    }
    // A command that was interrupted, or that had no --cluster, has not updated the file.
    if let Some(directory) = target.directory().filter(|_| 0 < now.members.number)
        && let Some(node) = running.iter().next()
        && let Ok(Reply::Founding { members, .. }) = ask(&config, node, &Ask::Founding, deadline)
        && let Err(error) = update_members(&directory.join("cluster.toml"), &members.quorums, &now)
    {
        on_stderr(format_args!("warning: {error:#}"));
    }
    print(&now, &inspected, target.json());
    advise(&now, &strays(&config, &inspected, deadline), leader(&inspected).is_some(), target);
    Ok(ExitCode::from(u8::from(leader(&inspected).is_none())))
}

fn print(now: &Configuration, inspected: &Inspected, is_json: bool) {
    let applied = |node| Some(inspected.get(&node)?.as_ref().ok()?.status.applied.0);
    let (leader, most) = (leader(inspected), now.nodes().iter().filter_map(applied).max().unwrap_or(0));
    let address = |node| now.members.addresses.get(&node).map_or("?", String::as_str);
    let behind = |node| applied(node).map(|applied| most - applied);
    if is_json {
        let node = |node: NodeId| json!({ "node": node.to_string(), "address": address(node), "role": role(node, now), "behind": behind(node) });
        let mut fields = to_json(now);
        fields["leader"] = leader.map(|leader| leader.to_string()).into();
        fields["nodes"] = now.nodes().iter().map(node).collect();
        return say(fields);
    }
    let width = now.nodes().iter().map(|node| address(node).len()).fold("address".len(), usize::max);
    say(format_args!("node  {:width$}  role     state", "address"));
    for node in now.nodes() {
        let state = match behind(node) {
            None => "does not answer".into(),
            Some(_) if leader == Some(node) => "leads".into(),
            Some(0) => "up to date".into(),
            Some(slots) => format!("{slots} slots behind"),
        };
        say(format_args!("{:4}  {:width$}  {:7}  {state}", node.to_string(), address(node), role(node, now)));
    }
    say(summary(now));
    let down: NodeSet = now.members.voters().iter().filter(|node| applied(*node).is_none()).collect();
    if !down.is_empty() {
        let (quorums, running) = (now.members.quorums, now.members.voters().difference(down));
        let can_change = quorums.is_phase1(running) && quorums.is_phase2(running);
        let advice =
            if can_change { "Start a failed node, or use `members replace`" } else { "Start failed nodes first" };
        say(format_args!("Failed now: {}. {advice}.", names(down)));
    }
    if !now.may_stop().is_empty() {
        say(format_args!("Removed, and may be stopped: {}.", names(now.may_stop())));
    }
    if leader.is_none() {
        say(format_args!("No node leads. {NO_LEADER}"));
    }
}

fn role(node: NodeId, now: &Configuration) -> &'static str {
    match (now.members.voters().contains(node), now.members.learners.contains(node)) {
        (true, _) => "voter",
        (false, true) => "learner",
        (false, false) => "leaving",
    }
}

/// What to do without a leader.
pub(super) const NO_LEADER: &str = "The members cannot change without a leader. If the majority is lost, start enough \
    voters with their data again: they may have other addresses. If their data is gone, save what a remaining node knows with \
    `paxos backup --node ID` or `--data DIR`, and create a new cluster with `paxos restore`.";
