//! The chores of a driver that are the same with every disk and every network.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::{mem, time::Duration};

use paxos_messages::{Timed, Timeouts};
use paxos_process::{Effects, EffectsOf, Environment, Event, EventOf, NodeId, Outgoing, Process, TimerOp, turn};

/// The disk and the network of a [`Driver`].
pub trait Io<P: Process> {
    /// Why a record cannot be made stable.
    type Error;

    /// Sends a message to another node, without waiting. It may be lost, for example if that node is down.
    fn send(&mut self, to: NodeId, message: &P::Message);

    /// Appends a record to the log on disk. It need not be stable when this returns.
    ///
    /// # Errors
    ///
    /// If it cannot be written.
    fn append(&mut self, record: &P::Record) -> Result<(), Self::Error>;

    /// Makes all appended records stable.
    ///
    /// # Errors
    ///
    /// If it is not certain that they are stable.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Whether one message or record may hold all commands of a tick, up to the window of the log. This is faster for many small
    /// commands. By default, each holds one command, or one part of a snapshot.
    fn takes_joined(&self) -> bool {
        false
    }
}

/// Runs a replica, or another process, on your own [`Io`]. It owns the timers and the messages of the node to itself.
///
/// Give it the messages and requests that have arrived, and then call [`tick`](Self::tick). It builds on [`turn`], so no vote
/// leaves before its record is stable. The process waits for each sync, and its timers do not adapt to slow disks or links. So
/// the election timeout must be several times as long as a sync and a round trip.
///
/// The nodes do not compare their [pasts](paxos_process::Past). So never start one from an old copy of its disk.
pub struct Driver<P: Process> {
    process: P,
    /// The inputs since the last tick.
    inputs: Vec<EventOf<P>>,
    out: EffectsOf<P>,
    chores: Chores<P>,
    has_started: bool,
    has_failed: bool,
}

/// The effects that stay in a node.
struct Chores<P: Process> {
    id: NodeId,
    timeouts: Timeouts,
    /// The time of the last tick.
    now: Duration,
    deadlines: BTreeMap<P::Timer, Duration>,
    random: u64,
    /// The messages of the process to itself.
    own: Vec<EventOf<P>>,
    outputs: Vec<P::Output>,
}

impl<P: Process<Timer: Timed>> Driver<P> {
    /// Creates the driver of node `id`, with the default [`Timeouts`]. `process` is new, and `records` are all records on its
    /// disk, in their order.
    ///
    /// # Panics
    ///
    /// If the process cannot have written these records: see [`Process::replay`].
    pub fn new(id: NodeId, mut process: P, records: impl IntoIterator<Item = P::Record>) -> Self {
        records.into_iter().for_each(|record| process.replay(record));
        let chores = Chores {
            id,
            timeouts: Timeouts::default(),
            now: Duration::ZERO,
            deadlines: BTreeMap::new(),
            random: id.0.into(),
            own: Vec::new(),
            outputs: Vec::new(),
        };
        Self { process, inputs: Vec::new(), out: Effects::new(), chores, has_started: false, has_failed: false }
    }

    /// Sets other timeouts. With leases, the shortest election timeout must be the same on all nodes.
    #[must_use]
    pub fn with_timeouts(mut self, timeouts: Timeouts) -> Self {
        self.chores.timeouts = timeouts;
        self
    }

    /// Adds a message of another node, for the next tick.
    pub fn receive(&mut self, from: NodeId, message: P::Message) {
        self.inputs.push(Event::Receive { from, message });
    }

    /// Adds a request of the application, for the next tick.
    pub fn request(&mut self, request: P::Request) {
        self.inputs.push(Event::Request(request));
    }

    /// Handles the timers that are due, and all inputs since the last tick. Returns the outputs for the application, in their order.
    ///
    /// `now` is the time since any fixed moment. Read it from a monotonic clock, after you have added the inputs. Call this after
    /// new inputs, and at [`next_tick`](Self::next_tick). To call it every few milliseconds works too.
    ///
    /// # Errors
    ///
    /// If `io` fails. The votes that waited for the disk are not sent. End the node, and start it again from its disk.
    ///
    /// # Panics
    ///
    /// If an earlier tick has failed. After a failed sync, a second one can succeed although the records are lost.
    pub fn tick<I: Io<P>>(&mut self, now: Duration, io: &mut I) -> Result<Vec<P::Output>, I::Error> {
        assert!(!self.has_failed, "the disk has failed: create a new driver from the records that it still has");
        self.has_failed = true;
        self.chores.now = now;
        if !mem::replace(&mut self.has_started, true) {
            self.handle(vec![Event::Start], io)?;
        }
        // A lease must end before a read can use it. But a waiting heartbeat can make an election needless: see `Overdue`.
        self.fire(|process, timer| process.awaited(timer).is_none(), io)?;
        let inputs = mem::take(&mut self.inputs);
        self.handle(inputs, io)?;
        self.fire(|process, timer| process.awaited(timer).is_some(), io)?;
        self.has_failed = false;
        Ok(mem::take(&mut self.chores.outputs))
    }

    /// The latest time for the next tick. `None` if only an input needs one.
    #[must_use]
    pub fn next_tick(&self) -> Option<Duration> {
        let has_work = !self.has_started || !self.inputs.is_empty();
        if has_work { Some(self.chores.now) } else { self.chores.deadlines.values().min().copied() }
    }

    /// The process. After a successful tick, all its records are appended, so its [`checkpoint`](Process::checkpoint) can replace them.
    #[must_use]
    pub const fn process(&self) -> &P {
        &self.process
    }

    /// Fires those of the selected timers that are due, the earliest first.
    fn fire<I: Io<P>>(&mut self, is_selected: impl Fn(&P, P::Timer) -> bool, io: &mut I) -> Result<(), I::Error> {
        let due = self.chores.deadlines.iter().filter(|(_, at)| **at <= self.chores.now);
        let mut due: Vec<_> = due.map(|(timer, at)| (*at, *timer)).collect();
        due.sort_unstable();
        for (at, timer) in due {
            // An earlier timer can have cancelled or restarted this one.
            if self.chores.deadlines.get(&timer) == Some(&at) && is_selected(&self.process, timer) {
                self.chores.deadlines.remove(&timer);
                self.handle(vec![Event::Timeout(timer)], io)?;
            }
        }
        Ok(())
    }

    /// Handles `events`, and then the messages that the process sends to itself.
    fn handle<I: Io<P>>(&mut self, mut events: Vec<EventOf<P>>, io: &mut I) -> Result<(), I::Error> {
        while !events.is_empty() {
            turn(&mut self.process, events, &mut self.out, &mut Around { chores: &mut self.chores, io })?;
            events = mem::take(&mut self.chores.own);
        }
        Ok(())
    }
}

impl<P: Process<Timer: Timed>> Chores<P> {
    /// Nodes whose timers have equal lengths would start their elections together again and again. So the length depends on the
    /// ID, on the time and on the earlier lengths. The factor is that of Knuth's multiplicative hashing.
    fn length(&mut self, timer: P::Timer) -> Duration {
        let (shortest, longest) = timer.length(&self.timeouts).into_inner();
        let mixed = self.random.rotate_left(29) ^ u64::from(self.now.subsec_nanos()) ^ u64::from(self.id.0) << 32;
        self.random = mixed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let share = (self.random >> 48) as u32;
        shortest.saturating_add(longest.saturating_sub(shortest) / (1 << 16) * share)
    }
}

/// What a turn sees of a driver.
struct Around<'a, P: Process, I> {
    chores: &'a mut Chores<P>,
    io: &'a mut I,
}

impl<P: Process<Timer: Timed>, I: Io<P>> Environment<P> for Around<'_, P, I> {
    type Error = I::Error;

    fn send(&mut self, messages: &mut Vec<Outgoing<P::Message>>) {
        let (id, takes_joined) = (self.chores.id, self.io.takes_joined());
        for Outgoing { to, message } in messages.drain(..) {
            let mut send = |message: &P::Message| to.without(id).iter().for_each(|other| self.io.send(other, message));
            match P::parts(&message).filter(|_| !takes_joined) {
                Some(parts) => parts.for_each(|part| send(&part)),
                None => send(&message),
            }
            if to.contains(id) {
                self.chores.own.push(Event::Receive { from: id, message });
            }
        }
    }

    fn deliver(&mut self, outputs: &mut Vec<P::Output>) {
        self.chores.outputs.append(outputs);
    }

    fn append(&mut self, records: &mut Vec<P::Record>) -> Result<(), I::Error> {
        records.drain(..).try_for_each(|record| match P::record_parts(&record).filter(|_| !self.io.takes_joined()) {
            Some(mut parts) => parts.try_for_each(|part| self.io.append(&part)),
            None => self.io.append(&record),
        })
    }

    fn sync(&mut self) -> Result<(), I::Error> {
        self.io.sync()
    }

    fn set_timers(&mut self, timers: &mut Vec<TimerOp<P::Timer>>) {
        for operation in timers.drain(..) {
            match operation {
                TimerOp::Set(timer) => {
                    let deadline = self.chores.now.saturating_add(self.chores.length(timer));
                    self.chores.deadlines.insert(timer, deadline);
                }
                TimerOp::Cancel(timer) => _ = self.chores.deadlines.remove(&timer),
            }
        }
    }
}
