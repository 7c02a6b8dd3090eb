//! Tracks which members have been upgraded, and can therefore read the commands that were added after the first
//! release.
//!
//! Every node publishes its client URL when it starts, and an upgraded node lists the URL twice. This marker doesn't
//! need a new command or field, so old and new nodes store the same state. It persists while the node is down, and a
//! node that is downgraded clears it when it next starts.
//!
//! Nodes no longer connect to a release without the marker, but they must keep publishing it, because releases up to
//! 0.12.2 look for it. The leader's checks stay as well, so that saved runs replay unchanged.

use alloc::{string::String, vec};

use paxos_process::{NodeId, NodeSet};

use crate::{Call, Store, api::Member};

impl Call {
    /// Returns the call that publishes a node's client `url` and marks the node as upgraded.
    #[must_use]
    pub fn introduction(node: NodeId, url: String) -> Self {
        Self::Publish(Member { id: node.0.into(), client_urls: vec![url; 2], ..Member::default() })
    }
}

impl Member {
    /// Returns whether this member has been upgraded, that is, whether it was published by an
    /// [introduction](Call::introduction).
    #[must_use]
    pub fn is_updated(&self) -> bool {
        // The marker is a client URL that is listed twice.
        matches!(&self.client_urls[..], [first, second, ..] if first == second)
    }
}

impl Store {
    /// Returns those of `nodes` that last started with an older version of the program, or that have never started.
    #[must_use]
    pub fn outdated(&self, nodes: NodeSet) -> NodeSet {
        let is_upgraded = |node: &NodeId| self.published_members.get(&node.0.into()).is_some_and(Member::is_updated);
        nodes.iter().filter(|node| !is_upgraded(node)).collect()
    }
}
