//! The node of a student as a [`Process`] with the requests, outputs and timers of all logs of this workspace.
//!
//! Messages and records become bytes. Drivers know only a few timers, whose lengths are fixed. But `Timer::Lease` has a
//! number, so each timer of the student becomes such a timer, with its length in this number.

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

use crate::{Command, Data, Node, Out, pulse::Pulse};

/// A type of [`Node`], as a value.
#[derive(Clone, Copy, Debug)]
pub struct Design {
    new: fn(NodeId, NodeSet) -> Box<dyn Running>,
    pub(crate) show_message: fn(&Bytes) -> String,
    pub(crate) show_record: fn(&Bytes) -> String,
}

impl Design {
    /// The design of the node `N`.
    #[must_use]
    pub fn of<N: Node>() -> Self {
        Self {
            new: |id, nodes| Box::new(Typed { node: N::new(id, nodes), timers: BTreeMap::new(), free: Vec::new() }),
            show_message: shown::<N::Message>,
            show_record: shown::<N::Record>,
        }
    }
}

/// Runs a [`Node`]. Each delivered command gets the next slot, so the node needs no slots of its own.
pub struct Adapter {
    design: Design,
    id: NodeId,
    nodes: NodeSet,
    /// The records that were replayed or written.
    records: Vec<Bytes>,
    /// The node exists from `Event::Start` on.
    running: Option<Box<dyn Running>>,
    next: Slot,
    leads: bool,
}

impl Adapter {
    /// Creates a node without data.
    #[must_use]
    pub const fn new(design: Design, id: NodeId, nodes: NodeSet) -> Self {
        Self { design, id, nodes, records: Vec::new(), running: None, next: Slot(0), leads: false }
    }

    /// The length that the node has given to a timer. The driver must use it. `None` for a timer of another process.
    #[must_use]
    pub fn length(timer: Timer) -> Option<RangeInclusive<Duration>> {
        let Timer::Lease(number) = timer else { return None };
        let part = |shift: u32| Duration::from_millis(number >> shift & LONGEST);
        Some(part(BITS)..=part(0))
    }

    /// The command with these bytes, for the application of a driver.
    #[must_use]
    pub fn command(bytes: Vec<u8>) -> Command {
        Command(bytes.into())
    }

    /// The bytes of a command.
    #[must_use]
    pub fn bytes(command: &Command) -> &[u8] {
        command.0.as_slice()
    }

    /// Whether the node takes commands now.
    #[must_use]
    pub const fn leads(&self) -> bool {
        self.leads
    }

    /// The name that the node has given to a timer that is set.
    pub(crate) fn name(&self, timer: Timer) -> String {
        self.running.as_ref().and_then(|running| running.name(timer)).unwrap_or_default()
    }

    /// The comparison selects the first leader, but a student's node campaigns only at a timeout. It is always safe to
    /// fire a timer early. A node can count many short timeouts, so its longest timer fires until the node sends a
    /// message.
    fn campaign(&mut self, out: &mut EffectsOf<Self>) {
        let sent = |out: &EffectsOf<Self>| out.sends.len() + out.sends_after_sync.len();
        let before = sent(out);
        for _ in 0..1_000 {
            let timer = self.running.as_ref().and_then(|running| running.longest_timer());
            let Some(timer) = timer.filter(|_| !self.leads && sent(out) == before) else { return };
            out.cancel_timer(timer);
            self.step(Event::Timeout(timer), out);
        }
    }

    /// A node that has not started, with the same records.
    pub(crate) fn stopped(&self) -> Self {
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
        let running = self.running.get_or_insert_with(|| {
            let mut running = (self.design.new)(self.id, self.nodes);
            self.records.iter().for_each(|record| running.replay(record));
            running
        });
        let earlier = out.records.len();
        let delivered = running.step(event, out);
        self.records.extend_from_slice(&out.records[earlier..]);
        for command in delivered {
            out.emit(Output::Chosen { slot: self.next, value: Entry::Command(command) });
            self.next = self.next.next();
        }
        if self.leads != running.leads() {
            self.leads = !self.leads;
            let ballot = Ballot { round: 1, node: self.id }; // it is only displayed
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

/// A [`Node`] without its types.
trait Running: Send {
    fn replay(&mut self, record: &Bytes);
    /// Returns the delivered commands.
    fn step(&mut self, event: EventOf<Adapter>, out: &mut EffectsOf<Adapter>) -> Vec<Command>;
    fn leads(&self) -> bool;
    fn name(&self, timer: Timer) -> Option<String>;
    fn longest_timer(&self) -> Option<Timer>;
}

struct Typed<N: Node> {
    node: N,
    /// The timers that are set, each with the timer of the driver.
    timers: BTreeMap<N::Timer, Timer>,
    /// The indexes that no timer has any more. They are used again, because drivers keep data for each timer.
    free: Vec<u64>,
}

impl<N: Node> Running for Typed<N> {
    fn replay(&mut self, record: &Bytes) {
        self.node.replay(decoded(record));
    }

    fn step(&mut self, event: EventOf<Adapter>, out: &mut EffectsOf<Adapter>) -> Vec<Command> {
        let event = match event {
            Event::Start => Some(Event::Start),
            Event::Receive { from, message } => Some(Event::Receive { from, message: decoded(&message) }),
            Event::Request(Request::Propose(command)) => Some(Event::Request(command)),
            Event::Timeout(timer) => self.timers.extract_if(.., |_, set| *set == timer).next().map(|(name, _)| {
                self.free.push(index(timer));
                Event::Timeout(name)
            }),
            Event::Request(_) => None,
        };
        let Some(event) = event else { return Vec::new() };
        let mut own = Out::new();
        self.node.step(event, &mut own);
        let outgoing = |Outgoing { to, message }| Outgoing { to, message: encoded(&message) };
        out.sends.extend(own.effects.sends.into_iter().map(outgoing));
        out.sends_after_sync.extend(own.effects.sends_after_sync.into_iter().map(outgoing));
        out.records.extend(own.effects.records.iter().map(encoded));
        for (name, length) in own.timers {
            if let Some(old) = self.timers.remove(&name) {
                self.free.push(index(old));
                out.cancel_timer(old);
            }
            if let Some((shortest, longest)) = length.map(RangeInclusive::into_inner) {
                let index = self.free.pop().unwrap_or(self.timers.len() as u64);
                let timer = Timer::Lease((index << BITS | shortest.min(LONGEST)) << BITS | longest.min(LONGEST));
                self.timers.insert(name, timer);
                out.set_timer(timer);
            }
        }
        own.effects.outputs
    }

    fn leads(&self) -> bool {
        self.node.leads()
    }

    fn name(&self, timer: Timer) -> Option<String> {
        self.timers.iter().find(|(_, set)| **set == timer).map(|(name, _)| debugged(name))
    }

    fn longest_timer(&self) -> Option<Timer> {
        self.timers.values().copied().max_by_key(|timer| Adapter::length(*timer).map(|length| *length.end()))
    }
}

/// The part of a timer's number that distinguishes it from other timers with the same length.
const fn index(timer: Timer) -> u64 {
    if let Timer::Lease(number) = timer { number >> (2 * BITS) } else { 0 }
}

fn encoded<T: Data>(value: &T) -> Bytes {
    encode_long(value).unwrap_or_else(|error| panic!("`{}` {UNENCODED}: {error}", type_name::<T>())).into()
}

fn decoded<T: Data>(bytes: &Bytes) -> T {
    decode_long(bytes.as_slice()).unwrap_or_else(|error| panic!("`{}` {UNENCODED}: {error}", type_name::<T>()))
}

/// A message or a record for a story. If it has no text, the story says why, and the verdict stays the same.
fn shown<T: Data>(bytes: &Bytes) -> String {
    decode_long::<T>(bytes.as_slice()).map_or_else(|_| format!("(it {UNENCODED})"), |value| debugged(&value))
}

fn debugged(value: &impl fmt::Debug) -> String {
    catch_unwind(AssertUnwindSafe(|| format!("{value:?}")))
        .unwrap_or_else(|panic| format!("(its `Debug` panicked{})", Pulse::describe(&*panic)))
}

/// `outcome.rs` recognises this kind of panic by these words.
pub(crate) const UNENCODED: &str = "cannot be serialised and then deserialised";
/// The bits for each end of a length, and the longest length in milliseconds, which is 17 minutes.
const BITS: u32 = 20;
const LONGEST: u64 = (1 << BITS) - 1;
