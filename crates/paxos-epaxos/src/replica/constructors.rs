//! A node's constructors and accessors.

use paxos_messages::{CommandId, Tunable, Tuning};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::Replica;
use crate::{Command, Content, Keys};

impl<C: Command> Replica<C> {
    /// Creates node `id` of a cluster. Only the members of `quorums` are used, because their number determines the
    /// [EPaxos quorums](paxos_quorums::Egalitarian). After a restart, replay the node's records before passing it any
    /// event.
    ///
    /// `id` must be a member of `quorums`. The members ignore any other node, so it executes nothing and keeps
    /// retransmitting its own commands, which are never committed.
    ///
    /// The replica has the optimisations in [`Tuning::SHIPPED`], to which later versions may add. A script, a recorded
    /// run or a model checker search needs behaviour that never changes, so give it a fixed tuning with
    /// [`tuned`](Tunable::tuned), such as [`Tuning::NONE`].
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums) -> Self {
        Self::untuned(id, quorums).tuned(Tuning::SHIPPED)
    }

    /// The application's state after the commands that this node has executed. It may be stale.
    #[must_use]
    pub const fn keys(&self) -> &Keys<C> {
        &self.keys
    }

    /// Sets how many executed commands the node retains for lagging peers. The default is 65,536, and the node never
    /// retains more than 32 MiB of them. A peer that is missing an older command receives a snapshot instead.
    #[must_use]
    pub const fn retaining(mut self, max_commands: u64) -> Self {
        self.retained.max_commands = max_commands;
        self
    }

    /// Sets the pipeline depth: how many unexecuted commands this node may have in flight on one key. The default is 1.
    /// With a deeper pipeline, a command doesn't have to wait for the previous one, but it may be executed before it.
    ///
    /// # Panics
    ///
    /// Panics if `depth` is 0.
    #[must_use]
    pub const fn pipelining(mut self, depth: usize) -> Self {
        assert!(depth > 0, "the pipeline needs room for at least one command");
        self.local_commands.pipeline_depth = depth;
        self
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The number of commands that this node has executed, including no-ops. Two nodes with the same count may have
    /// executed different commands.
    #[must_use]
    pub fn executed(&self) -> u64 {
        self.instances.executed.len()
    }

    /// Iterates over the commands that this node has seen but not executed, along with the contents of those that are
    /// committed.
    pub fn open(&self) -> impl Iterator<Item = (CommandId, Option<&Content<C>>)> {
        self.instances.open.iter().map(|(id, instance)| (*id, instance.committed.as_ref()))
    }

    /// Whether this node has committed the command. This remains true after the command is executed.
    #[must_use]
    pub fn is_committed(&self, id: CommandId) -> bool {
        self.instances.is_committed(id)
    }
}
