//! Warnings for the operator of a cluster, each with advice. They concern nodes that have lost their data, and nodes
//! with different states.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use paxos_kv::{Ask, Reply, members::Configuration};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_server::{
    cluster::{Cause, LocalCluster},
    inspect::{Inspected, ask_all},
    states::{ADVICE, Comparison},
};
use serde_json::{Value, json};

use crate::{
    kv::Named,
    output::{called, quoted},
    voters,
};

/// A warning about some nodes.
pub(super) struct Warning {
    /// Whether nodes have different states, which must never happen. Otherwise, nodes have lost their data.
    pub(super) is_alarm: bool,
    pub(super) nodes: BTreeSet<NodeId>,
    /// What is wrong, and what to do.
    pub(super) text: String,
}

impl Warning {
    pub(super) fn to_json(&self) -> Value {
        let kind = if self.is_alarm { "different states" } else { "lost data" };
        let nodes: Vec<_> = self.nodes.iter().map(NodeId::to_string).collect();
        json!({ "kind": kind, "nodes": nodes, "text": self.text })
    }
}

/// The warnings about lost data, from the answers of the nodes and from the logs in the directory of the cluster.
pub(super) fn warnings(
    named: &Named,
    inspected: &Inspected,
    members: Option<&Configuration>,
    deadline: Instant,
) -> Vec<Warning> {
    let missing = |node: NodeId| {
        let peers = inspected[&node].as_ref().map_or(&[][..], |found| &found.peers);
        peers.iter().filter(|peer| !peer.connected).map(|peer| peer.node).collect()
    };
    let is_used = inspected.values().flatten().any(|found| 0 < found.status.applied.0);
    let recovering = match &recovering(named, inspected, deadline) {
        nodes if 1 < nodes.len() => Some(wait_for_each_other(nodes, is_used)),
        nodes => nodes.first().map(|node| recovers(*node, &missing(*node), members.map(|now| now.members.quorums))),
    };
    let silent = inspected.iter().filter(|(_, found)| found.is_err()).map(|(node, _)| *node);
    let gone = silent.filter_map(|node| is_gone(named.local.as_ref()?, node));
    recovering.into_iter().chain(gone).collect()
}

/// The alarm, if nodes have different states. Nodes with an older program have only the digest in their status.
pub(super) fn alarm(inspected: &Inspected, states: &Comparison) -> Option<Warning> {
    let whole =
        states.different.iter().flat_map(|(slot, all)| all.iter().map(|(node, digest)| (*node, *slot, *digest)));
    let in_status = inspected.iter().filter_map(|(node, found)| {
        let status = found.as_ref().ok()?.status;
        (status.digest != 0).then_some((*node, status.applied, status.digest))
    });
    different_states(whole).or_else(|| different_states(in_status)).or_else(|| ahead(&states.ahead))
}

/// A note about the nodes whose content is unknown, although there are others to compare them with.
pub(super) fn not_compared(inspected: &Inspected, states: &Comparison) -> Option<String> {
    let running = || inspected.iter().filter(|(_, found)| found.is_ok()).map(|(node, _)| *node);
    let nodes = names(&running().filter(|node| !states.compared.contains_key(node)).collect());
    (states.is_status_partial && 1 < running().count() && !nodes.is_empty()).then(|| {
        format!(
            "The state of {nodes} was not compared, because a node is behind, needs more time or runs an older \
             version."
        )
    })
}

fn ahead(nodes: &BTreeSet<NodeId>) -> Option<Warning> {
    let text = format!(
        "ALARM: {} and the leader have different states: the leader is missing chosen slots, as if a majority of the \
         nodes had started from old copies of their data. {ADVICE}",
        names(nodes)
    );
    (!nodes.is_empty()).then(|| Warning { is_alarm: true, nodes: nodes.clone(), text })
}

/// Returns a warning if nodes have different states after the same slots. `found` contains the first slot that each
/// node has not applied, and the digest of its state.
fn different_states(found: impl Iterator<Item = (NodeId, Slot, u64)>) -> Option<Warning> {
    let mut states: BTreeMap<_, BTreeMap<_, BTreeSet<_>>> = BTreeMap::new();
    for (node, applied, digest) in found {
        states.entry(applied).or_default().entry(digest).or_default().insert(node);
    }
    let (slot, states) = states.into_iter().find(|(_, states)| 1 < states.len())?;
    let groups: Vec<_> = states.values().map(names).collect();
    let text = format!(
        "ALARM: nodes have different states after applying the slots below {slot} ({}). {ADVICE}",
        groups.join(" versus ")
    );
    Some(Warning { is_alarm: true, nodes: states.into_values().flatten().collect(), text })
}

/// The nodes that have lost their data and do not vote yet.
fn recovering(named: &Named, inspected: &Inspected, deadline: Instant) -> BTreeSet<NodeId> {
    let has_leader = |node: &NodeId| inspected[node].as_ref().is_ok_and(|found| !found.status.leaderless);
    let asked = inspected.keys().copied().filter(has_leader);
    // A node with an older version does not answer this request, so it gets no warning.
    let answers = ask_all(&named.config, asked, &Ask::Recovery, deadline).into_iter();
    answers.filter(|(_, found)| matches!(found, Ok(Reply::Recovery { goes_on: true }))).map(|(node, _)| node).collect()
}

/// The warning about a node that has lost its data and does not vote yet. `missing` contains the nodes to which it has
/// no connection.
fn recovers(node: NodeId, missing: &BTreeSet<NodeId>, quorums: Option<Quorums>) -> Warning {
    if quorums.is_some_and(|quorums| !can_recover(node, &quorums)) {
        let text = format!(
            "{node} has lost its data and can't recover it, because with these quorums the other nodes can't stand in \
             for it. Restore a backup as a new cluster (see `{} restore --help`)",
            called()
        );
        return Warning { is_alarm: false, nodes: [node].into(), text };
    }

    let advice = match missing.len() {
        0 => "This should take only a moment".into(),
        _ => format!("Start {}", names(missing)),
    };
    let text = format!("{node} has lost its data. It won't vote until all other nodes have replied. {advice}");
    Warning { is_alarm: false, nodes: [node].into(), text }
}

/// Whether these quorums allow `node` to recover from a lost disk. `Recovery` in `paxos-multi` explains the limits.
fn can_recover(node: NodeId, quorums: &Quorums) -> bool {
    let others = quorums.members().difference(NodeSet::only(node));
    quorums.is_phase1(others) && quorums.is_phase2(others) && !quorums.is_phase1(NodeSet::only(node))
}

/// The warning about several nodes without data. None of them can vote again, because each needs the answers of all
/// other nodes. None has voted since its start, so data that comes back is still complete. `is_used` says whether
/// any node has applied a slot, in which case the cluster isn't new.
fn wait_for_each_other(nodes: &BTreeSet<NodeId>, is_used: bool) -> Warning {
    let names = names(nodes);
    let otherwise = if is_used {
        "If the data is lost, replace these nodes if the others form a quorum, and otherwise restore a backup as a new \
         cluster"
    } else {
        "If this is a new cluster, stop all nodes and start them with --new-cluster"
    };
    let text = format!(
        "{names} have no data. They cannot vote because each is waiting for the others to reply. If the data is on \
         disks that aren't mounted, stop these nodes, mount the disks and start the nodes again. {otherwise}"
    );
    Warning { is_alarm: false, nodes: nodes.clone(), text }
}

/// The warning about a node that does not start, because it disagrees with the others, has an old copy of its data, or
/// has lost them and its protocol has no recovery rule. `None` if the node is down for another reason.
fn is_gone(cluster: &LocalCluster, node: NodeId) -> Option<Warning> {
    let cause = cluster.cause(node);
    if matches!(cause, Cause::OldCopy | Cause::Disagreement) {
        return Some(Warning {
            is_alarm: cause == Cause::Disagreement,
            nodes: [node].into(),
            text: cluster.last_words(node),
        });
    }
    let directory = quoted(&cluster.directory.display().to_string());
    let available = "The other nodes keep working as long as they form a quorum";
    let advice = match (cluster.protocol.has_leader(), cluster.members.len()) {
        (true, 1) => {
            format!("It was the only member, so restore a backup as a new cluster (see `{} restore --help`)", called())
        }
        (true, _) => format!(
            "{available}. Replace it with a node that has a new ID: `{} members replace {} NEW --cluster {directory}`",
            called(),
            node.0
        ),
        (false, 1) => "It was the only member, so create a new cluster".into(),
        (false, _) => format!(
            "{available}. To get back to the full number of nodes, create a new cluster and copy the keys to it"
        ),
    };
    let text = format!(
        "{node} has lost its data and must stay down permanently, because {} can't recover such a node. {advice}",
        cluster.protocol.title()
    );
    (cause == Cause::NoRecovery).then(|| Warning { is_alarm: false, nodes: [node].into(), text })
}

fn names(nodes: &BTreeSet<NodeId>) -> String {
    voters::names(nodes.iter().copied().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_about_lost_data_can_work() {
        let (all, two) = (NodeSet::first(3), BTreeSet::from([NodeId(2), NodeId(3)]));
        let advice = |quorums| recovers(NodeId(3), &BTreeSet::new(), Some(quorums)).text;
        assert!(advice(Quorums::majority(all).unwrap()).contains("only a moment"));
        for (phase1, phase2) in [(3, 1), (1, 3)] {
            assert!(advice(Quorums::flexible(all, phase1, phase2).unwrap()).contains("can't recover"));
        }

        assert!(wait_for_each_other(&two, false).text.contains("--new-cluster"));
        assert!(!wait_for_each_other(&two, true).text.contains("--new-cluster"));
    }

    #[test]
    fn different_states_after_the_same_slots_are_an_alarm() {
        let check = |states: &[(u64, u64)], expected: &str| {
            let nodes = (1..).map(NodeId).zip(states);
            let warning = different_states(nodes.map(|(node, &(applied, digest))| (node, Slot(applied), digest)));
            let text = warning.as_ref().map_or("", |warning| &warning.text);
            assert!(text.contains(expected) && warning.is_some() != expected.is_empty(), "{states:?}: {text}");
            assert!(warning.is_none_or(|warning| warning.is_alarm));
        };
        check(&[(5, 1), (5, 1), (5, 1)], "");
        check(&[(5, 1), (6, 2), (7, 3)], "");
        check(&[(0, 0), (0, 0), (0, 0)], "");
        check(&[(5, 1), (5, 2), (7, 3)], "different states after applying the slots below s5 (n1 versus n2)");
        check(&[(5, 1), (5, 2), (5, 1)], "(n1 and n3 versus n2)");
    }

    #[test]
    fn a_comparison_raises_the_alarm_without_the_digests_in_the_status() {
        let text = |states: &Comparison| alarm(&Inspected::new(), states).filter(|it| it.is_alarm).map(|it| it.text);
        let mut states = Comparison::default();
        assert_eq!(text(&states), None);
        states.ahead.insert(NodeId(3));
        assert!(text(&states).unwrap().starts_with("ALARM: n3 and the leader have different states"));
        states.different = Some((Slot(8), [(NodeId(1), 1), (NodeId(2), 2)].into()));
        assert!(
            text(&states)
                .unwrap()
                .starts_with("ALARM: nodes have different states after applying the slots below s8 (n1 versus n2)")
        );
    }

    #[test]
    fn several_nodes_without_data_cannot_recover() {
        let warning = wait_for_each_other(&[1, 2, 3].map(NodeId).into(), false);
        assert!(warning.text.starts_with("n1, n2 and n3 have no data") && warning.text.contains("--new-cluster"));
    }

    #[test]
    fn a_node_that_recovers_waits_for_those_that_are_missing() {
        let check = |missing: &[u8], expected: &str| {
            let text = recovers(NodeId(2), &missing.iter().copied().map(NodeId).collect(), None).text;
            assert!(text.starts_with("n2 has lost its data.") && text.ends_with(expected), "{text}");
        };
        check(&[1, 3], "Start n1 and n3");
        check(&[], "a moment");
    }
}
