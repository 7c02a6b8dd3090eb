//! Detects unresponsive nodes. Only Fast Paxos needs this, because its first ballot requires more than a majority.
//!
//! A false suspicion costs a command one extra phase, and is cleared by the next message from the suspected node.

use paxos_messages::multi::Timer;
use paxos_process::{NodeId, NodeSet};

use crate::Effects;

/// Tracks which of the other nodes have probably stopped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct FailureDetector {
    /// The nodes that stayed silent for a full timeout after this node proposed a command.
    pub(crate) suspected: NodeSet,
    /// The nodes that have sent nothing since the suspicion timer was set, or `None` if the timer isn't running.
    silent_nodes: Option<NodeSet>,
}

impl FailureDetector {
    pub(crate) const INITIAL: Self = Self { suspected: NodeSet::EMPTY, silent_nodes: None };

    /// Called when this node proposes a command, to which all the `others` should reply. Starts the suspicion timer
    /// unless it is already running.
    pub(crate) fn expect_replies<V>(&mut self, others: NodeSet, out: &mut Effects<V>) {
        if self.silent_nodes.is_none() {
            self.silent_nodes = Some(others);
            out.set_timer(Timer::Suspicion);
        }
    }

    /// Records that a message from `from` has arrived, which clears any suspicion of that node.
    pub(crate) fn heard_from(&mut self, from: NodeId) {
        self.suspected = self.suspected.without(from);
        self.silent_nodes = self.silent_nodes.map(|nodes| nodes.without(from));
    }

    /// Suspects the nodes that have been silent since the timer was set.
    pub(crate) fn on_timeout(&mut self) {
        self.suspected = self.silent_nodes.take().unwrap_or(self.suspected);
    }
}
