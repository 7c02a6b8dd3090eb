//! A wrapper around the correct replica of any protocol. It makes one mistake in what goes into the replica or comes
//! out of it.
//!
//! Basic Paxos is small enough for a second implementation with all rules in one file. For a log, a second
//! implementation would be as long as the first one, and could contain other mistakes. So the mutant contains the real
//! replica in a wrapper. The wrapper changes only what one rule is about: the messages that the node receives or sends,
//! its outputs to the application, or the records that it finds on its disk. The file `rules.rs` of each protocol
//! contains these changes. If no rule is wrong, the wrapper changes nothing, and a test checks this for every step.

use std::{borrow::Borrow, collections::VecDeque, hash::Hash};

use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable, Tuning};
use paxos_process::{BulkId, Effects, EffectsOf, Event, EventOf, Process, Value};
use paxos_quorums::Quorums;

use crate::Mutant;

/// A replica in a wrapper that makes at most one mistake. `N` is the state that the wrong rules need.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WrongReplica<R, N> {
    pub(crate) wrong: Option<Mutant>,
    pub(crate) quorums: Quorums,
    pub(crate) replica: R,
    pub(crate) notes: N,
}

/// The mistakes that the mutants of a protocol can make. The default methods change nothing.
pub trait Rules<R: Process>: Sized {
    /// A request to the node, which contains a request to the replica. Usually, both are the same.
    type Request: Value + Borrow<R::Request> + Into<R::Request>;

    /// The events that the replica receives when `event` happens.
    fn hears(&mut self, event: EventOf<R>, _out: &mut EffectsOf<R>) -> Vec<EventOf<R>> {
        vec![event]
    }

    /// Events that the wrapper invents after a step. The replica receives them as if other nodes had caused them.
    fn believes(&self, _out: &mut EffectsOf<R>) -> Vec<EventOf<R>> {
        Vec::new()
    }

    /// Changes the effects in `out` before they leave the node.
    fn says(&mut self, _out: &mut EffectsOf<R>) {}

    /// The part of a record that is still on the disk after a crash.
    fn finds(&self, record: R::Record) -> Option<R::Record> {
        Some(record)
    }

    /// The node that restarts after the disk was lost. `None` if the protocol has no recovery rule, because such a node
    /// must not restart.
    fn without_disk(&self, _life: u64) -> Option<Self> {
        None
    }
}

impl<R, N> WrongReplica<R, N> {
    /// The replica inside the wrapper.
    #[must_use]
    pub const fn replica(&self) -> &R {
        &self.replica
    }
}

impl<R: Tunable, N> Tunable for WrongReplica<R, N> {
    fn tuned(self, tuning: Tuning) -> Self {
        Self { replica: self.replica.tuned(tuning), ..self }
    }
}

impl<R: Process, N> Process for WrongReplica<R, N>
where
    Self: Rules<R>,
{
    type Message = R::Message;
    type Record = R::Record;
    type Timer = R::Timer;
    type Request = <Self as Rules<R>>::Request;
    type Output = R::Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<R>) {
        let event = match event {
            Event::Start => Event::Start,
            Event::Receive { from, message } => Event::Receive { from, message },
            Event::Timeout(timer) => Event::Timeout(timer),
            Event::Request(request) => Event::Request(request.into()),
        };
        let mut own = Effects::new();
        let mut events = VecDeque::from(self.hears(event, &mut own));
        while let Some(event) = events.pop_front() {
            self.replica.step(event, &mut own);
            events.extend(self.believes(&mut own));
        }
        self.says(&mut own);
        out.sends.append(&mut own.sends);
        out.sends_after_sync.append(&mut own.sends_after_sync);
        out.records.append(&mut own.records);
        out.timers.append(&mut own.timers);
        out.outputs.append(&mut own.outputs);
    }

    fn replay(&mut self, record: R::Record) {
        if let Some(record) = self.finds(record) {
            self.replica.replay(record);
        }
    }

    fn checkpoint(&self) -> Vec<R::Record> {
        self.replica.checkpoint()
    }

    fn bulk(message: &R::Message) -> Option<BulkId> {
        R::bulk(message)
    }
}

impl<R: Observed, N> Observed for WrongReplica<R, N>
where
    Self: Rules<R>,
{
    type Decree = R::Decree;

    const GIVES_UP_VOTES: bool = R::GIVES_UP_VOTES;
    const PROMISES_EACH_SLOT: bool = R::PROMISES_EACH_SLOT;
    const HAS_OWNERS: bool = R::HAS_OWNERS;

    fn said(&self, message: &R::Message) -> Option<Fact<R::Decree>> {
        self.replica.said(message)
    }

    fn told(&self, output: &R::Output) -> Option<Fact<R::Decree>> {
        self.replica.told(output)
    }

    fn wanted(request: &Self::Request) -> Option<R::Decree> {
        R::wanted(request.borrow())
    }

    fn as_requested(value: &R::Decree) -> Option<R::Decree> {
        R::as_requested(value)
    }

    fn read(request: &Self::Request) -> Option<u64> {
        R::read(request.borrow())
    }

    fn unasked() -> Vec<R::Decree> {
        R::unasked()
    }

    fn first_members(&self) -> Option<String> {
        self.replica.first_members()
    }

    fn change_of_members(&self, value: &R::Decree) -> Option<String> {
        self.replica.change_of_members(value)
    }

    fn without_memory(&self, life: u64) -> Option<Self> {
        self.without_disk(life)
    }

    fn memory(&self) -> Memory<R::Decree> {
        self.replica.memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<R::Decree> {
        self.replica.memory_of(first, last)
    }

    fn is_searched(timer: R::Timer) -> bool {
        R::is_searched(timer)
    }

    fn phase(message: &R::Message) -> Phase {
        R::phase(message)
    }
}
