//! Compares the states of running nodes, for an operator.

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
        inspect::{Inspected, Operator, leader, patience, question},
        samples::Samples,
        wire::Question,
    },
    os::threads::each,
};

/// The result of [`compare`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Comparison {
    /// The newest slot at which each node was compared with another one, and the digest of its whole state there.
    pub compared: BTreeMap<NodeId, (Slot, u64)>,
    /// A slot at which nodes have different states, and the digest of each node there.
    pub different: Option<(Slot, BTreeMap<NodeId, u64>)>,
    /// The nodes that have applied slots which the leader and its quorum have lost.
    pub ahead: BTreeSet<NodeId>,
    /// Whether the digest in the status of a node covers only commands and answers, as with a state machine of your
    /// own.
    pub is_status_partial: bool,
}

/// Compares the states of the nodes that have answered. Nodes with an older program, and stores without a log, are left
/// out.
///
/// If writes go on, this waits a second for new digests, and then uses the last ones. For the digest of a large state
/// that no longer changes, it waits until `deadline`.
#[must_use]
pub fn compare(config: &Config, inspected: &Inspected, deadline: Instant) -> Comparison {
    let applied: BTreeMap<_, _> =
        inspected.iter().filter_map(|(node, found)| Some((*node, found.as_ref().ok()?.status.applied))).collect();
    let all = collect(config, &applied, deadline);
    let is_status_partial = all.values().any(|own| !own.status_suffices && 0 < own.digests.len() + own.pending.len());
    let mut result = Comparison { is_status_partial, ..Comparison::default() };
    for (node, own) in &all {
        for (slot, is_equal) in all.iter().filter(|(peer, _)| *peer != node).filter_map(|(_, peer)| own.compare(peer)) {
            let newest = result.compared.entry(*node).or_insert((slot, 0));
            *newest = (slot, own.digests[&slot]).max(*newest);
            if !is_equal {
                let digests = all.iter().filter_map(|(node, samples)| Some((*node, *samples.digests.get(&slot)?)));
                result.different = Some((slot, digests.collect()));
            }
        }
    }
    let beyond = |end: Slot| applied.iter().filter(move |(_, slot)| end < **slot).map(|(node, _)| *node);
    if let Some(leader) = leader(inspected)
        && all.get(&leader).is_some_and(|samples| beyond(samples.applied).next().is_some())
        && let Some(end) = confirmed_end(config, leader, deadline.min(Instant::now() + patience(config)))
    {
        result.ahead = beyond(end).collect();
    }
    result
}

/// Asks the nodes for samples until all have one of the same slot, which is not older than what they had `applied`.
fn collect(config: &Config, applied: &BTreeMap<NodeId, Slot>, deadline: Instant) -> BTreeMap<NodeId, Samples> {
    let begin = Instant::now();
    let newest = applied.values().max().copied().unwrap_or(Slot(0));
    let mut wanted = applied.clone();
    let mut all = BTreeMap::new();
    loop {
        let mut answers = each(wanted.keys().copied().collect(), |node| {
            let asked = Question::Samples { wanted: Some(wanted[&node]) };
            question::<Option<Samples>>(config, node, asked, deadline.min(Instant::now() + patience(config)))
        });
        wanted.retain(|node, slot| {
            let Some(Ok(Some(samples))) = answers.remove(node) else { return false };
            *slot = samples.applied;
            all.insert(*node, samples);
            true
        });
        let is_shared = |(slot, _)| all.values().all(|samples| samples.digests.contains_key(slot));
        let is_done = all.values().any(|own| own.status_suffices || own.digests.range(newest..).any(is_shared));
        let is_hashing = all.values().any(|own| own.applied == newest && !own.pending.is_empty());
        let is_late = deadline <= Instant::now() + BETWEEN_LOOKS || (DIGEST_TIMEOUT <= begin.elapsed() && !is_hashing);
        if is_done || is_late || wanted.len() < 2 {
            return all;
        }
        thread::sleep(BETWEEN_LOOKS);
    }
}

/// If `node` leads and proposes nothing: a slot that no node can have applied before this call, unless a quorum has
/// lost chosen slots. A leader answers a read only when a quorum has confirmed it, and it has applied all that was
/// chosen before.
pub(crate) fn confirmed_end(config: &Config, node: NodeId, deadline: Instant) -> Option<Slot> {
    // With one connection, the node cannot restart between the requests.
    let mut client = Operator::connect(config.nodes[&node], &config.cluster, config.key.as_ref(), deadline).ok()?;
    let read = client.ask(&Ask::Read(Query::Get { key: Vec::new().into() }), deadline).ok()?;
    let Reply::Status(status) = client.ask(&Ask::Status, deadline).ok()? else { return None };
    // A state machine of your own has no keys, but says so only after the confirmation.
    let is_confirmed = matches!(read, Reply::Found(_) | Reply::Failed(Failure::Unreadable));
    (is_confirmed && status.leads && status.under_way == 0).then_some(status.applied)
}

/// What to do if nodes have different states.
pub const ADVICE: &str = "This must never happen, and clients may read incorrect values. Before you do anything else, \
                          stop all nodes and copy their data directories, which show which node is wrong. If you use \
                          your own state machine, first check that its `apply` depends only on the state and the \
                          command";
/// How long to wait for new digests.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(1);
const BETWEEN_LOOKS: Duration = Duration::from_millis(50);
