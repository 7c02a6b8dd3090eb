//! A cluster in simulated time. Each node has one thread, which ticks one [`Driver`] for each decision in turn and
//! blocks during every sync.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use paxos_leader::{Driver, Io};
use paxos_messages::{Timed, Timeouts};
use paxos_process::{NodeId, NodeSet, Process};

/// The size and speed of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setup {
    pub(crate) nodes: u8,
    pub(crate) decisions: usize,
    pub(crate) round_trip_ms: u64,
    pub(crate) sync_ms: u64,
    /// The sync time of n1, if it differs from that of the other nodes.
    pub(crate) first_sync_ms: Option<u64>,
}

impl Setup {
    /// Three nodes that make one decision.
    pub(crate) const fn new(round_trip_ms: u64, sync_ms: u64) -> Self {
        Self { nodes: 3, decisions: 1, round_trip_ms, sync_ms, first_sync_ms: None }
    }
}

pub(crate) struct Cluster<P: Process> {
    /// The nodes whose messages are lost, in both directions.
    pub(crate) cut_off: NodeSet,
    /// The percentage of the other messages that is lost.
    pub(crate) loss_percent: u64,
    /// A node whose outgoing messages take this much longer than the others.
    pub(crate) distant_node: Option<(NodeId, Duration)>,
    /// The nodes that have received a request.
    pub(crate) proposers: NodeSet,
    /// The outputs of all nodes, each with its time and its node.
    pub(crate) outputs: Vec<(Duration, NodeId, P::Output)>,
    /// The messages that n1 has sent to n2, including the lost ones, each with its time.
    pub(crate) sent: Vec<(Duration, P::Message)>,
    nodes: Vec<Node<P>>,
    one_way_delay: Duration,
    message_count: u64,
}

struct Node<P: Process> {
    id: NodeId,
    drivers: Vec<Driver<P>>,
    next_driver: usize,
    /// The decision, sender and contents of each message in flight, keyed by its arrival time and a serial number.
    inbox: BTreeMap<(Duration, u64), (usize, NodeId, P::Message)>,
    thread: Thread<P>,
}

struct Thread<P: Process> {
    clock: Duration,
    sync_time: Duration,
    outbox: Vec<(Duration, NodeId, P::Message)>,
}

impl<P: Process> Io<P> for Thread<P> {
    type Error = Infallible;

    fn send(&mut self, to: NodeId, message: &P::Message) {
        self.outbox.push((self.clock, to, message.clone()));
    }

    fn append(&mut self, _: &P::Record) -> Result<(), Infallible> {
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.clock += self.sync_time;
        Ok(())
    }
}

impl<P: Process<Timer: Timed>> Cluster<P> {
    pub(crate) fn new(setup: Setup, new_process: impl Fn(NodeId, NodeSet) -> P) -> Self {
        let members = NodeSet::first(setup.nodes);
        let new_node = |id| {
            let sync_ms = setup.first_sync_ms.filter(|_| id == NodeId(1)).unwrap_or(setup.sync_ms);
            Node {
                id,
                drivers: (0..setup.decisions).map(|_| Driver::new(id, new_process(id, members), [])).collect(),
                next_driver: 0,
                inbox: BTreeMap::new(),
                thread: Thread { clock: Duration::ZERO, sync_time: Duration::from_millis(sync_ms), outbox: Vec::new() },
            }
        };

        Self {
            cut_off: NodeSet::EMPTY,
            loss_percent: 0,
            distant_node: None,
            proposers: NodeSet::EMPTY,
            outputs: Vec::new(),
            sent: Vec::new(),
            nodes: members.iter().map(new_node).collect(),
            one_way_delay: Duration::from_millis(setup.round_trip_ms) / 2,
            message_count: 0,
        }
    }

    /// Overrides the default timeouts of all drivers.
    pub(crate) fn with_timeouts(mut self, timeouts: &Timeouts) -> Self {
        for node in &mut self.nodes {
            node.drivers = node.drivers.drain(..).map(|driver| driver.with_timeouts(timeouts.clone())).collect();
        }
        self
    }

    /// The time of the thread that is furthest behind.
    pub(crate) fn now(&self) -> Duration {
        self.nodes.iter().map(|node| node.thread.clock).min().unwrap()
    }

    /// The times between consecutive messages in [`sent`](Self::sent).
    pub(crate) fn send_intervals(&self) -> Vec<Duration> {
        self.sent.windows(2).map(|pair| pair[1].0 - pair[0].0).collect()
    }

    /// Passes `request` to each of the node's drivers.
    pub(crate) fn request(&mut self, id: NodeId, request: &P::Request) {
        self.proposers.insert(id);
        for driver in &mut self.nodes[usize::from(id.0) - 1].drivers {
            driver.request(request.clone());
        }
    }

    pub(crate) fn run_for(&mut self, duration: Duration) {
        let end = self.now() + duration;
        while self.now() < end {
            self.tick();
        }
    }

    /// Ticks the next driver of the thread that is furthest behind, after queuing the messages that have arrived.
    fn tick(&mut self) {
        let node = self.nodes.iter_mut().min_by_key(|node| node.thread.clock).unwrap();
        let now = node.thread.clock;
        while let Some(entry) = node.inbox.first_entry().filter(|entry| entry.key().0 <= now) {
            let (decision, from, message) = entry.remove();
            node.drivers[decision].receive(from, message);
        }

        let from = node.id;
        let decision = node.next_driver;
        let Ok(outputs) = node.drivers[decision].tick(now, &mut node.thread);
        self.outputs.extend(outputs.into_iter().map(|output| (node.thread.clock, from, output)));

        node.next_driver = (decision + 1) % node.drivers.len();
        if node.next_driver == 0 {
            node.thread.clock += Duration::from_millis(1);
        }

        for (time, to, message) in std::mem::take(&mut node.thread.outbox) {
            if (from, to) == (NodeId(1), NodeId(2)) {
                self.sent.push((time, message.clone()));
            }

            self.message_count += 1;
            if !self.is_lost(from, to) {
                let extra_delay = match self.distant_node {
                    Some((node, delay)) if node == from => delay,
                    _ => Duration::ZERO,
                };
                let key = (time + self.one_way_delay + extra_delay, self.message_count);
                self.nodes[usize::from(to.0) - 1].inbox.insert(key, (decision, from, message));
            }
        }
    }

    /// Whether the latest message is lost. Hashing its serial number gives the same losses in every run.
    fn is_lost(&self, from: NodeId, to: NodeId) -> bool {
        let hash = (self.message_count.pow(2) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        self.cut_off.contains(from) || self.cut_off.contains(to) || hash % 100 < self.loss_percent
    }
}
