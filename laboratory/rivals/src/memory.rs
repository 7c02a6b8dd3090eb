//! The in-memory benchmark, which runs several libraries' replicated logs under the same conditions: on one thread,
//! without sockets, disks or timers.
//!
//! - The leader receives `k` commands at once, and messages are then delivered until none are left. By then the leader
//!   has decided all `k` commands, and it receives the next `k`. This is a closed loop with `k` commands in flight.
//! - A node receives all its waiting messages before its library has to send, write or apply anything. A real driver
//!   under load works the same way, and it makes every library faster.
//! - `raft`, `raft-io` and `omnipaxos` use their own in-memory storage.
//! - The run is invalid if the leader hasn't applied one group of `k` commands by the time it receives the next.
//!
//! Creating the commands, electing the leader and the warm-up commands aren't measured. The measurement ends when all
//! nodes have applied all commands. It includes freeing a command only if the command has its own log entry.

#[cfg(feature = "rafts")]
mod open_raft;

use std::{collections::VecDeque, ops::Range, time::Instant};

use bytes::Bytes;

use crate::{
    Application, Disk, MESSAGES, Network, Node, Outcome, RunSettings, WorkCounts,
    command::{make_command, pack_entries},
};

/// How many times node 0 campaigns before the benchmark gives up.
const MAX_ELECTION_ATTEMPTS: usize = 100;

/// A whole cluster running one library.
pub(crate) trait Cluster {
    /// Creates a cluster and elects node 0 as its leader.
    fn with_leader(settings: RunSettings) -> Self;

    /// Proposes `entries` and runs the cluster until it is idle. Returns the total number of commands that the leader
    /// has applied.
    fn replicate(&mut self, entries: Vec<Bytes>) -> u64;

    /// Makes sure that every node learns which commands are decided.
    fn announce_decided(&mut self);

    /// Returns the number of messages sent between nodes so far.
    fn messages_sent(&self) -> u64;

    /// Whether every node has applied exactly `count` commands, in order.
    fn has_applied_exactly(&self, count: u64) -> bool;
}

/// Benchmarks a library through its [`Node`] adapter.
pub fn run<N: Node>(settings: RunSettings) -> Outcome {
    run_cluster::<NodeCluster<N>>(settings)
}

/// Benchmarks `openraft`, which delivers its own messages and so has no [`Node`] adapter.
#[cfg(feature = "rafts")]
pub fn run_open_raft(settings: RunSettings) -> Outcome {
    run_cluster::<open_raft::OpenRaftCluster>(settings)
}

/// Creates the commands and a cluster, warms the cluster up, and measures how long it takes to replicate the commands.
fn run_cluster<C: Cluster>(settings: RunSettings) -> Outcome {
    let (_, command_bytes, in_flight) = settings.workload;
    let make_commands =
        |numbers: Range<u64>| numbers.map(|number| make_command(number, command_bytes)).collect::<Vec<_>>();
    let mut warm_up_commands = make_commands(0..settings.warm_up_commands() as u64);
    let mut measured_commands = make_commands(settings.warm_up_commands() as u64..settings.total_commands());

    let mut cluster = C::with_leader(settings);
    let mut proposed = 0;
    let mut leader_kept_up = true;
    let mut replicate_all = |cluster: &mut C, commands: &mut [Bytes]| {
        for group in commands.chunks_mut(in_flight) {
            proposed += in_flight as u64;
            leader_kept_up &= cluster.replicate(pack_entries(group, settings.batched)) == proposed;
        }
    };

    replicate_all(&mut cluster, &mut warm_up_commands);

    let warm_up_messages = cluster.messages_sent();
    let start = Instant::now();
    replicate_all(&mut cluster, &mut measured_commands);
    let mut counts = WorkCounts::default();
    counts[MESSAGES] = cluster.messages_sent() - warm_up_messages;
    cluster.announce_decided();
    let elapsed = start.elapsed();
    let commands = settings.measured_commands as u64;

    let verified = leader_kept_up && cluster.has_applied_exactly(settings.total_commands());
    Outcome { verified, commands, elapsed, counts, ..Outcome::default() }
}

/// A cluster of [`Node`] adapters, each with its application, and the network between them.
struct NodeCluster<N: Node> {
    nodes: Vec<(N, Application)>,
    network: MemoryNetwork<N::Message>,
}

/// A reliable in-memory network. Every message arrives exactly once, and those between two nodes arrive in order.
struct MemoryNetwork<M> {
    /// The node that is currently running, and therefore the sender of any new message.
    sender: usize,
    /// Each node's queue of incoming messages, paired with their senders.
    inboxes: Vec<VecDeque<(usize, M)>>,
    messages_sent: u64,
}

impl<M: Clone> Network<M> for MemoryNetwork<M> {
    fn send(&mut self, to: impl IntoIterator<Item = usize>, message: M) {
        let mut recipients = to.into_iter().inspect(|_| self.messages_sent += 1);
        // The first recipient gets the original, which saves a clone.
        let Some(first) = recipients.next() else { return };
        for node in recipients {
            self.inboxes[node].push_back((self.sender, message.clone()));
        }
        self.inboxes[first].push_back((self.sender, message));
    }

    fn flush(&mut self) {}
}

impl<N: Node> NodeCluster<N> {
    /// Runs the nodes in turn, starting with the leader, until none has any messages or pending work.
    fn run_until_idle(&mut self) {
        let Self { nodes, network } = self;
        let mut next = Some(0);
        while let Some(id) = next {
            let (node, application) = &mut nodes[id];
            network.sender = id;
            while let Some((from, message)) = network.inboxes[id].pop_front() {
                node.receive(from, message);
            }
            node.perform_effects(network, application);

            let mut candidates = (id + 1..nodes.len()).chain(0..=id);
            next = candidates.find(|&candidate| {
                let (node, _) = &nodes[candidate];
                !network.inboxes[candidate].is_empty() || node.has_pending_work()
            });
        }
    }

    /// Returns node 0, which is the leader once the election is over.
    fn leader(&mut self) -> &mut N {
        let (node, _) = &mut self.nodes[0];
        node
    }
}

impl<N: Node> Cluster for NodeCluster<N> {
    fn with_leader(settings: RunSettings) -> Self {
        let nodes =
            (0..settings.node_count()).map(|id| (N::new(id, settings, Disk::default()), Application::new(settings)));
        let network = MemoryNetwork {
            sender: 0,
            inboxes: (0..settings.node_count()).map(|_| VecDeque::new()).collect(),
            messages_sent: 0,
        };
        let mut cluster = Self { nodes: nodes.collect(), network };

        for _ in 0..MAX_ELECTION_ATTEMPTS {
            if cluster.leader().is_leader() {
                return cluster;
            }
            cluster.leader().campaign();
            cluster.run_until_idle();
        }
        panic!("the library did not elect a leader");
    }

    fn replicate(&mut self, entries: Vec<Bytes>) -> u64 {
        self.leader().propose(entries);
        self.run_until_idle();
        let (_, leader_application) = &self.nodes[0];
        leader_application.applied()
    }

    fn announce_decided(&mut self) {
        self.leader().announce_decided();
        self.run_until_idle();
    }

    fn messages_sent(&self) -> u64 {
        self.network.messages_sent
    }

    fn has_applied_exactly(&self, count: u64) -> bool {
        self.nodes.iter().all(|(_, application)| application.has_applied_exactly(count))
    }
}
