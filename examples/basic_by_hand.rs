//! Steps through Basic Paxos one message at a time. There are three replicas, and the program decides which message
//! arrives next.
//!
//! ```text
//! cargo run --example basic_by_hand
//! ```
//!
//! Watch for the four phases: elect, propose, decide and learn. Notice also the moment when `blue` is *chosen*: two of
//! the three nodes have voted for it, but no node knows that yet. In the second half, another proposer wants `green`.
//! One of its promises reports a vote for `blue`, so it must propose `blue` instead. This is how a chosen value stays
//! chosen.
//!
//! For a different outcome, move the delivery of n1's `Accept` to n2 so that it comes after the promises to n2. No node
//! in n2's quorum has voted at that point, so `green` is chosen, n1 is refused, and the assertions about `blue` fail.
//! The outcome depends on the votes of a quorum, regardless of which proposer started first. Either way, only one value
//! is chosen.

use paxos_basic::Replica;
use paxos_messages::single::{Effects, Event, Message, Request};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

fn main() {
    let mut cluster = Cluster::new(3);

    println!("n1 wants to propose blue. Its messages to n3 are delayed, but two of three nodes form a quorum.");
    cluster.propose(1, "blue");
    cluster.deliver(1, 1, "Prepare");
    cluster.deliver(1, 2, "Prepare");
    cluster.deliver(1, 1, "Promise");
    cluster.deliver(2, 1, "Promise");

    println!("n1 is elected. No node in its quorum has voted, so n1 may propose its own value.");
    cluster.deliver(1, 1, "Accept");
    cluster.deliver(1, 2, "Accept");

    println!("Two nodes have voted for blue in the same ballot, so it is chosen. No node knows this yet.");
    assert!(cluster.nodes.iter().all(|node| node.learner().learned().is_none()));

    println!("Now n2 wants to propose green. It gets promises from itself and from n3, which hasn't voted.");
    cluster.propose(2, "green");
    cluster.deliver(2, 2, "Prepare");
    cluster.deliver(2, 3, "Prepare");
    cluster.deliver(3, 2, "Promise");
    cluster.deliver(2, 2, "Promise");

    println!("n2's own promise reports a vote for blue, so n2 must propose blue. Every quorum includes such a voter.");
    let position = cluster.find_in_flight(2, 3, "Accept").expect("n2 should have been elected");
    assert!(matches!(cluster.in_flight[position].2, Message::Accept { value: "blue", .. }));

    println!("Now all the remaining messages arrive, including the delayed ones.");
    while !cluster.in_flight.is_empty() {
        cluster.deliver_at(0);
    }
    for node in &cluster.nodes {
        assert_eq!(node.learner().learned(), Some(&"blue"));
    }
    println!("After {} messages, all three nodes have learned blue.", cluster.messages_delivered);
}

/// Three replicas and the messages between them.
struct Cluster {
    nodes: Vec<Replica<&'static str>>,
    /// The messages that haven't arrived yet, each with its sender and receiver.
    in_flight: Vec<(NodeId, NodeId, Message<&'static str>)>,
    messages_delivered: usize,
}

impl Cluster {
    fn new(node_count: u8) -> Self {
        let quorums = Quorums::majority(NodeSet::first(node_count)).expect("a cluster needs at least one node");
        let nodes = quorums.members().iter().map(|id| Replica::new(id, quorums)).collect();
        Self { nodes, in_flight: Vec::new(), messages_delivered: 0 }
    }

    /// Runs one step of a node, adds its messages to those in flight, and prints its outputs.
    fn step(&mut self, id: NodeId, event: Event<&'static str>) {
        let mut out = Effects::new();
        self.nodes[usize::from(id.0) - 1].step(event, &mut out);

        // A real driver sends `out.sends`, then writes and syncs `out.records`, and only then sends
        // `out.sends_after_sync`.
        for outgoing in out.sends.into_iter().chain(out.sends_after_sync) {
            self.in_flight.extend(outgoing.to.iter().map(|to| (id, to, outgoing.message.clone())));
        }

        for output in out.outputs {
            println!("    {:<8} {id} {output}", "output");
        }
    }

    fn propose(&mut self, id: u8, value: &'static str) {
        self.step(NodeId(id), Event::Request(Request::Propose(value)));
    }

    /// Delivers the message between the given nodes whose text starts with `prefix`.
    fn deliver(&mut self, from: u8, to: u8, prefix: &str) {
        let position = self.find_in_flight(from, to, prefix).expect("no such message is in flight");
        self.deliver_at(position);
    }

    /// Finds a message between the given nodes whose text starts with `prefix`, and returns its position in
    /// `in_flight`.
    fn find_in_flight(&self, from: u8, to: u8, prefix: &str) -> Option<usize> {
        self.in_flight.iter().position(|(sender, receiver, message)| {
            (sender.0, receiver.0) == (from, to) && message.to_string().starts_with(prefix)
        })
    }

    /// Delivers the message at `position` in `in_flight`.
    fn deliver_at(&mut self, position: usize) {
        let (from, to, message) = self.in_flight.remove(position);
        println!("    {:<8} {from} → {to}  {message}", message.phase().name());
        self.messages_delivered += 1;
        self.step(to, Event::Receive { from, message });
    }
}
