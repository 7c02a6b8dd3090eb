//! Lets you benchmark a replicated log from outside this workspace.
//!
//! The laboratory's tools clone, compare and print whole processes and inspect their votes, and an external protocol
//! may not support any of that. [`ErasedLog`] therefore hides the log's type and passes its messages and records on as
//! bytes.

mod early_raft;

use std::{
    fmt,
    hash::{Hash, Hasher},
    ops::RangeInclusive,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use paxos_catalogue::{StoreNode, Subject};
use paxos_codec::{decode_long, encode_long};
use paxos_kv::{Batch, Service};
use paxos_messages::{
    Ballot, Bytes, Fact, Memory, Observed, Phase, Slot, Tunable, Tuning, Wrapper,
    multi::{Entry, Output, ReportsChosen, Request, Timer},
};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, Outgoing, Process};
use paxos_quorums::Quorums;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::Timing;

pub(crate) use early_raft::EarlyRaft;

/// A replicated log of your own. [`Contender::own`](crate::Contender::own) runs the key-value store on top of it.
///
/// - A node must report [`Leads`](Output::Leads) when it starts accepting commands, and [`Follows`](Output::Follows)
///   when it stops or learns of another leader. On [`Campaign`](Request::Campaign), it should become the leader.
/// - A node must report every [chosen](Output::Chosen) command in slot order, starting again from slot 0 after a
///   restart.
/// - A node must handle [`Propose`](Request::Propose), and may ignore all other requests. [`Process::checkpoint`] is
///   never called.
pub trait OwnLog:
    Process<
        Message: Serialize + DeserializeOwned,
        Record: Serialize + DeserializeOwned,
        Timer = Timer,
        Request = Request<Batch>,
        Output = Output<Batch>,
    > + Send
    + 'static
{
    /// Whether the log handles [`Request::Read`].
    ///
    /// If it doesn't, a workload with [confirmed reads](crate::Reads::Confirmed), the default mode, is rejected. Use
    /// `--set read=logged` to send its reads through the log. Only a workload without reads is switched to logged reads
    /// automatically, for the final reads that end every run.
    const CONFIRMS_READS: bool = false;

    /// Creates a node with no data. `timing` contains the durations that its timers will have.
    fn new(id: NodeId, quorums: Quorums, timing: Timing) -> Self;

    /// Returns the minimum and maximum duration of a timer, or `None` to use the durations from the setting.
    #[must_use]
    fn length(_timer: Timer) -> Option<RangeInclusive<Duration>> {
        None
    }
}

/// A pointer to an implementation of [`OwnLog::length`].
pub(crate) type TimerLengthFn = fn(Timer) -> Option<RangeInclusive<Duration>>;
/// Starts a node from the records on its disk.
pub(crate) type StartFn = fn(NodeId, Quorums, Timing, &[Encoded]) -> StepFn;
/// The step function of a running node, which owns the node's log.
type StepFn = Arc<Mutex<dyn FnMut(EventOf<ErasedLog>, &mut EffectsOf<ErasedLog>) + Send>>;

/// Creates a log of type `L`, replays `records` into it, and returns a step function that encodes and decodes its
/// messages and records.
pub(crate) fn start_log<L: OwnLog>(id: NodeId, quorums: Quorums, timing: Timing, records: &[Encoded]) -> StepFn {
    let mut log = L::new(id, quorums, timing);
    for record in records {
        log.replay(record.decode());
    }

    Arc::new(Mutex::new(move |event: EventOf<ErasedLog>, out: &mut EffectsOf<ErasedLog>| {
        let event = match event {
            Event::Start => Event::Start,
            Event::Receive { from, message } => Event::Receive { from, message: message.decode() },
            Event::Timeout(timer) => Event::Timeout(timer),
            Event::Request(request) => Event::Request(request),
        };

        let mut log_effects = Effects::new();
        log.step(event, &mut log_effects);

        let encode_outgoing = |Outgoing { to, message }| Outgoing { to, message: Encoded::encode(&message) };
        out.sends.extend(log_effects.sends.into_iter().map(encode_outgoing));
        out.sends_after_sync.extend(log_effects.sends_after_sync.into_iter().map(encode_outgoing));
        out.records.extend(log_effects.records.iter().map(Encoded::encode));
        out.timers.append(&mut log_effects.timers);
        out.outputs.append(&mut log_effects.outputs);
    }))
}

/// A serialised message or record of an [`OwnLog`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Encoded(Bytes);

impl Encoded {
    fn encode(value: &impl Serialize) -> Self {
        let bytes =
            encode_long(value).unwrap_or_else(|error| panic!("a message or a record cannot be encoded: {error}"));
        Self(bytes.into())
    }

    fn decode<T: DeserializeOwned>(&self) -> T {
        decode_long(self.0.as_slice())
            .unwrap_or_else(|error| panic!("a message or a record cannot be decoded: {error}"))
    }
}

impl fmt::Display for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl ReportsChosen for Encoded {
    fn chosen_report(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        None
    }
}

/// A node of an [`OwnLog`], with its type erased.
///
/// The log itself is created in the first step. A run clones a node only before that step, in order to restart it from
/// its disk, so two clones never share a running log.
#[derive(Clone)]
pub(crate) struct ErasedLog {
    start: StartFn,
    id: NodeId,
    quorums: Quorums,
    timing: Timing,
    /// All the records that have been replayed or written.
    records: Vec<Encoded>,
    step_fn: Option<StepFn>,
}

/// The log chooses its own options when it is created, so a tuning affects only the service around it.
impl Tunable for ErasedLog {
    fn tuned(self, _: Tuning) -> Self {
        self
    }
}

impl Process for ErasedLog {
    type Message = Encoded;
    type Record = Encoded;
    type Timer = Timer;
    type Request = Request<Batch>;
    type Output = Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let Self { start, id, quorums, timing, records, step_fn } = self;
        let step_fn = step_fn.get_or_insert_with(|| start(*id, *quorums, *timing, records));
        assert_eq!(Arc::strong_count(step_fn), 1, "a running node was copied");

        let first_new_record = out.records.len();
        step_fn.lock().expect("a panic ends the run")(event, out);
        records.extend_from_slice(&out.records[first_new_record..]);
    }

    fn replay(&mut self, record: Encoded) {
        self.records.push(record);
    }

    fn checkpoint(&self) -> Vec<Encoded> {
        self.records.clone()
    }
}

/// The simulator can observe which commands the log delivers, but not its votes.
impl Observed for ErasedLog {
    type Decree = Entry<Batch>;

    fn said(&self, _: &Encoded) -> Option<Fact<Self::Decree>> {
        None
    }

    fn told(&self, output: &Output<Batch>) -> Option<Fact<Self::Decree>> {
        output.fact()
    }

    fn wanted(request: &Request<Batch>) -> Option<Self::Decree> {
        request.wanted()
    }

    fn memory(&self) -> Memory<Self::Decree> {
        Memory { promised: None, promises: Vec::new(), from: Slot(0), votes: Vec::new() }
    }

    fn phase(_: &Encoded) -> Phase {
        Phase::Propose
    }
}

/// The key-value store, running on an [`ErasedLog`].
#[derive(Clone)]
pub(crate) struct OwnLogStore {
    store: Service<ErasedLog>,
    /// Whether this node or one of its clones has received `Event::Start`. The simulator starts each node before the
    /// run, when nothing is observed and nothing may be written. The node ignores that first start, and the run
    /// restarts it.
    was_started: Arc<AtomicBool>,
}

impl OwnLogStore {
    pub(crate) fn new(
        start: StartFn,
        id: NodeId,
        quorums: Quorums,
        timing: Timing,
        options: paxos_kv::Options,
    ) -> Self {
        let log = ErasedLog { start, id, quorums, timing, records: Vec::new(), step_fn: None };
        Self { store: Service::new(log, options).tuned(Tuning::NONE), was_started: Arc::default() }
    }
}

impl Process for OwnLogStore {
    type Message = Encoded;
    type Record = Encoded;
    type Timer = Timer;
    type Request = paxos_kv::Request;
    type Output = paxos_kv::Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if self.was_started.swap(true, Relaxed) {
            self.store.step(event, out);
        }
    }

    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        self.store.step_all(events, out);
    }

    fn replay(&mut self, record: Encoded) {
        self.store.replay(record);
    }

    fn checkpoint(&self) -> Vec<Encoded> {
        self.store.checkpoint()
    }
}

impl Wrapper for OwnLogStore {
    type Inner = Service<ErasedLog>;

    fn inner(&self) -> &Self::Inner {
        &self.store
    }
}

/// Compares nodes by their records. Only the model checker compares nodes, and it never runs an [`OwnLog`].
impl PartialEq for OwnLogStore {
    fn eq(&self, other: &Self) -> bool {
        self.store.replica().records == other.store.replica().records
    }
}

impl Eq for OwnLogStore {}

impl Hash for OwnLogStore {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { store, was_started: _ } = self;
        store.replica().records.len().hash(state);
    }
}

impl Subject for OwnLogStore {}

impl StoreNode for OwnLogStore {
    fn about(_: &Encoded) -> (Option<String>, Option<Slot>) {
        (None, None)
    }
}
