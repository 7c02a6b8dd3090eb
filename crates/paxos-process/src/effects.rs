//! The effects of a step: messages, records, timers and outputs.
//!
//! A process does no I/O itself. It appends effects to an [`Effects`], and its *driver*, the code that runs it,
//! executes them. The type parameters `M`, `R`, `T` and `O` are the process's message, record, timer and output types.

use alloc::vec::Vec;
use core::mem::{self, ManuallyDrop};

use crate::NodeSet;

// ANCHOR: effects
/// The effects of one or more steps. The driver owns this value, executes the effects in it, and then reuses it for the
/// next steps.
///
/// Messages are split into two lists. A heartbeat or a refusal doesn't depend on any record, so it can be sent while
/// the disk is still writing. A promise or a vote must survive a crash, so it has to wait until its record is on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effects<M, R, T, O> {
    /// Messages that may be sent immediately, such as proposals, refusals and heartbeats.
    pub sends: Vec<Outgoing<M>>,
    /// Records to append to stable storage, in this order.
    pub records: Vec<R>,
    /// Messages that depend on records: promises, votes and the `Prepare` of a new ballot. They may be sent only when
    /// *every* record so far is durable, including those from earlier steps.
    pub sends_after_sync: Vec<Outgoing<M>>,
    /// Timers to set or cancel. Setting a timer that is already running restarts it.
    pub timers: Vec<TimerOp<T>>,
    /// Results for the local application, in this order.
    pub outputs: Vec<O>,
}
// ANCHOR_END: effects

impl<M, R, T, O> Effects<M, R, T, O> {
    /// Creates an empty set of effects without allocating.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            sends: Vec::new(),
            records: Vec::new(),
            sends_after_sync: Vec::new(),
            timers: Vec::new(),
            outputs: Vec::new(),
        }
    }

    /// Sends `message` to every node in `to`, without waiting for the disk. Use this for messages that do not depend on
    /// a record.
    #[inline]
    pub fn send(&mut self, to: NodeSet, message: M) {
        push_in_place(&mut self.sends, Outgoing { to, message });
    }

    /// Queues `record` to be appended to stable storage. It is durable only after the driver's next sync.
    #[inline]
    pub fn persist(&mut self, record: R) {
        push_in_place(&mut self.records, record);
    }

    /// Sends `message` to every node in `to` once all records so far are durable. Use this for promises, votes and new
    /// ballots.
    #[inline]
    pub fn send_after_sync(&mut self, to: NodeSet, message: M) {
        push_in_place(&mut self.sends_after_sync, Outgoing { to, message });
    }

    /// Sets `timer`, or restarts it.
    pub fn set_timer(&mut self, timer: T) {
        self.timers.push(TimerOp::Set(timer));
    }

    /// Stops `timer` if it is set.
    pub fn cancel_timer(&mut self, timer: T) {
        self.timers.push(TimerOp::Cancel(timer));
    }

    /// Delivers `output` to the local application.
    #[inline]
    pub fn emit(&mut self, output: O) {
        push_in_place(&mut self.outputs, output);
    }

    /// Runs a step of a process that is nested inside another one. The inner process's messages, records and timers are
    /// added to these effects, while its outputs are returned for the outer process to handle.
    pub fn nested<P>(&mut self, step: impl FnOnce(&mut Effects<M, R, T, P>)) -> Vec<P> {
        self.nested_with_timers(step)
    }

    /// Like [`nested`](Self::nested), but for an inner process with a different timer type.
    pub fn nested_with_timers<P, U: Into<T>>(&mut self, step: impl FnOnce(&mut Effects<M, R, U, P>)) -> Vec<P> {
        // Lend the shared lists to the inner process, and give it its own lists of timers and outputs.
        let Self { sends, records, sends_after_sync, timers, outputs } = mem::take(self);
        let mut inner = Effects { sends, records, sends_after_sync, timers: Vec::new(), outputs: Vec::new() };
        step(&mut inner);

        let Effects { sends, records, sends_after_sync, timers: inner_timers, outputs: inner_outputs } = inner;
        *self = Self { sends, records, sends_after_sync, timers, outputs };
        self.timers.extend(inner_timers.into_iter().map(|operation| match operation {
            TimerOp::Set(timer) => TimerOp::Set(timer.into()),
            TimerOp::Cancel(timer) => TimerOp::Cancel(timer.into()),
        }));
        inner_outputs
    }

    /// Whether there are no effects.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.sends.is_empty()
            && self.records.is_empty()
            && self.sends_after_sync.is_empty()
            && self.timers.is_empty()
            && self.outputs.is_empty()
    }

    /// Removes all effects, but keeps the allocated memory for the next steps.
    pub fn clear(&mut self) {
        self.sends.clear();
        self.records.clear();
        self.sends_after_sync.clear();
        self.timers.clear();
        self.outputs.clear();
    }
}

impl<M, R, T, O> Default for Effects<M, R, T, O> {
    fn default() -> Self {
        Self::new()
    }
}

/// A message and its recipients. A broadcast is a single entry, so the driver encodes the message only once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Outgoing<M> {
    /// The recipients, which may include the sender.
    pub to: NodeSet,
    /// The message.
    pub message: M,
}

/// What to do with a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimerOp<T> {
    /// Start the timer, or restart it.
    Set(T),
    /// Stop the timer if it is set.
    Cancel(T),
}

/// Appends `item` in a way that lets the compiler construct it in place. With a plain `Vec::push`, the compiler builds
/// the item on the stack and then copies it, because the item must be dropped if the list fails to grow. That copy
/// stalls the CPU for a long time.
#[inline]
fn push_in_place<T>(list: &mut Vec<T>, item: T) {
    let item = ManuallyDrop::new(item);
    if list.len() == list.capacity() {
        list.reserve(1);
    }
    assert!(list.len() != list.capacity()); // lets the compiler omit the code in `push` that grows the list
    list.push(ManuallyDrop::into_inner(item));
}
