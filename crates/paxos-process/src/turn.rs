//! One turn of a driver: some events, and their effects in the right order. The process waits for each sync.

use alloc::vec::Vec;

use crate::{EffectsOf, EventOf, Outgoing, Process, TimerOp};

/// What a driver does with the effects of a process. Each method takes all items out of its list.
pub trait Environment<P: Process> {
    /// Why a record cannot be written. The driver must then end the process, and must not try again.
    type Error;

    /// Sends messages. Those of the process to itself are events of a later turn.
    fn send(&mut self, messages: &mut Vec<Outgoing<P::Message>>);

    /// Delivers outputs to the application.
    fn deliver(&mut self, outputs: &mut Vec<P::Output>);

    /// Appends records to stable storage. They need not be stable when this returns.
    ///
    /// # Errors
    ///
    /// If a record cannot be written.
    fn append(&mut self, records: &mut Vec<P::Record>) -> Result<(), Self::Error>;

    /// Makes all records stable, also those of earlier turns.
    ///
    /// # Errors
    ///
    /// If it is not certain that they are stable.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Sets and cancels timers.
    fn set_timers(&mut self, timers: &mut Vec<TimerOp<P::Timer>>);
}

/// Lets `process` handle `events`, and carries out the effects in the right order. A driver that calls this function
/// cannot send a vote before its record is stable.
///
/// `out` can contain effects of earlier steps. It is empty afterwards, and can be used for the next turn.
///
/// # Errors
///
/// If a record cannot be written, or if it is not certain that it is stable. Then no vote leaves.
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
    // A vote waits for all records so far, also those of earlier turns. One sync is enough for all of them.
    if !out.sends_after_sync.is_empty() {
        environment.sync()?;
        environment.send(&mut out.sends_after_sync);
    }
    environment.set_timers(&mut out.timers);
    Ok(())
}
