//! Defines [`Choice`], which covers everything that can happen next in a [`World`](crate::World).

use paxos_process::{NodeId, Process};

/// One thing that can happen next in a world. `T` is the protocol's timer type, and `Q` is its request type.
///
/// Messages are identified by their index in the sorted [network](crate::World::network).
///
/// The model checker explores only the variants that [`World::choices`](crate::World::choices) offers. Those from
/// `CrashKeeping` onwards occur in scripts and timed simulations.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Choice<T, Q> {
    /// The message arrives.
    Deliver(usize),
    /// The message arrives, and a copy stays in flight.
    Duplicate(usize),
    /// The message is lost.
    Drop(usize),
    /// A pending timer fires.
    Fire(NodeId, T),
    /// A node receives a request from its application.
    Request(NodeId, Q),
    /// A node syncs all its records to disk, and sends the messages that were waiting for them.
    Sync(NodeId),
    /// A node crashes, losing its in-memory state, unsynced records, waiting messages and timers.
    Crash(NodeId),
    /// A crashed node restarts by replaying the records on its disk.
    Restart(NodeId),
    /// A crashed node loses its disk. When it restarts, it follows its protocol's recovery procedure.
    Lose(NodeId),
    /// The link from the first node to the second is cut. New messages on the link are lost, and those already in
    /// flight are held up.
    Cut(NodeId, NodeId),
    /// The link from the first node to the second is restored.
    Heal(NodeId, NodeId),
    /// Like `Crash`, but the given number of the node's oldest unsynced records survive. This models writes that reach
    /// the disk before the sync returns.
    CrashKeeping(NodeId, usize),
    /// A request is queued at a node, which handles it together with its next event in a single call to
    /// [`step_all`](Process::step_all).
    ///
    /// Only requests can be queued, because the invariants need to see the process's state after each message.
    Hold(NodeId, Q),
    /// An operator backs up a node's disk.
    Copy(NodeId),
    /// An operator replaces a crashed node's disk with its latest backup, so the node forgets its later promises and
    /// votes. No protocol survives this, which is why a real node stops when a peer proves that the node's disk is
    /// out of date.
    Restore(NodeId),
    /// A node with no unsynced records replaces its log with a checkpoint of its running process, as a real node does.
    /// This also persists state that has no record of its own, such as the application's snapshot.
    Checkpoint(NodeId),
    /// A node starts a sync and keeps running until its next `Sync` completes it. The sync covers only the records
    /// written before this choice, and releases only the messages that aren't waiting for a later record.
    BeginSync(NodeId),
}

impl<T, Q> Choice<T, Q> {
    /// Returns the index of the message that this choice delivers, duplicates or drops, if any.
    pub(crate) const fn message_index(&self) -> Option<usize> {
        match self {
            Self::Deliver(index) | Self::Duplicate(index) | Self::Drop(index) => Some(*index),
            _ => None,
        }
    }
}

/// The [`Choice`] for the timers and requests of the process `P`.
pub type ChoiceOf<P> = Choice<<P as Process>::Timer, <P as Process>::Request>;
