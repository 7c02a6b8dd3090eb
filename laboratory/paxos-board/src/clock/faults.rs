//! Names the faults of a run, and their repairs.

use std::collections::BTreeSet;

use paxos_process::NodeSet;

use super::{Observation, Situation};
use crate::{
    Moved,
    reach::{Link, Reach},
    words::{joined, names},
};

/// The kind and the text of the moment, if the command is a fault or a repair. `before` is the cluster before it.
pub(super) fn fault(seen: &Observation<'_>, before: &Situation) -> Option<(&'static str, String)> {
    if before.reach.cut != seen.now.reach.cut {
        return Some(links(&seen.now, &before.reach));
    }
    let message = |Moved { from, to, text, .. }: &Moved| format!("“{text}” from {from} to {to}");
    Some(match *seen.command.split(' ').collect::<Vec<_>>() {
        ["crash", node, ..] => {
            ("crash", format!("{}{node} crashes.", if before.leads(node) { "The leader " } else { "" }))
        }
        ["restart", node] if seen.now.reach.lost_disks.iter().any(|lost| lost.to_string() == node) => {
            ("repair", format!("{node} restarts with an empty disk. It can't vote until it has recovered."))
        }
        ["restart", node] => ("repair", format!("{node} restarts from the state on its disk.")),
        ["lose", node] => ("crash", format!("{node} loses its disk.")),
        // The clock also drops messages, but only because of a fault that has its moment already.
        ["drop", ..] => {
            let lost = seen.moved.first().filter(|moved| could_arrive(moved, &seen.now.reach))?;
            ("crash", format!("The message {} is lost.", message(lost)))
        }
        ["duplicate", ..] => ("note", format!("A duplicate of the message {} arrives.", message(seen.moved.first()?))),
        _ => return None,
    })
}

fn could_arrive(message: &Moved, reach: &Reach) -> bool {
    let node = |name: &str| reach.nodes.iter().find(|node| node.to_string() == name);
    let link = node(&message.from).zip(node(&message.to));
    link.is_some_and(|(from, to)| reach.running.contains(to) && reach.works(from, to))
}

fn links(now: &Situation, before: &Reach) -> (&'static str, String) {
    let (cut, sides) = (&now.reach.cut, now.reach.sides());
    if cut.is_empty() {
        return ("repair", "The network heals, and all links work again.".to_owned());
    }
    if 1 < sides.len() && sides != before.sides() {
        return ("cut", split(now, &sides));
    }
    let broken = changed(&(cut - &before.cut), "cut");
    let repaired = changed(&(&before.cut - cut), "healed");
    let kind = if broken.is_some() { "cut" } else { "repair" };
    (kind, [broken, repaired].into_iter().flatten().collect::<Vec<_>>().join(" "))
}

fn split(now: &Situation, sides: &[NodeSet]) -> String {
    let Situation { reach, leaders, .. } = now;
    let named: Vec<String> = sides.iter().map(|side| names(*side).join(" ")).collect();
    let mut text = format!("The network is partitioned: {}.", named.join(" | "));
    if reach.quorums.is_none() {
        return text;
    }
    let quorum = reach.quorum();
    if let Some(leader) = leaders.last() {
        let does = if reach.can_choose(leader.node) { "can still reach" } else { "is cut off from" };
        text += &format!(" The leader {} {does} a {quorum}.", leader.node);
    }
    text
}

/// A sentence about links that are now in this `state`. It names the two directions of a link together.
fn changed(links: &BTreeSet<Link>, state: &str) -> Option<String> {
    let name = |&(from, to): &Link| {
        if links.contains(&(to, from)) {
            (from < to).then(|| format!("{from} ↔ {to}"))
        } else {
            Some(format!("{from} → {to}"))
        }
    };
    match links.iter().filter_map(name).collect::<Vec<_>>().as_slice() {
        [] => None,
        [link] => Some(format!("The link {link} is {state}.")),
        several => Some(format!("The links {} are {state}.", joined(several, "and"))),
    }
}
