//! A node's constructors and accessors.

use paxos_messages::{Ballot, Slot, Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use super::{Replica, Role};
use crate::{Log, Options, Term};

impl<V: Value> Replica<V> {
    /// Creates a node configured as in real clusters. This is shorthand for [`new`](Self::new) with the default
    /// [`Options`]. After a restart, replay the node's records before using it.
    #[must_use]
    pub fn shipped(id: NodeId, quorums: Quorums) -> Self {
        Self::new(id, quorums, Options::default())
    }

    /// Creates a node in the cluster that `quorums` describes. After a restart, replay the node's records before using
    /// it.
    ///
    /// The replica has the optimisations in [`Tuning::SHIPPED`], to which later versions may add. A script, a recorded
    /// run or a model checker search needs behaviour that never changes, so give it a fixed tuning with
    /// [`tuned`](Tunable::tuned), such as [`Tuning::NONE`].
    ///
    /// An entry is committed once a phase 2 quorum has stored it. To be elected, a candidate needs votes from a phase 1
    /// quorum, and the remaining nodes must not form a phase 1 quorum. Otherwise one term could have two leaders with
    /// different logs.
    ///
    /// An `id` outside the members doesn't make a client. Such a node never starts an election, receives no entries and
    /// refuses every command with `NotLeader`. To add a node to a running cluster, see
    /// [`changeable`](Self::changeable).
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self::untuned(id, quorums, options).tuned(Tuning::SHIPPED)
    }

    /// Whether this node accepts commands and reads. It does once it is the leader and has committed an entry from its
    /// own term, because it then knows all the entries that were committed in earlier terms (§8).
    #[must_use]
    pub fn serves(&self) -> bool {
        self.leads().is_some() && self.log.position(self.chosen).is_some_and(|chosen| chosen.term == self.term)
    }

    /// The node that this one believes to be the leader. This may be out of date.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        self.detector.leader()
    }

    /// If this node believes that it is the leader, returns its term as a ballot.
    #[must_use]
    pub fn leads(&self) -> Option<Ballot> {
        matches!(self.role, Role::Leader(_)).then_some(Ballot { round: self.term.0, node: self.id })
    }

    /// This node's ID.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// This node's current term.
    #[must_use]
    pub const fn term(&self) -> Term {
        self.term
    }

    /// This node's log.
    #[must_use]
    pub const fn log(&self) -> &Log<V> {
        &self.log
    }

    /// The commit index: the first slot that this node doesn't know to be committed.
    #[must_use]
    pub const fn chosen(&self) -> Slot {
        self.chosen
    }
}
