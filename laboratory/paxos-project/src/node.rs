//! The interface that a student's node implements, and the effects that it can produce.

use std::{fmt, ops::RangeInclusive};

use paxos_messages::Bytes;
use paxos_process::{Effects, Event, NodeId, NodeSet};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// One node of a replicated log.
///
/// A node must be deterministic, or its runs can't be replayed. Don't use a clock or random numbers, and use `BTreeMap`
/// instead of `HashMap`. Keep all code in one file and all state in the node, and access the disk and other nodes only
/// through [`Out`].
pub trait Node: Sized + Send + 'static {
    /// A message that nodes send to each other.
    type Message: Data;
    /// A record that a node writes to its disk.
    type Record: Data;
    /// Identifies a timer. It can carry data, such as a slot.
    type Timer: Clone + fmt::Debug + Ord + Send;

    /// Creates node `id`, both at its first start and after each crash. `nodes` is the whole cluster, including this
    /// node.
    fn new(id: NodeId, nodes: NodeSet) -> Self;

    /// Restores one record from disk. It is called for each record in order, after `new` and before `Event::Start`.
    fn replay(&mut self, record: Self::Record);

    /// Handles one event.
    fn step(&mut self, event: Event<Self::Message, Self::Timer, Command>, out: &mut Out<Self>);

    /// Returns true if this node currently proposes commands itself instead of forwarding them. Clients use this method
    /// to find the leader.
    fn leads(&self) -> bool;
}

/// A message or record type. Any type with `#[derive(Debug, Serialize, Deserialize)]` implements this trait.
pub trait Data: fmt::Debug + Serialize + DeserializeOwned {}

impl<T: fmt::Debug + Serialize + DeserializeOwned> Data for T {}

/// A client's command. A node can store, send and compare it, but its contents are opaque.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Command(pub(crate) Bytes);

/// Prints the command without the angle brackets that the grader puts around it, such as `c1`.
impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(String::from_utf8_lossy(self.0.as_slice()).trim_matches(['<', '>']))
    }
}

/// Collects the effects of a step. Every method panics if the step produces more than a million effects.
#[expect(missing_debug_implementations, reason = "a node need not implement `Debug`")]
pub struct Out<N: Node> {
    pub(crate) effects: Effects<N::Message, N::Record, (), Command>,
    /// The timers to set, each with its range of durations, or to cancel (`None`).
    pub(crate) timers: Vec<(N::Timer, Option<RangeInclusive<u64>>)>,
    effect_count: u64,
}

impl<N: Node> Out<N> {
    /// Sends `message` immediately to every node in `to`, which may include the sender.
    #[track_caller]
    pub fn send(&mut self, to: NodeSet, message: N::Message) {
        self.count_effect().effects.send(to, message);
    }

    /// Appends `record` to the disk. A crash before the next sync can lose it, along with all later records.
    #[track_caller]
    pub fn persist(&mut self, record: N::Record) {
        self.count_effect().effects.persist(record);
    }

    /// Sends `message` once all records from this step and earlier steps have been synced.
    #[track_caller]
    pub fn send_after_sync(&mut self, to: NodeSet, message: N::Message) {
        self.count_effect().effects.send_after_sync(to, message);
    }

    /// Starts or restarts `timer`. It fires once, after a random number of `milliseconds` in a range such as
    /// `200..=400` or `40..=40`.
    ///
    /// # Panics
    ///
    /// Panics if the range is empty or starts at 0. Such a timer could keep firing without any time passing.
    #[track_caller]
    pub fn set_timer(&mut self, timer: N::Timer, milliseconds: RangeInclusive<u64>) {
        let is_valid = *milliseconds.start() > 0 && !milliseconds.is_empty();
        assert!(
            is_valid,
            "cannot set timer {timer:?} to {milliseconds:?}: expected a non-empty range that starts at 1 or more"
        );
        self.count_effect().timers.push((timer, Some(milliseconds)));
    }

    /// Cancels `timer` if it is pending.
    #[track_caller]
    pub fn cancel_timer(&mut self, timer: N::Timer) {
        self.count_effect().timers.push((timer, None));
    }

    /// Delivers the next command in the log. If the command's client is waiting at this node, it gets its response.
    /// After a restart, deliver the log again from its first command.
    #[track_caller]
    pub fn deliver(&mut self, command: Command) {
        self.count_effect().effects.emit(command);
    }

    pub(crate) const fn new() -> Self {
        Self { effects: Effects::new(), timers: Vec::new(), effect_count: 0 }
    }

    /// Counts an effect and panics if there are too many. Without this limit, an infinite loop that produces effects
    /// would exhaust the memory before the grader noticed it.
    #[track_caller]
    fn count_effect(&mut self) -> &mut Self {
        self.effect_count += 1;
        assert!(self.effect_count <= MAX_EFFECTS_PER_STEP, "a single step produced more than a million effects");
        self
    }
}

const MAX_EFFECTS_PER_STEP: u64 = 1_000_000;
