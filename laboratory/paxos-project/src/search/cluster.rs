//! The nodes of a searched run, their disks, and the messages in flight.
//!
//! A `World` of `paxos-sim` also keeps fingerprints, a history and a second copy of each process. The search needs none
//! of them, and what it finds depends on the number of its steps. So it runs the adapters itself.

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
    ledger::{Failure, Ledger, command},
    outcome,
    pulse::Pulse,
    story::{Story, What},
};

pub(super) struct Cluster<'a> {
    design: Design,
    pulse: &'a Pulse,
    pub(super) nodes: NodeSet,
    machines: Vec<Machine>,
    /// The messages since the last election began, in order. `moves.rs` takes them from here.
    pub(super) fresh: Vec<Flight>,
    /// The number of messages to other nodes so far.
    sent: u64,
    /// The messages of a node to itself. They arrive before anything else happens.
    own: VecDeque<Flight>,
    /// The nodes that lead, with the latest one last, and the number of elections that were won.
    pub(super) leaders: Vec<NodeId>,
    pub(super) elections: u64,
    /// The nodes whose disks do not sync now.
    pub(super) slow: NodeSet,
    pub(super) ledger: Ledger,
    pub(super) story: Story,
    pub(super) turn: u64,
    /// The number of steps. Long messages and records count as several steps.
    pub(super) work: u64,
    effects: EffectsOf<Adapter>,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(super) struct Flight {
    pub(super) packet: Packet<Bytes>,
    /// The line of the story that has sent it.
    cause: Option<usize>,
    /// The turn in which it was sent.
    pub(super) turn: u64,
    pub(super) is_copy: bool,
}

struct Machine {
    adapter: Adapter,
    disk: Vec<Bytes>,
    /// The number of records on the disk that no crash can lose.
    synced: usize,
    /// The messages that wait for the sync, each with the line that has caused it.
    waiting: Vec<(Outgoing<Bytes>, Option<usize>)>,
    /// Each timer with the time at which it is due. The time of a node passes only when one of its timers fires.
    timers: Vec<(u64, Timer)>,
    now: u64,
}

impl<'a> Cluster<'a> {
    /// Creates nodes that have not started.
    pub(super) fn new(design: Design, nodes: NodeSet, pulse: &'a Pulse, story: Story) -> Self {
        Self {
            design,
            pulse,
            nodes,
            machines: nodes.iter().map(|node| Machine::new(Adapter::new(design, node, nodes), Vec::new())).collect(),
            fresh: Vec::new(),
            sent: 0,
            own: VecDeque::new(),
            leaders: Vec::new(),
            elections: 0,
            slow: NodeSet::EMPTY,
            ledger: Ledger::new(Clock::Turns),
            story,
            turn: 0,
            work: 0,
            effects: Effects::new(),
        }
    }

    pub(super) fn start(&mut self, node: NodeId, is_restart: bool) -> Result<(), Failure> {
        let line = self.story.add(self.turn, node, None, || What::Started(is_restart));
        self.handle(node, Event::Start, line)
    }

    /// The node crashes, and starts again. Of `n` unsynced records, the first `kept(n)` have reached the disk.
    pub(super) fn restart(&mut self, node: NodeId, kept: impl FnOnce(usize) -> usize) -> Result<(), Failure> {
        let mut adapter = Adapter::new(self.design, node, self.nodes);
        let machine = self.machine(node);
        let unsynced = machine.disk.len() - machine.synced;
        let lost = unsynced - kept(unsynced);
        let mut disk = take(&mut machine.disk);
        disk.truncate(disk.len() - lost);
        disk.iter().for_each(|record| adapter.replay(record.clone()));
        *machine = Machine::new(adapter, disk);
        self.work += self.machine(node).synced as u64 / 4;
        self.story.add(self.turn, node, None, || What::Crashed(lost));
        self.ledger.crash(node);
        self.leaders.retain(|leader| *leader != node);
        self.start(node, true)
    }

    /// From now on, only the disks of these nodes do not sync.
    pub(super) fn slow_down(&mut self, slow: NodeSet) -> Result<(), Failure> {
        let before = std::mem::replace(&mut self.slow, slow);
        if !slow.is_empty() {
            let fault = || What::Fault(format!("the disks of {slow} do not sync in this turn"));
            self.story.add(self.turn, NodeId(1), None, fault);
        }
        before.iter().try_for_each(|node| self.settle(node))
    }

    pub(super) fn ask(&mut self, node: NodeId, client: usize) -> Result<(), Failure> {
        if !self.ledger.ask(node, client, self.turn) {
            return Ok(());
        }
        let line = self.story.add(self.turn, node, None, || What::Asked(command(client)));
        self.handle(node, Event::Request(Request::Propose(command(client))), line)
    }

    /// Fires the timers of a node in their order, until it sends a message. A design can count many short timeouts.
    /// Returns the milliseconds that have passed for this node.
    pub(super) fn wake(&mut self, node: NodeId) -> Result<u64, Failure> {
        let since = self.machine(node).now;
        let sent = self.sent;
        for _ in 0..TICKS {
            let machine = self.machine(node);
            let Some((due, timer)) = machine.timers.iter().copied().min() else { break };
            machine.timers.retain(|(_, other)| *other != timer);
            machine.now = due;
            let adapter = &self.machines[index(node)].adapter;
            let line = self.story.add(self.turn, node, None, || What::Fired(adapter.name(timer)));
            self.handle(node, Event::Timeout(timer), line)?;
            if sent < self.sent || !self.machine(node).waiting.is_empty() {
                break;
            }
        }
        Ok(self.machine(node).now - since)
    }

    pub(super) fn arrive(&mut self, flight: Flight, is_late: bool) -> Result<(), Failure> {
        let node = flight.packet.to;
        self.receive(flight, is_late)?;
        self.settle(node)
    }

    /// Whether the run has used up its work. It then ends without a verdict: the runs with a clock judge floods.
    pub(super) const fn is_spent(&self) -> bool {
        WORK < self.work
    }

    fn receive(&mut self, flight: Flight, is_late: bool) -> Result<(), Failure> {
        let Flight { packet, cause, is_copy, .. } = flight;
        let how = if is_copy { Some("again") } else { is_late.then_some("late") };
        let line = self.story.add(self.turn, packet.to, cause, || What::Arrived(packet.clone(), how));
        self.ledger.hold(packet.to, &packet.message);
        self.step(packet.to, Event::Receive { from: packet.from, message: packet.message }, line)
    }

    fn handle(&mut self, node: NodeId, event: EventOf<Adapter>, line: Option<usize>) -> Result<(), Failure> {
        self.step(node, event, line)?;
        self.settle(node)
    }

    /// Gives a node its own messages, and syncs its disk. A disk syncs only if a message waits, so a crash loses most.
    fn settle(&mut self, node: NodeId) -> Result<(), Failure> {
        while !self.is_spent() {
            if let Some(flight) = self.own.pop_front() {
                self.receive(flight, false)?;
            } else if self.slow.contains(node) || self.machine(node).waiting.is_empty() {
                break;
            } else {
                self.story.add(self.turn, node, None, || What::Synced);
                let machine = self.machine(node);
                machine.synced = machine.disk.len();
                take(&mut machine.waiting).into_iter().for_each(|(sent, line)| self.send(node, &sent, line));
            }
        }
        Ok(())
    }

    /// One step of a node. `line` tells its event.
    fn step(&mut self, node: NodeId, event: EventOf<Adapter>, line: Option<usize>) -> Result<(), Failure> {
        if self.is_spent() {
            return Ok(());
        }
        let mut effects = std::mem::replace(&mut self.effects, Effects::new());
        let adapter = &mut self.machines[index(node)].adapter;
        outcome::of_step(self.pulse, node, || adapter.step(event, &mut effects))?;
        self.work += 1 + self.machine(node).timers.len() as u64 / 16;
        for record in effects.records.drain(..) {
            self.work += record.len() as u64 / BYTES;
            self.story.add(self.turn, node, line, || What::Wrote(record.clone()));
            self.machine(node).disk.push(record);
        }
        effects.timers.drain(..).for_each(|change| self.machine(node).change(change));
        effects.sends.drain(..).for_each(|sent| self.send(node, &sent, line));
        for sent in effects.sends_after_sync.drain(..) {
            let machine = self.machine(node);
            if machine.synced < machine.disk.len() {
                machine.waiting.push((sent, line));
            } else {
                self.send(node, &sent, line);
            }
        }
        effects.outputs.drain(..).try_for_each(|output| self.observe(node, output, line))?;
        self.effects = effects;
        Ok(())
    }

    fn send(&mut self, from: NodeId, sent: &Outgoing<Bytes>, cause: Option<usize>) {
        self.ledger.hold(from, &sent.message);
        for to in sent.to.intersection(self.nodes) {
            self.work += sent.message.len() as u64 / BYTES;
            self.sent += u64::from(from != to);
            let packet = Packet { from, to, message: sent.message.clone() };
            let flight = Flight { packet, cause, turn: self.turn, is_copy: false };
            if from == to {
                self.own.push_back(flight);
            } else if self.fresh.iter().rev().take(COMPARED).all(|other| other.packet != flight.packet) {
                self.fresh.push(flight);
            }
        }
    }

    fn observe(&mut self, node: NodeId, output: Output<crate::Command>, cause: Option<usize>) -> Result<(), Failure> {
        if let Output::Chosen { value: Entry::Command(command), .. } = output {
            let line = self.story.add(self.turn, node, cause, || What::Delivered(command.clone()));
            return self.ledger.deliver((node, self.nodes), &command, (self.turn, line));
        }
        let leads = matches!(output, Output::Leads { .. });
        self.story.add(self.turn, node, cause, || What::Leads(leads));
        self.leaders.retain(|leader| *leader != node);
        self.leaders.extend(leads.then_some(node));
        self.elections += u64::from(leads);
        Ok(())
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[index(node)]
    }
}

impl Machine {
    const fn new(adapter: Adapter, disk: Vec<Bytes>) -> Self {
        Self { adapter, synced: disk.len(), disk, waiting: Vec::new(), timers: Vec::new(), now: 0 }
    }

    fn change(&mut self, change: TimerOp<Timer>) {
        let (TimerOp::Set(timer) | TimerOp::Cancel(timer)) = change;
        self.timers.retain(|(_, other)| *other != timer);
        if let (TimerOp::Set(_), Some(length)) = (change, Adapter::length(timer)) {
            self.timers.push((self.now + length.end().as_millis() as u64, timer));
        }
    }
}

impl Flight {
    /// A number below 64. The encoding of an enum begins with the number of its variant.
    pub(super) fn kind(&self) -> u8 {
        self.packet.message.as_slice().first().map_or(0, |first| first % 64)
    }

    /// Whether the bit for its kind is set.
    pub(super) fn is_among(&self, kinds: u64) -> bool {
        kinds >> self.kind() & 1 == 1
    }
}

const fn index(node: NodeId) -> usize {
    node.0 as usize - 1
}

/// The most timers that fire while a node sends nothing.
const TICKS: usize = 1_000;
/// A message is lost if it equals one of this many before it. Otherwise, a design that repeats would have few holes.
const COMPARED: usize = 16;
/// The bytes that cost as much time as a step.
const BYTES: u64 = 64;
/// The most work of one run.
const WORK: u64 = 300_000;
