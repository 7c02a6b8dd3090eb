//! What never changes in a node: its ID, its cluster and its rules.

use std::{
    fmt,
    hash::{Hash, Hasher},
};

use paxos_process::{NodeId, NodeSet};

/// The ID of a node, and all nodes of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Site {
    pub(crate) id: NodeId,
    pub(crate) members: NodeSet,
}

/// A rule of a node. All nodes of a cluster have the same rules, so two states never differ in them.
#[derive(Clone, Copy)]
pub(crate) struct Rule<F>(pub(crate) F);

impl<F> PartialEq for Rule<F> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<F> Eq for Rule<F> {}

impl<F> Hash for Rule<F> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<F> fmt::Debug for Rule<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("rule")
    }
}
