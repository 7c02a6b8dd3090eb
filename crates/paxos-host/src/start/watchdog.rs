//! Diagnoses why a running node has no leader. The node may have been removed, or have the wrong initial members or
//! outdated addresses.
//!
//! Only protocols with a leader need this. Call [`LeaderWatchdog::tick`] once every [`WATCHDOG_INTERVAL`]. If it
//! returns true, query all other nodes at their current addresses, wait up to
//! [`RESPONSE_TIMEOUT`](super::RESPONSE_TIMEOUT), and pass the results to [`LeaderWatchdog::evaluate`].

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};

use crate::start::{Options, PeerStatus, RunPlan};

/// Watches one run of a node, and looks for the cause whenever the node stays without a leader.
#[derive(Clone, Debug)]
pub struct LeaderWatchdog {
    options: Options,
    run: RunPlan,
    ticks_without_leader: u64,
    /// The last warning since the node lost its leader, kept to avoid repeating it.
    last_warning: Option<Warning>,
}

/// What a node without a leader knows after one round of querying its peers.
#[derive(Clone, Debug, Default)]
pub struct QueryRound {
    /// Whether the node has applied any slot.
    pub has_applied: bool,
    /// Whether the node already knows that it was removed.
    pub is_removed: bool,
    /// The peers that the node has been connected to, and whose data IDs it has therefore stored.
    pub known_peers: NodeSet,
    /// The number of addresses that the node queried.
    pub address_count: usize,
    /// The responses that arrived.
    pub peers: Vec<PeerStatus>,
    /// The nodes that rejected the connection.
    pub rejections: BTreeSet<Rejection>,
}

/// Why another running node won't work with this one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The node rejected the connection. The fields are its address and the reason that it gave.
    Connection(String, String),
    /// The node uses a different protocol. The fields are its ID, address and protocol.
    Protocol(NodeId, String, String),
}

/// What a node without a leader should do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Keep running.
    Continue,
    /// Log this warning and keep running.
    Warn(Warning),
    /// End the run, because the node has been removed.
    Removed,
    /// End the run, because this peer shows that the node's initial members are wrong.
    Contradiction(PeerStatus),
}

/// A possible reason why a node has no leader, to be logged for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// The peer with this ID and address reports that the node was removed, but the peer may belong to another cluster.
    MayBeRemoved(NodeId, String),
    /// Some peers are unreachable or won't work with this node.
    MissingPeers {
        /// The nodes that are running but won't work with this one.
        rejections: BTreeSet<Rejection>,
        /// Whether there is any other address at which no node of this cluster responds.
        has_silent_peers: bool,
    },
}

impl LeaderWatchdog {
    /// Creates the watchdog at the start of `run`.
    pub const fn new(options: Options, run: RunPlan) -> Self {
        Self { options, run, ticks_without_leader: 0, last_warning: None }
    }

    /// Advances the watchdog by one interval. Returns whether the node should query its peers now.
    pub fn tick(&mut self, knows_leader: bool) -> bool {
        if knows_leader {
            self.ticks_without_leader = 0;
            self.last_warning = None;
        } else {
            self.ticks_without_leader += 1;
        }
        self.ticks_without_leader >= TICKS_BEFORE_QUERY
    }

    /// Decides what the node should do, given its peers' responses.
    pub fn evaluate(&mut self, round: &QueryRound) -> Verdict {
        let peers = self.options.compatible_peers(&round.peers);
        let (matching_peers, foreign_peers): (Vec<_>, Vec<_>) =
            peers.partition(|peer| peer.initial_members == self.run.initial_members);

        // The initial members can still be replaced only if neither this node nor a matching peer has used them.
        let may_be_misconfigured =
            self.run.is_unused && !round.has_applied && !matching_peers.iter().any(|peer| peer.has_chosen_slot);
        // A peer that has been connected to this node had the same initial members at the time. If they differ now,
        // another cluster may have taken over the peer's address.
        let is_credible = |peer: &&PeerStatus| peer.has_chosen_slot && !round.known_peers.contains(peer.node);
        if may_be_misconfigured && let Some(peer) = foreign_peers.into_iter().find(is_credible) {
            return Verdict::Contradiction(peer.clone());
        }

        if matching_peers.iter().any(|peer| peer.proves_removal(self.options.node)) {
            return Verdict::Removed;
        }

        let may_warn = self.ticks_without_leader > TICKS_BEFORE_QUERY && !round.is_removed;
        match self.diagnose(&matching_peers, round) {
            Some(warning) if may_warn && self.last_warning.as_ref() != Some(&warning) => {
                self.last_warning = Some(warning.clone());
                Verdict::Warn(warning)
            }
            Some(_) | None => Verdict::Continue,
        }
    }

    /// Looks for a reason why there is no leader. `matching_peers` are the peers with the same initial members as this
    /// node.
    fn diagnose(&self, matching_peers: &[&PeerStatus], round: &QueryRound) -> Option<Warning> {
        let Options { node, protocol, .. } = &self.options;

        // A node that has lost its disk has no cluster ID to compare, so it can only suspect that it was removed.
        if let Some(peer) = matching_peers.iter().filter(|peer| peer.has_removed(*node)).min_by_key(|peer| peer.node) {
            return Some(Warning::MayBeRemoved(peer.node, peer.address.clone()));
        }

        let mut rejections = round.rejections.clone();
        for peer in round.peers.iter().filter(|peer| peer.node != *node && peer.protocol != *protocol) {
            rejections.insert(Rejection::Protocol(peer.node, peer.address.clone(), peer.protocol.clone()));
        }

        // A node that has no address to query counts as having a silent peer.
        let has_silent_peers = matching_peers.len() + rejections.len() < round.address_count.max(1);
        (has_silent_peers || !rejections.is_empty()).then_some(Warning::MissingPeers { rejections, has_silent_peers })
    }
}

/// How often to check whether the node knows a leader.
pub const WATCHDOG_INTERVAL: Duration = Duration::from_secs(1);
/// The node queries its peers after this many ticks without a leader, and warns after one more. A normal election takes
/// less time.
const TICKS_BEFORE_QUERY: u64 = 2;
