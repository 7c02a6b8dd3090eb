//! Processes in which one thing is different, such as a process with a mistake.

use paxos_messages::{Observed, Wrapper};
use paxos_process::{Awaited, BulkId, EffectsOf, EventOf, MissingPast, NodeId, Past, Process};

/// What is different. By default, nothing is.
pub trait Change<P: Process> {
    /// Whether the process reports its [`Past`].
    const HAS_PAST: bool = true;

    /// Replaces a step of `process`.
    fn step(&mut self, process: &mut P, event: EventOf<P>, out: &mut EffectsOf<P>) {
        process.step(event, out);
    }

    /// Replaces the replay of a record.
    fn replay(&self, process: &mut P, record: P::Record) {
        process.replay(record);
    }

    /// Replaces a checkpoint.
    fn checkpoint(&self, process: &P) -> Vec<P::Record> {
        process.checkpoint()
    }

    /// The messages for which a timer waits.
    fn awaited(&self, process: &P, timer: P::Timer) -> Option<Awaited> {
        process.awaited(timer)
    }
}

/// A process with a change. Its messages and outputs mean the same to a checker as those of the process itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Changed<P, C>(pub P, pub C);

impl<P: Process, C: Change<P>> Process for Changed<P, C> {
    type Message = P::Message;
    type Record = P::Record;
    type Timer = P::Timer;
    type Request = P::Request;
    type Output = P::Output;

    fn step(&mut self, event: EventOf<P>, out: &mut EffectsOf<P>) {
        self.1.step(&mut self.0, event, out);
    }

    fn replay(&mut self, record: P::Record) {
        self.1.replay(&mut self.0, record);
    }

    fn checkpoint(&self) -> Vec<P::Record> {
        self.1.checkpoint(&self.0)
    }

    fn awaited(&self, timer: P::Timer) -> Option<Awaited> {
        self.1.awaited(&self.0, timer)
    }

    fn bulk(message: &P::Message) -> Option<BulkId> {
        P::bulk(message)
    }

    fn past(&self, node: NodeId) -> Past {
        if C::HAS_PAST { self.0.past(node) } else { Past::NONE }
    }

    fn past_in(message: &P::Message) -> Past {
        if C::HAS_PAST { P::past_in(message) } else { Past::NONE }
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.0.missing_past()
    }
}

impl<P: Observed, C: Change<P>> Wrapper for Changed<P, C> {
    type Inner = P;

    fn inner(&self) -> &P {
        &self.0
    }
}
