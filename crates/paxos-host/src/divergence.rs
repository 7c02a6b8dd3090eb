//! Decides whether a node may serve clients after it has found that its state differs from a peer's.
//!
//! A difference doesn't show which of the two nodes is wrong, so it puts the node's state in *doubt*. The doubt ends
//! once a quorum of the voters has the node's digest at that slot or a later one, and until then the node is
//! *suspended*. The quorum must suffice for both phases of the protocol. Any two such quorums overlap, so at most one
//! of several different states is served.
//!
//! A suspended node keeps voting and applying the log, because neither depends on its state. It must not propose
//! commands that do, such as the expiry of a client lease.
//!
//! A node in doubt must not send snapshots. A peer that installed one would count towards the quorum, although it has
//! only copied the state.

use alloc::collections::BTreeMap;
use core::time::Duration;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// Tracks how one node's state compares with its peers' states.
#[derive(Clone, Debug)]
pub struct DivergenceTracker {
    node: NodeId,
    /// The latest comparison with each peer, over the current connection.
    comparisons: BTreeMap<NodeId, Comparison>,
    /// The slot of the latest difference for which no quorum has confirmed this node's state.
    doubt: Option<Slot>,
    /// When the grace period of the current doubt ends, or `None` if it hasn't started.
    grace_deadline: Option<Duration>,
}

/// The result of comparing a node's state with a peer's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// The first slot that the compared states don't include.
    pub slot: Slot,
    /// Whether the two states are the same.
    pub is_equal: bool,
}

/// Whether a node serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The node serves clients.
    Serve,
    /// The node must not respond to reads, writes or watches.
    Suspend {
        /// The slot from which a quorum must share the node's state. The node must remember it across a restart.
        since: Slot,
    },
}

impl DivergenceTracker {
    /// Creates the tracker for `node`. `suspended_since` is the slot of a [suspension](Decision::Suspend) that was in
    /// effect when the node last stopped.
    pub const fn new(node: NodeId, suspended_since: Option<Slot>) -> Self {
        let grace_deadline = if suspended_since.is_some() { Some(Duration::ZERO) } else { None };
        Self { node, comparisons: BTreeMap::new(), doubt: suspended_since, grace_deadline }
    }

    /// Records a comparison with `peer`, unless a later slot has already been compared.
    pub fn record(&mut self, peer: NodeId, comparison: Comparison) {
        if self.comparison(peer).is_some_and(|previous| comparison.slot < previous.slot) {
            return;
        }

        // Only a new difference raises a doubt. Otherwise, one diverged peer would do so at every slot.
        if !comparison.is_equal && !self.different_peers().contains(peer) {
            self.doubt = self.doubt.max(Some(comparison.slot));
        }
        self.comparisons.insert(peer, comparison);
    }

    /// Forgets the comparison with a peer that has disconnected, because it may come back with other data. A doubt that
    /// the peer has raised remains.
    pub fn forget(&mut self, peer: NodeId) {
        self.comparisons.remove(&peer);
    }

    /// Returns the latest comparison with `peer`.
    pub fn comparison(&self, peer: NodeId) -> Option<Comparison> {
        self.comparisons.get(&peer).copied()
    }

    /// Returns the peers whose state differs from this node's.
    pub fn different_peers(&self) -> NodeSet {
        self.peers_where(|comparison| !comparison.is_equal)
    }

    /// Whether this node has found a difference, and no quorum has confirmed its state since.
    pub const fn is_in_doubt(&self) -> bool {
        self.doubt.is_some()
    }

    /// Ends a round of comparisons with the `connected` peers, and decides whether the node serves clients. `now`
    /// is the time since any fixed instant.
    pub fn end_round(&mut self, quorums: &Quorums, connected: NodeSet, now: Duration) -> Decision {
        let Some(since) = self.doubt else { return Decision::Serve };
        let is_quorum = |nodes| quorums.is_phase1(nodes) && quorums.is_phase2(nodes);

        let matching_peers = self.peers_where(|comparison| comparison.is_equal && comparison.slot >= since);
        if is_quorum(matching_peers.with(self.node)) {
            self.doubt = None;
            self.grace_deadline = None;
            return Decision::Serve;
        }

        // Nodes compute their digests at slightly different times. If the peers that haven't reported yet could
        // complete a quorum, they get a grace period, so that one diverged node doesn't interrupt the healthy ones.
        let may_match = connected.difference(self.different_peers()).with(self.node);
        if now < *self.grace_deadline.get_or_insert(now + GRACE_PERIOD) && is_quorum(may_match) {
            return Decision::Serve;
        }

        // A peer that connects later must not reopen the grace period.
        self.grace_deadline = Some(Duration::ZERO);
        Decision::Suspend { since }
    }

    fn peers_where(&self, predicate: impl Fn(&Comparison) -> bool) -> NodeSet {
        self.comparisons.iter().filter(|(_, comparison)| predicate(comparison)).map(|(peer, _)| *peer).collect()
    }
}

/// How long a node in doubt keeps serving while it waits for the peers that could confirm its state.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests;
