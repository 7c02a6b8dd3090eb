//! Correct designs that behave unlike the solution.

use std::collections::BTreeMap;

use paxos_project::{Ballot, Command, Event, Node, NodeId, NodeSet, Out, Slot, Stage};
use paxos_small::{
    Effects, Message, Record, Replica,
    messages::multi::{self, Entry},
    process::{Process, TimerOp},
    quorums::Quorums,
};

use crate::{
    passes,
    solution::{self, carry_out, for_log},
};

#[test]
fn the_solution_passes() {
    passes::<solution::Replica>(&Stage::ALL);
}

#[test]
fn votes_to_all_nodes_pass() {
    passes::<Wrapped<VotesToAll>>(&Stage::ALL);
}

#[test]
fn a_timer_for_each_slot_passes() {
    passes::<Wrapped<SlotTimers>>(&Stage::ALL);
}

#[test]
fn batches_with_fixed_long_timeouts_pass() {
    passes::<Wrapped<Patient>>(&Stage::ALL);
}

#[test]
fn a_tick_of_10_ms_passes() {
    passes::<Wrapped<Ticking<10>>>(&Stage::ALL);
}

#[test]
fn raft_passes() {
    passes::<Raft>(&Stage::ALL);
}

#[test]
fn the_nodes_of_the_mutants_pass() {
    passes::<crate::multi_paxos::Replica>(&Stage::ALL);
    passes::<crate::raft::Replica>(&Stage::ALL);
}

/// The book's log, with a change of its events or its effects.
pub struct Wrapped<C> {
    pub log: Log,
    change: C,
}

pub struct Log {
    pub id: NodeId,
    pub nodes: NodeSet,
    pub replica: Replica<Command>,
}

pub trait Change: Default + Send + 'static {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Wrapped<Self>>) -> Effects<Command>;

    fn leads(log: &Log) -> bool {
        log.replica.leads().is_some()
    }
}

pub type Input = Event<Message<Command>, Timer, Command>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Log(multi::Timer),
    Own(Slot),
}

impl From<multi::Timer> for Timer {
    fn from(timer: multi::Timer) -> Self {
        Self::Log(timer)
    }
}

impl Log {
    pub fn step(&mut self, event: Input) -> Effects<Command> {
        let mut effects = Effects::new();
        self.add(event, &mut effects);
        effects
    }

    pub fn add(&mut self, event: Input, effects: &mut Effects<Command>) {
        let event = match event {
            Event::Timeout(Timer::Own(_)) => return,
            Event::Timeout(Timer::Log(timer)) => Event::Timeout(timer),
            Event::Start => Event::Start,
            Event::Request(command) => Event::Request(command),
            Event::Receive { from, message } => Event::Receive { from, message },
        };
        self.replica.step(for_log(event), effects);
    }
}

impl<C: Change> Node for Wrapped<C> {
    type Message = Message<Command>;
    type Record = Record<Command>;
    type Timer = Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        let replica = Replica::new(id, Quorums::majority(nodes).unwrap());
        Self { log: Log { id, nodes, replica }, change: C::default() }
    }

    fn replay(&mut self, record: Self::Record) {
        self.log.replica.replay(record);
    }

    fn step(&mut self, event: Input, out: &mut Out<Self>) {
        carry_out(self.change.step(&mut self.log, event, out), out);
    }

    fn leads(&self) -> bool {
        C::leads(&self.log)
    }
}

/// Each node counts the votes, so a follower can deliver before the leader.
#[derive(Default)]
struct VotesToAll {
    values: BTreeMap<(Ballot, Slot), Entry<Command>>,
    voters: BTreeMap<(Ballot, Slot), NodeSet>,
}

impl Change for VotesToAll {
    fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        let mut effects = log.step(event.clone());
        match event {
            Event::Receive { message: Message::Accept { ballot, slot, value }, .. } => {
                self.values.insert((ballot, slot), value);
                effects.sends_after_sync.iter_mut().for_each(|vote| vote.to = log.nodes);
            }
            Event::Receive { from, message: Message::Accepted { ballot, slot } } => {
                let voters = self.voters.entry((ballot, slot)).or_default();
                voters.insert(from);
                if let Some(value) = self.values.get(&(ballot, slot)).filter(|_| log.nodes.len() / 2 < voters.len()) {
                    log.add(
                        Event::Receive { from, message: Message::Learn { slot, value: value.clone() } },
                        &mut effects,
                    );
                }
            }
            _ => {}
        }
        effects
    }
}

/// A timer for each slot repeats its proposal, and heartbeats repeat nothing.
#[derive(Default)]
struct SlotTimers(BTreeMap<Slot, Message<Command>>);

impl Change for SlotTimers {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        let mut effects = log.step(event.clone());
        match event {
            Event::Timeout(Timer::Log(_)) => {
                effects.sends.retain(|sent| !matches!(sent.message, Message::Accept { .. }));
            }
            Event::Timeout(Timer::Own(slot)) if log.replica.leads().is_some() => {
                self.0.get(&slot).inspect(|accept| effects.send(log.nodes, (*accept).clone()));
            }
            _ => {}
        }
        for sent in &effects.sends {
            if let Message::Accept { slot, .. } = sent.message {
                self.0.insert(slot, sent.message.clone());
                out.set_timer(Timer::Own(slot), 15..=25);
            }
        }
        for record in &effects.records {
            if let Record::Learned(slot, _) = record {
                out.cancel_timer(Timer::Own(*slot));
            }
        }
        effects
    }
}

/// The leader collects commands for 20 ms. All nodes have the same election timeout of one second.
#[derive(Default)]
struct Patient(Vec<Command>);

impl Change for Patient {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        let mut effects = Effects::new();
        match event {
            Event::Request(command) => {
                self.0.push(command);
                if self.0.len() == 1 {
                    out.set_timer(Timer::Own(Slot(0)), 20..=20);
                }
            }
            Event::Timeout(Timer::Own(_)) => self.0.drain(..).for_each(|it| log.add(Event::Request(it), &mut effects)),
            event => log.add(event, &mut effects),
        }
        elect_after(1_000, &mut effects, out);
        effects
    }
}

/// Each node has a timer of `TICK` ms, and the leader sends its heartbeats as often.
#[derive(Default)]
pub struct Ticking<const TICK: u64>;

impl<const TICK: u64> Change for Ticking<TICK> {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        if matches!(event, Event::Start | Event::Timeout(Timer::Own(_))) {
            out.set_timer(Timer::Own(Slot(0)), TICK..=TICK);
        }
        let (mut effects, heartbeat) = (log.step(event), multi::Timer::Heartbeat);
        if 0 < effects.timers.extract_if(.., |timer| *timer == TimerOp::Set(heartbeat)).count() {
            out.set_timer(heartbeat.into(), TICK..=TICK);
        }
        effects
    }
}

/// Gives the election timer this length, if the step sets it.
pub fn elect_after<C: Change>(time: u64, effects: &mut Effects<Command>, out: &mut Out<Wrapped<C>>) {
    let election = TimerOp::Set(multi::Timer::Election);
    if 0 < effects.timers.extract_if(.., |timer| *timer == election).count() {
        out.set_timer(multi::Timer::Election.into(), time..=time);
    }
}

/// It has pre-votes and a no-op for each term, and a leader without a majority steps down.
struct Raft(paxos_raft::Replica<Command>);

impl Node for Raft {
    type Message = paxos_raft::Message<Command>;
    type Record = paxos_raft::Record<Command>;
    type Timer = multi::Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        Self(paxos_raft::Replica::new(id, Quorums::majority(nodes).unwrap(), paxos_raft::Options::default()))
    }

    fn replay(&mut self, record: Self::Record) {
        self.0.replay(record);
    }

    fn step(&mut self, event: Event<Self::Message, Self::Timer, Command>, out: &mut Out<Self>) {
        let mut effects = paxos_raft::Effects::new();
        self.0.step(for_log(event), &mut effects);
        carry_out(effects, out);
    }

    fn leads(&self) -> bool {
        self.0.leads().is_some()
    }
}
