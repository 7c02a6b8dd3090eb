//! The solution to lab 13, which uses the log from the chapter "Multi-Paxos in one file".
//!
//! This file is only an adapter. The log's rules are in `judge/crates/paxos-small/src/replica.rs` in your folder:
//!
//! 1. Agree: the leader assigns each command a slot, and `on_accepted` waits for votes from a majority.
//! 2. Fail over: a node that stops receiving heartbeats campaigns. `take_over` keeps the highest vote in each slot and
//!    fills the holes.
//! 3. Bad network: votes are counted as a set of nodes within one ballot. `send_heartbeat` retransmits proposals, and
//!    `on_alive` sends a follower what it is missing. Random election timeouts end duels.
//! 4. Restart: ballots, promises and votes are sent with `send_after_sync`, even when a node sends them to itself.
//! 5. Economy: one `Prepare` covers all slots, and a heartbeat carries a slot number rather than the log.

use paxos_project::{Command, Event, Node, NodeId, NodeSet, Out};
use paxos_small::{
    Effects, Message, Record,
    messages::multi::{Entry, Output, Request, Timer},
    process::{self, Process, TimerOp},
    quorums::Quorums,
};

pub struct Replica(paxos_small::Replica<Command>);

impl Node for Replica {
    type Message = Message<Command>;
    type Record = Record<Command>;
    type Timer = Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        Self(paxos_small::Replica::new(id, Quorums::majority(nodes).expect("there are nodes")))
    }

    fn replay(&mut self, record: Self::Record) {
        self.0.replay(record);
    }

    fn step(&mut self, event: Event<Self::Message, Timer, Command>, out: &mut Out<Self>) {
        let mut effects = Effects::new();
        self.0.step(for_log(event), &mut effects);
        carry_out(effects, out);
    }

    fn leads(&self) -> bool {
        self.0.leads().is_some()
    }
}

/// Converts an event for the log, which accepts several kinds of request. A client's command becomes a proposal.
pub fn for_log<M, T>(event: Event<M, T, Command>) -> Event<M, T, Request<Command>> {
    match event {
        Event::Start => Event::Start,
        Event::Request(command) => Event::Request(Request::Propose(command)),
        Event::Receive { from, message } => Event::Receive { from, message },
        Event::Timeout(timer) => Event::Timeout(timer),
    }
}

/// Passes the log's effects to `out`, giving each timer a duration and delivering every chosen value except no-ops.
pub fn carry_out<N: Node<Timer: From<Timer>>>(
    effects: process::Effects<N::Message, N::Record, Timer, Output<Command>>,
    out: &mut Out<N>,
) {
    for record in effects.records {
        out.persist(record);
    }
    for outgoing in effects.sends {
        out.send(outgoing.to, outgoing.message);
    }
    for outgoing in effects.sends_after_sync {
        out.send_after_sync(outgoing.to, outgoing.message);
    }

    for timer in effects.timers {
        match timer {
            TimerOp::Set(timer @ Timer::Heartbeat) => out.set_timer(timer.into(), 40..=40),
            TimerOp::Set(timer) => out.set_timer(timer.into(), 200..=400),
            TimerOp::Cancel(timer) => out.cancel_timer(timer.into()),
        }
    }

    for output in effects.outputs {
        if let Output::Chosen { value: Entry::Command(command), .. } = output {
            out.deliver(command);
        }
    }
}
