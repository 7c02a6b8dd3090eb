//! Defines [`Choice`], which covers everything that can happen next in a [`World`](crate::World).

use paxos_process::{NodeId, Process};

/// One thing that can happen next in a world. `T` is the protocol's timer type, and `Q` is its request type.
///
/// Messages are identified by their index in the sorted [network](crate::World::network).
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
