//! The parts of a driver that don't depend on the disk or the network.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::{mem, time::Duration};

use paxos_messages::{Timed, Timeouts};
use paxos_process::{Effects, EffectsOf, Environment, Event, EventOf, NodeId, Outgoing, Process, TimerOp, turn};

/// The disk and network that a [`Driver`] uses.
pub trait Io<P: Process> {
    /// The error returned when a record can't be made durable.
    type Error;

    /// Sends a message to another node without blocking. The message may be lost, for example if that node is down.
    fn send(&mut self, to: NodeId, message: &P::Message);

    /// Appends a record to the log on disk. The record doesn't have to be durable when this returns.
    ///
    /// # Errors
    ///
    /// Returns an error if the record can't be written.
    fn append(&mut self, record: &P::Record) -> Result<(), Self::Error>;

    /// Makes all appended records durable.
    ///
    /// # Errors
    ///
    /// Returns an error unless the records are certain to be durable.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Whether a single message or record may hold all the commands of a tick, up to the log's window. This is faster
    /// when there are many small commands. By default, each holds one command or one part of a snapshot.
    fn takes_joined(&self) -> bool {
        false
    }
}

/// Runs a replica, or any other process, on your own [`Io`]. The driver manages the timers and delivers the messages
/// that the node sends to itself.
///
/// Pass it the messages and requests that have arrived, then call [`tick`](Self::tick). It is built on [`turn`], so a
/// vote is never sent before its record is durable. The process blocks during each sync, and its timers don't adapt to
/// slow disks or links. The election timeout must therefore be several times as long as a sync plus a round trip.
///
/// Never start a node from an old copy of its disk: with this driver, nodes don't compare their
/// [pasts](paxos_process::Past) to detect that.
pub struct Driver<P: Process> {
    process: P,
    /// The inputs since the last tick.
    inputs: Vec<EventOf<P>>,
    out: EffectsOf<P>,
    chores: Chores<P>,
    has_started: bool,
    has_failed: bool,
}

/// The effects that are handled inside the node.
struct Chores<P: Process> {
    id: NodeId,
    timeouts: Timeouts,
    /// The time of the last tick.
    now: Duration,
    deadlines: BTreeMap<P::Timer, Duration>,
    random: u64,
    /// The messages that the process has sent to itself.
    own: Vec<EventOf<P>>,
    outputs: Vec<P::Output>,
}

impl<P: Process<Timer: Timed>> Driver<P> {
    /// Creates the driver for node `id` with the default [`Timeouts`]. `process` must be newly created, and `records`
    /// must be all the records on its disk, in order.
    ///
    /// # Panics
    ///
    /// Panics if the process can't have written these records: see [`Process::replay`].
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

    /// Overrides the default timeouts. With leases, all nodes must use the same minimum election timeout.
    #[must_use]
    pub fn with_timeouts(mut self, timeouts: Timeouts) -> Self {
        self.chores.timeouts = timeouts;
        self
    }

    /// Queues a message from another node for the next tick.
    pub fn receive(&mut self, from: NodeId, message: P::Message) {
        self.inputs.push(Event::Receive { from, message });
    }

    /// Queues a request from the application for the next tick.
    pub fn request(&mut self, request: P::Request) {
        self.inputs.push(Event::Request(request));
    }

    /// Handles the timers that are due and all inputs queued since the last tick. Returns the outputs for the
    /// application, in order.
    ///
    /// `now` is the time elapsed since any fixed moment. Read it from a monotonic clock after queuing the inputs. Call
    /// this method whenever there are new inputs, and at the time given by [`next_tick`](Self::next_tick). Calling it
    /// every few milliseconds also works.
    ///
    /// # Errors
    ///
    /// Returns an error if `io` fails. Votes that were waiting for the disk are not sent. Stop the node and restart it
    /// from its disk.
    ///
    /// # Panics
    ///
    /// Panics if an earlier tick failed, because retrying a failed sync can succeed even though the records are lost.
    pub fn tick<I: Io<P>>(&mut self, now: Duration, io: &mut I) -> Result<Vec<P::Output>, I::Error> {
        assert!(
            !self.has_failed,
            "cannot tick after the disk has failed. Create a new driver from the records on disk"
        );
        self.has_failed = true;
        self.chores.now = now;
        if !mem::replace(&mut self.has_started, true) {
            self.handle(vec![Event::Start], io)?;
        }
        // Timers such as a lease's fire first, so that no read uses an expired lease. Timers that await a message fire
        // last, because a queued heartbeat can make an election unnecessary: see `Overdue`.
        self.fire(|process, timer| process.awaited(timer).is_none(), io)?;
        let inputs = mem::take(&mut self.inputs);
        self.handle(inputs, io)?;
        self.fire(|process, timer| process.awaited(timer).is_some(), io)?;
        self.has_failed = false;
        Ok(mem::take(&mut self.chores.outputs))
    }

    /// The deadline for the next tick, or `None` if no tick is needed until an input arrives.
    #[must_use]
    pub fn next_tick(&self) -> Option<Duration> {
        let has_work = !self.has_started || !self.inputs.is_empty();
        if has_work { Some(self.chores.now) } else { self.chores.deadlines.values().min().copied() }
    }

    /// The process being driven. After a successful tick, all its records have been appended, so its
    /// [`checkpoint`](Process::checkpoint) can replace them.
    #[must_use]
    pub const fn process(&self) -> &P {
        &self.process
    }

    /// Fires the selected timers that are due, earliest first.
    fn fire<I: Io<P>>(&mut self, is_selected: impl Fn(&P, P::Timer) -> bool, io: &mut I) -> Result<(), I::Error> {
        let due = self.chores.deadlines.iter().filter(|(_, at)| **at <= self.chores.now);
        let mut due: Vec<_> = due.map(|(timer, at)| (*at, *timer)).collect();
        due.sort_unstable();
        for (at, timer) in due {
            // Handling an earlier timer may have cancelled or restarted this one.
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
    /// Picks a timer's length. Nodes with equal timeouts would keep starting elections at the same moment, so the
    /// length depends on the node's ID, the time and the earlier lengths. The multiplier comes from Knuth's
    /// multiplicative hashing.
    fn length(&mut self, timer: P::Timer) -> Duration {
        let (shortest, longest) = timer.length(&self.timeouts).into_inner();
        let mixed = self.random.rotate_left(29) ^ u64::from(self.now.subsec_nanos()) ^ u64::from(self.id.0) << 32;
        self.random = mixed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let share = (self.random >> 48) as u32;
        shortest.saturating_add(longest.saturating_sub(shortest) / (1 << 16) * share)
    }
}

/// The view of the driver that `turn` works with.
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
