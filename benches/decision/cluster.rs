//! A minimal driver that can run any protocol on one thread. It moves messages between the nodes' inboxes in memory,
//! and has no network, disk or clock.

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
    /// The events that each node has yet to handle.
    inboxes: Vec<Vec<EventOf<P>>>,
    /// A buffer for the effects of a step, which all nodes reuse.
    out: EffectsOf<P>,
    /// The outputs of each node, starting with n1.
    pub(crate) outputs: Vec<Vec<P::Output>>,
}

impl<P: Process<Timer: Timers>> Cluster<P> {
    /// Starts a node for each member of `quorums`.
    pub(crate) fn new(quorums: Quorums, new_node: fn(NodeId, Quorums) -> P) -> Self {
        let nodes: Vec<_> = quorums.members().iter().map(|id| new_node(id, quorums)).collect();
        let inboxes = vec![vec![Event::Start]; nodes.len()];
        // Reserving space here keeps the driver's own allocations out of the time for the first decision.
        let outputs = nodes.iter().map(|_| Vec::with_capacity(8)).collect();

        let mut cluster = Self { nodes, inboxes, out: EffectsOf::<P>::new(), outputs };
        cluster.run_until_idle();
        cluster
    }

    /// Submits the requests to n1 and runs the cluster.
    pub(crate) fn submit(&mut self, requests: impl IntoIterator<Item = P::Request>) {
        self.inboxes[0].extend(requests.into_iter().map(Event::Request));
        self.run_until_idle();
    }

    /// Submits the request to every node and runs the cluster.
    pub(crate) fn submit_to_all(&mut self, request: &P::Request) {
        for inbox in &mut self.inboxes {
            inbox.push(Event::Request(request.clone()));
        }
        self.run_until_idle();
    }

    /// Fires n1's heartbeat timer, if the protocol has one, and runs the cluster.
    pub(crate) fn fire_heartbeat(&mut self) {
        self.inboxes[0].extend(P::Timer::HEARTBEAT.map(Event::Timeout));
        self.run_until_idle();
    }

    /// Runs the nodes in turn until no messages are left.
    fn run_until_idle(&mut self) {
        for _ in 0..MAX_ROUNDS {
            if self.inboxes.iter().all(Vec::is_empty) {
                return;
            }

            for index in 0..self.nodes.len() {
                if !self.inboxes[index].is_empty() {
                    self.step_node(index);
                }
            }
        }
        panic!("the nodes never stopped sending messages");
    }

    /// Lets the node at `index` handle its pending events, then delivers its messages and collects its outputs.
    fn step_node(&mut self, index: usize) {
        let from = NodeId(index as u8 + 1);
        let out = &mut self.out;

        self.nodes[index].step_all(self.inboxes[index].drain(..), out);

        for outgoing in out.sends.drain(..).chain(out.sends_after_sync.drain(..)) {
            for NodeId(to) in outgoing.to.iter() {
                self.inboxes[usize::from(to) - 1].push(Event::Receive { from, message: outgoing.message.clone() });
            }
        }
        self.outputs[index].append(&mut out.outputs);

        // Nothing reads the records, so without `black_box` the compiler could optimise away the work of creating them.
        black_box(out).clear();
    }
}

/// The number of heartbeats within which all nodes must catch up, or the benchmark fails.
pub(crate) const MAX_HEARTBEATS: usize = 4;
/// The number of times that the nodes may take turns before the driver assumes that they will never become idle.
const MAX_ROUNDS: usize = 10_000;
