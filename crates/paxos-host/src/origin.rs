//! Whether a node is new, still has its data, or has lost it. `paxos-node` re-exports [`Origin`], so the type must not
//! change.

/// The state of a node's data when the node created its *data ID*, the random number that identifies its data
/// directory. This determines whether peers may have stored an earlier ID for the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The node is an initial member of a new cluster and has never been connected to a peer.
    NewCluster,
    /// The node has lost its previous data. Its peers may still know its old data ID.
    Lost,
    /// The node has data from an earlier run. It may have been connected to peers that its `known-nodes` file doesn't
    /// list.
    Earlier,
}
