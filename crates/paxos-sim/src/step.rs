//! Defines [`Step`], which extends [`Choice`] with events that only timed simulations and scripts use.

use paxos_process::{NodeId, Process};

use crate::Choice;

/// One thing that happens in a [`World`](crate::World), applied with [`World::take_step`](crate::World::take_step). The
/// model checker explores only the steps that are choices. `T` is the protocol's timer type, and `Q` is its request
/// type.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step<T, Q> {
    /// Makes a [`Choice`].
    Choose(Choice<T, Q>),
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
    /// A node starts a sync and keeps running until its next [`Choice::Sync`] completes it. The sync covers only the
    /// records written before this step, and releases only the messages that aren't waiting for a later record.
    BeginSync(NodeId),
}

impl<T, Q> Step<T, Q> {
    /// Converts this step into a choice, if it has an equivalent. A queued request becomes an ordinary request.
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

/// Wraps each choice in a [`Step::Choose`].
pub(crate) fn choices_to_steps<T: Clone, Q: Clone>(path: &[Choice<T, Q>]) -> Vec<Step<T, Q>> {
    path.iter().cloned().map(Step::Choose).collect()
}

/// Converts `steps` into choices, dropping those that have no equivalent.
pub(crate) fn steps_to_choices<T, Q>(steps: Vec<Step<T, Q>>) -> Vec<Choice<T, Q>> {
    steps.into_iter().filter_map(Step::into_choice).collect()
}
