//! Describes faults (crashes, cut links and lost messages) and their repairs for the timeline.

use std::collections::BTreeSet;

use paxos_process::NodeSet;

use super::{ClusterState, Observation};
use crate::{
    Moved,
    connectivity::{Connectivity, Link},
    phrases::{join_list, node_names},
};

/// Returns the [kind](crate::Moment::kind) and text of a timeline entry if the observed command is a fault or a repair.
/// `previous_state` is the cluster's state before the command.
pub(super) fn describe_fault(
    observation: &Observation<'_>,
    previous_state: &ClusterState,
) -> Option<(&'static str, String)> {
    if previous_state.connectivity.cut_links != observation.state.connectivity.cut_links {
        return Some(describe_link_change(&observation.state, &previous_state.connectivity));
    }

    let describe_message = |Moved { from, to, text, .. }: &Moved| format!("“{text}” from {from} to {to}");
    let connectivity = &observation.state.connectivity;
    let has_lost_disk = |name: &str| connectivity.lost_disks.iter().any(|id| id.to_string() == name);

    let words: Vec<&str> = observation.command.split(' ').collect();
    Some(match *words {
        ["crash", node, ..] => {
            let title = if previous_state.is_leader(node) { "The leader " } else { "" };
            ("crash", format!("{title}{node} crashes."))
        }
        ["restart", node] if has_lost_disk(node) => {
            ("repair", format!("{node} restarts with an empty disk. It can't vote until it has recovered."))
        }
        ["restart", node] => ("repair", format!("{node} restarts from the state on its disk.")),
        ["lose", node] => ("crash", format!("{node} loses its disk.")),
        // The clock drops messages too, but only as a result of a fault that is already in the timeline.
        ["drop", ..] => {
            let lost = observation.moved_messages.first().filter(|message| could_arrive(message, connectivity))?;
            ("crash", format!("The message {} is lost.", describe_message(lost)))
        }
        ["duplicate", ..] => {
            let duplicate = observation.moved_messages.first()?;
            ("note", format!("A duplicate of the message {} arrives.", describe_message(duplicate)))
        }
        _ => return None,
    })
}

/// Whether the message's receiver is running and its link works.
fn could_arrive(message: &Moved, connectivity: &Connectivity) -> bool {
    let find_node = |name: &str| connectivity.nodes.iter().find(|id| id.to_string() == name);
    let link = find_node(&message.from).zip(find_node(&message.to));
    link.is_some_and(|(from, to)| connectivity.running.contains(to) && connectivity.link_works(from, to))
}

/// Returns the kind and text of a timeline entry for a command that cut or healed links.
fn describe_link_change(state: &ClusterState, previous: &Connectivity) -> (&'static str, String) {
    let cut_links = &state.connectivity.cut_links;
    let sides = state.connectivity.sides();

    if cut_links.is_empty() {
        return ("repair", "The network heals, and all links work again.".to_owned());
    }
    if sides.len() > 1 && sides != previous.sides() {
        return ("cut", describe_partition(state, &sides));
    }

    let cut_text = describe_links(&(cut_links - &previous.cut_links), "cut");
    let healed_text = describe_links(&(&previous.cut_links - cut_links), "healed");
    let kind = if cut_text.is_some() { "cut" } else { "repair" };
    let sentences: Vec<String> = [cut_text, healed_text].into_iter().flatten().collect();
    (kind, sentences.join(" "))
}

/// Lists the sides of a new partition, and reports whether the newest leader can still reach a quorum.
fn describe_partition(state: &ClusterState, sides: &[NodeSet]) -> String {
    let ClusterState { connectivity, leaders, .. } = state;
    let side_names: Vec<String> = sides.iter().map(|side| node_names(*side).join(" ")).collect();
    let mut text = format!("The network is partitioned: {}.", side_names.join(" | "));
    if connectivity.quorums.is_none() {
        return text;
    }

    let quorum = connectivity.quorum_noun();
    if let Some(leader) = leaders.last() {
        let verb = if connectivity.can_choose(leader.node) { "can still reach" } else { "is cut off from" };
        text += &format!(" The leader {} {verb} a {quorum}.", leader.node);
    }
    text
}

/// Returns a sentence stating that `links` are now in `new_state`, or `None` if there are no links. The two directions
/// of a link are listed as one.
fn describe_links(links: &BTreeSet<Link>, new_state: &str) -> Option<String> {
    let format_link = |&(from, to): &Link| {
        if links.contains(&(to, from)) {
            (from < to).then(|| format!("{from} ↔ {to}"))
        } else {
            Some(format!("{from} → {to}"))
        }
    };

    let link_names: Vec<String> = links.iter().filter_map(format_link).collect();
    match link_names.as_slice() {
        [] => None,
        [link] => Some(format!("The link {link} is {new_state}.")),
        _ => Some(format!("The links {} are {new_state}.", join_list(&link_names, "and"))),
    }
}
