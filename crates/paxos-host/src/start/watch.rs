//! Finds out why a running node has no leader: it may be removed, have wrong first members, or have old addresses.
//!
//! Only a protocol with a leader needs this. Call [`Watch::tick`] after each [`WATCH_INTERVAL`]. If it returns true,
//! ask the current addresses of all other nodes, within [`ANSWER_TIMEOUT`](super::ANSWER_TIMEOUT), and call
//! [`Watch::judge`].

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};

use crate::start::{Options, Run, Sighting};

/// The watch over one run of a node.
#[derive(Clone, Debug)]
pub struct Watch {
    options: Options,
    run: Run,
    /// The ticks since the node last knew a leader.
    ticks: u64,
    /// The last warning in this time.
    warning: Option<Warning>,
}

/// What a node without a leader knows after it has asked its peers.
#[derive(Clone, Debug, Default)]
pub struct Round {
    /// Whether the node has applied a slot.
    pub has_applied: bool,
    /// Whether it already knows that it was removed.
    pub is_removed: bool,
    /// The peers whose data IDs it has stored.
    pub met: NodeSet,
    /// The number of addresses that it has asked.
    pub asked: usize,
    /// The answers.
    pub peers: Vec<Sighting>,
    /// The nodes that have refused the connection.
    pub rejections: BTreeSet<Rejection>,
}

/// Why a running node does not work with this one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The node at this address refuses the connection, for this reason.
    Connection(String, String),
    /// This node at this address uses this other protocol.
    Protocol(NodeId, String, String),
}

/// What a node without a leader does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Continue.
    Continue,
    /// Log this, and continue.
    Warn(Warning),
    /// End the run as a removed node.
    Removed,
    /// End the run, because this peer shows that the first members are wrong.
    Contradiction(Sighting),
}

/// What the operator should know about a node without a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// This node at this address reports the removal, but may belong to another cluster.
    MayBeRemoved(NodeId, String),
    /// Peers are missing.
    Peers {
        /// The nodes that run, but do not work with this one.
        rejections: BTreeSet<Rejection>,
        /// Whether no node of this cluster answers at some other address.
        are_silent: bool,
    },
}

impl Watch {
    /// The watch at the beginning of `run`.
    pub const fn new(options: Options, run: Run) -> Self {
        Self { options, run, ticks: 0, warning: None }
    }

    /// Returns whether the node should ask its peers now.
    pub fn tick(&mut self, knows_leader: bool) -> bool {
        if knows_leader {
            self.ticks = 0;
            self.warning = None;
        } else {
            self.ticks += 1;
        }
        TICKS_BEFORE_ASKING <= self.ticks
    }

    /// What the answers of the peers mean.
    pub fn judge(&mut self, round: &Round) -> Verdict {
        let peers = self.options.peers_among(&round.peers);
        let (own, foreign): (Vec<_>, Vec<_>) = peers.partition(|peer| peer.first == self.run.first);
        let may_be_wrong = self.run.is_unused && !round.has_applied && !own.iter().any(|peer| peer.has_begun);
        // A peer that has met this node had the same first members then. So another cluster may have got its address
        // since.
        let is_witness = |peer: &&Sighting| peer.has_begun && !round.met.contains(peer.node);
        if may_be_wrong && let Some(peer) = foreign.into_iter().find(is_witness) {
            return Verdict::Contradiction(peer.clone());
        }
        if own.iter().any(|peer| peer.proves_removal(self.options.node)) {
            return Verdict::Removed;
        }
        let may_warn = TICKS_BEFORE_ASKING < self.ticks && !round.is_removed;
        match self.cause(&own, round) {
            Some(warning) if may_warn && self.warning.as_ref() != Some(&warning) => {
                self.warning = Some(warning.clone());
                Verdict::Warn(warning)
            }
            Some(_) | None => Verdict::Continue,
        }
    }

    /// Why there may be no leader. `own` are the peers with the same first members.
    fn cause(&self, own: &[&Sighting], round: &Round) -> Option<Warning> {
        let Options { node, protocol, .. } = &self.options;
        // A node that has lost its disk has no cluster ID to compare.
        if let Some(peer) = own.iter().filter(|peer| peer.has_removed(*node)).min_by_key(|peer| peer.node) {
            return Some(Warning::MayBeRemoved(peer.node, peer.address.clone()));
        }
        let mut rejections = round.rejections.clone();
        for peer in round.peers.iter().filter(|peer| peer.node != *node && peer.protocol != *protocol) {
            rejections.insert(Rejection::Protocol(peer.node, peer.address.clone(), peer.protocol.clone()));
        }
        let are_silent = own.len() + rejections.len() < round.asked.max(1);
        (are_silent || !rejections.is_empty()).then_some(Warning::Peers { rejections, are_silent })
    }
}

/// The pause between two checks whether the node knows a leader.
pub const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// After this many checks without a leader, the node asks. It warns after one more. An ordinary election is shorter.
const TICKS_BEFORE_ASKING: u64 = 2;
