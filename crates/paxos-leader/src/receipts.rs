//! Determines whether an unacknowledged message was lost or is still queued on a saturated link.
//!
//! A timer can't tell the difference, and guessing wrong is expensive: each retransmission lengthens the queue, which
//! makes even more messages look lost. But a connection delivers its messages in order. The leader therefore follows
//! its messages with a newly numbered heartbeat and treats the reply as a *receipt*, which shows that the earlier
//! messages to that node have left the queue.
//!
//! If the network reorders messages, a receipt can arrive too early. The only cost is an unnecessary retransmission.

use alloc::collections::BTreeMap;

use paxos_process::{NodeId, NodeSet};

/// The receipts that a leader is waiting for: for each node, the first heartbeat round whose reply counts. A *round* is
/// the number that a heartbeat carries. The map is absent if receipts are disabled.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Receipts(Option<BTreeMap<NodeId, u64>>);

impl Receipts {
    /// Receipts are disabled, so none is ever missing.
    pub const OFF: Self = Self(None);
    /// Receipts are enabled, and none has been requested yet.
    pub const ON: Self = Self(Some(BTreeMap::new()));

    /// Whether receipts are enabled. If so, the leader must [request](Self::request) them and give its heartbeats
    /// [new rounds](crate::Reads::new_round).
    #[must_use]
    pub const fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Starts waiting for a receipt from each of `nodes` that covers all messages sent so far. `round` is the round of
    /// the latest heartbeat.
    pub fn request(&mut self, nodes: NodeSet, round: u64) {
        if let Some(awaited_rounds) = &mut self.0 {
            awaited_rounds.extend(nodes.iter().map(|node| (node, round + 1)));
        }
    }

    /// Records that `from` has replied to a heartbeat of this `round`. If that heartbeat was sent after the receipt was
    /// requested, the reply is the receipt.
    pub fn on_reply(&mut self, from: NodeId, round: u64) {
        if let Some(awaited_rounds) = &mut self.0
            && awaited_rounds.get(&from).is_some_and(|first_round| round >= *first_round)
        {
            awaited_rounds.remove(&from);
        }
    }

    /// The nodes whose receipts haven't arrived. Messages to them may still be queued.
    #[must_use]
    pub fn missing(&self) -> NodeSet {
        self.0.iter().flat_map(BTreeMap::keys).copied().collect()
    }
}
