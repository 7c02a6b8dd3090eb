//! Whether a node is new, has its data, or has lost them. `paxos-node` exports this type, so it cannot change.

/// The reason why a node has created a data ID. It shows whether peers may have stored an earlier ID of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The node is a member of a new cluster, and has never been connected to a peer.
    NewCluster,
    /// The node has lost its earlier data. Its peers may still know the earlier data ID.
    Lost,
    /// The node has data from an earlier start, and may have been connected to peers that are not in the file.
    Earlier,
}
