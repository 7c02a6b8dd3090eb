//! Lets operator tools check that running nodes have the same state, by comparing the nodes' digests.
//!
//! Digests are comparable only if they were taken at the same slot, so each node keeps *samples*, the digests of its
//! state at recent slots. `samples.rs` explains how it picks those slots.

use std::{
    collections::{BTreeMap, BTreeSet},
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Failure, Query, Reply, client::Config};
use paxos_messages::Slot;
use paxos_process::NodeId;

use crate::{
    operator::{
        inspect::{Inspected, Operator, leader, node_timeout, query_node},
        samples::Samples,
        wire::Question,
    },
    os::threads::map_in_parallel,
};

/// The result of [`compare`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Comparison {
    /// For each node, the newest slot at which it was compared with another node, and the digest of its whole state at
    /// that slot.
    pub compared: BTreeMap<NodeId, (Slot, u64)>,
    /// A slot at which the nodes' states differ, and each node's digest at that slot.
    pub different: Option<(Slot, BTreeMap<NodeId, u64>)>,
    /// The nodes that have applied slots that the leader and its quorum have lost.
    pub ahead: BTreeSet<NodeId>,
    /// Whether the digest in a node's status covers only commands and responses instead of the whole state, as is the
    /// case for a custom state machine.
    pub is_status_partial: bool,
}

/// Compares the states of the nodes that responded in `inspected`. Stores without a log are skipped.
///
/// If writes are still arriving, this waits one second for new digests and then falls back to the latest ones. If the
/// state is large and no longer changing, it waits until `deadline` for the digest to be computed.
#[must_use]
pub fn compare(config: &Config, inspected: &Inspected, deadline: Instant) -> Comparison {
    let applied_by_node: BTreeMap<_, _> =
        inspected.iter().filter_map(|(node, result)| Some((*node, result.as_ref().ok()?.status.applied))).collect();
    let samples_by_node = collect_samples(config, &applied_by_node, deadline);
    let shows_partial_status =
        |samples: &Samples| !samples.status_suffices && samples.digests.len() + samples.pending.len() > 0;
    let is_status_partial = samples_by_node.values().any(shows_partial_status);
    let mut comparison = Comparison { is_status_partial, ..Comparison::default() };

    // Compare each pair of nodes at the newest slot that both have sampled.
    for (node, node_samples) in &samples_by_node {
        let peers = samples_by_node.iter().filter(|(peer, _)| *peer != node);
        for (slot, is_equal) in peers.filter_map(|(_, peer_samples)| node_samples.compare(peer_samples)) {
            let newest_compared = comparison.compared.entry(*node).or_insert((slot, 0));
            *newest_compared = (slot, node_samples.digests[&slot]).max(*newest_compared);
            if !is_equal {
                let digests =
                    samples_by_node.iter().filter_map(|(node, samples)| Some((*node, *samples.digests.get(&slot)?)));
                comparison.different = Some((slot, digests.collect()));
            }
        }
    }

    // A node that appears to be ahead of the leader counts only if it is also beyond the leader's confirmed end.
    let nodes_beyond = |end: Slot| applied_by_node.iter().filter(move |(_, slot)| **slot > end).map(|(node, _)| *node);
    if let Some(leader) = leader(inspected)
        && samples_by_node.get(&leader).is_some_and(|samples| nodes_beyond(samples.applied).next().is_some())
        && let Some(end) = confirmed_log_end(config, leader, deadline.min(Instant::now() + node_timeout(config)))
    {
        comparison.ahead = nodes_beyond(end).collect();
    }

    comparison
}

/// Polls the nodes until they have all sampled a common slot that is at least as new as every slot in
/// `applied_by_node`. Stops earlier if time runs out, if the digests in the nodes' statuses are enough, or if fewer
/// than two nodes send samples.
fn collect_samples(
    config: &Config,
    applied_by_node: &BTreeMap<NodeId, Slot>,
    deadline: Instant,
) -> BTreeMap<NodeId, Samples> {
    let start = Instant::now();
    let newest_slot = applied_by_node.values().max().copied().unwrap_or(Slot(0));
    let mut requested_slots = applied_by_node.clone();
    let mut samples_by_node = BTreeMap::new();

    loop {
        let mut responses = map_in_parallel(requested_slots.keys().copied().collect(), |node| {
            let request = Question::Samples { wanted: Some(requested_slots[&node]) };
            query_node::<Option<Samples>>(config, node, request, deadline.min(Instant::now() + node_timeout(config)))
        });

        // Stop polling the nodes that sent no samples, and ask the others for their current slot next time.
        requested_slots.retain(|node, slot| {
            let Some(Ok(Some(samples))) = responses.remove(node) else { return false };
            *slot = samples.applied;
            samples_by_node.insert(*node, samples);
            true
        });

        let is_sampled_by_all = |(slot, _)| samples_by_node.values().all(|samples| samples.digests.contains_key(slot));
        let is_done = samples_by_node
            .values()
            .any(|samples| samples.status_suffices || samples.digests.range(newest_slot..).any(is_sampled_by_all));
        // Wait beyond `DIGEST_TIMEOUT` only while a node is still computing a digest at the newest slot.
        let is_hashing =
            samples_by_node.values().any(|samples| samples.applied == newest_slot && !samples.pending.is_empty());
        let is_out_of_time =
            Instant::now() + POLL_INTERVAL >= deadline || (start.elapsed() >= DIGEST_TIMEOUT && !is_hashing);
        if is_done || is_out_of_time || requested_slots.len() < 2 {
            return samples_by_node;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the end of the log, provided that `node` is the leader and has no proposals in flight. No node can have
/// applied this slot before the call, unless a quorum has lost chosen slots.
///
/// This relies on a read, which a leader serves only after a quorum has confirmed its leadership and it has applied
/// everything that was chosen earlier.
pub(crate) fn confirmed_log_end(config: &Config, node: NodeId, deadline: Instant) -> Option<Slot> {
    // Sending both requests on one connection ensures that the node doesn't restart between them.
    let mut client = Operator::connect(config.nodes[&node], &config.cluster, config.key.as_ref(), deadline).ok()?;
    let read_response = client.ask(&Ask::Read(Query::Get { key: Vec::new().into() }), deadline).ok()?;
    let Reply::Status(status) = client.ask(&Ask::Status, deadline).ok()? else { return None };

    // A custom state machine has no keys and rejects the read, but only after a quorum has confirmed the leader.
    let is_confirmed = matches!(read_response, Reply::Found(_) | Reply::Failed(Failure::Unreadable));
    let has_proposals_in_flight = status.under_way > 0;
    (is_confirmed && status.leads && !has_proposals_in_flight).then_some(status.applied)
}

/// The advice to show an operator when nodes have different states.
pub const ADVICE: &str = "A node stops serving clients unless a quorum shares its state, but clients may already have \
                          read incorrect values. Before you change anything, stop the affected nodes and copy their \
                          data directories, which show what went wrong. If you use your own state machine, check that \
                          its `apply` depends only on the state and the command, and that neither the state nor an \
                          answer contains a `HashMap` or `HashSet`, whose order differs between nodes";
/// How long to wait for new digests.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
