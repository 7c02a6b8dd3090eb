//! A minimal driver that can run any protocol, with no network, disk or clock.

use std::hint::black_box;

use paxos_messages::multi;
use paxos_process::{EffectsOf, Event, EventOf, NodeId, Process};
use paxos_quorums::Quorums;

/// A protocol's timers. The driver has no clock, so the only timer that it ever fires is the leader's heartbeat.
pub(crate) trait Timers: Sized {
    /// The timer that makes a leader tell the other nodes what has been chosen, or `None` if they don't depend on one.
    const HEARTBEAT: Option<Self> = None;
}

impl Timers for multi::Timer {
    const HEARTBEAT: Option<Self> = Some(Self::Heartbeat);
}

/// The nodes n1, n2 and so on. Like a real node, each one handles all its pending events as a batch.
pub(crate) struct Cluster<P: Process> {
    nodes: Vec<P>,
    inboxes: Vec<Vec<EventOf<P>>>,
    out: EffectsOf<P>,
    /// The outputs of each node, starting with n1.
    pub(crate) outputs: Vec<Vec<P::Output>>,
}

impl<P: Process<Timer: Timers>> Cluster<P> {
    /// Starts a node for each member of `quorums`.
    pub(crate) fn new(quorums: Quorums, make: fn(NodeId, Quorums) -> P) -> Self {
        let nodes: Vec<_> = quorums.members().iter().map(|id| make(id, quorums)).collect();
        let inboxes = vec![vec![Event::Start]; nodes.len()];
        // Reserving space here keeps the driver's own allocations out of the time for the first decision.
        let outputs = nodes.iter().map(|_| Vec::with_capacity(8)).collect();

        let mut cluster = Self { nodes, inboxes, out: EffectsOf::<P>::new(), outputs };
        cluster.settle();
        cluster
    }

    /// Submits the requests to n1 and runs the cluster.
    pub(crate) fn run(&mut self, requests: impl IntoIterator<Item = P::Request>) {
        self.inboxes[0].extend(requests.into_iter().map(Event::Request));
        self.settle();
    }

    /// Submits the request to every node and runs the cluster.
    pub(crate) fn run_everywhere(&mut self, request: &P::Request) {
        for inbox in &mut self.inboxes {
            inbox.push(Event::Request(request.clone()));
        }
        self.settle();
    }

    /// Fires n1's heartbeat timer, if the protocol has one, and runs the cluster.
    pub(crate) fn heartbeat(&mut self) {
        self.inboxes[0].extend(P::Timer::HEARTBEAT.map(Event::Timeout));
        self.settle();
    }

    /// Runs the nodes in turn until no messages are left.
    fn settle(&mut self) {
        for _ in 0..MAX_ROUNDS {
            if self.inboxes.iter().all(Vec::is_empty) {
                return;
            }
            for position in 0..self.nodes.len() {
                if !self.inboxes[position].is_empty() {
                    self.turn(position);
                }
            }
        }
        panic!("the nodes never stopped sending messages");
    }

    fn turn(&mut self, position: usize) {
        let from = NodeId(position as u8 + 1);
        let out = &mut self.out;
        self.nodes[position].step_all(self.inboxes[position].drain(..), out);

        for sent in out.sends.drain(..).chain(out.sends_after_sync.drain(..)) {
            for NodeId(to) in sent.to.iter() {
                self.inboxes[usize::from(to) - 1].push(Event::Receive { from, message: sent.message.clone() });
            }
        }
        self.outputs[position].append(&mut out.outputs);

        // Nothing reads the records, so without `black_box` the compiler could optimise away the work of creating them.
        black_box(out).clear();
    }
}

/// How many heartbeats the nodes may take to catch up before a benchmark fails.
pub(crate) const MAX_HEARTBEATS: usize = 4;
const MAX_ROUNDS: usize = 10_000;
