//! Lab 13, Project: can you write a whole node?
//!
//! All nodes must deliver the commands of the clients in one order, while messages are lost and nodes crash. You design the
//! messages, the records and the timers. The judge has five stages: docs/src/project.md describes them, and their bounds.
//!
//! Keep all code in this file and all state in `Replica`, and reach the disk and other nodes only through `out`.
//!
//! Replace this node with your own. Then run `cargo paxos lab check`.

// `Ballot { round, node }` and `Slot(0)` are in `paxos_project` too. Ballots are ordered by their round and then by their
// node, and a slot has `next()`. Both, and `Command`, are `Clone`, `Debug` and `Ord`, and can be in messages and records.
use paxos_project::{Command, Event, Node, NodeId, NodeSet, Out};
use serde::{Deserialize, Serialize};

pub struct Replica {
    id: NodeId,
    /// All nodes. A set has `len()`, `iter()`, `contains(id)`, `with(id)` and `without(id)`. `NodeSet::only(id)` has one node,
    /// and `NodeSet::EMPTY` none.
    nodes: NodeSet,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Deliver(Command),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Record {}

/// A timer can contain data, such as a slot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {}

impl Node for Replica {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        Self { id, nodes }
    }

    /// After a crash, a new node gets each record on the disk, in order, and then `Event::Start`.
    fn replay(&mut self, record: Record) {
        match record {}
    }

    /// A step can have these effects:
    ///
    /// - `out.send(nodes, message)` sends at once. A node can also send to itself.
    /// - `out.persist(record)` writes to the disk. A crash before the next sync can lose it and all later records.
    /// - `out.send_after_sync(nodes, message)` sends when all records so far are synced.
    /// - `out.set_timer(timer, 200..=400)` sets or restarts a timer. It fires once, after a random number of milliseconds.
    /// - `out.cancel_timer(timer)` stops a timer.
    /// - `out.deliver(command)` delivers the next command of the log. After a restart, begin with the first one again.
    fn step(&mut self, event: Event<Message, Timer, Command>, out: &mut Out<Self>) {
        match event {
            Event::Start => {}
            // This leader does not wait for votes.
            Event::Request(command) if self.leads() => out.send(self.nodes, Message::Deliver(command)),
            Event::Request(_) => {} // the client will try again
            Event::Receive { from: _, message: Message::Deliver(command) } => out.deliver(command),
            Event::Timeout(timer) => match timer {},
        }
    }

    /// True if this node proposes commands itself, without forwarding. Clients look for such a node.
    fn leads(&self) -> bool {
        self.id == NodeId(1)
    }
}
