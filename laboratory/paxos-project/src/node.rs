//! The interface of a student's node.

use std::{fmt, ops::RangeInclusive};

use paxos_messages::Bytes;
use paxos_process::{Effects, Event, NodeId, NodeSet};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// One node of a replicated log. The same events must always have the same effects, or a run cannot be repeated. So use
/// no clock, no random numbers, and `BTreeMap` instead of `HashMap`. Keep all code in one file and all state in the
/// node, and reach the disk and other nodes only through [`Out`].
pub trait Node: Sized + Send + 'static {
    /// What the nodes send to each other.
    type Message: Data;
    /// What a node writes to its disk.
    type Record: Data;
    /// The name of a timer. It can contain data, such as a slot.
    type Timer: Clone + fmt::Debug + Ord + Send;

    /// Creates the node `id`, at its first start and after each crash. `nodes` are all nodes, including this one.
    fn new(id: NodeId, nodes: NodeSet) -> Self;

    /// Called after `new` for each record on the disk, in order, and before `Event::Start`.
    fn replay(&mut self, record: Self::Record);

    /// Handles one event.
    fn step(&mut self, event: Event<Self::Message, Self::Timer, Command>, out: &mut Out<Self>);

    /// The answer to a client that looks for the leader: whether this node now proposes commands itself, without
    /// forwarding.
    fn leads(&self) -> bool;
}

/// A message or a record: a type with `#[derive(Debug, Serialize, Deserialize)]`.
pub trait Data: fmt::Debug + Serialize + DeserializeOwned {}

impl<T: fmt::Debug + Serialize + DeserializeOwned> Data for T {}

/// The command of a client. A node stores, sends and compares it, but cannot look into it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Command(pub(crate) Bytes);

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(String::from_utf8_lossy(self.0.as_slice()).trim_matches(['<', '>']))
    }
}

/// The effects of a step. Each method panics if the step has more than a million effects.
#[expect(missing_debug_implementations, reason = "a node need not implement `Debug`")]
pub struct Out<N: Node> {
    pub(crate) effects: Effects<N::Message, N::Record, (), Command>,
    /// The timers to set, with their lengths, and the timers to cancel.
    pub(crate) timers: Vec<(N::Timer, Option<RangeInclusive<u64>>)>,
    count: u64,
}

impl<N: Node> Out<N> {
    /// Sends `message` at once to each node in `to`, which can contain the sender.
    #[track_caller]
    pub fn send(&mut self, to: NodeSet, message: N::Message) {
        self.counted().effects.send(to, message);
    }

    /// Appends `record` to the disk. A crash before the next sync can lose it, and then loses all later records too.
    #[track_caller]
    pub fn persist(&mut self, record: N::Record) {
        self.counted().effects.persist(record);
    }

    /// Sends `message` when all records of this step and of earlier steps are synced.
    #[track_caller]
    pub fn send_after_sync(&mut self, to: NodeSet, message: N::Message) {
        self.counted().effects.send_after_sync(to, message);
    }

    /// Sets or restarts `timer`. It fires once, after a random number of `milliseconds`, such as `200..=400` or
    /// `40..=40`.
    ///
    /// # Panics
    ///
    /// If the range is empty or begins at 0. Such a timer could fire again and again while no time passes.
    #[track_caller]
    pub fn set_timer(&mut self, timer: N::Timer, milliseconds: RangeInclusive<u64>) {
        let is_valid = 0 < *milliseconds.start() && !milliseconds.is_empty();
        assert!(
            is_valid,
            "cannot set timer {timer:?} to {milliseconds:?}: expected a non-empty range that starts at 1 or more"
        );
        self.counted().timers.push((timer, Some(milliseconds)));
    }

    /// Stops `timer` if it is set.
    #[track_caller]
    pub fn cancel_timer(&mut self, timer: N::Timer) {
        self.counted().timers.push((timer, None));
    }

    /// Delivers the next command of the log. If its client waits at this node, the client gets its answer. After a
    /// restart, deliver the log from its first command again.
    #[track_caller]
    pub fn deliver(&mut self, command: Command) {
        self.counted().effects.emit(command);
    }

    pub(crate) const fn new() -> Self {
        Self { effects: Effects::new(), timers: Vec::new(), count: 0 }
    }

    /// An endless loop with effects would fill the memory before the judge notices it.
    #[track_caller]
    fn counted(&mut self) -> &mut Self {
        self.count += 1;
        assert!(self.count <= 1_000_000, "a single step produced more than a million effects");
        self
    }
}
