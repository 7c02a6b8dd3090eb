//! The interface between protocols and the programs that run them.
//!
//! A protocol is a [`Process`]: a pure state machine. It has no clock, no random numbers, no network access, no disk
//! access and no logging. So the same code runs in a unit test, a script, a model checker, a simulator and a durable
//! cluster over TCP.
//!
//! The *driver* is the code that calls the process and carries out its [`Effects`]. The crate `paxos-node` has one, and
//! you can write your own. A driver calls these methods:
//!
//! - [`step`](Process::step) takes one [`Event`] and appends its effects: messages, records, timers and outputs.
//!   [`step_all`](Process::step_all) takes all events that have arrived. Then the process may need fewer messages.
//! - [`replay`](Process::replay) restores the state after a restart. Call it for each stored record, in order, before
//!   [`Event::Start`].
//! - [`checkpoint`](Process::checkpoint) returns a short list of records that can replace a long log.
//!
//! # What to do with the effects
//!
//! The function [`turn()`] does all of this in the right order, if your driver implements [`Environment`]:
//!
//! 1. Append [`records`](Effects::records) to stable storage, and sync them.
//! 2. Only then send [`sends_after_sync`](Effects::sends_after_sync). These messages depend on the records: a promise
//!    or a vote, for example, must survive a crash.
//! 3. Send [`sends`](Effects::sends) at any time, also before the sync.
//!    Messages that are [bulk](Process::bulk) may wait behind all others. After `step_all`, a receiver with an earlier
//!    version needs the [parts](Process::parts) of a message.
//! 4. Set and cancel [`timers`](Effects::timers), and deliver [`outputs`](Effects::outputs) to the application.
//!
//! # Rules for processes and drivers
//!
//! 1. **The barrier is cumulative.** A message in `sends_after_sync` may leave only when *every* record so far is
//!    stable, including the records of earlier steps. To wait only for the records of the same step is not safe.
//!    Suppose that the same `Prepare` arrives twice, and that the record of the first promise is not synced yet. The
//!    second promise needs no new record, so it would leave at once. If the node then crashed, it would not know that
//!    it has promised.
//! 2. **Numbers that must be unique are recorded first.** A ballot, for example, must never be used twice. So its
//!    record is stable before any other node receives the ballot.
//! 3. **A process may send messages to itself.** The driver delivers them to the process by the same rules as all other
//!    messages. So a leader's own vote waits for the leader's disk, without special code, and the followers write their
//!    votes at the same time.
//! 4. **Timers are names.** The driver decides how long each timer runs. For some timers it selects a random length.
//!    `Timeouts` of `paxos-messages` has good lengths for the timers of this workspace.
//!    The state contains no time and no random numbers, so it is `Clone + Eq + Hash`, and a model checker can enumerate
//!    it. If several timers are overdue, for example after a slow sync, inputs must wait for them: see [`Overdue`].
//! 5. **The driver makes batches.** It can run many steps with one `Effects`, sync once, and then send all votes. With
//!    [`step_all`](Process::step_all), a process can also join the messages of these steps. The driver can also run
//!    further steps while its disk syncs: see [`Syncs`]. So no step may assume that the records of earlier steps are stable.
//! 6. **A storage error never reaches a process.** When a sync fails, the driver ends the process.
//! 7. **A process returns no errors.** Messages can be late, repeated, malformed or sent to the wrong node. The process
//!    ignores or refuses them, or repeats its answer. It panics only if a rule of the protocol is already broken, for
//!    example if two values were chosen.
//! 8. **A node whose [`Past`] is missing must stop**, for example after a start with an old copy of its data. For each peer,
//!    the driver merges [`past`](Process::past) with [`past_in`](Process::past_in) of all messages from this peer. When two
//!    nodes connect, each sends the other one this value, before any message. The driver ends a process whose own past
//!    [lacks](Past::lacks) it, or that reports a [`missing_past`](Process::missing_past). When a peer has lost its disk and
//!    recovers, the driver forgets the earlier messages of this peer.
//! 9. **A checkpoint contains all records so far.** So the driver takes it after it has appended them, and never between a step and
//!    the append.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-process = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! This process counts messages. It stores the count, and answers the sender only when the count is stable:
//!
//! ```
//! use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Process};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Counter(u64);
//!
//! impl Process for Counter {
//!     type Message = &'static str;
//!     type Record = u64;
//!     type Timer = ();
//!     type Request = ();
//!     type Output = ();
//!
//!     fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
//!         if let Event::Receive { from, message: "count me" } = event {
//!             self.0 += 1;
//!             out.persist(self.0);
//!             out.send_after_sync(NodeSet::only(from), "counted");
//!         }
//!     }
//!     fn replay(&mut self, record: u64) {
//!         self.0 = record;
//!     }
//!     fn checkpoint(&self) -> Vec<u64> {
//!         vec![self.0]
//!     }
//! }
//!
//! let (mut counter, mut out) = (Counter(0), Effects::new());
//! counter.step(Event::Receive { from: NodeId(2), message: "count me" }, &mut out);
//! assert_eq!(out.records, [1]);
//! assert!(out.sends.is_empty(), "no answer may leave before the record is on disk");
//! assert_eq!(out.sends_after_sync[0].to, NodeSet::only(NodeId(2)));
//! ```
#![no_std]

extern crate alloc;

mod backlog;
mod effects;
mod node;
mod overdue;
mod pace;
mod past;
mod silence;
mod syncs;
mod turn;

use alloc::vec::Vec;
use core::{fmt::Debug, hash::Hash, iter::Empty, time::Duration};

pub use backlog::{Backlog, BulkId, Waiting};
pub use effects::{Effects, Outgoing, TimerOp};
pub use node::{NodeId, NodeIdOutOfRange, NodeSet, NodeSetIter};
pub use overdue::Overdue;
pub use pace::{Delay, Pace, Wait};
pub use past::{MissingPast, Past};
pub use silence::{Awaited, Silence};
pub use syncs::Syncs;
pub use turn::{Environment, turn};

/// Plain data, such as messages and the values of an application. Implemented for all types that have these traits.
pub trait Value: Clone + Debug + Eq + Ord + Hash {}

impl<T: Clone + Debug + Eq + Ord + Hash> Value for T {}

// ANCHOR: process
/// A state machine that reacts to events, such as a proposer, an acceptor, a learner, or a replica with all three.
///
/// It is deterministic: the same state and the same event always give the same next state and the same effects.
pub trait Process {
    /// Sent to other processes, or to the process itself.
    type Message: Value;
    /// Written to stable storage, and replayed after a restart.
    type Record: Value;
    /// The name of a timer. The driver decides how long it runs.
    type Timer: Value + Copy;
    /// Sent to the process by the local application.
    type Request: Value;
    /// Delivered to the local application.
    type Output: Value;

    /// Handles one event, and appends the effects to `out`. `out` may still contain effects of earlier steps.
    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>);

    /// Restores the state after a restart. Call it once for each record, in log order, before [`Event::Start`].
    ///
    /// # Panics
    ///
    /// If this process cannot have written the records, for example because a promise is lower than the one before. A
    /// process that continued with a wrong state could break its promises.
    fn replay(&mut self, record: Self::Record);

    /// Returns a short list of records. A new process that replays them has the same durable state, so they can replace
    /// a long log.
    ///
    /// The list includes the effect of all steps so far, also of records that still wait in `out`. So take it only when all records are
    /// appended, as they are after [`turn()`]. If they were appended after the checkpoint, the next replay would get them twice, and panic.
    ///
    /// The new process must answer all later events like one that has replayed the whole log. So the records must also
    /// say what the process has removed and why, and whether it is recovering. This includes changes by other methods than
    /// `step`. They may leave out only data that the process can fetch again, or that it keeps only for slow nodes.
    /// `a_checkpoint_answers_like` in `paxos_sim::conformance` tests this.
    fn checkpoint(&self) -> Vec<Self::Record>;

    // All other methods have defaults, so a process needs only the three above.
    // ANCHOR_END: process

    /// Handles several events, like [`step`](Self::step) for each of them. But a process can join the messages and records
    /// of successive events: see [`parts`](Self::parts).
    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>)
    where
        Self: Sized,
    {
        events.into_iter().for_each(|event| self.step(event, out));
    }

    /// If `message` joins several others, returns these. A driver sends them instead if the joined message is too long, or
    /// if the receiver has an earlier version, which cannot read it. So the nodes must tell each other their version when
    /// they connect, as those of `paxos-node` do. If a node gets messages that it cannot read, the log is only slow,
    /// because a leader repeats its proposals one by one.
    ///
    /// Only [`step_all`](Self::step_all) and the answers to its messages create joined messages. By default, no message
    /// is joined.
    fn parts(message: &Self::Message) -> Option<impl Iterator<Item = Self::Message>>
    where
        Self: Sized,
    {
        let _ = message;
        None::<Empty<_>>
    }

    /// The same as [`parts`](Self::parts), for a record. Write the parts if the record is too long, or as long as you may
    /// go back to an earlier version, which cannot read it.
    fn record_parts(record: &Self::Record) -> Option<impl Iterator<Item = Self::Record>>
    where
        Self: Sized,
    {
        let _ = record;
        None::<Empty<_>>
    }

    /// If `message` is *bulk*, returns the ID of its data. Such a message contains data that its receiver has missed, for
    /// example a part of a snapshot. A driver lets other messages for the same node pass it: see
    /// [`Backlog`]. By default, no message is bulk.
    fn bulk(message: &Self::Message) -> Option<BulkId>
    where
        Self: Sized,
    {
        let _ = message;
        None
    }

    /// The messages for which `timer` waits now, such as those of the leader. A driver may then make the timer shorter or longer:
    /// see [`Silence`], and messages may pass it: see [`Overdue`].
    /// So return `None` for a timer on whose length safety depends. By default, no timer waits for messages.
    fn awaited(&self, timer: Self::Timer) -> Option<Awaited> {
        let _ = timer;
        None
    }

    /// What must happen before `timer` fires. A driver may then make the timer longer, but never shorter: see [`Pace`]. So
    /// return `None` for a timer that must not be late, such as the end of a lease. This is the default.
    fn wait(&self, timer: Self::Timer) -> Option<Wait> {
        let _ = timer;
        None
    }

    /// Whether the answers of `nodes` are enough for this process, so that its timers need not [wait](Self::wait) for slower
    /// nodes. By default, they wait for all nodes.
    fn is_quorum(&self, nodes: NodeSet) -> bool {
        let _ = nodes;
        false
    }

    /// For the ID of this process: at least all that it has stored. For another node: what the state of this process proves
    /// that node to have stored. This must follow from messages of that node, by [`past_in`](Self::past_in).
    ///
    /// The call can read the whole state, so do not make it after each step. By default, nothing is known.
    fn past(&self, node: NodeId) -> Past {
        let _ = node;
        Past::NONE
    }

    /// What `message` proves its sender to have stored. The [`past`](Self::past) of the sender must contain this after every
    /// later restart. So only facts count that were stable before the message left. By default, a message proves nothing.
    fn past_in(message: &Self::Message) -> Past
    where
        Self: Sized,
    {
        let _ = message;
        Past::NONE
    }

    /// What this process lacks, if a message has shown it that it has stored more than it has replayed. The process then
    /// ignores all events, and the driver ends it.
    fn missing_past(&self) -> Option<MissingPast> {
        None
    }

    /// How often the [`checkpoint`](Self::checkpoint) has become much shorter because data were deleted. When this number
    /// changes, a driver should replace its log soon, even if the log does not grow.
    fn times_shrunk(&self) -> u64 {
        0
    }
}

/// The time for which an idle driver may keep records unsynced that no vote waits for. If a crash destroys them, this
/// breaks no promise to another node, because no message depended on them.
pub const QUIET: Duration = Duration::from_millis(10);

/// An event that a process handles.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event<M, T, Q> {
    /// The process starts. After a restart, its records have already been replayed.
    Start,
    /// A message has arrived. It can be late, repeated or out of order.
    Receive {
        /// The sender, as the driver knows it. It is never taken from the message.
        from: NodeId,
        /// The message.
        message: M,
    },
    /// A timer has fired. It is no longer set.
    Timeout(T),
    /// The local application has a request.
    Request(Q),
}

/// The events of a process.
pub type EventOf<P> = Event<<P as Process>::Message, <P as Process>::Timer, <P as Process>::Request>;

/// The effects of a process.
pub type EffectsOf<P> =
    Effects<<P as Process>::Message, <P as Process>::Record, <P as Process>::Timer, <P as Process>::Output>;

/// The end of the panic of a replica that finds a record out of order.
#[doc(hidden)]
pub const OUT_OF_ORDER: &str = "The log has a record twice, or in the wrong order. A driver causes this if it takes a checkpoint after a \
    step, and appends the records of this step afterwards";

#[cfg(test)]
mod tests;
