//! Compares the settings that all nodes of a cluster must share. Any text that comes from a caller is escaped, because
//! rejections are logged.

use alloc::{format, string::String};

use paxos_process::NodeId;

/// A node's ID and the settings of its cluster. This is a borrowed form of `Identity` in `paxos-node`.
#[derive(Clone, Copy, Debug)]
pub struct Identity<'a> {
    /// The node's ID.
    pub node: NodeId,
    /// The cluster's name.
    pub cluster: &'a str,
    /// A description of the initial members and their quorums.
    pub membership: &'a str,
    /// The protocol and its version.
    pub protocol: &'a str,
}

/// The start of the message that rejects a caller who asks for a different cluster. Released clients look for this
/// text, so it must not change.
pub const WRONG_CLUSTER_PREFIX: &str = "the caller wants cluster";

impl Identity<'_> {
    /// Checks the cluster name that a caller asks for. On a mismatch, returns the reason for rejecting the caller.
    pub fn check_cluster(&self, requested: &str) -> Result<(), String> {
        if requested == self.cluster {
            return Ok(());
        }
        Err(format!("{WRONG_CLUSTER_PREFIX} {requested:?}, but this node belongs to cluster {:?}", self.cluster))
    }

    /// Checks the identity of a peer that has connected and expects to reach the node `to`. On a mismatch, returns the
    /// reason for rejecting the peer.
    pub fn check_peer(&self, caller: Identity<'_>, to: NodeId) -> Result<(), String> {
        let Identity { node: peer, cluster, membership, protocol } = caller;
        self.check_cluster(cluster)?;

        if to != self.node {
            Err(format!("{peer} expects {to}, but this is {}", self.node))
        } else if protocol != self.protocol {
            Err(format!(
                "{peer} uses the protocol {protocol:?}, but this node uses {:?}: all nodes of a cluster must run the \
                 same protocol in the same version",
                self.protocol
            ))
        } else if without_leases(membership) != without_leases(self.membership) {
            Err(format!(
                "{peer} has the members and quorums {membership:?}, but this node has {:?}: they must be the same on \
                 every node",
                self.membership
            ))
        } else {
            Ok(())
        }
    }
}

/// Returns the membership description without the suffix that a node with leases appends. That suffix holds the node's
/// lease duration, which may differ between nodes.
pub fn without_leases(membership: &str) -> &str {
    membership.split_once(LEASE_WAIT_SEPARATOR).map_or(membership, |(membership, _)| membership)
}

/// Separates the membership description from the lease duration of a node with leases. Released versions compare this
/// text, so it must not change.
pub const LEASE_WAIT_SEPARATOR: &str = ", with leases and --election from ";
