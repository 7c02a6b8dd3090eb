//! Counts what a command costs in allocations, copies, comparisons, messages and records. These counts don't depend on
//! the machine's speed.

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

/// A command that counts every operation whose cost would grow with its size.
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

/// A cluster whose messages arrive in order and whose disks sync instantly.
struct Cluster {
    nodes: Vec<Replica<Command>>,
    out: Effects<Command>,
    mail: Mail,
    arriving: Mail,
    /// The numbers of messages delivered and records written.
    messages: u64,
    records: u64,
}

impl Cluster {
    /// A cluster of `count` nodes, led by the first.
    fn new(count: u8, options: Options) -> Self {
        let quorums = Quorums::majority(NodeSet::first(count)).expect("the cluster has members");
        let nodes = quorums.members().iter().map(|id| Replica::new(id, quorums, options)).collect();
        let mut cluster =
            Self { nodes, out: Effects::new(), mail: Vec::new(), arriving: Vec::new(), messages: 0, records: 0 };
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
        self.records += out.records.len() as u64;
        out.clear();
    }

    fn settle(&mut self) {
        while !self.mail.is_empty() {
            std::mem::swap(&mut self.mail, &mut self.arriving);
            let mut arriving = std::mem::take(&mut self.arriving);
            for (from, Outgoing { to, message }) in arriving.drain(..) {
                for to in to.iter() {
                    self.messages += 1;
                    self.step(to, Event::Receive { from, message: message.clone() });
                }
            }
            self.arriving = arriving;
        }
    }

    /// Proposes `commands` commands, `batch` at a time.
    fn run(&mut self, commands: u64, batch: u64) {
        for first in (0..commands).step_by(usize::try_from(batch).expect("the size of a batch is small")) {
            (first..first + batch).for_each(|command| self.step(NodeId(1), propose(command)));
            self.settle();
        }
    }

    /// Like `run`, but passes each batch to the leader in a single call.
    fn run_joined(&mut self, commands: u64, batch: u64) {
        for first in (0..commands).step_by(usize::try_from(batch).expect("the size of a batch is small")) {
            self.step_all(NodeId(1), (first..first + batch).map(propose));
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
        let mut cluster = Cluster::new(nodes, Options::default());
        let first = allocation_counter::measure(|| cluster.run(64, batch));
        assert!(first.count_total > 0, "the first commands allocate memory");
        let steady = allocation_counter::measure(|| cluster.run(8_192, batch));
        // Growing from 64 to more than 8,192 values doubles the log's buffer seven or eight times. The message buffer
        // may grow once.
        assert!(steady.count_total <= 10 * u64::from(nodes), "{nodes} nodes, {batch} at a time: {steady:?}");
        assert_eq!(cluster.nodes[0].learner().learned().0, 64 + 8_192);
    }
}

/// Commands that arrive together share one list in all messages, records and roles.
#[test]
fn each_node_copies_a_command_once_for_its_application_and_never_reads_it() {
    for nodes in [3, 5] {
        let mut cluster = Cluster::new(nodes, Options::default());
        COPIES.set(0);
        cluster.run_joined(1_024, 64);
        cluster.step(NodeId(1), Event::Timeout(Timer::Heartbeat));
        cluster.settle();
        assert!(cluster.nodes.iter().all(|node| node.learner().learned().0 == 1_024));
        assert_eq!((COPIES.get(), READS.get()), (1_024 * u64::from(nodes), 0), "{nodes} nodes");
    }
}

/// How concurrent commands are passed to the leader.
#[derive(Clone, Copy, Debug)]
enum Offered {
    /// Each command in its own step.
    Single,
    /// All commands in one call to `step_all`.
    Joined,
}

const COMMANDS: u64 = 8_192;
const COUNTED: [&str; 6] = ["allocations", "allocated bytes", "copies", "reads", "messages", "records"];

/// The workloads of the `log_ratio` benchmark (the number of nodes and of commands in flight), each followed by the
/// maximum allowed counts for [`COMMANDS`] commands across all nodes, in the order of [`COUNTED`]. The memory limits
/// include 10% headroom, because the standard library decides how buffers grow. If a change raises a limit, its commit
/// message must say why.
const LIMITS: [(u8, u64, Offered, [u64; 6]); 8] = [
    (3, 1, Offered::Single, [50, 2_150_000, 106_496, 0, 49_156, 49_151]),
    (3, 64, Offered::Single, [115, 2_300_000, 106_496, 0, 49_156, 24_959]),
    (3, 1_024, Offered::Single, [175, 4_850_000, 106_496, 0, 49_156, 24_599]),
    (5, 1_024, Offered::Single, [265, 8_300_000, 172_032, 0, 81_928, 40_999]),
    (3, 1, Offered::Joined, [50, 2_150_000, 106_496, 0, 49_156, 49_151]),
    (3, 64, Offered::Joined, [455, 400_000, 24_576, 0, 772, 767]),
    (3, 1_024, Offered::Joined, [45, 400_000, 24_576, 0, 52, 47]),
    (5, 1_024, Offered::Joined, [55, 400_000, 40_960, 0, 88, 79]),
];

/// The counts listed in [`COUNTED`], from the first proposal until all nodes have learned all commands.
fn costs(nodes: u8, in_flight: u64, offered: Offered) -> [u64; 6] {
    let mut cluster = Cluster::new(nodes, Options { window: in_flight, ..Options::default() });
    (cluster.messages, cluster.records) = (0, 0);
    COPIES.set(0);
    READS.set(0);
    let memory = allocation_counter::measure(|| {
        match offered {
            Offered::Single => cluster.run(COMMANDS, in_flight),
            Offered::Joined => cluster.run_joined(COMMANDS, in_flight),
        }
        cluster.step(NodeId(1), Event::Timeout(Timer::Heartbeat));
        cluster.settle();
    });
    assert!(cluster.nodes.iter().all(|node| node.learner().learned().0 == COMMANDS));
    [memory.count_total, memory.bytes_total, COPIES.get(), READS.get(), cluster.messages, cluster.records]
}

#[test]
fn no_load_costs_more_than_its_limits() {
    let mut excesses = Vec::new();
    for (nodes, in_flight, offered, limits) in LIMITS {
        for ((what, limit), count) in COUNTED.into_iter().zip(limits).zip(costs(nodes, in_flight, offered)) {
            if limit < count {
                excesses
                    .push(format!("{nodes} nodes, {in_flight} in flight, {offered:?}: {count} {what}, limit {limit}"));
            }
        }
    }
    assert!(excesses.is_empty(), "{}", excesses.join("\n"));
}
