//! Tests the node of the `multi_from_roles` example under faults that the example doesn't show, because people copy
//! this node into their own programs.

#[path = "../multi_from_roles.rs"]
#[expect(dead_code, reason = "only the node is tested here")]
mod example;

use std::{collections::BTreeMap, env};

use example::Node;
use examples::Network;
use paxos_messages::{
    Slot,
    multi::{Effects, Entry, Event, Message, Output, Record, Refusal, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

type Colour = &'static str;

/// Three nodes without a clock, whose messages arrive in random order.
struct Cluster {
    rng: ChaCha8Rng,
    /// The running nodes and the values that they have delivered.
    nodes: BTreeMap<NodeId, (Node, Vec<Entry<Colour>>)>,
    in_flight: Vec<(NodeId, Event<Colour>)>,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let nodes = [1, 2, 3].map(|id| (NodeId(id), (Node::new(NodeId(id)), Vec::new()))).into();
        Self { rng: ChaCha8Rng::seed_from_u64(seed), nodes, in_flight: Vec::new() }
    }

    /// Passes an event to a node, unless the node has stopped. Returns whether it rejected a command because it isn't
    /// the leader.
    fn step(&mut self, id: NodeId, event: Event<Colour>) -> bool {
        let Some((node, log)) = self.nodes.get_mut(&id) else { return false };
        let mut out = Effects::new();
        node.step(event, &mut out);

        for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
            self.in_flight.extend(to.iter().map(|to| (to, Event::Receive { from: id, message: message.clone() })));
        }

        let mut is_follower = false;
        for output in out.outputs {
            match output {
                Output::Chosen { value, .. } => log.push(value),
                Output::Refused { why: Refusal::NotLeader(_), .. } => is_follower = true,
                _ => {}
            }
        }
        is_follower
    }

    /// Delivers a random message, or loses it with probability `loss_rate`. Returns false if no message is in flight.
    fn deliver_random(&mut self, loss_rate: f64) -> bool {
        if self.in_flight.is_empty() {
            return false;
        }

        let (to, event) = self.in_flight.swap_remove(self.rng.random_range(0..self.in_flight.len()));
        if !self.rng.random_bool(loss_rate) {
            self.step(to, event);
        }
        true
    }
}

/// Returns a cluster that has been through random elections and proposals, with lost and delayed messages.
fn cluster_after_faults(seed: u64) -> Cluster {
    let mut cluster = Cluster::new(seed);
    for _ in 0..200 {
        let id = NodeId(cluster.rng.random_range(1..=3));
        match cluster.rng.random_range(0..60) {
            0 => cluster.step(id, Event::Request(Request::Campaign)),
            roll @ 1..15 => cluster.step(id, Event::Request(Request::Propose(["red", "green"][roll % 2]))),
            15..22 => cluster.step(id, Event::Timeout(Timer::Heartbeat)),
            _ => cluster.deliver_random(0.1),
        };
    }
    cluster
}

/// Stops n1 and elects n2, unless n2 is already the leader. Returns whether n2 and n3 then deliver a new command.
fn recovers_without_n1(mut cluster: Cluster) -> bool {
    let (_, n1_log) = cluster.nodes.remove(&NodeId(1)).unwrap();
    let leader = NodeId(2);
    let mut is_follower = false;

    for _ in 0..100 {
        if is_follower {
            cluster.step(leader, Event::Request(Request::Campaign));
        }
        cluster.step(leader, Event::Timeout(Timer::Heartbeat));
        while cluster.deliver_random(0.0) {}
        is_follower = cluster.step(leader, Event::Request(Request::Propose("last")));

        // The logs may differ in length, but must agree in every slot that they share.
        let [n2_log, n3_log] = [2, 3].map(|id| &cluster.nodes[&NodeId(id)].1);
        for (one, other) in [(&n1_log, n2_log), (&n1_log, n3_log), (n2_log, n3_log)] {
            assert!(one.iter().zip(other).all(|(one, other)| one == other), "{one:?} and {other:?}");
        }
        if [n2_log, n3_log].iter().all(|log| log.contains(&Entry::Command("last"))) {
            return true;
        }
    }
    false
}

#[test]
fn the_log_never_stalls_after_random_faults() {
    let stalled_seeds: Vec<_> = (0..1_000).filter(|seed| !recovers_without_n1(cluster_after_faults(*seed))).collect();
    assert!(stalled_seeds.is_empty(), "{} runs stall: {stalled_seeds:?}", stalled_seeds.len());
}

/// n2 is elected with n1's promise, which reports a slot as chosen. Only n1 has learned that slot's value.
#[test]
fn a_leader_is_elected_again_if_the_only_node_with_a_value_stops() {
    let mut cluster = Cluster::new(0);
    for (node, request, unreachable_node) in
        [(1, Request::Campaign, 2), (1, Request::Propose("red"), 2), (2, Request::Campaign, 3)]
    {
        cluster.step(NodeId(node), Event::Request(request));
        for _ in 0..100 {
            cluster.in_flight.retain(|(to, _)| *to != NodeId(unreachable_node));
            cluster.deliver_random(0.0);
        }
    }

    let log_lengths: Vec<_> = cluster.nodes.values().map(|(_, log)| log.len()).collect();
    assert_eq!(log_lengths, [1, 0, 0]);
    assert!(recovers_without_n1(cluster));
}

/// What the followers miss while n1 leads.
#[derive(Clone, Copy, Debug)]
enum Missed {
    /// n2 and n3 each miss one early proposal, and every `Learn`. They vote but cannot learn, so their acceptors keep
    /// all votes and the next election needs many pages.
    OneSlotEach,
    /// n3 misses every proposal and every `Learn`. n2 forgets its votes, so n3 must fetch all values.
    Everything,
}

/// A node whose incoming links lose some messages.
struct LaggingNode {
    id: NodeId,
    node: Node,
    missed: Option<Missed>,
    /// Whether the node receives nothing from other nodes. It can still send.
    is_deaf: bool,
}

impl LaggingNode {
    fn new(id: NodeId, missed: Missed) -> Self {
        Self { id, node: Node::new(id), missed: Some(missed), is_deaf: false }
    }

    fn with_deaf_n3(id: NodeId) -> Self {
        Self { id, node: Node::new(id), missed: None, is_deaf: id == NodeId(3) }
    }
}

impl Process for LaggingNode {
    type Message = Message<Colour>;
    type Record = Record<Colour>;
    type Timer = Timer;
    type Request = Request<Colour>;
    type Output = Output<Colour>;

    fn step(&mut self, event: Event<Colour>, out: &mut Effects<Colour>) {
        let is_lost = match &event {
            Event::Receive { from, .. } if self.is_deaf => *from != self.id,
            Event::Receive { from: NodeId(1), message: Message::Learn { .. } } => self.missed.is_some(),
            Event::Receive { from: NodeId(1), message: Message::Accept { slot, .. } } => match self.missed {
                Some(Missed::OneSlotEach) => matches!((self.id, *slot), (NodeId(2), Slot(0)) | (NodeId(3), Slot(1))),
                Some(Missed::Everything) => self.id == NodeId(3),
                None => false,
            },
            _ => false,
        };

        if !is_lost {
            self.node.step(event, out);
        }
    }

    fn replay(&mut self, _: Record<Colour>) {
        unreachable!("no node restarts with records");
    }

    fn checkpoint(&self) -> Vec<Record<Colour>> {
        unreachable!("no node takes a checkpoint");
    }
}

/// `PAXOS_FULL=1 cargo test -p examples --test roles behind -- --nocapture` prints the recovery times.
#[test]
fn nodes_that_are_behind_recover_in_time_proportional_to_the_backlog() {
    let is_full_run = env::var_os("PAXOS_FULL").is_some();
    let (backlogs, seed_count): (&[u64], _) = if is_full_run { (&[10, 200, 1_000, 5_000], 3) } else { (&[300], 2) };

    let mut failures = Vec::new();
    for missed in [Missed::OneSlotEach, Missed::Everything] {
        for loss in [0.0, 0.2] {
            for &backlog in backlogs {
                let times: Vec<_> = (0..seed_count).map(|seed| recovery_time(missed, backlog, loss, seed)).collect();
                println!("{missed:?}, loss {loss}, {backlog} commands: {times:?} ms");
                if times.contains(&None) {
                    failures.push((missed, loss, backlog));
                }
            }
        }
    }

    assert!(failures.is_empty(), "no recovery in time: {failures:?}");
}

/// Returns the milliseconds from the crash of the leader n1 until both other nodes deliver a new command, or `None` if
/// that takes longer than 5 s plus 60 ms per missed command.
fn recovery_time(missed: Missed, backlog: u64, loss: f64, seed: u64) -> Option<u64> {
    let n1 = NodeId(1);
    let all_nodes = NodeSet::first(3);
    let mut network = match missed {
        Missed::OneSlotEach => Network::new(all_nodes, |id| LaggingNode::new(id, Missed::OneSlotEach), seed),
        Missed::Everything => Network::new(all_nodes, |id| LaggingNode::new(id, Missed::Everything), seed),
    };

    network.request(n1, Request::Campaign);
    let mut outputs = network.run(500);
    for _ in 0..backlog {
        network.request(n1, Request::Propose("red"));
        outputs.extend(network.run(20));
    }
    outputs.extend(network.run(500));
    let chosen = outputs.iter().filter(|(node, output)| *node == n1 && matches!(output, Output::Chosen { .. }));
    assert_eq!(chosen.count() as u64, backlog, "the whole backlog is chosen");

    network.crash(n1);
    network.loss_rate = loss;
    let mut waiting_nodes = all_nodes.without(n1);

    for elapsed_ms in (100..=5_000 + 60 * backlog).step_by(100) {
        if waiting_nodes == all_nodes.without(n1) {
            for node in waiting_nodes.iter() {
                network.request(node, Request::Propose("last"));
            }
        }

        for (node, output) in network.run(100) {
            let Output::Chosen { slot, value } = output else { continue };
            assert_eq!(value == Entry::Command("red"), slot < Slot(backlog), "{node} delivers {value:?} in {slot}");
            if value == Entry::Command("last") {
                waiting_nodes = waiting_nodes.without(node);
            }
        }
        if waiting_nodes.is_empty() {
            return Some(elapsed_ms);
        }
    }
    None
}

/// n3 keeps campaigning and interrupts each leader, but the other two must still get commands chosen in between.
#[test]
fn a_candidate_that_receives_nothing_does_not_stop_the_log() {
    for seed in 0..10 {
        let mut network = Network::new(NodeSet::first(3), LaggingNode::with_deaf_n3, seed);
        network.request(NodeId(3), Request::Campaign);

        for period in 0..3 {
            let is_chosen = |(_, output): &(_, _)| matches!(output, Output::Chosen { value: Entry::Command(_), .. });
            let mut outputs = Vec::new();
            for _ in 0..200 {
                for node in NodeSet::first(2).iter() {
                    network.request(node, Request::Propose("red"));
                }
                outputs.extend(network.run(50));
            }

            assert!(outputs.iter().any(is_chosen), "seed {seed}: nothing is chosen in period {period}");
        }
    }
}
