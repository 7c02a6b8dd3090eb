//! Shows a program each operation that its service executes.
//!
//! The entries of the log are not enough for this: they also contain repeated and refused commands, and only the
//! sessions tell these from the others.

use core::panic::RefUnwindSafe;

use paxos_messages::Slot;

use crate::{Operation, Outcome, State};

/// Sees how a service changes its state, and has no effect on the service. Add it with
/// [`AfterSlot::with`](crate::AfterSlot::with). The service waits for each call.
pub trait Witness: Send + Sync + RefUnwindSafe {
    /// The service begins to apply a slot.
    fn before_slot(&self) {}

    /// The state has executed an operation. A repeated or refused operation is not executed.
    fn executed(&self, _execution: &Execution<'_>) {}

    /// The service has applied this slot.
    fn after_slot(&self, _slot: Slot) {}

    /// A snapshot has replaced the state, so the service has skipped some slots.
    fn restored(&self) {}
}

/// An operation that a state has executed.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Execution<'a> {
    /// The slot that contains the operation.
    pub slot: Slot,
    /// The operation.
    pub operation: &'a Operation<&'a [u8]>,
    /// What its client gets.
    pub outcome: &'a Outcome,
    /// The [version](State::version) that is in effect after the operation.
    pub version: u32,
    /// Whether the operation has converted the state to this version. The first version of a new log needs no
    /// conversion.
    pub is_upgrade: bool,
}

impl<'a> Execution<'a> {
    /// `before` is the version before the operation, and `state` the state after it.
    pub(crate) fn of<S: State>(
        slot: Slot,
        operation: &'a Operation<&'a [u8]>,
        outcome: &'a Outcome,
        before: u32,
        state: &S,
    ) -> Self {
        let version = state.version();
        let is_upgrade = before < version && (1 < before || state.summary() != S::default().summary());
        Self { slot, operation, outcome, version, is_upgrade }
    }
}
