//! A simulated cluster that replicates a user-defined state machine, in a form that all the laboratory's tools can run.

use std::sync::Arc;

use paxos_kv::{Batch, Custom, NodePart, Service, StateMachine};
use paxos_multi::{Replica, Tunable as _, Tuning};
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_workload::parts::own_cluster;

use super::{Cluster, CustomLoad, OPTIONS, OwnNode, STORE};

/// A state machine that can generate sample commands and queries, so that a simulation can test it.
pub trait Example: StateMachine {
    /// Generates a command from a random number. The same number must always give the same command.
    fn example(number: u64) -> Self::Command;

    /// Generates a query from a random number. Unless the read is allowed to be stale, the node must serve it from a
    /// sufficiently recent state. By default, there are no queries.
    fn query(_number: u64) -> Option<Self::Query> {
        None
    }
}

/// A node that replicates the state machine `M` with Multi-Paxos. `P` is its local, unreplicated [`NodePart`].
type Node<M, P> = Service<Replica<Batch>, Custom<M, P>>;

/// Creates a Multi-Paxos cluster of `nodes` nodes that replicates the state machine `M`.
///
/// Its clients send random commands, some of them twice, while nodes crash, lose messages and install snapshots. A run
/// fails if two nodes have different states after applying the same slots.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn custom<M: Example>(nodes: u8) -> Cluster<impl Fn(NodeId, Quorums) -> Node<M, ()>, CustomLoad<M>> {
    custom_with_part(nodes)
}

/// Like [`custom`], but each node also has the [`NodePart`] `P`, whose timers fire during the simulation.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn custom_with_part<M: Example, P: NodePart<M>>(
    nodes: u8,
) -> Cluster<impl Fn(NodeId, Quorums) -> Node<M, P>, CustomLoad<M>> {
    custom_of(nodes, |id, quorums| Service::of(Replica::new(id, quorums, OPTIONS), STORE).tuned(Tuning::NONE))
}

/// Like [`custom`], but uses `make` to create each node, so that you can enable other options such as leases.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn custom_of<M: Example, N: OwnNode<Machine = M>, F>(nodes: u8, make: F) -> Cluster<F, CustomLoad<M>>
where
    F: Fn(NodeId, Quorums) -> N,
{
    own_cluster(nodes, make, Arc::new(M::example), Arc::new(M::query))
}
