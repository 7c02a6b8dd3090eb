//! The type [`Step`]: a [`Choice`], or one of the events that only the simulation with clocks has.

use paxos_process::{NodeId, Process};

use crate::Choice;

/// One thing that happens in a [`World`](crate::World): see [`World::take_step`](crate::World::take_step). The model
/// checker tries only choices.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step<T, Q> {
    /// A choice.
    Choose(Choice<T, Q>),
    /// A request waits at its node. The node handles it together with its next event, in one call of
    /// [`step_all`](Process::step_all).
    ///
    /// Only requests can wait, because the invariants need the state of the process after each message.
    Hold(NodeId, Q),
    /// An operator copies the disk of a node.
    Copy(NodeId),
    /// An operator replaces the disk of a crashed node by its last copy. No protocol survives this, so a real node
    /// refuses to run when a peer shows that its past is missing.
    Restore(NodeId),
    /// A node without unsynced records replaces its log by a checkpoint of its running process, as a real node does.
    /// This also stores what has no record of its own, such as a snapshot of the application.
    Checkpoint(NodeId),
    /// A node begins a sync, and goes on meanwhile. Its next [`Choice::Sync`] ends the sync. This covers only the
    /// records from before this step, and only the messages leave that wait for no later record.
    BeginSync(NodeId),
}

impl<T, Q> Step<T, Q> {
    /// The choice of this step. For a request that waits, this is the same request without waiting.
    #[must_use]
    pub fn into_choice(self) -> Option<Choice<T, Q>> {
        match self {
            Self::Choose(choice) => Some(choice),
            Self::Hold(id, request) => Some(Choice::Request(id, request)),
            Self::Copy(_) | Self::Restore(_) | Self::Checkpoint(_) | Self::BeginSync(_) => None,
        }
    }
}

/// The [`Step`] for the timers and requests of the process `P`.
pub type StepOf<P> = Step<<P as Process>::Timer, <P as Process>::Request>;

/// The steps that consist of these choices.
pub(crate) fn steps_of<T: Clone, Q: Clone>(path: &[Choice<T, Q>]) -> Vec<Step<T, Q>> {
    path.iter().cloned().map(Step::Choose).collect()
}

/// The choices of these steps.
pub(crate) fn choices_of<T, Q>(steps: Vec<Step<T, Q>>) -> Vec<Choice<T, Q>> {
    steps.into_iter().filter_map(Step::into_choice).collect()
}
