//! The nodes that a request has not reached because of TLS. A repetition does not repair a certificate, so the caller
//! gets the cause at once if no other node can help.

use std::{collections::BTreeMap, format, string::String};

use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

/// The kind of a failed attempt.
#[derive(Clone, Copy, Default)]
pub(super) enum Cause {
    Tls,
    Unreachable,
    #[default]
    Other,
}

impl Cause {
    pub(super) fn of(error: &ClientError) -> Self {
        if error.is_about_tls() {
            Self::Tls
        } else if matches!(error, ClientError::Unreachable(_)) {
            Self::Unreachable
        } else {
            Self::Other
        }
    }
}

/// How the last attempt at each node has failed.
#[derive(Default)]
pub(super) struct Refusals {
    tls: BTreeMap<NodeId, String>,
    unreachable: NodeSet,
}

impl Refusals {
    /// Notes why the last attempt at `node` has failed.
    pub(super) fn note(&mut self, node: NodeId, cause: Cause, why: &str) {
        self.tls.remove(&node);
        self.unreachable = self.unreachable.without(node);
        match cause {
            Cause::Tls => drop(self.tls.insert(node, why.into())),
            Cause::Unreachable => {
                self.unreachable.insert(node);
            }
            Cause::Other => {}
        }
    }

    /// Whether TLS fails with most of the nodes, and the others are down.
    pub(super) fn are_final(&self, nodes: NodeSet) -> bool {
        nodes.len() < 2 * self.tls.len()
            && nodes.difference(self.unreachable).iter().all(|node| self.tls.contains_key(&node))
    }

    /// The reason for the last attempt, and a cause that it would hide.
    pub(super) fn explain(&self, node: NodeId, why: &str) -> String {
        match self.tls.first_key_value().filter(|_| !self.tls.contains_key(&node)) {
            Some((other, cause)) => format!("{node}: {why}; {other}: {cause}"),
            None => format!("{node}: {why}"),
        }
    }
}
