//! The type [`Choice`]: everything that can happen next in a [`World`](crate::World).

use paxos_process::{NodeId, Process};

/// One thing that can happen next in a world. A message is given by its position in the sorted
/// [network](crate::World::network).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Choice<T, Q> {
    /// The message arrives.
    Deliver(usize),
    /// The message arrives, and a copy stays in flight.
    Duplicate(usize),
    /// The message is lost.
    Drop(usize),
    /// A timer that is set fires.
    Fire(NodeId, T),
    /// The application of a node sends a request.
    Request(NodeId, Q),
    /// The disk of a node syncs all records. The messages that waited for them leave.
    Sync(NodeId),
    /// A node stops. Its unsynced records, waiting messages, timers and state in memory are lost.
    Crash(NodeId),
    /// A crashed node replays the records on its disk, and starts.
    Restart(NodeId),
    /// The disk of a crashed node is lost. At its next start, the node follows the recovery rule of its protocol.
    Lose(NodeId),
    /// The link from one node to another is cut. New messages on it are lost, and messages in flight wait.
    Cut(NodeId, NodeId),
    /// The link from one node to another works again.
    Heal(NodeId, NodeId),
    /// A node stops, as in `Crash`, but this many of its unsynced records are on disk, starting with the first one. A
    /// write can reach the disk before its sync returns.
    CrashKeeping(NodeId, usize),
}

impl<T, Q> Choice<T, Q> {
    /// The position of the message that the choice concerns, if it concerns one.
    pub(crate) const fn message(&self) -> Option<usize> {
        match self {
            Self::Deliver(index) | Self::Duplicate(index) | Self::Drop(index) => Some(*index),
            _ => None,
        }
    }
}

/// The [`Choice`] for the timers and requests of the process `P`.
pub type ChoiceOf<P> = Choice<<P as Process>::Timer, <P as Process>::Request>;
