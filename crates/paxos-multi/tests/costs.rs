//! Counts what a command costs in allocations, copies, comparisons, messages and records. These counts don't depend on
//! the machine's speed.

use std::{
    cell::Cell,
    cmp::Ordering,
    hash::{Hash, Hasher},
};

use paxos_messages::{
    Tunable as _, Tuning,
    multi::{Effects, Event, Request, Timer},
};
use paxos_multi::{Options, Replica};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};
use paxos_quorums::Quorums;

/// Messages in flight, each with its sender.
type MessageQueue = Vec<(NodeId, Outgoing<paxos_messages::multi::Message<Command>>)>;

thread_local! {
    /// The number of times that a command was cloned.
    static COPIES: Cell<u64> = const { Cell::new(0) };
    /// The number of times that a command's content was read, for a comparison or a hash.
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
    /// The effects of the current step. The buffer is reused, so that it doesn't distort the allocation counts.
    out: Effects<Command>,
    in_flight: MessageQueue,
    /// Swapped with `in_flight` during delivery, so that both buffers are reused and delivery doesn't allocate.
    delivery_buffer: MessageQueue,
    /// The number of messages delivered.
    message_count: u64,
    /// The number of records written.
    record_count: u64,
}

impl Cluster {
    /// A cluster of `count` nodes, led by the first.
    fn new(count: u8, options: Options) -> Self {
        let quorums = Quorums::majority(NodeSet::first(count)).expect("the cluster has members");
        let nodes = quorums.members().iter().map(|id| Replica::new(id, quorums, options).tuned(Tuning::NONE)).collect();
        let mut cluster = Self {
            nodes,
            out: Effects::new(),
            in_flight: Vec::new(),
            delivery_buffer: Vec::new(),
            message_count: 0,
            record_count: 0,
        };

        cluster.step(NodeId(1), Event::Request(Request::Campaign));
        cluster.deliver_all();
        assert!(cluster.nodes[0].serves());
        cluster
    }

    fn step(&mut self, node: NodeId, event: Event<Command>) {
        self.step_all(node, [event]);
    }

    /// Passes `events` to `node`, queues the messages that it sends and counts its records.
    fn step_all(&mut self, node: NodeId, events: impl IntoIterator<Item = Event<Command>>) {
        let Self { nodes, out, in_flight, .. } = self;
        nodes[usize::from(node.0) - 1].step_all(events, out);

        in_flight.extend(out.sends.drain(..).chain(out.sends_after_sync.drain(..)).map(|outgoing| (node, outgoing)));
        self.record_count += out.records.len() as u64;
        out.clear();
    }

    /// Delivers messages, including the replies that they cause, until none is in flight.
    fn deliver_all(&mut self) {
        while !self.in_flight.is_empty() {
            std::mem::swap(&mut self.in_flight, &mut self.delivery_buffer);
            let mut arriving = std::mem::take(&mut self.delivery_buffer);

            for (from, Outgoing { to: recipients, message }) in arriving.drain(..) {
                for to in recipients.iter() {
                    self.message_count += 1;
                    self.step(to, Event::Receive { from, message: message.clone() });
                }
            }

            self.delivery_buffer = arriving;
        }
    }

    /// Proposes `command_count` commands, each in its own step, and delivers all messages after every `batch_size`
    /// commands.
    fn propose_individually(&mut self, command_count: u64, batch_size: u64) {
        for first_command in
            (0..command_count).step_by(usize::try_from(batch_size).expect("the size of a batch is small"))
        {
            for command in first_command..first_command + batch_size {
                self.step(NodeId(1), propose(command));
            }
            self.deliver_all();
        }
    }

    /// Like `propose_individually`, but passes each batch to the leader in a single call.
    fn propose_in_batches(&mut self, command_count: u64, batch_size: u64) {
        for first_command in
            (0..command_count).step_by(usize::try_from(batch_size).expect("the size of a batch is small"))
        {
            self.step_all(NodeId(1), (first_command..first_command + batch_size).map(propose));
            self.deliver_all();
        }
    }
}

const fn propose(command: u64) -> Event<Command> {
    Event::Request(Request::Propose(Command(command)))
}

#[test]
fn commands_allocate_memory_only_for_the_log() {
    for (node_count, batch_size) in [(1, 1), (3, 1), (3, 32), (5, 32)] {
        let mut cluster = Cluster::new(node_count, Options::default());
        let warm_up = allocation_counter::measure(|| cluster.propose_individually(64, batch_size));
        assert!(warm_up.count_total > 0, "the first commands allocate memory");

        let steady_state = allocation_counter::measure(|| cluster.propose_individually(8_192, batch_size));
        // Growing from 64 to more than 8,192 values doubles the log's buffer seven or eight times. The message buffer
        // may grow once.
        assert!(
            steady_state.count_total <= 10 * u64::from(node_count),
            "{node_count} nodes, {batch_size} at a time: {steady_state:?}"
        );
        assert_eq!(cluster.nodes[0].learner().learned().0, 64 + 8_192);
    }
}

/// Commands that arrive together share one list in all messages, records and roles.
#[test]
fn each_node_copies_a_command_once_for_its_application_and_never_reads_it() {
    for node_count in [3, 5] {
        let mut cluster = Cluster::new(node_count, Options::default());
        COPIES.set(0);

        cluster.propose_in_batches(1_024, 64);
        // The heartbeat tells the followers that the last batch is chosen.
        cluster.step(NodeId(1), Event::Timeout(Timer::Heartbeat));
        cluster.deliver_all();

        assert!(cluster.nodes.iter().all(|node| node.learner().learned().0 == 1_024));
        assert_eq!((COPIES.get(), READS.get()), (1_024 * u64::from(node_count), 0), "{node_count} nodes");
    }
}

/// How concurrent commands are passed to the leader.
#[derive(Clone, Copy, Debug)]
enum Submission {
    /// Each command in its own step.
    Individual,
    /// All commands in one call to `step_all`.
    Batched,
}

/// The number of commands in each workload.
const COMMAND_COUNT: u64 = 8_192;
const COUNTER_NAMES: [&str; 6] = ["allocations", "allocated bytes", "copies", "reads", "messages", "records"];

/// The workloads of the `log_ratio` benchmark (the number of nodes and of commands in flight), each followed by the
/// maximum allowed counts for [`COMMAND_COUNT`] commands across all nodes, in the order of [`COUNTER_NAMES`]. The
/// memory limits include 10% headroom, because the standard library decides how buffers grow. If a change raises a
/// limit, its commit message must say why.
const LIMITS: [(u8, u64, Submission, [u64; 6]); 8] = [
    (3, 1, Submission::Individual, [50, 2_150_000, 106_496, 0, 49_156, 49_151]),
    (3, 64, Submission::Individual, [115, 2_300_000, 106_496, 0, 49_156, 24_959]),
    (3, 1_024, Submission::Individual, [175, 4_850_000, 106_496, 0, 49_156, 24_599]),
    (5, 1_024, Submission::Individual, [265, 8_300_000, 172_032, 0, 81_928, 40_999]),
    (3, 1, Submission::Batched, [50, 2_150_000, 106_496, 0, 49_156, 49_151]),
    (3, 64, Submission::Batched, [455, 400_000, 24_576, 0, 772, 767]),
    (3, 1_024, Submission::Batched, [45, 400_000, 24_576, 0, 52, 47]),
    (5, 1_024, Submission::Batched, [55, 400_000, 40_960, 0, 88, 79]),
];

/// Measures the counters in [`COUNTER_NAMES`], from the first proposal until all nodes have learned all commands.
fn measure_costs(node_count: u8, commands_in_flight: u64, submission: Submission) -> [u64; 6] {
    let mut cluster = Cluster::new(node_count, Options { window: commands_in_flight, ..Options::default() });
    cluster.message_count = 0;
    cluster.record_count = 0;
    COPIES.set(0);
    READS.set(0);

    let memory = allocation_counter::measure(|| {
        match submission {
            Submission::Individual => cluster.propose_individually(COMMAND_COUNT, commands_in_flight),
            Submission::Batched => cluster.propose_in_batches(COMMAND_COUNT, commands_in_flight),
        }
        cluster.step(NodeId(1), Event::Timeout(Timer::Heartbeat));
        cluster.deliver_all();
    });

    assert!(cluster.nodes.iter().all(|node| node.learner().learned().0 == COMMAND_COUNT));
    [memory.count_total, memory.bytes_total, COPIES.get(), READS.get(), cluster.message_count, cluster.record_count]
}

#[test]
fn every_workload_stays_within_its_limits() {
    let mut violations = Vec::new();
    for (node_count, in_flight, submission, limits) in LIMITS {
        let counts = measure_costs(node_count, in_flight, submission);
        for ((counter, limit), count) in COUNTER_NAMES.into_iter().zip(limits).zip(counts) {
            if count > limit {
                violations.push(format!(
                    "{node_count} nodes, {in_flight} in flight, {submission:?}: {count} {counter}, limit {limit}"
                ));
            }
        }
    }

    assert!(violations.is_empty(), "{}", violations.join("\n"));
}
