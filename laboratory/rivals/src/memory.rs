//! Runs replicated logs of several libraries under the same conditions, in memory: in one thread, without sockets,
//! disks or clocks.
//!
//! - The leader gets `k` commands at once. Then messages are moved until there are none. Now the leader has decided all
//!   `k` commands, and gets the next `k`. This is a closed loop with `k` commands in flight.
//! - A node first receives all messages that wait for it. Only then must its library send, write and apply. A driver
//!   under load works in the same way, and every library is faster with it.
//! - `raft`, `raft-io` and `omnipaxos` use the memory storages that come with them.
//! - The run is void if the leader has not applied a group of `k` commands when it gets the next group.
//!
//! Creating the commands and electing the leader are not measured. Some commands come first as a warm-up. The measured
//! time ends when all nodes have applied all commands. Freeing a command counts only if it has an entry of its own.

#[cfg(feature = "rafts")]
mod open_raft;

use std::{collections::VecDeque, ops::Range, time::Instant};

use bytes::Bytes;

use crate::{
    Application, Counts, Disk, Load, MESSAGES, Net, Node, Outcome,
    command::{command, entries},
};

/// The nodes of one library.
pub(crate) trait Cluster {
    /// Creates a cluster whose leader is node 0.
    fn elected(load: Load) -> Self;

    /// Offers these entries, and waits until no node has anything to do. Returns the number of commands that the leader
    /// has applied.
    fn work(&mut self, entries: Vec<Bytes>) -> u64;

    /// Lets every node learn which commands are decided.
    fn close(&mut self);

    /// The number of messages between nodes so far.
    fn sent(&self) -> u64;

    /// Whether every node has applied exactly this number of commands in their order.
    fn has_all(&self, commands: u64) -> bool;
}

/// Runs a library. Each node is a [`Node`].
pub fn run<N: Node>(load: Load) -> Outcome {
    run_cluster::<Nodes<N>>(load)
}

/// Runs `openraft`, which moves its messages itself.
#[cfg(feature = "rafts")]
pub fn open_raft(load: Load) -> Outcome {
    run_cluster::<open_raft::Nodes>(load)
}

/// Creates the commands and a cluster, and measures the work.
fn run_cluster<C: Cluster>(load: Load) -> Outcome {
    let (_, payload, in_flight) = load.cell;
    let create = |numbers: Range<u64>| numbers.map(|number| command(number, payload)).collect::<Vec<_>>();
    let (mut first, mut commands) = (create(0..load.warm_up() as u64), create(load.warm_up() as u64..load.total()));
    let (mut cluster, mut offered, mut answered) = (C::elected(load), 0, true);
    let mut work = |cluster: &mut C, commands: &mut [Bytes]| {
        for group in commands.chunks_mut(in_flight) {
            offered += in_flight as u64;
            answered &= cluster.work(entries(group, load.together)) == offered;
        }
    };
    work(&mut cluster, &mut first);
    let (before, start) = (cluster.sent(), Instant::now());
    work(&mut cluster, &mut commands);
    let mut counts = Counts::default();
    counts[MESSAGES] = cluster.sent() - before;
    cluster.close();
    let (elapsed, commands) = (start.elapsed(), load.commands as u64);
    let verified = answered && cluster.has_all(load.total());
    Outcome { verified, commands, elapsed, counts, ..Outcome::default() }
}

/// The nodes of one library with their applications, and the network between them.
struct Nodes<N: Node> {
    nodes: Vec<(N, Application)>,
    post: Post<N::Message>,
}

/// The network. Every message arrives exactly once, and messages between two nodes arrive in the order of sending.
struct Post<M> {
    /// The node that works now.
    from: usize,
    /// For each node, the messages that wait for it, and their senders.
    waiting: Vec<VecDeque<(usize, M)>>,
    sent: u64,
}

impl<M: Clone> Net<M> for Post<M> {
    fn send(&mut self, to: impl IntoIterator<Item = usize>, message: M) {
        let mut to = to.into_iter().inspect(|_| self.sent += 1);
        let Some(first) = to.next() else { return };
        to.for_each(|node| self.waiting[node].push_back((self.from, message.clone())));
        self.waiting[first].push_back((self.from, message));
    }

    fn flush(&mut self) {}
}

impl<N: Node> Nodes<N> {
    /// Lets the leader work, and then all nodes, until there are no messages.
    fn settle(&mut self) {
        let Self { nodes, post } = self;
        let mut next = Some(0);
        while let Some(id) = next {
            let (node, application) = &mut nodes[id];
            post.from = id;
            while let Some((from, message)) = post.waiting[id].pop_front() {
                node.receive(from, message);
            }
            node.carry_out(post, application);
            let others = (id + 1..nodes.len()).chain(0..=id);
            next = others.into_iter().find(|id| !post.waiting[*id].is_empty() || nodes[*id].0.has_more());
        }
    }
}

impl<N: Node> Cluster for Nodes<N> {
    fn elected(load: Load) -> Self {
        let nodes = (0..load.cell.0).map(|id| (N::new(id, load, Disk::default()), Application::new(load)));
        let post = Post { from: 0, waiting: (0..load.cell.0).map(|_| VecDeque::new()).collect(), sent: 0 };
        let mut cluster = Self { nodes: nodes.collect(), post };
        for _ in 0..100 {
            if cluster.nodes[0].0.leads() {
                return cluster;
            }
            cluster.nodes[0].0.campaign();
            cluster.settle();
        }
        panic!("the library did not elect a leader");
    }

    fn work(&mut self, entries: Vec<Bytes>) -> u64 {
        self.nodes[0].0.offer(entries);
        self.settle();
        self.nodes[0].1.applied()
    }

    fn close(&mut self) {
        self.nodes[0].0.close();
        self.settle();
    }

    fn sent(&self) -> u64 {
        self.post.sent
    }

    fn has_all(&self, commands: u64) -> bool {
        self.nodes.iter().all(|(_, application)| application.has_all(commands))
    }
}
