//! Is a message without an answer lost, or does it still wait for a full link?
//!
//! A timer cannot tell, and a wrong guess is expensive: each copy makes the queue longer, so that more messages seem to
//! be lost. But a connection keeps the order of its messages. So the leader sends a heartbeat with a new number after
//! them, and the answer is a *receipt*: the earlier messages to this node have left the queue.
//!
//! If a network changes the order, a receipt can arrive too early. This only costs a copy.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_process::{NodeId, NodeSet};

/// The receipts for which a leader waits: for each node, the first round of heartbeats whose answer counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Receipts(Option<BTreeMap<NodeId, u64>>);

impl Receipts {
    /// The leader uses no receipts, so none is ever missing.
    pub const OFF: Self = Self(None);
    /// The leader uses receipts, and has not asked for one yet.
    pub const ON: Self = Self(Some(BTreeMap::new()));

    /// Whether the leader must [ask](Self::ask) for receipts, and give its heartbeats [new rounds](crate::Reads::new_round).
    #[must_use]
    pub const fn are_on(&self) -> bool {
        self.0.is_some()
    }

    /// Waits for a receipt from each of `nodes`, for all messages so far. The last heartbeat had this `round`.
    pub fn ask(&mut self, nodes: NodeSet, round: u64) {
        if let Some(awaited) = &mut self.0 {
            awaited.extend(nodes.iter().map(|node| (node, round + 1)));
        }
    }

    /// `from` has answered a heartbeat of this `round`.
    pub fn answer(&mut self, from: NodeId, round: u64) {
        if let Some(awaited) = &mut self.0
            && awaited.get(&from).is_some_and(|first| *first <= round)
        {
            awaited.remove(&from);
        }
    }

    /// The nodes whose receipts have not arrived. Messages to them may still wait in a queue.
    #[must_use]
    pub fn missing(&self) -> NodeSet {
        self.0.iter().flat_map(BTreeMap::keys).copied().collect()
    }
}

/// Receipts that are off add nothing, because saved searches contain hashes of replicas without receipts.
impl Hash for Receipts {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if let Some(awaited) = &self.0 {
            awaited.hash(state);
        }
    }
}
