//! Which nodes, members and leader the tool of an operator believes. A tool never changes its cluster.
//!
//! 1. Run a [`Survey`], and keep its [`belief`](Survey::belief). If the user has given addresses without the numbers of
//!    their nodes, pass the answers to a [`Roll`].
//! 2. Each later handshake must pass [`Belief::check_for_operator`], or [`Belief::check`] for the requests of a client.
//! 3. Ask all known nodes for the members, and take the [`newest`]. Ask the members that have not answered at their
//!    reported addresses, and offer each result to [`adopt`]. Forget the nodes that may stop. Repeat this while a node
//!    knows newer members.

use alloc::{collections::BTreeMap, format, string::String};
use core::fmt::Display;

use paxos_members::Configuration;
use paxos_process::NodeId;

use super::{Belief, Claim, Survey};

/// The nodes that a tool has found at the addresses `A` of its user.
#[derive(Clone, Debug)]
pub struct Roll<A> {
    belief: Result<Belief, String>,
    /// The address and the run of each node.
    nodes: BTreeMap<NodeId, (A, Option<u64>)>,
}

/// Why a tool does not use a node that has answered. Each text is for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The node may belong to another cluster. The tool goes on without it.
    Stranger(String),
    /// Two processes are the same node of the same cluster. The tool ends, because it cannot know which one the user
    /// means.
    Copy(String),
}

impl<A: Clone + Display> Roll<A> {
    /// An empty roll for the cluster that has won `survey`.
    pub fn new<K: Clone + Ord>(survey: &Survey<K>) -> Self {
        Self { belief: survey.belief(), nodes: BTreeMap::new() }
    }

    /// Checks a node that has answered. `run` is the random number that its process has drawn.
    ///
    /// # Errors
    ///
    /// If the tool must not use the node.
    pub fn admit(&mut self, node: NodeId, address: &A, claim: &Claim, run: Option<u64>) -> Result<(), Rejection> {
        self.belief.clone().and_then(|belief| belief.check_for_operator(claim)).map_err(Rejection::Stranger)?;
        match self.nodes.insert(node, (address.clone(), run)) {
            Some((other, its_run)) if its_run != run => Err(Rejection::Copy(format!(
                "{node} is running at {other}, and a copy of it is running at {address}. Specify the addresses of \
                 only one cluster"
            ))),
            _ => Ok(()),
        }
    }
}

/// The newest of the members that the nodes report. The end of a change has the same number as its beginning.
pub fn newest(reported: impl IntoIterator<Item = Configuration>) -> Option<Configuration> {
    reported.into_iter().max_by_key(|now| (now.members.number, now.old.is_none()))
}

/// Adds the `reported` address of `node` to the `known` ones, and returns whether it has done so. A known address is
/// replaced only if the node has answered at the reported one.
pub fn adopt<A>(known: &mut BTreeMap<NodeId, A>, node: NodeId, reported: A, has_answered: bool) -> bool {
    let is_better = has_answered || !known.contains_key(&node);
    if is_better {
        known.insert(node, reported);
    }
    is_better
}

/// The leader among the nodes that say that they lead, each with its ballot. The others have not heard of it yet.
pub fn leader<B: Ord>(claimants: impl IntoIterator<Item = (B, NodeId)>) -> Option<NodeId> {
    claimants.into_iter().max().map(|(_, node)| node)
}
