//! The nodes that a request has not reached because of TLS. A repetition does not repair a certificate, so the caller
//! gets the cause at once if no other node can help.

use std::{collections::BTreeMap, format, string::String};

use paxos_process::{NodeId, NodeSet};

#[derive(Default)]
pub(super) struct Refusals {
    causes: BTreeMap<NodeId, String>,
    unreachable: NodeSet,
}

impl Refusals {
    /// Notes why the last attempt at `node` has failed. Callers that share a connection only get this text.
    pub(super) fn note(&mut self, node: NodeId, why: &str) {
        self.causes.remove(&node);
        self.unreachable = self.unreachable.without(node);
        if why.contains("rejected: TLS: ") {
            self.causes.insert(node, why.into());
        } else if why.contains("cannot connect: ") {
            self.unreachable.insert(node);
        }
    }

    /// Whether TLS fails with most of the nodes, and the others are down.
    pub(super) fn are_final(&self, nodes: NodeSet) -> bool {
        nodes.len() < 2 * self.causes.len()
            && nodes.difference(self.unreachable).iter().all(|node| self.causes.contains_key(&node))
    }

    /// The reason for the last attempt, and a cause that it would hide.
    pub(super) fn explain(&self, node: NodeId, why: &str) -> String {
        match self.causes.first_key_value().filter(|_| !self.causes.contains_key(&node)) {
            Some((other, cause)) => format!("{node}: {why}; {other}: {cause}"),
            None => format!("{node}: {why}"),
        }
    }
}
