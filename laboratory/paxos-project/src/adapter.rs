//! Wraps a student's node as a [`Process`] that has the same requests, outputs and timers as the workspace's other
//! logs.
//!
//! Messages and records are serialised to bytes. Timers need more care, because the *drivers* that run a process know
//! only a few timers with fixed durations. However, `Timer::Lease` carries a number, so the adapter maps each of the
//! student's timers to a lease timer and encodes the duration in that number.

use std::{
    any::type_name,
    collections::BTreeMap,
    fmt,
    ops::RangeInclusive,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use paxos_codec::{decode_long, encode_long};
use paxos_messages::{
    Ballot, Bytes, Slot,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Outgoing, Process};

use crate::{Command, Data, Node, Out, watchdog::Watchdog};

/// A type-erased [`Node`] implementation, which can create nodes and format their messages and records.
#[derive(Clone, Copy, Debug)]
pub struct Design {
    create_node: fn(NodeId, NodeSet) -> Box<dyn ErasedNode>,
    pub(crate) show_message: fn(&Bytes) -> String,
    pub(crate) show_record: fn(&Bytes) -> String,
}

impl Design {
    /// Returns the design of the node type `N`.
    #[must_use]
    pub fn of<N: Node>() -> Self {
        Self {
            create_node: |id, nodes| {
                Box::new(TypedNode { node: N::new(id, nodes), timers: BTreeMap::new(), free_indexes: Vec::new() })
            },
            show_message: format_encoded::<N::Message>,
            show_record: format_encoded::<N::Record>,
        }
    }
}

/// Runs a [`Node`] as a process. The adapter assigns each delivered command the next slot, so the node doesn't need
/// slots of its own.
pub struct Adapter {
    design: Design,
    id: NodeId,
    nodes: NodeSet,
    /// All records that have been replayed or written.
    records: Vec<Bytes>,
    /// The student's node, which is created on `Event::Start`.
    node: Option<Box<dyn ErasedNode>>,
    next_slot: Slot,
    leads: bool,
}

impl Adapter {
    /// Creates the adapter for a node with an empty disk.
    #[must_use]
    pub const fn new(design: Design, id: NodeId, nodes: NodeSet) -> Self {
        Self { design, id, nodes, records: Vec::new(), node: None, next_slot: Slot(0), leads: false }
    }

    /// Returns the range of durations that the node requested for `timer`, which the driver must use. Returns `None`
    /// for a timer that belongs to another process.
    #[must_use]
    pub fn length(timer: Timer) -> Option<RangeInclusive<Duration>> {
        let Timer::Lease(number) = timer else { return None };
        let duration_at = |shift: u32| Duration::from_millis((number >> shift) & MAX_TIMER_MS);
        Some(duration_at(DURATION_BITS)..=duration_at(0))
    }

    /// Creates a command from its bytes, for use by a driver's application.
    #[must_use]
    pub fn command(bytes: Vec<u8>) -> Command {
        Command(bytes.into())
    }

    /// Returns the bytes of a command.
    #[must_use]
    pub fn bytes(command: &Command) -> &[u8] {
        command.0.as_slice()
    }

    /// Returns true if the node currently accepts commands.
    #[must_use]
    pub const fn leads(&self) -> bool {
        self.leads
    }

    /// Returns the node's own name for a pending timer.
    pub(crate) fn timer_name(&self, timer: Timer) -> String {
        self.node.as_ref().and_then(|node| node.timer_name(timer)).unwrap_or_default()
    }

    /// Forces an election, so that `paxos-bench` can pick the first leader. A student's node campaigns only after a
    /// timeout, so this fires its longest timer early, which is always safe. The node may be counting many short
    /// timeouts, so the timer fires repeatedly until a message is sent.
    fn campaign(&mut self, out: &mut EffectsOf<Self>) {
        let count_sends = |out: &EffectsOf<Self>| out.sends.len() + out.sends_after_sync.len();
        let initial_sends = count_sends(out);

        for _ in 0..MAX_FORCED_TIMEOUTS {
            let Some(timer) = self.node.as_ref().and_then(|node| node.longest_timer()) else { return };
            if self.leads || count_sends(out) != initial_sends {
                return;
            }

            out.cancel_timer(timer);
            self.step(Event::Timeout(timer), out);
        }
    }

    /// Returns a copy that has the same records but hasn't started.
    pub(crate) fn stopped_copy(&self) -> Self {
        Self { records: self.records.clone(), ..Self::new(self.design, self.id, self.nodes) }
    }
}

impl Process for Adapter {
    type Message = Bytes;
    type Record = Bytes;
    type Timer = Timer;
    type Request = Request<Command>;
    type Output = Output<Command>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if event == Event::Request(Request::Campaign) {
            return self.campaign(out);
        }

        let node = self.node.get_or_insert_with(|| {
            let mut node = (self.design.create_node)(self.id, self.nodes);
            for record in &self.records {
                node.replay(record);
            }
            node
        });

        let first_new_record = out.records.len();
        let delivered = node.step(event, out);

        self.records.extend_from_slice(&out.records[first_new_record..]);

        for command in delivered {
            out.emit(Output::Chosen { slot: self.next_slot, value: Entry::Command(command) });
            self.next_slot = self.next_slot.next();
        }

        if self.leads != node.leads() {
            self.leads = !self.leads;
            let ballot = Ballot { round: 1, node: self.id }; // used only for display
            out.emit(if self.leads { Output::Leads { ballot } } else { Output::Follows { leader: None } });
        }
    }

    fn replay(&mut self, record: Bytes) {
        self.records.push(record);
    }

    fn checkpoint(&self) -> Vec<Bytes> {
        self.records.clone()
    }
}

impl fmt::Debug for Adapter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adapter").field("id", &self.id).finish_non_exhaustive()
    }
}

/// A [`Node`] with its message, record and timer types erased.
trait ErasedNode: Send {
    fn replay(&mut self, record: &Bytes);
    /// Handles an event and returns the commands that the node delivered.
    fn step(&mut self, event: EventOf<Adapter>, out: &mut EffectsOf<Adapter>) -> Vec<Command>;
    fn leads(&self) -> bool;
    fn timer_name(&self, timer: Timer) -> Option<String>;
    fn longest_timer(&self) -> Option<Timer>;
}

/// Converts between the student's types and the driver's.
struct TypedNode<N: Node> {
    node: N,
    /// Maps each of the node's pending timers to the driver's timer.
    timers: BTreeMap<N::Timer, Timer>,
    /// Timer indexes that are no longer in use. They are reused, because drivers keep state for every distinct timer.
    free_indexes: Vec<u64>,
}

impl<N: Node> TypedNode<N> {
    /// Removes the driver's `timer` and returns the node's name for it, or `None` if it isn't pending.
    fn take_fired_timer(&mut self, timer: Timer) -> Option<N::Timer> {
        let (name, _) = self.timers.extract_if(.., |_, pending| *pending == timer).next()?;
        self.free_indexes.push(timer_index(timer));
        Some(name)
    }

    /// Cancels the timer `name` if it is pending, and sets it again if the node requested a `range_ms`.
    fn update_timer(&mut self, name: N::Timer, range_ms: Option<RangeInclusive<u64>>, out: &mut EffectsOf<Adapter>) {
        if let Some(old_timer) = self.timers.remove(&name) {
            self.free_indexes.push(timer_index(old_timer));
            out.cancel_timer(old_timer);
        }

        if let Some(range_ms) = range_ms {
            let index = self.free_indexes.pop().unwrap_or(self.timers.len() as u64);
            let timer = encode_timer(index, range_ms);
            self.timers.insert(name, timer);
            out.set_timer(timer);
        }
    }
}

impl<N: Node> ErasedNode for TypedNode<N> {
    fn replay(&mut self, record: &Bytes) {
        self.node.replay(decode(record));
    }

    fn step(&mut self, event: EventOf<Adapter>, out: &mut EffectsOf<Adapter>) -> Vec<Command> {
        let event = match event {
            Event::Start => Some(Event::Start),
            Event::Receive { from, message } => Some(Event::Receive { from, message: decode(&message) }),
            Event::Request(Request::Propose(command)) => Some(Event::Request(command)),
            Event::Timeout(timer) => self.take_fired_timer(timer).map(Event::Timeout),
            Event::Request(_) => None,
        };
        let Some(event) = event else { return Vec::new() };

        let mut node_out = Out::new();
        self.node.step(event, &mut node_out);

        let encode_outgoing = |Outgoing { to, message }| Outgoing { to, message: encode(&message) };
        out.sends.extend(node_out.effects.sends.into_iter().map(encode_outgoing));
        out.sends_after_sync.extend(node_out.effects.sends_after_sync.into_iter().map(encode_outgoing));
        out.records.extend(node_out.effects.records.iter().map(encode));

        for (name, range_ms) in node_out.timers {
            self.update_timer(name, range_ms, out);
        }

        node_out.effects.outputs
    }

    fn leads(&self) -> bool {
        self.node.leads()
    }

    fn timer_name(&self, timer: Timer) -> Option<String> {
        self.timers.iter().find(|(_, pending)| **pending == timer).map(|(name, _)| format_debug(name))
    }

    fn longest_timer(&self) -> Option<Timer> {
        self.timers.values().copied().max_by_key(|timer| Adapter::length(*timer).map(|length| *length.end()))
    }
}

/// Builds a driver's timer. From the high bits to the low ones, its number holds the index, the minimum duration and
/// the maximum duration.
fn encode_timer(index: u64, range_ms: RangeInclusive<u64>) -> Timer {
    let min_ms = (*range_ms.start()).min(MAX_TIMER_MS);
    let max_ms = (*range_ms.end()).min(MAX_TIMER_MS);
    Timer::Lease((index << (2 * DURATION_BITS)) | (min_ms << DURATION_BITS) | max_ms)
}

/// Returns the part of a timer's number that distinguishes it from other timers with the same duration.
const fn timer_index(timer: Timer) -> u64 {
    if let Timer::Lease(number) = timer { number >> (2 * DURATION_BITS) } else { 0 }
}

fn encode<T: Data>(value: &T) -> Bytes {
    encode_long(value).unwrap_or_else(|error| panic!("`{}` {ENCODING_ERROR}: {error}", type_name::<T>())).into()
}

fn decode<T: Data>(bytes: &Bytes) -> T {
    decode_long(bytes.as_slice()).unwrap_or_else(|error| panic!("`{}` {ENCODING_ERROR}: {error}", type_name::<T>()))
}

/// Formats an encoded message or record for a trace. If that fails, the text gives the reason, and the verdict is
/// unaffected.
fn format_encoded<T: Data>(bytes: &Bytes) -> String {
    decode_long::<T>(bytes.as_slice()).map_or_else(|_| format!("(it {ENCODING_ERROR})"), |value| format_debug(&value))
}

/// Formats `value` with the student's `Debug` implementation, which may panic.
fn format_debug(value: &impl fmt::Debug) -> String {
    catch_unwind(AssertUnwindSafe(|| format!("{value:?}")))
        .unwrap_or_else(|panic| format!("(its `Debug` panicked{})", Watchdog::describe_panic(&*panic)))
}

/// `outcome.rs` recognises a serialisation panic by this text.
pub(crate) const ENCODING_ERROR: &str = "cannot be serialised and then deserialised";
/// The number of bits in a timer's number for each end of its range of durations.
const DURATION_BITS: u32 = 20;
/// The longest duration that fits in these bits, about 17 minutes.
const MAX_TIMER_MS: u64 = (1 << DURATION_BITS) - 1;
/// The most timeouts that [`Adapter::campaign`] fires before it gives up.
const MAX_FORCED_TIMEOUTS: usize = 1_000;
