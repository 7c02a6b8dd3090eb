//! A cluster with a state machine of your own, as a system for all tools of the laboratory.

use std::sync::Arc;

use paxos_kv::{Batch, Custom, NodePart, Service, StateMachine};
use paxos_multi::Replica;
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_workload::parts::own_cluster;

use super::{Cluster, CustomLoad, OPTIONS, OwnNode, STORE};

/// A state machine that a simulation can test.
pub trait Example: StateMachine {
    /// A command for this random number. Equal numbers give equal commands.
    fn example(number: u64) -> Self::Command;

    /// A query for this random number. Unless the read may be stale, its node must answer it from a state that is new
    /// enough.
    fn query(_number: u64) -> Option<Self::Query> {
        None
    }
}

type Node<M, P> = Service<Replica<Batch>, Custom<M, P>>;

/// A cluster of `nodes` nodes with Multi-Paxos and the state machine `M`. Its clients send random commands, some of
/// them twice. Nodes crash, lose messages, and install snapshots. A run fails if a node has another state than the
/// others after the same slots.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn custom<M: Example>(nodes: u8) -> Cluster<impl Fn(NodeId, Quorums) -> Node<M, ()>, CustomLoad<M>> {
    custom_with_part(nodes)
}

/// The same for nodes that have the [`NodePart`] `P`. Its timers fire, too.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn custom_with_part<M: Example, P: NodePart<M>>(
    nodes: u8,
) -> Cluster<impl Fn(NodeId, Quorums) -> Node<M, P>, CustomLoad<M>> {
    custom_of(nodes, |id, quorums| Service::of(Replica::new(id, quorums, OPTIONS), STORE))
}

/// The same for nodes with other settings, such as leases. `make` creates each node.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn custom_of<M: Example, N: OwnNode<Machine = M>, F>(nodes: u8, make: F) -> Cluster<F, CustomLoad<M>>
where
    F: Fn(NodeId, Quorums) -> N,
{
    own_cluster(nodes, make, Arc::new(M::example), Arc::new(M::query))
}
