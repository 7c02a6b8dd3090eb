//! A *turn*: one iteration of the event loop of a driver, the code that runs a process. It handles some events and
//! executes their effects in the right order. The process is blocked during each disk sync.

use alloc::vec::Vec;

use crate::{EffectsOf, EventOf, Outgoing, Process, TimerOp};

/// The I/O operations that a driver provides to execute a process's effects. Each method must drain the list it is
/// given.
pub trait Environment<P: Process> {
    /// The error returned when a record cannot be written. The driver must then terminate the process without retrying.
    type Error;

    /// Sends messages. Those that the process addresses to itself become events in a later turn.
    fn send(&mut self, messages: &mut Vec<Outgoing<P::Message>>);

    /// Delivers outputs to the application.
    fn deliver(&mut self, outputs: &mut Vec<P::Output>);

    /// Appends records to stable storage. They don't have to be durable yet when this method returns.
    ///
    /// # Errors
    ///
    /// Fails if a record cannot be written.
    fn append(&mut self, records: &mut Vec<P::Record>) -> Result<(), Self::Error>;

    /// Makes all records durable, including those from earlier turns.
    ///
    /// # Errors
    ///
    /// Fails unless the records are certain to be durable.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Sets and cancels timers.
    fn set_timers(&mut self, timers: &mut Vec<TimerOp<P::Timer>>);
}

/// Passes `events` to `process` and executes the effects in the right order. A driver built on this function cannot
/// send a vote before its record is durable.
///
/// `out` may contain effects from earlier steps. It is empty afterwards and can be reused for the next turn.
///
/// # Errors
///
/// Fails if a record cannot be written or is not certain to be durable. In that case no vote is sent.
pub fn turn<P: Process, E: Environment<P>>(
    process: &mut P,
    events: impl IntoIterator<Item = EventOf<P>>,
    out: &mut EffectsOf<P>,
    environment: &mut E,
) -> Result<(), E::Error> {
    process.step_all(events, out);

    environment.send(&mut out.sends); // these messages need not wait for the disk
    environment.deliver(&mut out.outputs);
    environment.append(&mut out.records)?;

    // A vote must wait for all records so far, including those from earlier turns. One sync covers them all.
    if !out.sends_after_sync.is_empty() {
        environment.sync()?;
        environment.send(&mut out.sends_after_sync);
    }

    environment.set_timers(&mut out.timers);
    Ok(())
}
