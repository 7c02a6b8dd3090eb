//! A node's constructors and accessors.

use paxos_acceptor::multi::Acceptor;
use paxos_learner::multi::Learner;
use paxos_messages::{Ballot, Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_proposer::multi::Proposer;
use paxos_quorums::Quorums;

use super::Replica;
use crate::Options;

impl<V: Value> Replica<V> {
    /// Creates a node configured as in real clusters. This is shorthand for [`new`](Self::new) with the default
    /// [`Options`]. After a restart, replay the node's records before using it.
    #[must_use]
    pub fn shipped(id: NodeId, quorums: Quorums) -> Self {
        Self::new(id, quorums, Options::default())
    }

    /// Creates a node in the cluster that `quorums` describes. Call this both at the node's first start and after each
    /// restart. After a restart, replay the node's records before using it.
    ///
    /// The replica has the optimisations in [`Tuning::SHIPPED`], to which later versions may add. A script, a recorded
    /// run or a model checker search needs behaviour that never changes, so give it a fixed tuning with
    /// [`tuned`](Tunable::tuned), such as [`Tuning::NONE`].
    ///
    /// An `id` outside the members doesn't make a client. The members ignore such a node, so it learns nothing, keeps
    /// sending `Probe` and refuses every command with `NotLeader`. To add a node to a running cluster, see
    /// [`changeable`](Self::changeable).
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self::untuned(id, quorums, options).tuned(Tuning::SHIPPED)
    }

    /// Whether this node accepts commands and reads. It does if it believes it is the leader and knows the chosen value
    /// of every slot that may have been decided in a lower ballot.
    #[must_use]
    pub const fn serves(&self) -> bool {
        self.serves
    }

    /// The node that this node believes to be the leader. The belief can be wrong.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        self.detector.leader()
    }

    /// The ballot in which this node believes it is the leader, if any.
    #[must_use]
    pub const fn leads(&self) -> Option<Ballot> {
        self.proposer.leads()
    }

    /// This node's ID.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// This node's proposer.
    #[must_use]
    pub const fn proposer(&self) -> &Proposer<V> {
        &self.proposer
    }

    /// This node's acceptor.
    #[must_use]
    pub const fn acceptor(&self) -> &Acceptor<V> {
        &self.acceptor
    }

    /// This node's learner.
    #[must_use]
    pub const fn learner(&self) -> &Learner<V> {
        &self.learner
    }
}
