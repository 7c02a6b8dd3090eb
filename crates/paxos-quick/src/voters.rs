//! The members of a store as text and as JSON, and how many of them may fail. For `members` and `kv status`.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{client::Config, members::Configuration};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
pub(crate) use paxos_server::tools::target::names;
use paxos_server::{
    inspect::{Inspected, inspect_members, inspect_others, resolved, strays},
    overview::Overview,
    readiness::tolerated,
};
use serde_json::{Value, json};

use crate::{checks::counted, knowledge};

/// Asks all members that the nodes of `config` know, and those that these know. So a node that has missed changes still
/// leads to the present members. Returns the newest chosen ones, and the [`strays`].
pub(crate) fn find(config: &mut Config) -> (Inspected, Option<Configuration>, BTreeMap<NodeId, String>, Overview) {
    let (mut asked, mut moved) = (NodeSet::EMPTY, NodeSet::EMPTY);
    loop {
        asked = asked.union(config.nodes.keys().copied().collect());
        let (mut inspected, chosen) = inspect_members(config, Instant::now() + config.deadline);
        let (overview, strays) =
            both(|| Overview::of(config, &inspected), || strays(config, &inspected, Instant::now() + config.deadline));
        let silent: NodeSet = inspected.iter().filter(|(_, found)| found.is_err()).map(|(node, _)| *node).collect();
        if let Some(mut now) = chosen.clone().map(|chosen| in_use(chosen, &overview)) {
            now.members.addresses.extend(strays.clone());
            inspect_others(config, &mut inspected, &now, Instant::now() + config.deadline);
        }
        // A node that is found at another address is missing in the overview. This repeats the round once for each
        // node.
        let found = silent.difference(moved).iter().filter(|node| inspected[node].is_ok()).collect();
        moved = moved.union(found);
        if found.is_empty() && inspected.iter().all(|(node, found)| found.is_err() || asked.contains(*node)) {
            return (inspected, chosen, strays, overview);
        }
    }
}

/// Asks two questions at the same time, because each takes seconds if the nodes are far.
pub(crate) fn both<A, B: Send>(one: impl FnOnce() -> A, other: impl FnOnce() -> B + Send) -> (A, B) {
    thread::scope(|scope| {
        let other = scope.spawn(other);
        (one(), other.join().expect("asking does not panic"))
    })
}

/// Which nodes can vote after a change to the members `now`. A removed leader may still be handing over.
pub(crate) fn after_change(mut config: Config, now: &Configuration) -> Overview {
    let deadline = Instant::now() + config.deadline;
    config.nodes.retain(|node, _| now.nodes().contains(*node));
    if config.nodes.is_empty() {
        config.nodes = resolved(now, NodeSet::EMPTY, deadline);
    }
    loop {
        let (.., overview) = find(&mut config);
        if overview.leader.is_some() || deadline <= Instant::now() {
            return overview;
        }
        thread::sleep(Duration::from_millis(50));
    }
}

/// The members whose votes the nodes ask for. Without a leader, the log of a Raft node can have newer ones than
/// `chosen`. Their change can still be undone, so it allows no further node to stop.
pub(crate) fn in_use(chosen: Configuration, overview: &Overview) -> Configuration {
    let version = |it: &Configuration| (it.members.number, it.old.is_none());
    let in_logs = overview.nodes.values().filter_map(|node| node.members.as_ref()).max_by_key(|it| version(it));
    match in_logs.filter(|newest| overview.leader.is_none() && version(&chosen) < version(newest)) {
        Some(newest) => Configuration { removed: chosen.may_stop(), ..newest.clone() },
        None => chosen,
    }
}

/// The members in a few sentences.
pub(crate) fn summary(now: &Configuration, overview: &Overview) -> String {
    let (quorums, voters, [count, at_best]) = (now.members.quorums, now.members.voters(), failures(now, overview));
    let failures = if count == 0 { "no failures".into() } else { counted(count, "failure") };
    let mut text = format!("Voters: {}. They tolerate {failures}", names(voters));
    if overview.leader.is_none() {
        text = format!("Voters: {}. They can't accept writes without a leader", names(voters));
    } else if count < at_best {
        let left = if count == 0 { "another failure".into() } else { format!("more than {failures} on top of that") };
        text = format!(
            "Voters: {}. Not all of them can vote right now, and the cluster can't tolerate {left}. With every voter \
             available, it tolerates {}",
            names(voters),
            counted(at_best, "failure")
        );
    }
    match quorums.rule() {
        Rule::Majority if voters.len() % 2 == 0 && overview.leader.is_some() => {
            text.push_str(", the same as with one voter fewer.");
        }
        Rule::Majority => text.push('.'),
        Rule::Flexible(first, second) => {
            _ = write!(text, ", with quorums of {first} in phase 1 and {second} in phase 2.");
        }
        rule => _ = write!(text, ", with the quorum system `{rule}`."),
    }
    if !now.members.learners.is_empty() {
        _ = write!(text, " Learners: {}.", names(now.members.learners));
    }
    if let Some(old) = now.old {
        _ = write!(
            text,
            " A membership change is in progress, so the old voters ({}) are still needed.",
            names(old.members())
        );
    }
    if overview.leader.is_none() {
        text.push_str(" No leader has confirmed this membership, so it may be out of date.");
    }
    text
}

/// The members as a JSON object.
pub(crate) fn to_json(now: &Configuration, overview: &Overview) -> Value {
    let [count, at_best] = failures(now, overview);
    let list = |nodes: NodeSet| nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>();
    let addresses = now.members.addresses.iter().filter(|(node, _)| now.nodes().contains(**node));
    json!({
        "changes": now.members.number, "voters": list(now.members.voters()), "learners": list(now.members.learners),
        "leaving": list(now.nodes().difference(now.members.nodes())), "may_stop": list(now.may_stop()),
        "quorums": now.members.quorums.rule().to_string(), "tolerates": count, "tolerates_at_best": at_best,
        "can_vote": list(overview.can_vote(now.all_voters())), "confirmed": overview.leader.is_some(),
        "addresses": addresses.map(|(node, address)| (node.to_string(), json!(address))).collect::<Value>(),
    })
}

/// Adds to the `fields` of a node whether it can vote, and what it knows.
pub(crate) fn with_vote(mut fields: Value, node: NodeId, overview: &Overview) -> Value {
    let why = overview.obstacle(node).map(|obstacle| format!("{node} {obstacle}"));
    let now = overview.leader.and_then(|leader| overview.nodes.get(&leader)?.members.as_ref());
    let why = why.or_else(|| now?.members.learners.contains(node).then(|| format!("{node} is a learner")));
    (fields["can_vote"], fields["why"]) = (why.is_none().into(), why.into());
    fields["knows"] = overview.nodes.get(&node).map(knowledge::to_json).into();
    fields
}

/// How many voters may fail now, and how many if all could vote.
fn failures(now: &Configuration, overview: &Overview) -> [usize; 2] {
    let able = overview.leader.map_or(NodeSet::EMPTY, |_| overview.can_vote(now.nodes()));
    [able, now.nodes()].map(|nodes| tolerated(now, nodes).unwrap_or(0))
}

pub(crate) fn slots(count: u64) -> String {
    counted(count, "slot")
}
