//! Describes the members: their roles, and how far each of them is.

use std::process::ExitCode;

use paxos_kv::{
    Ask, Reply,
    members::{Configuration, Objection},
};
use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    inspect::{Inspected, ask, silent_leader},
    overview::Overview,
    readiness::{Obstacle, Readiness, tolerated},
    tools::target::each_inspected,
    update_members,
};
use serde_json::json;

use super::advice::advise;
use crate::{
    knowledge,
    kv::{Purpose, Target},
    output::{on_stderr, say},
    voters::{find, in_use, names, slots, summary, to_json, with_vote},
};

/// Shows the members. This needs no leader, because the user needs it most when there is none.
pub(super) fn run(target: &Target) -> anyhow::Result<ExitCode> {
    let mut config = target.config()?;
    let ((inspected, now, strays, overview), deadline) = (find(&mut config), target.deadline());
    let running: NodeSet = inspected.iter().filter(|(_, found)| found.is_ok()).map(|(node, _)| *node).collect();
    let Some(now) = now else {
        let objection = match inspected.values().flatten().next() {
            None => {
                let problem = format!("cannot get the members from any node: {}", each_inspected(&inspected));
                let mismatch = inspected.values().find_map(|found| found.as_ref().err()?.mismatch());
                return Err(target.unavailable(Purpose::Members, problem, mismatch).into());
            }
            Some(found) if found.status.leaderless => Objection::Fixed,
            Some(_) => Objection::Version(running),
        };
        return Err(target.failed(objection, false).into());
    };
    // A command that was interrupted, or that had no --cluster, has not updated the file.
    if let Some(file) = target.description().filter(|_| 0 < now.members.number)
        && let Some(node) = running.iter().next()
        && let Ok(Reply::Founding { members, .. }) = ask(&config, node, &Ask::Founding, deadline)
        && let Err(error) = update_members(&file, &members.quorums, &now)
    {
        on_stderr(format_args!("warning: {error:#}"));
    }
    let now = in_use(now, &overview);
    print(&now, &overview, &inspected, target);
    advise(&now, &strays, overview.leader.is_some(), target);
    if overview.leader.is_none() && !target.json() {
        target.remedies(Purpose::Members, &config, &inspected, Some(&now)).into_iter().for_each(on_stderr);
    }
    Ok(ExitCode::from(u8::from(overview.leader.is_none())))
}

fn print(now: &Configuration, overview: &Overview, inspected: &Inspected, target: &Target) {
    let applied = |node| Some(overview.nodes.get(&node)?.applied.0);
    let (leader, most) = (overview.leader, now.nodes().iter().filter_map(applied).max().unwrap_or(0));
    let address = |node| now.members.addresses.get(&node).map_or("?", String::as_str);
    let behind = |node| applied(node).map(|applied| most - applied);
    if target.json() {
        let node = |node: NodeId| json!({ "node": node.to_string(), "address": address(node), "role": role(node, now), "behind": behind(node) });
        let mut fields = to_json(now, overview);
        fields["advice"] = advice(now, overview, inspected, target).into();
        fields["leader"] = leader.map(|leader| leader.to_string()).into();
        fields["nodes"] = now.nodes().iter().map(|id| with_vote(node(id), id, overview)).collect();
        return say(fields);
    }
    let width = now.nodes().iter().map(|node| address(node).len()).fold("address".len(), usize::max);
    say(format_args!("node  {:width$}  role     state", "address"));
    for node in now.nodes() {
        let state = match (overview.obstacle(node), behind(node)) {
            (Some(Obstacle::Behind), Some(count)) => {
                format!("can't vote yet: catching up, {} behind", slots(count))
            }
            (Some(Obstacle::Silent), Some(_)) => "running, but not responding to the leader".into(),
            (Some(Obstacle::Silent), None) if refusal(node, inspected).is_some() => REFUSES.into(),
            (Some(obstacle), _) => obstacle.to_string(),
            (None, _) if leader == Some(node) => "leader".into(),
            (None, None) => "responds to the leader, but not to this command".into(),
            (None, Some(_)) => "up to date".into(),
        };
        say(format_args!("{:4}  {:width$}  {:7}  {state}", node.to_string(), address(node), role(node, now)));
    }
    say(summary(now, overview));
    if !now.may_stop().is_empty() {
        say(format_args!("Removed and safe to stop: {}.", names(now.may_stop())));
    }
    overview.nodes.values().filter(|_| leader.is_none()).for_each(say);
    advice(now, overview, inspected, target).into_iter().for_each(say);
}

/// What to do about the voters that cannot vote.
fn advice(now: &Configuration, overview: &Overview, inspected: &Inspected, target: &Target) -> Vec<String> {
    let (voters, mut lines) = (now.all_voters(), Vec::new());
    let able = overview.can_vote(voters);
    let is_down =
        |node: &NodeId| !overview.nodes.contains_key(node) && overview.obstacle(*node) == Some(Obstacle::Silent);
    let down: NodeSet = voters.iter().filter(is_down).collect();
    lines.extend(
        now.nodes().iter().filter_map(|node| Some(format!("{node} {REFUSES}: {}.", refusal(node, inspected)?))),
    );
    // Another refusal can come from a node of another cluster, at the address of a dead member.
    let has_failed = |node: &NodeId| refusal(*node, inspected).is_none_or(|why| !why.starts_with("TLS: "));
    let failed: NodeSet = down.iter().filter(has_failed).collect();
    if let Some(node) = failed.iter().next() {
        let learner = now.members.learners.iter().find(|learner| overview.obstacle(*learner).is_none());
        let new = learner.map_or_else(|| "NEW=HOST:PORT".into(), |learner| learner.0.to_string());
        let can_change = overview.leader.is_some() && now.old.is_none() && tolerated(now, able).is_some();
        let replace = format!("Restart {node}, or replace it with `paxos members replace {} {new}`", node.0);
        let advice = if can_change {
            target.advice(replace)
        } else {
            "Restart the failed nodes before you change the membership".into()
        };
        lines.push(format!("Not responding: {}. {advice}.", names(failed)));
    }
    let unable = voters.difference(able).difference(failed);
    let with_data = voters.difference(down).iter().filter(|node| overview.obstacle(*node) != Some(Obstacle::Recovers));
    let stored = |node: &Readiness| node.applied.0 + node.unconfirmed;
    // Of two nodes with equal logs, one that recovers may lack more than it knows.
    let rank = |node: &&Readiness| (stored(node), node.obstacle != Some(Obstacle::Recovers));
    if overview.leader.is_some() {
        lines.extend(
            (!unable.is_empty())
                .then(|| format!("Cannot vote now: {}. Each such node counts as a failure.", names(unable))),
        );
    } else if let Some(silent) = silent_leader(inspected) {
        lines.push(format!("{silent}."));
    } else if tolerated(now, with_data.collect()).is_some() {
        lines.push(
            "There is no leader, although enough voters are running. Try again, and check that they can reach each \
             other."
                .into(),
        );
    } else if let Some(best) = overview.nodes.values().filter(|node| 0 < stored(node)).max_by_key(rank) {
        lines.push(format!(
            "There is no leader. Restart enough voters for a quorum, at new addresses if necessary. Only if too few \
             voters still have their data to form a quorum, save what {} knows with {}, and restore that backup as a \
             new cluster.",
            best.node,
            target.advice(knowledge::backup(best))
        ));
    } else {
        lines.push("There is no leader, and no running node has any data. Start the voters that have it.".into());
    }
    lines
}

fn refusal(node: NodeId, inspected: &Inspected) -> Option<&str> {
    if let Err(ClientError::Refused(why)) = inspected.get(&node)? { Some(why) } else { None }
}

fn role(node: NodeId, now: &Configuration) -> &'static str {
    match (now.members.voters().contains(node), now.members.learners.contains(node)) {
        (true, _) => "voter",
        (false, true) => "learner",
        (false, false) => "leaving",
    }
}

/// The state of a node that refuses this command, or is refused by it.
pub(super) const REFUSES: &str = "responds, but the handshake fails";
