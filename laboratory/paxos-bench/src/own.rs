//! A protocol from outside this workspace.
//!
//! The tools of the laboratory copy, compare and print whole processes, and they read their votes. A protocol of
//! another author may allow none of this. So a [`Guest`] hides its type, and passes its messages and records on as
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
    Ballot, Bytes, Fact, Memory, Observed, Phase, Slot, Wrapper,
    multi::{Entry, Heartbeat, Output, Request, Timer},
};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, Outgoing, Process};
use paxos_quorums::Quorums;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::Timing;

pub(crate) use early_raft::EarlyRaft;

/// A replicated log of your own. [`Contender::own`](crate::Contender::own) puts the key-value store on it.
///
/// - A node reports [`Leads`](Output::Leads) when it accepts commands, and [`Follows`](Output::Follows) when it no
///   longer does, or knows another leader. At [`Campaign`](Request::Campaign), it should become the leader.
/// - It reports each [chosen](Output::Chosen) command in the order of the slots, and after a restart from slot 0 again.
/// - It may ignore all other requests, except [`Propose`](Request::Propose). [`Process::checkpoint`] is never called.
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
    /// Whether it answers [`Request::Read`]. If not, clients read through the log.
    const CONFIRMS_READS: bool = false;

    /// Creates a node without data. `timing` has the lengths that its timers will have.
    fn new(id: NodeId, quorums: Quorums, timing: Timing) -> Self;

    /// The shortest and the longest time of a timer, if the setting should not decide them.
    #[must_use]
    fn length(_timer: Timer) -> Option<RangeInclusive<Duration>> {
        None
    }
}

/// [`OwnLog::length`].
pub(crate) type Length = fn(Timer) -> Option<RangeInclusive<Duration>>;
/// Starts a node with the records on its disk.
pub(crate) type Start = fn(NodeId, Quorums, Timing, &[Encoded]) -> Running;
/// The steps of a running node.
type Running = Arc<Mutex<dyn FnMut(EventOf<Guest>, &mut EffectsOf<Guest>) + Send>>;

pub(crate) fn start<L: OwnLog>(id: NodeId, quorums: Quorums, timing: Timing, records: &[Encoded]) -> Running {
    let mut log = L::new(id, quorums, timing);
    records.iter().for_each(|record| log.replay(record.decoded()));
    Arc::new(Mutex::new(move |event: EventOf<Guest>, out: &mut EffectsOf<Guest>| {
        let event = match event {
            Event::Start => Event::Start,
            Event::Receive { from, message } => Event::Receive { from, message: message.decoded() },
            Event::Timeout(timer) => Event::Timeout(timer),
            Event::Request(request) => Event::Request(request),
        };
        let mut own = Effects::new();
        log.step(event, &mut own);
        let encoded = |Outgoing { to, message }| Outgoing { to, message: Encoded::of(&message) };
        out.sends.extend(own.sends.into_iter().map(encoded));
        out.sends_after_sync.extend(own.sends_after_sync.into_iter().map(encoded));
        out.records.extend(own.records.iter().map(Encoded::of));
        out.timers.append(&mut own.timers);
        out.outputs.append(&mut own.outputs);
    }))
}

/// A message or a record of a guest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Encoded(Bytes);

impl Encoded {
    fn of(value: &impl Serialize) -> Self {
        let bytes =
            encode_long(value).unwrap_or_else(|error| panic!("a message or a record cannot be encoded: {error}"));
        Self(bytes.into())
    }

    fn decoded<T: DeserializeOwned>(&self) -> T {
        decode_long(self.0.as_slice())
            .unwrap_or_else(|error| panic!("a message or a record cannot be decoded: {error}"))
    }
}

impl fmt::Display for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Heartbeat for Encoded {
    fn sign_of_life(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        None
    }
}

/// A node of an [`OwnLog`]. The log exists only from the first step on. A run copies a node only before that step, to
/// restart it from its disk, so no two copies share a running log.
#[derive(Clone)]
pub(crate) struct Guest {
    start: Start,
    id: NodeId,
    quorums: Quorums,
    timing: Timing,
    /// The records that were replayed or written.
    records: Vec<Encoded>,
    running: Option<Running>,
}

impl Process for Guest {
    type Message = Encoded;
    type Record = Encoded;
    type Timer = Timer;
    type Request = Request<Batch>;
    type Output = Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let Self { start, id, quorums, timing, records, running } = self;
        let running = running.get_or_insert_with(|| start(*id, *quorums, *timing, records));
        assert_eq!(Arc::strong_count(running), 1, "a running node was copied");
        let earlier = out.records.len();
        running.lock().expect("a panic ends the run")(event, out);
        records.extend_from_slice(&out.records[earlier..]);
    }

    fn replay(&mut self, record: Encoded) {
        self.records.push(record);
    }

    fn checkpoint(&self) -> Vec<Encoded> {
        self.records.clone()
    }
}

/// A guest shows only what it delivers, and no votes.
impl Observed for Guest {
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

/// The key-value store on a guest.
#[derive(Clone)]
pub(crate) struct Host {
    store: Service<Guest>,
    /// Whether this node or a copy of it has had the event `Start`. The simulator starts each node before the run,
    /// where nothing is observed and nothing may be written. So a host ignores this start, and the run restarts it.
    was_started: Arc<AtomicBool>,
}

impl Host {
    pub(crate) fn new(start: Start, id: NodeId, quorums: Quorums, timing: Timing, store: paxos_kv::Options) -> Self {
        let guest = Guest { start, id, quorums, timing, records: Vec::new(), running: None };
        Self { store: Service::new(guest, store), was_started: Arc::default() }
    }
}

impl Process for Host {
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

impl Wrapper for Host {
    type Inner = Service<Guest>;

    fn inner(&self) -> &Self::Inner {
        &self.store
    }
}

/// Only a search compares nodes, and guests are not searched.
impl PartialEq for Host {
    fn eq(&self, other: &Self) -> bool {
        self.store.replica().records == other.store.replica().records
    }
}

impl Eq for Host {}

impl Hash for Host {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.store.replica().records.len().hash(state);
    }
}

impl Subject for Host {}

impl StoreNode for Host {
    fn about(_: &Encoded) -> (Option<String>, Option<Slot>) {
        (None, None)
    }
}
