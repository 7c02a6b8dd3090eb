//! A wrapper that modifies one aspect of a *process* (a node's protocol state machine), for example to inject a bug or
//! to drop some messages.
//!
//! Implement [`Change`], overriding only the methods that should differ, and pair it with the process in a [`Changed`].

use paxos_messages::{Observed, Wrapper};
use paxos_process::{Awaited, BulkId, EffectsOf, EventOf, MissingPast, NodeId, Past, Process};

/// A modification of the process `P`. Each method intercepts the [`Process`] method of the same name, and by default
/// forwards the call unchanged.
pub trait Change<P: Process> {
    /// Whether the process reports its [`Past`], which lets a node detect that it is running on an old copy of its
    /// data.
    const HAS_PAST: bool = true;

    /// Handles an event in place of [`Process::step`].
    fn step(&mut self, process: &mut P, event: EventOf<P>, out: &mut EffectsOf<P>) {
        process.step(event, out);
    }

    /// Replays a record in place of [`Process::replay`].
    fn replay(&self, process: &mut P, record: P::Record) {
        process.replay(record);
    }

    /// Creates a checkpoint in place of [`Process::checkpoint`].
    fn checkpoint(&self, process: &P) -> Vec<P::Record> {
        process.checkpoint()
    }

    /// Returns the messages that a timer is waiting for, in place of [`Process::awaited`].
    fn awaited(&self, process: &P, timer: P::Timer) -> Option<Awaited> {
        process.awaited(timer)
    }
}

/// A process `P` with the [`Change`] `C` applied to it. The invariant checks interpret its messages and outputs in the
/// same way as those of `P`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Changed<P, C>(pub P, pub C);

impl<P: Process, C: Change<P>> Process for Changed<P, C> {
    type Message = P::Message;
    type Record = P::Record;
    type Timer = P::Timer;
    type Request = P::Request;
    type Output = P::Output;

    fn step(&mut self, event: EventOf<P>, out: &mut EffectsOf<P>) {
        let Self(process, change) = self;
        change.step(process, event, out);
    }

    fn replay(&mut self, record: P::Record) {
        let Self(process, change) = self;
        change.replay(process, record);
    }

    fn checkpoint(&self) -> Vec<P::Record> {
        let Self(process, change) = self;
        change.checkpoint(process)
    }

    fn awaited(&self, timer: P::Timer) -> Option<Awaited> {
        let Self(process, change) = self;
        change.awaited(process, timer)
    }

    fn bulk(message: &P::Message) -> Option<BulkId> {
        P::bulk(message)
    }

    fn past(&self, node: NodeId) -> Past {
        let Self(process, _) = self;
        if C::HAS_PAST { process.past(node) } else { Past::NONE }
    }

    fn past_in(message: &P::Message) -> Past {
        if C::HAS_PAST { P::past_in(message) } else { Past::NONE }
    }

    fn missing_past(&self) -> Option<MissingPast> {
        let Self(process, _) = self;
        process.missing_past()
    }
}

impl<P: Observed, C: Change<P>> Wrapper for Changed<P, C> {
    type Inner = P;

    fn inner(&self) -> &P {
        let Self(process, _) = self;
        process
    }
}
