//! Counts what a command costs: allocations, copies and comparisons. These numbers are the same on every machine.

use std::{
    cell::Cell,
    cmp::Ordering,
    hash::{Hash, Hasher},
};

use paxos_messages::multi::{Effects, Event, Request, Timer};
use paxos_multi::{Options, Replica};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};
use paxos_quorums::Quorums;

type Mail = Vec<(NodeId, Outgoing<paxos_messages::multi::Message<Command>>)>;

thread_local! {
    /// How often a command was copied, and how often its content was read.
    static COPIES: Cell<u64> = const { Cell::new(0) };
    static READS: Cell<u64> = const { Cell::new(0) };
}

/// A command that counts all that would take longer if it were long.
#[derive(Debug)]
struct Command(u64);

impl Command {
    fn read(&self) -> u64 {
        READS.set(READS.get() + 1);
        self.0
    }
}

impl Clone for Command {
    fn clone(&self) -> Self {
        COPIES.set(COPIES.get() + 1);
        Self(self.0)
    }
}

impl Ord for Command {
    fn cmp(&self, other: &Self) -> Ordering {
        self.read().cmp(&other.read())
    }
}

impl PartialOrd for Command {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Command {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Command {}

impl Hash for Command {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.read().hash(state);
    }
}

/// A cluster whose messages arrive in order, and whose disks sync at once.
struct Cluster {
    nodes: Vec<Replica<Command>>,
    out: Effects<Command>,
    mail: Mail,
    arriving: Mail,
}

impl Cluster {
    /// A cluster of `count` nodes that the first one leads.
    fn new(count: u8) -> Self {
        let quorums = Quorums::majority(NodeSet::first(count)).expect("the cluster has members");
        let nodes = quorums.members().iter().map(|id| Replica::new(id, quorums, Options::default())).collect();
        let mut cluster = Self { nodes, out: Effects::new(), mail: Vec::new(), arriving: Vec::new() };
        cluster.step(NodeId(1), Event::Request(Request::Campaign));
        cluster.settle();
        assert!(cluster.nodes[0].serves());
        cluster
    }

    fn step(&mut self, node: NodeId, event: Event<Command>) {
        self.step_all(node, [event]);
    }

    fn step_all(&mut self, node: NodeId, events: impl IntoIterator<Item = Event<Command>>) {
        let Self { nodes, out, mail, .. } = self;
        nodes[usize::from(node.0) - 1].step_all(events, out);
        mail.extend(out.sends.drain(..).chain(out.sends_after_sync.drain(..)).map(|sent| (node, sent)));
        out.clear();
    }

    fn settle(&mut self) {
        while !self.mail.is_empty() {
            std::mem::swap(&mut self.mail, &mut self.arriving);
            let mut arriving = std::mem::take(&mut self.arriving);
            for (from, Outgoing { to, message }) in arriving.drain(..) {
                for to in to.iter() {
                    self.step(to, Event::Receive { from, message: message.clone() });
                }
            }
            self.arriving = arriving;
        }
    }

    /// Proposes this number of commands, `batch` of them at a time.
    fn run(&mut self, commands: u64, batch: u64) {
        for first in (0..commands).step_by(usize::try_from(batch).expect("the size of a batch is small")) {
            (first..first + batch).for_each(|command| self.step(NodeId(1), propose(command)));
            self.settle();
        }
    }
}

const fn propose(command: u64) -> Event<Command> {
    Event::Request(Request::Propose(Command(command)))
}

#[test]
fn a_command_allocates_only_memory_for_the_log() {
    for (nodes, batch) in [(1, 1), (3, 1), (3, 32), (5, 32)] {
        let mut cluster = Cluster::new(nodes);
        let first = allocation_counter::measure(|| cluster.run(64, batch));
        assert!(first.count_total > 0, "the first commands allocate memory");
        let steady = allocation_counter::measure(|| cluster.run(8_192, batch));
        // From 64 to more than 8,192 values, the buffer of the log doubles seven or eight times. The buffer for
        // messages may grow once.
        assert!(steady.count_total <= 10 * u64::from(nodes), "{nodes} nodes, {batch} at a time: {steady:?}");
        assert_eq!(cluster.nodes[0].learner().learned().0, 64 + 8_192);
    }
}

/// Commands that arrive together share one list in all messages, records and roles.
#[test]
fn each_node_copies_a_command_once_for_its_application_and_never_reads_it() {
    for nodes in [3, 5] {
        let mut cluster = Cluster::new(nodes);
        COPIES.set(0);
        for first in (0..1_024).step_by(64) {
            cluster.step_all(NodeId(1), (first..first + 64).map(propose));
            cluster.settle();
        }
        cluster.step(NodeId(1), Event::Timeout(Timer::Heartbeat));
        cluster.settle();
        assert!(cluster.nodes.iter().all(|node| node.learner().learned().0 == 1_024));
        assert_eq!((COPIES.get(), READS.get()), (1_024 * u64::from(nodes), 0), "{nodes} nodes");
    }
}
