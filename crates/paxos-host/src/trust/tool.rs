//! Decides which nodes, members and leader an operator's tool trusts. Unlike a client, a tool never switches to another
//! cluster.
//!
//! 1. Run a [`Survey`] and keep its [`trusted_cluster`](Survey::trusted_cluster). If the user gave addresses without
//!    node IDs, pass the responses to [`DiscoveredNodes`].
//! 2. Check each later handshake with [`TrustedCluster::check_for_operator`], or with
//!    [`TrustedCluster::check_for_client`] if the connection is for client requests.
//! 3. Ask all known nodes for the members and take the [`newest_configuration`]. For each member that hasn't responded,
//!    try its reported address and pass the result to [`adopt_address`]. Forget the removed nodes that may stop. Repeat
//!    this step as long as some node reports a newer configuration.

use alloc::{collections::BTreeMap, format, string::String};
use core::fmt::Display;

use paxos_members::Configuration;
use paxos_process::NodeId;

use super::{ClusterClaim, Survey, TrustedCluster};

/// The nodes that a tool has found at the addresses that its user gave. `A` is the address type.
#[derive(Clone, Debug)]
pub struct DiscoveredNodes<A> {
    /// The cluster that won the survey, or the reason why none did.
    trusted_cluster: Result<TrustedCluster, String>,
    nodes: BTreeMap<NodeId, DiscoveredNode<A>>,
}

/// The address at which a node responded, and the run ID that it sent.
#[derive(Clone, Debug)]
struct DiscoveredNode<A> {
    address: A,
    run_id: Option<u64>,
}

/// Why a tool doesn't use a node that has responded. Each variant holds a message for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The node may belong to another cluster. The tool continues without it.
    ForeignCluster(String),
    /// Two processes claim to be the same node of the same cluster. The tool stops, because it can't know which one the
    /// user means.
    DuplicateNode(String),
}

impl<A: Clone + Display> DiscoveredNodes<A> {
    /// Creates an empty set of nodes for the cluster that won `survey`.
    pub fn new<K: Clone + Ord>(survey: &Survey<K>) -> Self {
        Self { trusted_cluster: survey.trusted_cluster(), nodes: BTreeMap::new() }
    }

    /// Checks a node that has responded, and records its address. `run_id` is the random number that the node's process
    /// picked when it started.
    ///
    /// # Errors
    ///
    /// Fails if the node may belong to another cluster, if the survey chose no cluster, or if another process has
    /// already responded as the same node.
    pub fn admit(
        &mut self,
        node: NodeId,
        address: &A,
        claim: &ClusterClaim,
        run_id: Option<u64>,
    ) -> Result<(), Rejection> {
        self.trusted_cluster
            .clone()
            .and_then(|trusted| trusted.check_for_operator(claim))
            .map_err(Rejection::ForeignCluster)?;

        // One process may be reachable at several addresses, so only a different run ID reveals a copy.
        match self.nodes.insert(node, DiscoveredNode { address: address.clone(), run_id }) {
            Some(DiscoveredNode { address: other_address, run_id: other_run_id }) if other_run_id != run_id => {
                Err(Rejection::DuplicateNode(format!(
                    "{node} is running at {other_address}, and a copy of it is running at {address}. Specify the \
                 addresses of only one cluster"
                )))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the newest of the configurations that the nodes report. A membership change has the same number while it is
/// in progress and once it has settled (the `old` voters are no longer needed), so the settled configuration wins a
/// tie.
pub fn newest_configuration(configurations: impl IntoIterator<Item = Configuration>) -> Option<Configuration> {
    configurations.into_iter().max_by_key(|configuration| (configuration.members.number, configuration.old.is_none()))
}

/// Stores the address that was reported for `node` in `addresses`, and returns whether it was stored. An existing
/// address is replaced only if the node has responded at the reported one.
pub fn adopt_address<A>(
    addresses: &mut BTreeMap<NodeId, A>,
    node: NodeId,
    reported_address: A,
    has_responded: bool,
) -> bool {
    let should_adopt = has_responded || !addresses.contains_key(&node);
    if should_adopt {
        addresses.insert(node, reported_address);
    }
    should_adopt
}

/// Returns the node with the highest ballot among the `(ballot, node)` pairs of those that claim to lead. The other
/// claimants haven't heard of its election yet.
pub fn newest_leader<B: Ord>(claimants: impl IntoIterator<Item = (B, NodeId)>) -> Option<NodeId> {
    claimants.into_iter().max().map(|(_, node)| node)
}
