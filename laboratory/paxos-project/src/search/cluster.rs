//! The simulated cluster of a search run: its nodes, their disks and the messages in flight. Such a run has no clock
//! and counts *turns*, each of which gives one leader a chance to act.
//!
//! The general simulator, `World` in `paxos-sim`, also maintains fingerprints, a history and a second copy of each
//! node. The search needs none of these, and the more steps it can take the more bugs it finds, so it runs the nodes
//! directly.

use std::{collections::VecDeque, mem::take};

use paxos_messages::{
    Bytes,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Outgoing, Process, TimerOp};
use paxos_sim::Packet;

use crate::{
    Adapter, Design,
    clock::Clock,
    ledger::{Failure, Ledger, command_of},
    outcome,
    trace::{Trace, TraceEvent},
    watchdog::Watchdog,
};

pub(super) struct Cluster<'a> {
    design: Design,
    watchdog: &'a Watchdog,
    pub(super) nodes: NodeSet,
    machines: Vec<Machine>,
    /// The messages in flight that were sent since the latest election started, in order. `moves.rs` delivers or delays
    /// them.
    pub(super) pending: Vec<InFlight>,
    /// The number of messages sent to other nodes so far.
    sent_count: u64,
    /// Messages from a node to itself, which arrive before anything else happens.
    loopback: VecDeque<InFlight>,
    /// The nodes that claim to lead, most recently elected last.
    pub(super) leaders: Vec<NodeId>,
    pub(super) elections_won: u64,
    /// The nodes whose disks currently don't sync.
    pub(super) stalled_disks: NodeSet,
    pub(super) ledger: Ledger,
    pub(super) trace: Trace,
    pub(super) turn: u64,
    /// The cost of the run so far, in steps. Long messages and records count as several steps.
    pub(super) work: u64,
    /// A buffer that is reused for every step.
    effects: EffectsOf<Adapter>,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(super) struct InFlight {
    pub(super) packet: Packet<Bytes>,
    /// The trace line of the event that sent the message.
    cause: Option<usize>,
    /// The turn in which the message was sent.
    pub(super) turn: u64,
    pub(super) is_duplicate: bool,
}

/// Whether a message arrives in the normal course of an exchange or from the backlog of delayed messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Timing {
    OnTime,
    Late,
}

/// One node, with its disk and timers.
struct Machine {
    adapter: Adapter,
    disk: Vec<Bytes>,
    /// How many of the records on the disk are durable.
    synced_len: usize,
    /// The messages that are waiting for a sync, each with the trace line that caused it.
    waiting: Vec<(Outgoing<Bytes>, Option<usize>)>,
    /// The pending timers, each preceded by its deadline.
    timers: Vec<(u64, Timer)>,
    /// The node's local time, which advances only when one of its timers fires.
    now: u64,
}

impl<'a> Cluster<'a> {
    /// Creates a cluster whose nodes haven't started yet.
    pub(super) fn new(design: Design, nodes: NodeSet, watchdog: &'a Watchdog, trace: Trace) -> Self {
        Self {
            design,
            watchdog,
            nodes,
            machines: nodes.iter().map(|node| Machine::new(Adapter::new(design, node, nodes), Vec::new())).collect(),
            pending: Vec::new(),
            sent_count: 0,
            loopback: VecDeque::new(),
            leaders: Vec::new(),
            elections_won: 0,
            stalled_disks: NodeSet::EMPTY,
            ledger: Ledger::new(Clock::Turns),
            trace,
            turn: 0,
            work: 0,
            effects: Effects::new(),
        }
    }

    pub(super) fn start(&mut self, node: NodeId) -> Result<(), Failure> {
        let line = self.trace.add(self.turn, node, None, || TraceEvent::Started { is_restart: false });
        self.step_and_settle(node, Event::Start, line)
    }

    /// Crashes and restarts a node. Of its `n` unsynced records, the first `count_kept(n)` survive.
    pub(super) fn restart(&mut self, node: NodeId, count_kept: impl FnOnce(usize) -> usize) -> Result<(), Failure> {
        let mut adapter = Adapter::new(self.design, node, self.nodes);
        let machine = self.machine(node);
        let unsynced_count = machine.disk.len() - machine.synced_len;
        let lost_count = unsynced_count - count_kept(unsynced_count);
        let mut disk = take(&mut machine.disk);
        disk.truncate(disk.len() - lost_count);

        for record in &disk {
            adapter.replay(record.clone());
        }
        *machine = Machine::new(adapter, disk);
        self.work += self.machine(node).synced_len as u64 / REPLAYED_RECORDS_PER_STEP;

        self.trace.add(self.turn, node, None, || TraceEvent::Crashed(lost_count));
        self.ledger.record_crash(node);
        self.leaders.retain(|leader| *leader != node);

        let line = self.trace.add(self.turn, node, None, || TraceEvent::Started { is_restart: true });
        self.step_and_settle(node, Event::Start, line)
    }

    /// Stops the disks of `nodes` from syncing, and lets all other disks resume.
    pub(super) fn stall_disks(&mut self, nodes: NodeSet) -> Result<(), Failure> {
        let previously_stalled = std::mem::replace(&mut self.stalled_disks, nodes);
        if !nodes.is_empty() {
            let fault = || TraceEvent::Fault(format!("the disks of {nodes} do not sync in this turn"));
            self.trace.add(self.turn, NodeId(1), None, fault);
        }

        for node in previously_stalled {
            self.settle(node)?;
        }
        Ok(())
    }

    pub(super) fn send_request(&mut self, node: NodeId, client: usize) -> Result<(), Failure> {
        if !self.ledger.record_request(node, client, self.turn) {
            return Ok(());
        }
        let line = self.trace.add(self.turn, node, None, || TraceEvent::Requested(command_of(client)));
        self.step_and_settle(node, Event::Request(Request::Propose(command_of(client))), line)
    }

    /// Fires a node's timers in deadline order until it sends a message, because a design may count many short timeouts
    /// before it acts. Returns how many milliseconds passed for the node.
    pub(super) fn fire_timers(&mut self, node: NodeId) -> Result<u64, Failure> {
        let start_time = self.machine(node).now;
        let initial_sent_count = self.sent_count;

        for _ in 0..MAX_SILENT_TIMEOUTS {
            let machine = self.machine(node);
            let Some((deadline, timer)) = machine.timers.iter().copied().min() else { break };
            machine.timers.retain(|(_, other)| *other != timer);
            machine.now = deadline;

            let adapter = &self.machines[machine_index(node)].adapter;
            let line = self.trace.add(self.turn, node, None, || TraceEvent::TimerFired(adapter.timer_name(timer)));
            self.step_and_settle(node, Event::Timeout(timer), line)?;
            if self.sent_count > initial_sent_count || !self.machine(node).waiting.is_empty() {
                break;
            }
        }

        Ok(self.machine(node).now - start_time)
    }

    /// Delivers a message, and then calls `settle` for its recipient.
    pub(super) fn deliver_message(&mut self, message: InFlight, timing: Timing) -> Result<(), Failure> {
        let node = message.packet.to;
        self.receive(message, timing)?;
        self.settle(node)
    }

    /// Returns true if the run has used up its work budget. It then ends without a failure, because detecting floods is
    /// left to the timed runs.
    pub(super) const fn is_out_of_budget(&self) -> bool {
        self.work > MAX_STEPS_PER_RUN
    }

    fn receive(&mut self, message: InFlight, timing: Timing) -> Result<(), Failure> {
        let InFlight { packet, cause, is_duplicate, .. } = message;
        let note = match timing {
            _ if is_duplicate => Some("again"),
            Timing::Late => Some("late"),
            Timing::OnTime => None,
        };

        let line = self.trace.add(self.turn, packet.to, cause, || TraceEvent::Arrived(packet.clone(), note));
        self.ledger.record_holder(packet.to, &packet.message);
        self.step(packet.to, Event::Receive { from: packet.from, message: packet.message }, line)
    }

    fn step_and_settle(&mut self, node: NodeId, event: EventOf<Adapter>, line: Option<usize>) -> Result<(), Failure> {
        self.step(node, event, line)?;
        self.settle(node)
    }

    /// Delivers a node's messages to itself and syncs its disk, until it has nothing left to do. A disk syncs only when
    /// a message is waiting for it, so that a crash loses as much as possible.
    fn settle(&mut self, node: NodeId) -> Result<(), Failure> {
        while !self.is_out_of_budget() {
            if let Some(message) = self.loopback.pop_front() {
                self.receive(message, Timing::OnTime)?;
            } else if self.stalled_disks.contains(node) || self.machine(node).waiting.is_empty() {
                break;
            } else {
                self.trace.add(self.turn, node, None, || TraceEvent::Synced);
                let machine = self.machine(node);
                machine.synced_len = machine.disk.len();
                for (outgoing, line) in take(&mut machine.waiting) {
                    self.send(node, &outgoing, line);
                }
            }
        }
        Ok(())
    }

    /// Runs one step of a node and applies its effects. `line` is the event's trace line.
    fn step(&mut self, node: NodeId, event: EventOf<Adapter>, line: Option<usize>) -> Result<(), Failure> {
        if self.is_out_of_budget() {
            return Ok(());
        }

        let mut effects = std::mem::replace(&mut self.effects, Effects::new());
        let adapter = &mut self.machines[machine_index(node)].adapter;
        outcome::guard_step(self.watchdog, node, || adapter.step(event, &mut effects))?;
        self.work += 1 + self.machine(node).timers.len() as u64 / TIMERS_PER_STEP;

        for record in effects.records.drain(..) {
            self.work += record.len() as u64 / BYTES_PER_STEP;
            self.trace.add(self.turn, node, line, || TraceEvent::Wrote(record.clone()));
            self.machine(node).disk.push(record);
        }
        for operation in effects.timers.drain(..) {
            self.machine(node).update_timer(operation);
        }

        for outgoing in effects.sends.drain(..) {
            self.send(node, &outgoing, line);
        }
        for outgoing in effects.sends_after_sync.drain(..) {
            let machine = self.machine(node);
            if machine.synced_len < machine.disk.len() {
                machine.waiting.push((outgoing, line));
            } else {
                self.send(node, &outgoing, line);
            }
        }

        for output in effects.outputs.drain(..) {
            self.handle_output(node, output, line)?;
        }
        self.effects = effects;
        Ok(())
    }

    fn send(&mut self, from: NodeId, outgoing: &Outgoing<Bytes>, cause: Option<usize>) {
        self.ledger.record_holder(from, &outgoing.message);
        for to in outgoing.to.intersection(self.nodes) {
            self.work += outgoing.message.len() as u64 / BYTES_PER_STEP;
            self.sent_count += u64::from(from != to);

            let packet = Packet { from, to, message: outgoing.message.clone() };
            let message = InFlight { packet, cause, turn: self.turn, is_duplicate: false };
            let mut recent_messages = self.pending.iter().rev().take(DEDUPLICATION_WINDOW);
            if from == to {
                self.loopback.push_back(message);
            } else if recent_messages.all(|other| other.packet != message.packet) {
                self.pending.push(message);
            }
        }
    }

    fn handle_output(
        &mut self,
        node: NodeId,
        output: Output<crate::Command>,
        cause: Option<usize>,
    ) -> Result<(), Failure> {
        if let Output::Chosen { value: Entry::Command(command), .. } = output {
            let line = self.trace.add(self.turn, node, cause, || TraceEvent::Delivered(command.clone()));
            return self.ledger.check_delivery((node, self.nodes), &command, (self.turn, line));
        }

        let leads = matches!(output, Output::Leads { .. });
        self.trace.add(self.turn, node, cause, || TraceEvent::Leads(leads));

        self.leaders.retain(|leader| *leader != node);
        if leads {
            self.leaders.push(node);
            self.elections_won += 1;
        }
        Ok(())
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[machine_index(node)]
    }
}

impl Machine {
    const fn new(adapter: Adapter, disk: Vec<Bytes>) -> Self {
        Self { adapter, synced_len: disk.len(), disk, waiting: Vec::new(), timers: Vec::new(), now: 0 }
    }

    fn update_timer(&mut self, operation: TimerOp<Timer>) {
        let (TimerOp::Set(timer) | TimerOp::Cancel(timer)) = operation;
        self.timers.retain(|(_, other)| *other != timer);
        if let (TimerOp::Set(_), Some(range)) = (operation, Adapter::length(timer)) {
            self.timers.push((self.now + range.end().as_millis() as u64, timer));
        }
    }
}

impl InFlight {
    /// Returns a number below 64 that identifies the type of the message. This works because an encoded enum starts
    /// with the number of its variant.
    pub(super) fn kind(&self) -> u8 {
        self.packet.message.as_slice().first().map_or(0, |byte| byte % 64)
    }

    /// Returns true if the bit for this message's kind is set in `kind_mask`.
    pub(super) fn matches_kinds(&self, kind_mask: u64) -> bool {
        (kind_mask >> self.kind()) & 1 == 1
    }
}

const fn machine_index(node: NodeId) -> usize {
    node.0 as usize - 1
}

/// The most timers to fire in a row while a node sends nothing.
const MAX_SILENT_TIMEOUTS: usize = 1_000;
/// A new message is dropped if it equals one of this many preceding messages. Otherwise, a design that retransmits
/// would rarely have holes in its log.
const DEDUPLICATION_WINDOW: usize = 16;
/// The work budget of one run.
const MAX_STEPS_PER_RUN: u64 = 300_000;

// Work is measured in steps. Each of these amounts counts as one more step.
const BYTES_PER_STEP: u64 = 64;
const REPLAYED_RECORDS_PER_STEP: u64 = 4;
const TIMERS_PER_STEP: u64 = 16;
