//! Adaptive timeouts that decide how long a client waits for each node.
//!
//! A short timeout lets the client move on from a dead node quickly, but it would make every attempt fail in a slow
//! cluster. The timeouts therefore grow when they prove too short, and a fast response resets them. Connecting has a
//! separate timeout, because a node with a slow quorum still accepts connections quickly, whereas a dead node doesn't.

use std::{collections::BTreeMap, time::Duration};

use paxos_process::{NodeId, NodeSet};

/// The longest timeout, as a multiple of the configured one.
const MAX_TIMEOUT_FACTOR: u32 = 5;
/// The factor by which a connect timeout grows each time that it expires.
const CONNECT_GROWTH_FACTOR: u32 = 3;

/// The connect and response timeouts for each node.
pub(super) struct AdaptiveTimeouts {
    /// The configured timeout, which applies until it proves too short.
    base_timeout: Duration,
    /// The connect timeouts that have been increased.
    connect_timeouts: BTreeMap<NodeId, Duration>,
    /// The nodes that get the maximum response timeout.
    slow_nodes: NodeSet,
}

impl AdaptiveTimeouts {
    pub(super) const fn new(base_timeout: Duration) -> Self {
        Self { base_timeout, connect_timeouts: BTreeMap::new(), slow_nodes: NodeSet::EMPTY }
    }

    pub(super) fn connect_timeout(&self, node: NodeId) -> Duration {
        self.connect_timeouts.get(&node).copied().unwrap_or(self.base_timeout)
    }

    pub(super) const fn response_timeout(&self, node: NodeId) -> Duration {
        if self.slow_nodes.contains(node) { self.max_timeout() } else { self.base_timeout }
    }

    pub(super) const fn max_timeout(&self) -> Duration {
        self.base_timeout.saturating_mul(MAX_TIMEOUT_FACTOR)
    }

    /// Increases both of `node`'s timeouts after it failed to connect within `timeout`.
    pub(super) fn on_connect_timeout(&mut self, node: NodeId, timeout: Duration) {
        self.connect_timeouts.insert(node, timeout.saturating_mul(CONNECT_GROWTH_FACTOR).min(self.max_timeout()));
        self.slow_nodes.insert(node);
    }

    /// Gives `nodes` the maximum time to respond.
    pub(super) const fn on_response_timeout(&mut self, nodes: NodeSet) {
        self.slow_nodes = self.slow_nodes.union(nodes);
    }

    /// Resets all timeouts if an attempt got its final response within half of the configured timeout.
    pub(super) fn on_response(&mut self, latency: Duration) {
        if latency < self.base_timeout / 2 {
            *self = Self::new(self.base_timeout);
        }
    }
}
