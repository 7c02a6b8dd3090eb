//! A wrapper that injects one bug into any protocol's correct replica by altering its inputs or outputs.
//!
//! Basic Paxos is small enough to implement a second time, with all its rules in one file. A second implementation of a
//! log would be as long as the first and could contain unintended bugs, so its *mutants* (versions with one broken
//! rule) wrap the real replica instead. The wrapper changes only what the broken rule affects: the messages that the
//! node receives or sends, its outputs to the application, or the records that it reads from its disk. Each protocol
//! keeps these changes in its `rules.rs`. If no rule is broken, the wrapper changes nothing, and a test checks this at
//! every step.

use std::{borrow::Borrow, collections::VecDeque, hash::Hash};

use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable, Tuning};
use paxos_process::{BulkId, Effects, EffectsOf, Event, EventOf, Process, Value};
use paxos_quorums::Quorums;

use crate::Mutant;

/// A replica `R` with at most one injected bug. `N` is the extra state that the broken rules need.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WrongReplica<R, N> {
    pub(crate) bug: Option<Mutant>,
    pub(crate) quorums: Quorums,
    pub(crate) replica: R,
    pub(crate) bug_state: N,
}

/// The hooks through which a protocol's mutants inject their bugs. The default methods change nothing.
pub trait Rules<R: Process>: Sized {
    /// The node's request type, which contains a request for the replica. The two are usually the same type.
    type Request: Value + Borrow<R::Request> + Into<R::Request>;

    /// Returns the events to give the replica in place of `event`.
    fn alter_event(&mut self, event: EventOf<R>, _out: &mut EffectsOf<R>) -> Vec<EventOf<R>> {
        vec![event]
    }

    /// Returns events to forge after a step. The replica receives them as if they came from other nodes.
    fn forge_events(&self, _out: &mut EffectsOf<R>) -> Vec<EventOf<R>> {
        Vec::new()
    }

    /// Changes the effects in `out` before they leave the node.
    fn alter_effects(&mut self, _out: &mut EffectsOf<R>) {}

    /// Returns the part of `record` that the node restores after a crash, or `None` if it restores nothing.
    fn alter_record(&self, record: R::Record) -> Option<R::Record> {
        Some(record)
    }

    /// Returns the node that restarts after losing its disk. Returns `None` if the protocol has no recovery rule,
    /// because such a node must not restart.
    fn after_disk_loss(&self, _incarnation: u64) -> Option<Self> {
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

        // Collect this step's effects separately, so that the hooks can't alter those already in `out`.
        let mut effects = Effects::new();
        let mut events = VecDeque::from(self.alter_event(event, &mut effects));
        while let Some(event) = events.pop_front() {
            self.replica.step(event, &mut effects);
            events.extend(self.forge_events(&mut effects));
        }
        self.alter_effects(&mut effects);

        out.sends.append(&mut effects.sends);
        out.sends_after_sync.append(&mut effects.sends_after_sync);
        out.records.append(&mut effects.records);
        out.timers.append(&mut effects.timers);
        out.outputs.append(&mut effects.outputs);
    }

    fn replay(&mut self, record: R::Record) {
        if let Some(record) = self.alter_record(record) {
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

    fn implicit_values() -> Vec<R::Decree> {
        R::implicit_values()
    }

    fn initial_members(&self) -> Option<String> {
        self.replica.initial_members()
    }

    fn membership_change(&self, value: &R::Decree) -> Option<String> {
        self.replica.membership_change(value)
    }

    fn without_memory(&self, incarnation: u64) -> Option<Self> {
        self.after_disk_loss(incarnation)
    }

    fn memory(&self) -> Memory<R::Decree> {
        self.replica.memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<R::Decree> {
        self.replica.memory_of(first, last)
    }

    fn may_fire_in_search(timer: R::Timer) -> bool {
        R::may_fire_in_search(timer)
    }

    fn phase(message: &R::Message) -> Phase {
        R::phase(message)
    }
}
