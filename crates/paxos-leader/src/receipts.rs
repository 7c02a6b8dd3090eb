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
///
/// Receipts are off until the leader first repeats a message, or sends [large values](Self::turn_on_for). So the
/// heartbeats of a small run are equal, and the model checker has fewer states to search.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Receipts(Option<BTreeMap<NodeId, u64>>);

impl Receipts {
    /// The leader has not asked for a receipt yet.
    pub const OFF: Self = Self(None);

    /// Turns the receipts on if these values are so large that even one needless copy of them can delay the clients.
    pub fn turn_on_for(&mut self, values: impl Iterator<Item: Hash>) {
        if !self.are_on() {
            let mut size = Size(0);
            values.for_each(|value| value.hash(&mut size));
            self.0 = (LARGE <= size.finish()).then(BTreeMap::new);
        }
    }

    /// Whether the leader must [ask](Self::ask) for receipts, and give its heartbeats [new rounds](crate::Reads::new_round).
    #[must_use]
    pub const fn are_on(&self) -> bool {
        self.0.is_some()
    }

    /// Waits for a receipt from each of `nodes`, for all messages so far. The last heartbeat had this `round`.
    pub fn ask(&mut self, nodes: NodeSet, round: u64) {
        self.0.get_or_insert_default().extend(nodes.iter().map(|node| (node, round + 1)));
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

/// Estimates the size of values. A protocol does not know their encoding, but it can count the bytes that they hash.
struct Size(u64);

impl Hasher for Size {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn write_usize(&mut self, _: usize) {
        self.0 += 8; // the same on every machine
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// At 1 Mbit/s, this many bytes take almost a usual heartbeat interval.
const LARGE: u64 = 4_000;
