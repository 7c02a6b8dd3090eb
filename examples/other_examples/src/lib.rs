//! Short programs that run the protocols step by step. Each example is a file in `examples/`.
//! Run one with `cargo run --example NAME`. `README.md` lists them in the recommended reading order.
//!
//! The log and register examples use [`Cluster`], a simulated cluster that prints what happens inside it. `roles_apart`
//! uses [`Network`], which has a clock.

mod network;
mod store;

use std::hash::Hash;

use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{QuorumError, Quorums};
use paxos_sim::{Choice, ChoiceOf, Disk, Happening, Invariant, Loopback, Packet, Setting, World, describe_output};

pub use self::{network::Network, store::show_store_output};

/// A simulated cluster, made up of nodes and the network between them. The example decides what happens next, and the
/// cluster prints the effects.
///
/// Each line shows a message that arrives or is lost, a node's output to its application, or a fault. An arriving
/// message isn't printed if the node sent it to itself or if it starts with one of the `hidden_prefixes`.
#[derive(Debug)]
pub struct Cluster<P: Observed> {
    /// The nodes, their disks and the network.
    pub world: World<P>,
    /// Arriving messages that start with one of these words aren't printed.
    pub hidden_prefixes: Vec<&'static str>,
    /// The number of messages that have arrived from another node, including those that were not printed.
    pub messages_delivered: usize,
    /// The invariants to check after each step. The default is all of them.
    pub invariants: Vec<Invariant>,
    /// How a message is printed. The default is its `Display` text.
    pub show_message: fn(&P::Message) -> String,
    /// How an output is printed. The default is its `Display` text, except that a Raft leader shows its term.
    pub show_output: fn(&P::Output) -> String,
}

/// The names of the failure detector's messages. Most examples hide them to focus on other messages.
pub const FAILURE_DETECTOR_MESSAGES: [&str; 4] = ["Probe", "Willing", "Heartbeat", "Alive"];

impl<P> Cluster<P>
where
    P: Observed<Message: std::fmt::Display, Output: std::fmt::Display> + Clone + Hash,
{
    /// Creates a three-node cluster, calling `make_process` for each node. Every write is durable immediately, because
    /// these examples aren't about disks.
    ///
    /// # Errors
    ///
    /// Never fails, because majority quorums are always valid for three nodes.
    pub fn new(make_process: impl Fn(NodeId, Quorums) -> P) -> Result<Self, QuorumError> {
        Ok(Self::with_quorums(Quorums::majority(NodeSet::first(3))?, make_process))
    }

    /// Creates a cluster whose nodes are the members of `quorums`.
    pub fn with_quorums(quorums: Quorums, make_process: impl Fn(NodeId, Quorums) -> P) -> Self {
        let setting = Setting { disk: Disk::AtOnce, loopback: Loopback::AtOnce, quorums };
        let world = World::new(setting, |id| make_process(id, quorums));
        Self {
            world,
            hidden_prefixes: FAILURE_DETECTOR_MESSAGES.to_vec(),
            messages_delivered: 0,
            invariants: Invariant::ALL.to_vec(),
            show_message: ToString::to_string,
            show_output: describe_output::<P>,
        }
    }

    /// Returns a node's process.
    #[must_use]
    pub fn node(&self, node: u8) -> &P {
        self.world.process(NodeId(node))
    }

    /// Executes one choice, prints its effects, and checks the `invariants`.
    pub fn apply(&mut self, choice: &ChoiceOf<P>) {
        let Self { world, hidden_prefixes, messages_delivered, show_message, show_output, .. } = self;
        world.apply(choice, &mut |happening: Happening<'_, P>| {
            print_happening(&happening, hidden_prefixes, messages_delivered, *show_message, *show_output);
        });
        assert_eq!(self.world.violated(&self.invariants), None, "an invariant was violated");
    }

    /// Submits a request from a node's application to that node. Call [`settle`](Self::settle) to deliver the resulting
    /// messages.
    pub fn request(&mut self, node: u8, request: P::Request) -> &mut Self {
        self.apply(&Choice::Request(NodeId(node), request));
        self
    }

    /// Fires one of a node's timers.
    pub fn fire(&mut self, node: u8, timer: P::Timer) -> &mut Self {
        self.apply(&Choice::Fire(NodeId(node), timer));
        self
    }

    /// Crashes a node.
    pub fn crash(&mut self, node: u8) {
        self.apply(&Choice::Crash(NodeId(node)));
    }

    /// Restarts a node from the records on its disk.
    pub fn restart(&mut self, node: u8) {
        self.apply(&Choice::Restart(NodeId(node)));
    }

    /// Delivers messages until no more can arrive.
    pub fn settle(&mut self) {
        let Self { world, hidden_prefixes, messages_delivered, show_message, show_output, .. } = self;
        world.stabilize(&mut |happening: Happening<'_, P>| {
            print_happening(&happening, hidden_prefixes, messages_delivered, *show_message, *show_output);
        });
        assert_eq!(self.world.violated(&self.invariants), None, "an invariant was violated");
    }

    /// Delivers the message between the given nodes whose text starts with `prefix`.
    ///
    /// # Panics
    ///
    /// If no such message is in flight.
    pub fn deliver(&mut self, from: u8, to: u8, prefix: &str) {
        self.apply(&Choice::Deliver(self.find_in_flight(from, to, prefix)));
    }

    /// Drops the message between the given nodes whose text starts with `prefix`.
    ///
    /// # Panics
    ///
    /// If no such message is in flight.
    pub fn lose(&mut self, from: u8, to: u8, prefix: &str) {
        self.apply(&Choice::Drop(self.find_in_flight(from, to, prefix)));
    }

    fn find_in_flight(&self, from: u8, to: u8, prefix: &str) -> usize {
        let is_match = |packet: &Packet<P::Message>| {
            (packet.from.0, packet.to.0) == (from, to) && packet.message.to_string().starts_with(prefix)
        };
        self.world.network().iter().position(is_match).expect("no such message is in flight")
    }

    /// Cuts the links between a node and all other nodes. Messages in flight on these links are lost.
    pub fn isolate(&mut self, node: u8) {
        println!("    cut      all links to and from n{node}");
        for other in self.world.setting().quorums.members().without(NodeId(node)).iter() {
            self.world.apply(&Choice::Cut(NodeId(node), other), &mut ());
            self.world.apply(&Choice::Cut(other, NodeId(node)), &mut ());
        }

        let involves_node = |packet: &Packet<P::Message>| [packet.from, packet.to].contains(&NodeId(node));
        while let Some(index) = self.world.network().iter().position(involves_node) {
            self.world.apply(&Choice::Drop(index), &mut ());
        }
    }

    /// Restores all links.
    pub fn heal(&mut self) {
        println!("    heal     all links");
        for (from, to) in self.world.cut_links() {
            self.world.apply(&Choice::Heal(from, to), &mut ());
        }
    }
}

/// Prints one line for something that happened in the cluster, and counts the messages that arrive from another node.
fn print_happening<P: Observed>(
    happening: &Happening<'_, P>,
    hidden_prefixes: &[&str],
    messages_delivered: &mut usize,
    show_message: fn(&P::Message) -> String,
    show_output: fn(&P::Output) -> String,
) {
    match happening {
        Happening::Delivered(Packet { from, to, message }) if from != to => {
            *messages_delivered += 1;
            let text = show_message(message);
            if !hidden_prefixes.iter().any(|prefix| text.starts_with(prefix)) {
                println!("    {:<8} {from} → {to}  {text}", P::phase(message).name());
            }
        }
        Happening::Dropped(Packet { from, to, message }) => {
            println!("    {:<8} {from} → {to}  {}", "lost", show_message(message));
        }
        Happening::Told(id, output) => println!("    {:<8} {id} {}", "output", show_output(output)),
        Happening::Crashed(id, _) => println!("    {:<8} {id}", "crash"),
        Happening::Restarted(id, _) => println!("    {:<8} {id}, from the records on its disk", "restart"),
        _ => {}
    }
}
