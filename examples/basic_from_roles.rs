//! Composes Basic Paxos from a proposer, an acceptor and a learner.
//!
//! ```text
//! cargo run --example basic_from_roles
//! ```
//!
//! The roles implement all the rules of Paxos. A node only routes each event to the right role, and `run` performs the
//! effects. This program has no clock. A real driver would also run the proposer's timer, so that failed ballots are
//! retried. `Node` implements `Process`, so the `Driver` in `paxos-leader` can run it.
//!
//! To see why an acceptor needs a disk, remove its `replay` call in `Node::replay`. n1 then learns blue while n3 learns
//! green.
//!
//! A copy of this file needs these crates. `URL` is this repository, and `COMMIT` is the hash of a commit.
//!
//! ```toml
//! [dependencies]
//! paxos-acceptor = { git = "URL", rev = "COMMIT" }
//! paxos-learner = { git = "URL", rev = "COMMIT" }
//! paxos-messages = { git = "URL", rev = "COMMIT" }
//! paxos-process = { git = "URL", rev = "COMMIT" }
//! paxos-proposer = { git = "URL", rev = "COMMIT" }
//! paxos-quorums = { git = "URL", rev = "COMMIT" }
//! ```

use std::collections::{BTreeMap, VecDeque};

use paxos_acceptor::single::Acceptor;
use paxos_learner::single::Learner;
use paxos_messages::single::{Effects, Event, Message, Output, Record, Request, Timer};
use paxos_process::{NodeId, NodeSet, Outgoing, Process, Wait};
use paxos_proposer::single::Proposer;
use paxos_quorums::Quorums;

type Colour = &'static str;

fn main() {
    let [n1, n2, n3] = [1, 2, 3].map(NodeId);
    let mut nodes = BTreeMap::from([n1, n2, n3].map(|id| (id, Node::start(id, &[]))));

    println!("n1 wants to propose blue. It can't reach n3, but two of three nodes form a quorum.");
    run(&mut nodes, n1, Event::Request(Request::Propose("blue")), &[n1, n2]);
    assert_eq!(nodes[&n1].learner.learned(), Some(&"blue"));

    println!("n2 restarts. Its learner has forgotten the value, but its acceptor's vote is still on disk.");
    nodes.insert(n2, Node::start(n2, &nodes[&n2].disk));
    assert_eq!(nodes[&n2].learner.learned(), None);

    println!("n3 wants to propose green and can reach only n2. n2 reports its vote, so n3 must propose blue instead.");
    run(&mut nodes, n3, Event::Request(Request::Propose("green")), &[n2, n3]);

    assert!(nodes.values().all(|node| node.learner.learned() == Some(&"blue")));
    println!("All three nodes have learned blue.");
}

/// The three roles and the disk that they share.
struct Node {
    proposer: Proposer<Colour>,
    acceptor: Acceptor<Colour>,
    learner: Learner<Colour>,
    disk: Vec<Record<Colour>>,
}

impl Node {
    /// Starts one of three nodes from the records on its disk.
    fn start(id: NodeId, disk: &[Record<Colour>]) -> Self {
        let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
        let mut node = Self {
            proposer: Proposer::new(id, quorums),
            acceptor: Acceptor::new(),
            learner: Learner::new(id, quorums),
            disk: disk.to_vec(),
        };

        for record in disk {
            node.replay(record.clone());
        }
        node
    }

    fn receive(&mut self, from: NodeId, message: Message<Colour>, out: &mut Effects<Colour>) {
        let event = Event::Receive { from, message: message.clone() };
        match message {
            Message::Prepare { .. } | Message::Accept { .. } => self.acceptor.step(event, out),
            Message::Promise { .. } | Message::Refused { .. } => self.proposer.step(event, out),
            Message::Accepted { .. } | Message::Learn { .. } => self.learner.step(event, out),
        }

        // The proposer doesn't count votes. Pass it the result, or it would keep starting new ballots.
        if let Some(&value) = self.learner.learned() {
            self.proposer.step(Event::Receive { from, message: Message::Learn { value } }, out);
        }
    }
}

impl Process for Node {
    type Message = Message<Colour>;
    type Record = Record<Colour>;
    type Timer = Timer;
    type Request = Request<Colour>;
    type Output = Output<Colour>;

    /// Routes an event to the role that handles it.
    fn step(&mut self, event: Event<Colour>, out: &mut Effects<Colour>) {
        match event {
            Event::Receive { from, message } => self.receive(from, message, out),
            Event::Request(_) if self.learner.learned().is_some() => self.learner.step(event, out),
            Event::Start | Event::Request(_) | Event::Timeout(_) => self.proposer.step(event, out),
        }
    }

    /// Each role replays its own records and skips the rest. The learner has no records.
    fn replay(&mut self, record: Record<Colour>) {
        self.proposer.replay(record.clone());
        self.acceptor.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record<Colour>> {
        [self.proposer.checkpoint(), self.acceptor.checkpoint()].concat()
    }

    // The remaining methods are optional, and `run` doesn't call them. A driver with a clock uses them to adapt the
    // proposer's timeout: a timeout that is shorter than a round trip would interrupt every ballot.

    /// Allows the driver to lengthen the timeout.
    fn wait(&self, timer: Timer) -> Option<Wait> {
        self.proposer.wait(timer)
    }

    /// Tells a slow link, which needs a longer timeout, from lost messages, which don't.
    fn is_late_reply(&self, message: &Message<Colour>) -> bool {
        self.proposer.is_late_reply(message)
    }

    /// Lets the driver measure how long a quorum takes to reply.
    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.proposer.is_quorum(nodes)
    }
}

/// The driver: passes an event to the node `target` and delivers all the resulting messages. Messages to nodes that
/// aren't `reachable` are lost.
fn run(nodes: &mut BTreeMap<NodeId, Node>, target: NodeId, event: Event<Colour>, reachable: &[NodeId]) {
    let mut events = VecDeque::from([(target, event)]);
    while let Some((id, event)) = events.pop_front() {
        if let Event::Receive { from, message } = &event {
            println!("    {:<8} {from} → {id}  {message}", message.phase().name());
        }

        let node = nodes.get_mut(&id).expect("the node exists");
        let mut out = Effects::new();
        node.step(event, &mut out);

        // Store the records first, because a promise or vote may be sent only once it is on disk.
        node.disk.extend(out.records);
        for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
            for receiver in to.iter().filter(|receiver| reachable.contains(receiver)) {
                events.push_back((receiver, Event::Receive { from: id, message: message.clone() }));
            }
        }

        for output in out.outputs {
            println!("    output   {id} {output}");
        }
    }
}
