//! Compares the settings that all nodes of a cluster must share. Text from a caller is escaped, because refusals are
//! logged.

use alloc::{format, string::String};

use paxos_process::NodeId;

/// Who a node is. These are the fields of `Identity` in `paxos-node`.
#[derive(Clone, Copy, Debug)]
pub struct Identity<'a> {
    /// The ID of the node.
    pub node: NodeId,
    /// The name of its cluster.
    pub cluster: &'a str,
    /// The first members and their quorums.
    pub membership: &'a str,
    /// The protocol and its version.
    pub protocol: &'a str,
}

/// The refusal of a caller that wants another cluster begins with these words. Released clients look for them, so they
/// cannot change.
pub const OTHER_NAME: &str = "the caller wants cluster";

impl Identity<'_> {
    /// Checks the name of the cluster that a caller wants. An error is the reason for a refusal.
    pub fn check_cluster(&self, wanted: &str) -> Result<(), String> {
        if wanted == self.cluster {
            return Ok(());
        }
        Err(format!("{OTHER_NAME} {wanted:?}, but this node belongs to cluster {:?}", self.cluster))
    }

    /// Checks a node that calls, and expects the node `to`. An error is the reason for a refusal.
    pub fn check_peer(&self, caller: Identity<'_>, to: NodeId) -> Result<(), String> {
        let Identity { node: id, cluster, membership, protocol } = caller;
        self.check_cluster(cluster)?;
        if to != self.node {
            Err(format!("{id} expects {to}, but this is {}", self.node))
        } else if protocol != self.protocol {
            Err(format!(
                "{id} uses the protocol {protocol:?}, but this node uses {:?}: all nodes of a cluster must run the \
                 same protocol in the same version",
                self.protocol
            ))
        } else if without_leases(membership) != without_leases(self.membership) {
            Err(format!(
                "{id} has the members and quorums {membership:?}, but this node has {:?}: they must be the same on \
                 every node",
                self.membership
            ))
        } else {
            Ok(())
        }
    }
}

/// The description of the members and quorums, without the waiting time of a node with leases.
pub fn without_leases(membership: &str) -> &str {
    membership.split_once(WITH_LEASES).map_or(membership, |(membership, _)| membership)
}

/// The words before the waiting time of a node with leases. Released versions compare them, so they cannot change.
pub const WITH_LEASES: &str = ", with leases and --election from ";
