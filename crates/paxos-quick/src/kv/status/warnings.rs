//! The warnings that `paxos kv status` prints when nodes have lost their data or their states have diverged. Each
//! warning tells the operator what to do.
//!
//! A warning about diverged states is called an *alarm*. It is detected by comparing *digests*, which are hashes of the
//! nodes' states.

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
    membership,
    output::{called, quoted},
};

/// A problem that affects one or more nodes.
pub(super) struct Warning {
    /// True if the nodes' states have diverged, which must never happen. False if the nodes have lost their data.
    pub(super) is_alarm: bool,
    pub(super) nodes: BTreeSet<NodeId>,
    /// A description of the problem and how to fix it.
    pub(super) text: String,
}

impl Warning {
    /// Describes the warning in the format of `kv status --json`.
    pub(super) fn to_json(&self) -> Value {
        let kind = if self.is_alarm { "different states" } else { "lost data" };
        let nodes: Vec<_> = self.nodes.iter().map(NodeId::to_string).collect();
        json!({ "kind": kind, "nodes": nodes, "text": self.text })
    }
}

/// Returns warnings about the nodes that have lost their data or can't start with it. Running nodes are queried, and
/// stopped nodes are diagnosed from their log files in the cluster's directory.
pub(super) fn data_loss_warnings(
    cluster: &Named,
    inspections: &Inspected,
    members: Option<&Configuration>,
    deadline: Instant,
) -> Vec<Warning> {
    let disconnected_peers = |node: NodeId| {
        let peers = inspections[&node].as_ref().map_or(&[][..], |inspection| &inspection.peers);
        peers.iter().filter(|peer| !peer.connected).map(|peer| peer.node).collect()
    };
    let has_applied_slots = inspections.values().flatten().any(|inspection| inspection.status.applied.0 > 0);

    let recovering_nodes = find_recovering_nodes(cluster, inspections, deadline);
    let recovery_warning = if recovering_nodes.len() > 1 {
        Some(deadlocked_recovery_warning(&recovering_nodes, has_applied_slots))
    } else {
        let quorums = members.map(|configuration| configuration.members.quorums);
        recovering_nodes.first().map(|node| single_recovery_warning(*node, &disconnected_peers(*node), quorums))
    };

    let unresponsive_nodes = inspections.iter().filter(|(_, result)| result.is_err()).map(|(node, _)| *node);
    let stopped_warnings = unresponsive_nodes.filter_map(|node| stopped_node_warning(cluster.local.as_ref()?, node));
    recovery_warning.into_iter().chain(stopped_warnings).collect()
}

/// Returns an alarm if the nodes' states have diverged. Besides `comparison`, this checks the digest in each node's
/// status.
pub(super) fn divergence_alarm(inspections: &Inspected, comparison: &Comparison) -> Option<Warning> {
    let compared_digests = comparison
        .different
        .iter()
        .flat_map(|(slot, digests)| digests.iter().map(|(node, digest)| (*node, *slot, *digest)));
    let status_digests = inspections.iter().filter_map(|(node, result)| {
        let status = result.as_ref().ok()?.status;
        (status.digest != 0).then_some((*node, status.applied, status.digest))
    });

    digest_mismatch_alarm(compared_digests)
        .or_else(|| digest_mismatch_alarm(status_digests))
        .or_else(|| ahead_of_leader_alarm(&comparison.ahead))
}

/// Returns a note that lists the running nodes whose state couldn't be compared, even though there were other nodes to
/// compare it with. The note is needed only for a custom state machine, whose status digest doesn't cover the whole
/// state.
pub(super) fn uncompared_nodes_note(inspections: &Inspected, comparison: &Comparison) -> Option<String> {
    let running_nodes = || inspections.iter().filter(|(_, result)| result.is_ok()).map(|(node, _)| *node);
    let uncompared_nodes = running_nodes().filter(|node| !comparison.compared.contains_key(node)).collect();
    let node_names = join_names(&uncompared_nodes);
    if !comparison.is_status_partial || running_nodes().count() <= 1 || node_names.is_empty() {
        return None;
    }

    Some(format!(
        "The state of {node_names} was not compared, because a node is behind, needs more time or runs an older \
         version."
    ))
}

/// Returns an alarm for `nodes`, which have applied chosen slots that the leader is missing. Returns `None` if the set
/// is empty.
fn ahead_of_leader_alarm(nodes: &BTreeSet<NodeId>) -> Option<Warning> {
    if nodes.is_empty() {
        return None;
    }

    let text = format!(
        "ALARM: {} and the leader have different states: the leader is missing chosen slots, as if a majority of the \
         nodes had started from old copies of their data. {ADVICE}",
        join_names(nodes)
    );
    Some(Warning { is_alarm: true, nodes: nodes.clone(), text })
}

/// Returns an alarm if nodes have different states after applying the same slots. Each item of `digests` holds a node,
/// the first slot that it hasn't applied, and the digest of its state.
fn digest_mismatch_alarm(digests: impl Iterator<Item = (NodeId, Slot, u64)>) -> Option<Warning> {
    // Group the nodes by slot, and then by digest.
    let mut nodes_by_slot: BTreeMap<_, BTreeMap<_, BTreeSet<_>>> = BTreeMap::new();
    for (node, applied, digest) in digests {
        nodes_by_slot.entry(applied).or_default().entry(digest).or_default().insert(node);
    }

    let (slot, nodes_by_digest) = nodes_by_slot.into_iter().find(|(_, by_digest)| by_digest.len() > 1)?;
    let groups: Vec<_> = nodes_by_digest.values().map(join_names).collect();
    let text = format!(
        "ALARM: nodes have different states after applying the slots below {slot} ({}). {ADVICE}",
        groups.join(" versus ")
    );
    Some(Warning { is_alarm: true, nodes: nodes_by_digest.into_values().flatten().collect(), text })
}

/// Returns the nodes that have lost their data and can't vote until they have recovered.
fn find_recovering_nodes(cluster: &Named, inspections: &Inspected, deadline: Instant) -> BTreeSet<NodeId> {
    let is_leader_based =
        |node: &NodeId| inspections[node].as_ref().is_ok_and(|inspection| !inspection.status.leaderless);
    let recipients = inspections.keys().copied().filter(is_leader_based);

    let replies = ask_all(&cluster.config, recipients, &Ask::Recovery, deadline).into_iter();
    let recovering = replies.filter(|(_, reply)| matches!(reply, Ok(Reply::Recovery { goes_on: true })));
    recovering.map(|(node, _)| node).collect()
}

/// Returns the warning for a single node that has lost its data and can't vote yet. `disconnected_peers` contains the
/// nodes that it can't reach. If the `quorums` rule out a recovery, the warning advises restoring a backup.
fn single_recovery_warning(node: NodeId, disconnected_peers: &BTreeSet<NodeId>, quorums: Option<Quorums>) -> Warning {
    if quorums.is_some_and(|quorums| !can_recover(node, &quorums)) {
        let text = format!(
            "{node} has lost its data and can't recover it, because with these quorums the other nodes can't stand in \
             for it. Restore a backup as a new cluster (see `{} restore --help`)",
            called()
        );
        return Warning { is_alarm: false, nodes: [node].into(), text };
    }

    let advice = match disconnected_peers.len() {
        0 => "This should take only a moment".into(),
        _ => format!("Start {}", join_names(disconnected_peers)),
    };
    let text = format!("{node} has lost its data. It won't vote until all other nodes have replied. {advice}");
    Warning { is_alarm: false, nodes: [node].into(), text }
}

/// Returns true if these quorums allow `node` to recover from a lost disk. The other nodes must form a quorum in both
/// phases, and `node` must not be a phase 1 quorum on its own. `Recovery` in `paxos-multi` explains why.
fn can_recover(node: NodeId, quorums: &Quorums) -> bool {
    let others = quorums.members().difference(NodeSet::only(node));
    quorums.is_phase1(others) && quorums.is_phase2(others) && !quorums.is_phase1(NodeSet::only(node))
}

/// Returns the warning for several nodes that have no data. None of them can resume voting, because each needs a reply
/// from every other node. They haven't voted since they started, so their old data is still complete if it turns up.
///
/// `has_applied_slots` is true if any node has applied a slot, in which case the cluster isn't new.
fn deadlocked_recovery_warning(nodes: &BTreeSet<NodeId>, has_applied_slots: bool) -> Warning {
    let names = join_names(nodes);
    let fallback_advice = if has_applied_slots {
        "If the data is lost, replace these nodes if the others form a quorum, and otherwise restore a backup as a new \
         cluster"
    } else {
        "If this is a new cluster, stop all nodes and start them with --new-cluster"
    };

    let text = format!(
        "{names} have no data. They cannot vote because each is waiting for the others to reply. If the data is on \
         disks that aren't mounted, stop these nodes, mount the disks and start the nodes again. {fallback_advice}"
    );
    Warning { is_alarm: false, nodes: nodes.clone(), text }
}

/// Returns the warning for a node that refuses to start because it disagrees with the other nodes, has an old copy of
/// its data, or has lost its data under a protocol that can't recover it. Returns `None` if the node is down for
/// another reason.
fn stopped_node_warning(cluster: &LocalCluster, node: NodeId) -> Option<Warning> {
    let cause = cluster.cause(node);
    // The advice further down is only for a protocol without a recovery rule.
    let has_own_advice = cause == Cause::NoRecovery && !cluster.lacks_recovery_rule(node);
    if has_own_advice || matches!(cause, Cause::OldCopy | Cause::Disagreement) {
        return Some(Warning {
            is_alarm: cause == Cause::Disagreement,
            nodes: [node].into(),
            text: cluster.last_log_message(node),
        });
    }
    if cause != Cause::NoRecovery {
        return None;
    }

    let directory = quoted(&cluster.directory.display().to_string());
    let quorum_note = "The other nodes keep working as long as they form a quorum";
    let supports_membership_changes = cluster.protocol.has_leader();
    let advice = match (supports_membership_changes, cluster.members.len()) {
        (true, 1) => {
            format!("It was the only member, so restore a backup as a new cluster (see `{} restore --help`)", called())
        }
        (true, _) => format!(
            "{quorum_note}. Replace it with a node that has a new ID: \
             `{} members replace {} NEW --cluster {directory}`",
            called(),
            node.0
        ),
        (false, 1) => "It was the only member, so create a new cluster".into(),
        (false, _) => format!(
            "{quorum_note}. To get back to the full number of nodes, create a new cluster and copy the keys to it"
        ),
    };

    let text = format!(
        "{node} has lost its data and must stay down permanently, because {} can't recover such a node. {advice}",
        cluster.protocol.title()
    );
    Some(Warning { is_alarm: false, nodes: [node].into(), text })
}

/// Lists the nodes as text, such as `n1, n2 and n3`.
fn join_names(nodes: &BTreeSet<NodeId>) -> String {
    membership::names(nodes.iter().copied().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_loss_advice_fits_the_quorums_and_cluster_history() {
        let members = NodeSet::first(3);
        let empty_nodes = BTreeSet::from([NodeId(2), NodeId(3)]);
        let advice = |quorums| single_recovery_warning(NodeId(3), &BTreeSet::new(), Some(quorums)).text;

        assert!(advice(Quorums::majority(members).unwrap()).contains("only a moment"));
        for (phase1, phase2) in [(3, 1), (1, 3)] {
            assert!(advice(Quorums::flexible(members, phase1, phase2).unwrap()).contains("can't recover"));
        }

        assert!(deadlocked_recovery_warning(&empty_nodes, false).text.contains("--new-cluster"));
        assert!(!deadlocked_recovery_warning(&empty_nodes, true).text.contains("--new-cluster"));
    }

    #[test]
    fn different_digests_at_the_same_slot_raise_an_alarm() {
        // Takes the applied slot and digest of each node. An empty `expected` means that there must be no alarm.
        let assert_alarm = |states: &[(u64, u64)], expected: &str| {
            let nodes = (1..).map(NodeId).zip(states);
            let warning = digest_mismatch_alarm(nodes.map(|(node, &(applied, digest))| (node, Slot(applied), digest)));
            let text = warning.as_ref().map_or("", |warning| &warning.text);
            let expects_alarm = !expected.is_empty();
            assert!(text.contains(expected) && warning.is_some() == expects_alarm, "{states:?}: {text}");
            assert!(warning.is_none_or(|warning| warning.is_alarm));
        };

        assert_alarm(&[(5, 1), (5, 1), (5, 1)], "");
        assert_alarm(&[(5, 1), (6, 2), (7, 3)], "");
        assert_alarm(&[(0, 0), (0, 0), (0, 0)], "");
        assert_alarm(&[(5, 1), (5, 2), (7, 3)], "different states after applying the slots below s5 (n1 versus n2)");
        assert_alarm(&[(5, 1), (5, 2), (5, 1)], "(n1 and n3 versus n2)");
    }

    #[test]
    fn comparison_raises_an_alarm_without_status_digests() {
        let alarm_text = |comparison: &Comparison| {
            divergence_alarm(&Inspected::new(), comparison)
                .filter(|warning| warning.is_alarm)
                .map(|warning| warning.text)
        };

        let mut comparison = Comparison::default();
        assert_eq!(alarm_text(&comparison), None);

        comparison.ahead.insert(NodeId(3));
        assert!(alarm_text(&comparison).unwrap().starts_with("ALARM: n3 and the leader have different states"));

        comparison.different = Some((Slot(8), [(NodeId(1), 1), (NodeId(2), 2)].into()));
        assert!(
            alarm_text(&comparison)
                .unwrap()
                .starts_with("ALARM: nodes have different states after applying the slots below s8 (n1 versus n2)")
        );
    }

    #[test]
    fn several_nodes_without_data_cannot_recover() {
        let warning = deadlocked_recovery_warning(&[1, 2, 3].map(NodeId).into(), false);
        assert!(warning.text.starts_with("n1, n2 and n3 have no data") && warning.text.contains("--new-cluster"));
    }

    #[test]
    fn recovery_warning_lists_the_nodes_to_start() {
        let assert_advice = |disconnected_peers: &[u8], expected: &str| {
            let text =
                single_recovery_warning(NodeId(2), &disconnected_peers.iter().copied().map(NodeId).collect(), None)
                    .text;
            assert!(text.starts_with("n2 has lost its data.") && text.ends_with(expected), "{text}");
        };

        assert_advice(&[1, 3], "Start n1 and n3");
        assert_advice(&[], "a moment");
    }
}
