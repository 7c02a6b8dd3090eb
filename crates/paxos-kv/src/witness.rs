//! Lets a program observe every operation that its service executes.
//!
//! The log's entries aren't enough for this, because they also contain duplicate and rejected commands, which only the
//! sessions can tell apart from the rest.

use core::panic::RefUnwindSafe;

use paxos_messages::Slot;

use crate::{Operation, Outcome, State};

/// An observer that is notified as a service changes its state, but cannot affect the service. Register it with
/// [`AfterSlot::with`](crate::AfterSlot::with). The service blocks until each call returns.
pub trait Witness: Send + Sync + RefUnwindSafe {
    /// Called before the service applies a slot.
    fn before_slot(&self) {}

    /// Called after the state executes an operation. Duplicate and rejected operations aren't executed, so they aren't
    /// reported.
    fn executed(&self, _execution: &Execution<'_>) {}

    /// Called after the service has applied `slot`.
    fn after_slot(&self, _slot: Slot) {}

    /// Called when a snapshot has replaced the state, which means that the service has skipped some slots.
    fn restored(&self) {}
}

/// An executed operation and its outcome, as reported to a [`Witness`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Execution<'a> {
    /// The slot that contains the operation.
    pub slot: Slot,
    /// The operation that was executed.
    pub operation: &'a Operation<&'a [u8]>,
    /// The outcome that its client receives.
    pub outcome: &'a Outcome,
    /// The state's active [version](State::version) after the operation.
    pub version: u32,
    /// Whether the operation upgraded the state to `version`. Setting the first version of a new log doesn't count,
    /// because there is nothing to convert.
    pub is_upgrade: bool,
}

impl<'a> Execution<'a> {
    /// Describes an operation, given the version before it and the `state` after it.
    pub(crate) fn new<S: State>(
        slot: Slot,
        operation: &'a Operation<&'a [u8]>,
        outcome: &'a Outcome,
        previous_version: u32,
        state: &S,
    ) -> Self {
        let version = state.version();
        // A state that leaves version 1 while it is still empty is only having its first version set.
        let is_upgrade =
            version > previous_version && (previous_version > 1 || state.summary() != S::default().summary());
        Self { slot, operation, outcome, version, is_upgrade }
    }
}
