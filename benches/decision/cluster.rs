//! A minimal driver that can run any protocol, with no network, disk or timers.

use std::hint::black_box;

use paxos_process::{EffectsOf, Event, EventOf, NodeId, Process};
use paxos_quorums::Quorums;

/// The nodes n1, n2 and so on. Like a real node, each one handles all its pending events as a batch.
pub(crate) struct Cluster<P: Process> {
    nodes: Vec<P>,
    inboxes: Vec<Vec<EventOf<P>>>,
    out: EffectsOf<P>,
    /// The outputs of n1.
    pub(crate) outputs: Vec<P::Output>,
}

impl<P: Process> Cluster<P> {
    /// Starts a node for each member of `quorums`.
    pub(crate) fn new(quorums: Quorums, make: fn(NodeId, Quorums) -> P) -> Self {
        let nodes: Vec<_> = quorums.members().iter().map(|id| make(id, quorums)).collect();
        let inboxes = vec![vec![Event::Start]; nodes.len()];
        let mut cluster = Self { nodes, inboxes, out: EffectsOf::<P>::new(), outputs: Vec::new() };
        cluster.run([]);
        cluster
    }

    /// Submits the requests to n1, and then runs the nodes in turn until no messages are left.
    pub(crate) fn run(&mut self, requests: impl IntoIterator<Item = P::Request>) {
        self.inboxes[0].extend(requests.into_iter().map(Event::Request));
        for _ in 0..MOST_ROUNDS {
            if self.inboxes.iter().all(Vec::is_empty) {
                return;
            }
            for position in 0..self.nodes.len() {
                if !self.inboxes[position].is_empty() {
                    self.turn(position);
                }
            }
        }
        panic!("the nodes do not stop sending");
    }

    fn turn(&mut self, position: usize) {
        let (from, out) = (NodeId(position as u8 + 1), &mut self.out);
        self.nodes[position].step_all(self.inboxes[position].drain(..), out);
        for sent in out.sends.drain(..).chain(out.sends_after_sync.drain(..)) {
            for NodeId(to) in sent.to.iter() {
                self.inboxes[usize::from(to) - 1].push(Event::Receive { from, message: sent.message.clone() });
            }
        }
        if position == 0 {
            self.outputs.append(&mut out.outputs);
        }
        // Nothing reads the records, so without `black_box` the compiler could optimise away the work of creating them.
        black_box(out).clear();
    }
}

const MOST_ROUNDS: usize = 10_000;
