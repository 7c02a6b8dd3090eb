//! Checks that the grader passes correct node implementations that behave differently from the lab's solution. This
//! file also defines [`Modified`], from which the other tests build their variants of `paxos-small`, the book's
//! replicated log.

use std::collections::BTreeMap;

use paxos_messages::{Tunable as _, Tuning};
use paxos_project::{Ballot, Command, Event, Node, NodeId, NodeSet, Out, Slot, Stage};
use paxos_small::{
    Effects, Message, Record, Replica,
    messages::multi::{self, Entry},
    process::{Process, TimerOp},
    quorums::Quorums,
};

use crate::{
    assert_passes,
    solution::{self, carry_out, for_log},
};

#[test]
fn solution_passes() {
    assert_passes::<solution::Replica>(&Stage::ALL);
}

#[test]
fn broadcasting_votes_passes() {
    assert_passes::<Modified<BroadcastVotes>>(&Stage::ALL);
}

#[test]
fn one_timer_per_slot_passes() {
    assert_passes::<Modified<SlotTimers>>(&Stage::ALL);
}

#[test]
fn batching_with_long_fixed_timeouts_passes() {
    assert_passes::<Modified<Batching>>(&Stage::ALL);
}

#[test]
fn ticking_every_10_ms_passes() {
    assert_passes::<Modified<Ticking<10>>>(&Stage::ALL);
}

#[test]
fn raft_passes() {
    assert_passes::<Raft>(&Stage::ALL);
}

#[test]
fn unmutated_base_nodes_pass() {
    assert_passes::<crate::multi_paxos::Replica>(&Stage::ALL);
    assert_passes::<crate::raft::Replica>(&Stage::ALL);
}

/// The book's log (`paxos-small`), with a [`Change`] applied to its events or effects.
pub struct Modified<C> {
    pub log: Log,
    change: C,
}

/// The unmodified log.
pub struct Log {
    pub id: NodeId,
    pub nodes: NodeSet,
    pub replica: Replica<Command>,
}

/// A modification that intercepts each step of the log.
pub trait Change: Default + Send + 'static {
    /// Handles an event in place of the log, and returns the effects for the node to perform.
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Modified<Self>>) -> Effects<Command>;

    fn leads(log: &Log) -> bool {
        log.replica.leads().is_some()
    }
}

pub type Input = Event<Message<Command>, Timer, Command>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Log(multi::Timer),
    /// A timer that the change has added.
    Extra(Slot),
}

impl From<multi::Timer> for Timer {
    fn from(timer: multi::Timer) -> Self {
        Self::Log(timer)
    }
}

impl Log {
    pub fn step(&mut self, event: Input) -> Effects<Command> {
        let mut effects = Effects::new();
        self.step_into(event, &mut effects);
        effects
    }

    /// Handles an event and appends its effects to `effects`.
    pub fn step_into(&mut self, event: Input, effects: &mut Effects<Command>) {
        let event = match event {
            Event::Timeout(Timer::Extra(_)) => return,
            Event::Timeout(Timer::Log(timer)) => Event::Timeout(timer),
            Event::Start => Event::Start,
            Event::Request(command) => Event::Request(command),
            Event::Receive { from, message } => Event::Receive { from, message },
        };
        self.replica.step(for_log(event), effects);
    }
}

impl<C: Change> Node for Modified<C> {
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

/// Sends each vote to all nodes. Every node counts the votes, so a follower can deliver before the leader.
#[derive(Default)]
struct BroadcastVotes {
    values: BTreeMap<(Ballot, Slot), Entry<Command>>,
    voters: BTreeMap<(Ballot, Slot), NodeSet>,
}

impl Change for BroadcastVotes {
    fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Modified<Self>>) -> Effects<Command> {
        let mut effects = log.step(event.clone());
        match event {
            Event::Receive { message: Message::Accept { ballot, slot, value }, .. } => {
                self.values.insert((ballot, slot), value);
                for vote in &mut effects.sends_after_sync {
                    vote.to = log.nodes;
                }
            }
            Event::Receive { from, message: Message::Accepted { ballot, slot } } => {
                let voters = self.voters.entry((ballot, slot)).or_default();
                voters.insert(from);

                let has_majority = voters.len() > log.nodes.len() / 2;
                if has_majority && let Some(value) = self.values.get(&(ballot, slot)) {
                    let message = Message::Learn { slot, value: value.clone() };
                    log.step_into(Event::Receive { from, message }, &mut effects);
                }
            }
            _ => {}
        }
        effects
    }
}

/// Retransmits each proposal on its own timer instead of with the heartbeats.
#[derive(Default)]
struct SlotTimers {
    proposals: BTreeMap<Slot, Message<Command>>,
}

impl Change for SlotTimers {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Modified<Self>>) -> Effects<Command> {
        let mut effects = log.step(event.clone());
        match event {
            Event::Timeout(Timer::Log(_)) => {
                effects.sends.retain(|sent| !matches!(sent.message, Message::Accept { .. }));
            }
            Event::Timeout(Timer::Extra(slot)) if log.replica.leads().is_some() => {
                if let Some(accept) = self.proposals.get(&slot) {
                    effects.send(log.nodes, accept.clone());
                }
            }
            _ => {}
        }

        for sent in &effects.sends {
            if let Message::Accept { slot, .. } = sent.message {
                self.proposals.insert(slot, sent.message.clone());
                out.set_timer(Timer::Extra(slot), 15..=25);
            }
        }

        for record in &effects.records {
            if let Record::Learned(slot, _) = record {
                out.cancel_timer(Timer::Extra(*slot));
            }
        }
        effects
    }
}

/// Batches commands for 20 ms, and gives all nodes the same election timeout of one second.
#[derive(Default)]
struct Batching {
    commands: Vec<Command>,
}

impl Change for Batching {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Modified<Self>>) -> Effects<Command> {
        let mut effects = Effects::new();
        match event {
            Event::Request(command) => {
                self.commands.push(command);
                if self.commands.len() == 1 {
                    out.set_timer(Timer::Extra(Slot(0)), 20..=20);
                }
            }
            Event::Timeout(Timer::Extra(_)) => {
                for command in self.commands.drain(..) {
                    log.step_into(Event::Request(command), &mut effects);
                }
            }
            event => log.step_into(event, &mut effects),
        }

        override_election_timeout(1_000, &mut effects, out);
        effects
    }
}

/// Runs a timer every `TICK` ms on each node, and sends heartbeats at the same interval.
#[derive(Default)]
pub struct Ticking<const TICK: u64>;

impl<const TICK: u64> Change for Ticking<TICK> {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Modified<Self>>) -> Effects<Command> {
        if matches!(event, Event::Start | Event::Timeout(Timer::Extra(_))) {
            out.set_timer(Timer::Extra(Slot(0)), TICK..=TICK);
        }

        let mut effects = log.step(event);
        if remove_timer(&mut effects, multi::Timer::Heartbeat) {
            out.set_timer(multi::Timer::Heartbeat.into(), TICK..=TICK);
        }
        effects
    }
}

/// If the step sets the election timer, replaces its duration with `timeout_ms`.
pub fn override_election_timeout<C: Change>(
    timeout_ms: u64,
    effects: &mut Effects<Command>,
    out: &mut Out<Modified<C>>,
) {
    if remove_timer(effects, multi::Timer::Election) {
        out.set_timer(multi::Timer::Election.into(), timeout_ms..=timeout_ms);
    }
}

/// Removes the effects that set `timer`, and returns true if there were any.
fn remove_timer(effects: &mut Effects<Command>, timer: multi::Timer) -> bool {
    effects.timers.extract_if(.., |operation| *operation == TimerOp::Set(timer)).count() > 0
}

/// The workspace's Raft. It uses pre-votes and a no-op in each term, and a leader without a majority steps down.
struct Raft {
    replica: paxos_raft::Replica<Command>,
}

impl Node for Raft {
    type Message = paxos_raft::Message<Command>;
    type Record = paxos_raft::Record<Command>;
    type Timer = multi::Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        let quorums = Quorums::majority(nodes).unwrap();
        Self { replica: paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default()).tuned(Tuning::NONE) }
    }

    fn replay(&mut self, record: Self::Record) {
        self.replica.replay(record);
    }

    fn step(&mut self, event: Event<Self::Message, Self::Timer, Command>, out: &mut Out<Self>) {
        let mut effects = paxos_raft::Effects::new();
        self.replica.step(for_log(event), &mut effects);
        carry_out(effects, out);
    }

    fn leads(&self) -> bool {
        self.replica.leads().is_some()
    }
}
