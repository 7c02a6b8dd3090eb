//! Lab 13, Project: can you write a complete node?
//!
//! All nodes must deliver the clients' commands in the same order, even when messages are lost and nodes crash. You
//! design the messages, the disk records and the timers. The grader tests your node in five stages, which
//! docs/src/project.md describes along with their limits.
//!
//! Keep all your code in this file and all state in `Replica`, and access the disk and other nodes only through `out`.
//!
//! Replace this node with your own, then run `cargo paxos lab check`.

// `paxos_project` also provides `Ballot { round, node }` and `Slot(0)`. Ballots are ordered by round and then by node,
// and a slot has a `next()` method. Both types, like `Command`, implement `Clone`, `Debug` and `Ord`, and can be used
// in messages and records.
use paxos_project::{Command, Event, Node, NodeId, NodeSet, Out};
use serde::{Deserialize, Serialize};

pub struct Replica {
    id: NodeId,
    /// All nodes in the cluster. A set has the methods `len()`, `iter()`, `contains(id)`, `with(id)` and `without(id)`.
    /// `NodeSet::only(id)` contains a single node, and `NodeSet::EMPTY` contains none.
    nodes: NodeSet,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Deliver(Command),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Record {}

/// A timer can carry data, such as a slot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {}

impl Node for Replica {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        Self { id, nodes }
    }

    /// After a crash, a fresh node replays each record on its disk, in order, and then receives `Event::Start`.
    fn replay(&mut self, record: Record) {
        match record {}
    }

    /// A step can have the following effects:
    ///
    /// - `out.send(nodes, message)` sends a message immediately. A node can also send to itself.
    /// - `out.persist(record)` writes a record to disk. A crash before the next sync can lose it and all later records.
    /// - `out.send_after_sync(nodes, message)` sends a message once all records written so far are synced.
    /// - `out.set_timer(timer, 200..=400)` starts or restarts a timer. It fires once, after a random number of
    ///   milliseconds in that range.
    /// - `out.cancel_timer(timer)` stops a timer.
    /// - `out.deliver(command)` delivers the next command in the log. After a restart, start again from the first
    ///   command.
    fn step(&mut self, event: Event<Message, Timer, Command>, out: &mut Out<Self>) {
        match event {
            Event::Start => {}
            // This leader doesn't wait for votes.
            Event::Request(command) if self.leads() => out.send(self.nodes, Message::Deliver(command)),
            Event::Request(_) => {} // the client will try again
            Event::Receive { from: _, message: Message::Deliver(command) } => out.deliver(command),
            Event::Timeout(timer) => match timer {},
        }
    }

    /// Returns true if this node proposes commands itself instead of forwarding them. Clients look for such a node.
    fn leads(&self) -> bool {
        self.id == NodeId(1)
    }
}
