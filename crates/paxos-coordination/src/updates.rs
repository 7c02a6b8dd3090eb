//! Which members can read the commands that the first release did not have.
//!
//! Each node publishes its URL at each start, and an updated node publishes it twice. This mark needs no new command or
//! field, so old and new nodes store the same state. It lasts while the node is down. And a node that returns to the
//! older program removes the mark by its own start.

use alloc::{string::String, vec};

use paxos_process::{NodeId, NodeSet};

use crate::{Call, Store, api::Member};

impl Call {
    /// Publishes that this node serves clients at `url`, and that it is updated.
    #[must_use]
    pub fn introduction(node: NodeId, url: String) -> Self {
        Self::Publish(Member { id: node.0.into(), client_urls: vec![url; 2], ..Member::default() })
    }
}

impl Member {
    /// Whether this published member comes from an [introduction](Call::introduction).
    #[must_use]
    pub fn is_updated(&self) -> bool {
        matches!(&self.client_urls[..], [url, again, ..] if url == again)
    }
}

impl Store {
    /// Those of `nodes` that have last started with an older program, or have never started.
    #[must_use]
    pub fn outdated(&self, nodes: NodeSet) -> NodeSet {
        nodes.iter().filter(|node| !self.published.get(&node.0.into()).is_some_and(Member::is_updated)).collect()
    }
}
