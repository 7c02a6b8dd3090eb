//! Traits for code that works with the processes of every protocol.

use std::{any::Any, fmt::Display, str::FromStr};

use paxos::{
    cas::{self, Edit, RegisterOf},
    epaxos::{self, Note},
    members::{Configuration, Report},
    messages::{
        Ballot, Observed, Slot, Timed, Tuning,
        multi::{self, SnapshotPart},
        single,
    },
    process::{NodeId, Value},
    quorums::Quorums,
    raft::Position,
};
use paxos_kv::Batch;
use paxos_run::Scriptable;
use serde::{Serialize, de::DeserializeOwned};

/// A task for the processes of a protocol whose name is known only at runtime: see [`enter`](crate::enter).
///
/// Each method gets the function that creates a node. A task that works with every process implements only
/// [`any`](Self::any). Other tasks implement the methods for the kinds of protocols that they can use.
pub trait Visitor<V: Word>: Sized {
    /// The result of the task.
    type Output;

    /// The switches of the processes. A real node has [`Tuning::SHIPPED`], and a run has
    /// [those of its header](crate::tuning).
    fn tuning(&self) -> Tuning {
        Tuning::NONE
    }

    /// Adds [`Tuning::receipts`] to the [`tuning`](Self::tuning) of a store.
    fn wants_receipts(&self) -> bool {
        false
    }

    /// Adds [`Tuning::early_answers`] to the [`tuning`](Self::tuning) of a store.
    fn wants_early_answers(&self) -> bool {
        false
    }

    /// Adds [`Tuning::short_waits`] to the [`tuning`](Self::tuning) of a store.
    fn wants_short_waits(&self) -> bool {
        false
    }

    /// Runs the task with a protocol that makes one decision.
    fn decision<P: Decision<V>>(self, make: impl Make<P>) -> Self::Output {
        self.any(make)
    }

    /// Runs the task with a log that has a leader.
    fn log<P: Log<V>>(self, make: impl Make<P>) -> Self::Output {
        self.any(make)
    }

    /// Runs the task with a log in which every node proposes commands.
    fn log_without_leader<P: Log<V>>(self, make: impl Make<P>) -> Self::Output {
        self.any(make)
    }

    /// Runs the task with registers. Their keys are letters.
    fn registers<P: Registered>(self, make: impl Make<P>) -> Self::Output {
        self.any(make)
    }

    /// Runs the task with a protocol that orders only conflicting commands.
    fn graph<P: Graph>(self, make: impl Make<P>) -> Self::Output {
        self.any(make)
    }

    /// Runs the task with a key-value store.
    fn store<P: StoreNode>(self, make: impl Make<P>) -> Self::Output {
        self.any(make)
    }

    /// Runs the task with a process of any kind. By default, all methods above call this one.
    ///
    /// # Panics
    ///
    /// By default, because the task does not support this kind of protocol.
    fn any<P: Subject>(self, _make: impl Make<P>) -> Self::Output {
        panic!("this task does not support this kind of protocol")
    }
}

/// The tuning of the stores that `visitor` gets.
pub(crate) fn tuning_of_store<V: Word>(visitor: &impl Visitor<V>) -> Tuning {
    let mut tuning = visitor.tuning();
    tuning.receipts |= visitor.wants_receipts();
    tuning.early_answers |= visitor.wants_early_answers();
    tuning.short_waits |= visitor.wants_short_waits();
    tuning
}

/// A function that creates the process of a node.
pub trait Make<P>: Fn(NodeId, Quorums) -> P + Copy + Send + Sync {}
impl<P, F: Fn(NodeId, Quorums) -> P + Copy + Send + Sync> Make<P> for F {}

/// A value that every protocol can decide.
pub trait Word: Value + Display + FromStr<Err: Display> + Serialize + DeserializeOwned + Send + Sync + 'static {}
impl<V: Value + Display + FromStr<Err: Display> + Serialize + DeserializeOwned + Send + Sync + 'static> Word for V {}

/// A process that every tool can use: scripts, simulations and the model checker.
pub trait Subject:
    Scriptable<
        Message: Serialize + DeserializeOwned + Send + Sync,
        Record: Serialize + DeserializeOwned + Send + Sync,
        Timer: Send + Sync,
        Request: Send + Sync,
        Output: Send + Sync,
        Decree: Send + Sync,
    > + Send
    + Sync
    + 'static
{
    /// The request to propose `value`.
    ///
    /// # Panics
    ///
    /// If the protocol has no such request.
    #[must_use]
    fn wants(value: char) -> Self::Request {
        let words = format!("propose {value}");
        words.parse().unwrap_or_else(|error| panic!("cannot parse the request `{words}`: {error}"))
    }

    /// The ballot in which this node believes that it leads a log. `None` if it does not lead, or if the protocol has
    /// no leader.
    fn leads(&self) -> Option<Ballot> {
        None
    }

    /// In a log with a leader, lets commands such as `members 1: n1 n2 n4` change the members. Other processes stay as
    /// they are. A store on such a log can always change its members.
    #[must_use]
    fn with_changes(self) -> Self {
        self
    }
}

/// A process that makes one decision.
pub trait Decision<V: Word>:
    Subject
    + Observed<
        Message = single::Message<V>,
        Record = single::Record<V>,
        Timer = single::Timer,
        Request = single::Request<V>,
        Output = single::Output<V>,
        Decree = V,
    >
{
}

/// A process that keeps a log.
pub trait Log<V: Word>:
    Subject
    + Observed<Timer = multi::Timer, Request = multi::Request<V>, Output = multi::Output<V>, Decree = multi::Entry<V>>
{
}

/// A register that stores its changes, so that the invariants can check them.
pub type Register = RegisterOf<Edit, Vec<Edit>>;

/// A process that keeps registers.
pub trait Registered:
    Subject
    + Observed<
        Record = cas::Record<char, Register>,
        Timer = cas::Timer,
        Request = cas::Request<char, Edit>,
        Output = cas::Output<char, Edit, String, Register>,
    >
{
}

/// A process that orders only conflicting commands.
pub trait Graph:
    Subject + Observed<Timer = epaxos::Timer, Request = epaxos::Request<Note>, Output = epaxos::Output<Note>>
{
}

/// A node of the key-value store.
pub trait StoreNode:
    Subject + Observed<Timer: Timed, Request = paxos_kv::Request, Output = paxos_kv::Output, Decree = multi::Entry<Batch>>
{
    /// The ballot, or the term, and the slot that a message is about.
    fn about(message: &Self::Message) -> (Option<String>, Option<Slot>);

    /// The state, to compare it with that of other nodes. `None` if the store has no log.
    fn comparable(&self) -> Option<&dyn paxos_kv::Comparable> {
        None
    }

    /// Shows this state to a function after each slot.
    fn after_slot(&mut self, _see: paxos_kv::AfterSlot) {}

    /// Whether this record shows that the node has lost its data and does not vote (`true`), or that it votes again
    /// (`false`). All other records return `None`.
    fn recovers(_record: &Self::Record) -> Option<bool> {
        None
    }

    /// The [`State`](paxos_kv::State) of this node, for a caller that knows its type. `None` if the store has no log.
    fn state(&self) -> Option<&dyn Any> {
        None
    }

    /// The newest members that this node uses. `None` if they cannot change.
    fn configuration(&self) -> Option<&Configuration> {
        None
    }

    /// What this node knows about the members, as far as their changes are chosen. `None` if they cannot change.
    fn report(&self) -> Option<Report> {
        None
    }

    /// The status without its digest. This takes the same time with any size of the store.
    fn counters(&self) -> Option<paxos_kv::Status> {
        None
    }

    /// If this message reports how far the log is chosen: the first slot that its sender does not know to be chosen.
    fn chosen_in(_message: &Self::Message) -> Option<Slot> {
        None
    }

    /// If this message answers a leader, and its sender may vote: the first slot that the sender may lack.
    fn progress_in(_message: &Self::Message) -> Option<Slot> {
        None
    }

    /// The number of entries that follow the applied ones, and that this node does not know to be chosen.
    fn unconfirmed(&self) -> u64 {
        0
    }

    /// For a driver that measures which nodes can vote now, and refuses changes and transfers by this. The node then no
    /// longer guesses by the number of slots.
    #[must_use]
    fn measured(self) -> Self {
        self
    }

    /// How far the log is chosen, if the records do not show this.
    fn bookmark(&self) -> Option<Position> {
        None
    }

    /// Gives a restarted node the [`bookmark`](Self::bookmark) of its earlier run.
    #[must_use]
    fn with_bookmark(self, _bookmark: Position) -> Self {
        self
    }

    /// The part of a snapshot in this record, if there is one.
    fn part(_record: &Self::Record) -> Option<&SnapshotPart> {
        None
    }
}
