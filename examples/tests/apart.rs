//! Tests the nodes of the `roles_apart` example under faults that the example doesn't show, because people copy these
//! nodes into their own programs.

#[path = "../roles_apart/main.rs"]
#[expect(dead_code, reason = "only the nodes are tested here")]
mod example;

use std::{collections::BTreeMap, env};

use example::{ACCEPTORS, ALL_NODES, Node, PROPOSERS, REPLICAS};
use examples::Network;
use paxos_messages::{
    Slot,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use rand::{RngExt, SeedableRng, seq::IteratorRandom};
use rand_chacha::ChaCha8Rng;

const SEED_COUNT: u64 = 300;
/// The command that is proposed when the faults have ended.
const FINAL_COMMAND: u64 = u64::MAX;

#[test]
fn learners_agree_and_the_log_makes_progress() {
    let stalled_seeds: Vec<_> =
        (0..SEED_COUNT).filter(|seed| !survives_faults(|id| TestNode::new(id, None), *seed)).collect();
    assert!(stalled_seeds.is_empty(), "{} runs stall: {stalled_seeds:?}", stalled_seeds.len());
}

#[test]
fn values_are_lost_if_acceptors_forget_all_chosen_slots() {
    assert!((0..SEED_COUNT).any(|seed| !survives_faults(|id| TestNode::new(id, Some(Bug::ForgetsBelowChosen)), seed)));
}

#[test]
fn values_are_lost_if_learners_report_before_syncing() {
    assert!((0..SEED_COUNT).any(|seed| !survives_faults(|id| TestNode::new(id, Some(Bug::ReportsBeforeSync)), seed)));
}

/// The ways in which the proposers fall behind. In each case, n4 leads and n5 is down while the backlog is chosen.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Outage {
    /// n5 replaces n4. Both replicas were running, so the acceptors have forgotten their votes and n5 must fetch the
    /// values.
    Failover,
    /// n5 replaces n4. The replica n7 was down, so the acceptors have kept their votes.
    ReplicaWasDown,
    /// n5 replaces n4, and an acceptor fails too. Both replicas were down, so the votes are the only copies.
    OnlyVotesRemain,
    /// Every machine restarts. Both proposers are behind, and they compete.
    PowerCut,
}

/// `PAXOS_FULL=1 cargo test -p examples --test apart behind -- --nocapture` prints the recovery times.
#[test]
fn a_proposer_that_is_behind_recovers_in_time_proportional_to_the_backlog() {
    let is_full_run = env::var_os("PAXOS_FULL").is_some();
    let (backlogs, seed_count): (&[u64], _) = if is_full_run { (&[10, 200, 1_000, 5_000], 3) } else { (&[300], 2) };

    let mut failures = Vec::new();
    for outage in [Outage::Failover, Outage::ReplicaWasDown, Outage::OnlyVotesRemain, Outage::PowerCut] {
        for loss in [0.0, 0.2] {
            for &backlog in backlogs {
                let times: Vec<_> = (0..seed_count).map(|seed| recovery_time(outage, backlog, loss, seed)).collect();
                println!("{outage:?}, loss {loss}, {backlog} commands: {times:?} ms");
                if times.contains(&None) {
                    failures.push((outage, loss, backlog));
                }
            }
        }
    }

    assert!(failures.is_empty(), "no recovery in time: {failures:?}");
}

/// Returns the milliseconds until both replicas deliver a new command, or `None` if that takes longer than 5 s plus
/// 60 ms per missed command.
fn recovery_time(outage: Outage, backlog: u64, loss: f64, seed: u64) -> Option<u64> {
    let [n3, n4, n5, n6, n7] = [3, 4, 5, 6, 7].map(NodeId);
    let mut network = Network::new(ALL_NODES, Node::new, seed);
    let mut checker = LogChecker::default();

    // n4 gets the backlog chosen while n5 is down.
    network.crash(n5);
    match outage {
        Outage::Failover | Outage::PowerCut => {}
        Outage::ReplicaWasDown => network.crash(n7),
        Outage::OnlyVotesRemain => {
            for replica in REPLICAS.iter() {
                network.crash(replica);
            }
        }
    }
    checker.observe(network.run(1_000));
    for command in 0..backlog {
        network.request(n4, Request::Propose(command));
        checker.observe(network.run(10));
    }
    checker.observe(network.run(500));
    assert_eq!(checker.next_slots[&n4], Slot(backlog), "the whole backlog is chosen");

    // The outage happens, and n5 starts.
    if outage == Outage::PowerCut {
        for node in ALL_NODES.iter() {
            network.crash(node);
        }
        checker.next_slots.clear();
        network.run(100); // a heartbeat still in flight would let the acceptors forget the votes that they restore
    }
    for node in ALL_NODES.iter() {
        network.start(node);
    }
    if outage != Outage::PowerCut {
        network.crash(n4);
    }
    if outage == Outage::OnlyVotesRemain {
        network.crash(n3);
    }

    network.loss_rate = loss;
    for elapsed_ms in (100..=5_000 + 60 * backlog).step_by(100) {
        let is_chosen = checker.log.range(Slot(backlog)..).any(|(_, value)| *value == Entry::Command(FINAL_COMMAND));
        if !is_chosen {
            for proposer in PROPOSERS.iter() {
                network.request(proposer, Request::Propose(FINAL_COMMAND));
            }
        }

        checker.observe(network.run(100));
        if checker.has_delivered(n6, FINAL_COMMAND) && checker.has_delivered(n7, FINAL_COMMAND) {
            return Some(elapsed_ms);
        }
    }
    None
}

/// n5 keeps campaigning and interrupts n4, which must still get commands chosen in between.
#[test]
fn a_candidate_that_receives_nothing_does_not_stop_the_log() {
    let make_node = |id| TestNode { is_lost: |to, _| to == NodeId(5), ..TestNode::new(id, None) };
    for seed in 0..10 {
        let mut network = Network::new(ALL_NODES, make_node, seed);
        let mut checker = LogChecker::default();
        network.request(NodeId(5), Request::Campaign);

        for command in 0..3 {
            assert!(propose_until_delivered(&mut network, &mut checker, command), "seed {seed}, command {command}");
        }
    }
}

/// n5 never receives the vote in s20, so only n4 can be elected. n5 keeps receiving duplicates of the pages after s20.
#[test]
fn a_stuck_election_does_not_block_the_other_proposer() {
    let [n4, n5, n7] = [4, 5, 7].map(NodeId);
    let make_node = |id| TestNode {
        is_lost: |to, message| to == NodeId(5) && matches!(message, Message::Promise { from: Slot(20), .. }),
        ..TestNode::new(id, None)
    };

    for seed in 0..5 {
        let mut network = Network::new(ALL_NODES, make_node, seed);
        let mut checker = LogChecker::default();

        network.crash(n5);
        network.crash(n7); // so the acceptors keep their votes
        for command in 0..40 {
            assert!(propose_until_delivered(&mut network, &mut checker, command));
        }

        network.crash(n4);
        checker.next_slots.remove(&n4);
        network.start(n5);
        checker.observe(network.run(1_000));
        network.start(n4);
        assert!(propose_until_delivered(&mut network, &mut checker, FINAL_COMMAND), "seed {seed}");
    }
}

/// Keeps proposing `command` to both proposers for up to 20 s. Returns whether the replica n6 delivers it.
fn propose_until_delivered(network: &mut Network<TestNode>, checker: &mut LogChecker, command: u64) -> bool {
    for _ in 0..400 {
        for proposer in PROPOSERS.iter() {
            network.request(proposer, Request::Propose(command));
        }

        checker.observe(network.run(50));
        if checker.has_delivered(NodeId(6), command) {
            return true;
        }
    }
    false
}

/// Runs with lost and duplicated messages, crashes and checkpoints, and then leaves one acceptor, one proposer and one
/// replica down. Returns whether the remaining replica delivers a new command.
fn survives_faults(make_node: fn(NodeId) -> TestNode, seed: u64) -> bool {
    let mut network = Network::new(ALL_NODES, make_node, seed);
    let mut checker = LogChecker::default();
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    network.loss_rate = rng.random_range(0.0..0.3);
    network.duplication_rate = 0.1;

    for command in 0..150 {
        let node = random_node(ALL_NODES, rng);
        match rng.random_range(0..20) {
            0..3 => {
                network.crash(node);
                checker.next_slots.remove(&node);
            }
            3..14 => network.start(node),
            14..16 => network.checkpoint(node),
            16 => network.request(random_node(PROPOSERS, rng), Request::Campaign),
            _ => {}
        }

        for proposer in PROPOSERS.iter() {
            network.request(proposer, Request::Propose(2 * command + u64::from(proposer.0)));
        }
        checker.observe(network.run(20));
    }

    // A power cut hits all learners. The acceptors keep running, so they don't recover forgotten votes from their
    // disks.
    for learner in PROPOSERS.union(REPLICAS).iter() {
        network.crash(learner);
        checker.next_slots.remove(&learner);
    }

    let down_nodes: NodeSet =
        [ACCEPTORS, PROPOSERS, REPLICAS].into_iter().map(|nodes| random_node(nodes, rng)).collect();
    for node in down_nodes.iter() {
        network.crash(node);
    }
    for node in ALL_NODES.difference(down_nodes).iter() {
        network.start(node);
    }
    network.loss_rate = 0.0;
    network.duplication_rate = 0.0;

    let replica = random_node(REPLICAS.difference(down_nodes), rng);
    for _ in 0..50 {
        for proposer in PROPOSERS.iter() {
            network.request(proposer, Request::Propose(FINAL_COMMAND));
        }

        checker.observe(network.run(100));
        if checker.has_delivered(replica, FINAL_COMMAND) {
            return true;
        }
    }
    false
}

fn random_node(nodes: NodeSet, rng: &mut ChaCha8Rng) -> NodeId {
    nodes.iter().choose(rng).unwrap()
}

/// Checks that all learners deliver the same values in slot order and without gaps, even across restarts.
#[derive(Default)]
struct LogChecker {
    log: BTreeMap<Slot, Entry<u64>>,
    /// For each learner, the first slot that it hasn't delivered since it last started.
    next_slots: BTreeMap<NodeId, Slot>,
}

impl LogChecker {
    fn observe(&mut self, outputs: Vec<(NodeId, Output<u64>)>) {
        for (node, output) in outputs {
            let Output::Chosen { slot, value } = output else { continue };
            assert_eq!(
                self.next_slots.insert(node, slot.next()).unwrap_or(Slot(0)),
                slot,
                "{node} leaves the slot order"
            );
            assert_eq!(*self.log.entry(slot).or_insert(value.clone()), value, "Agreement: {node} in {slot}");
        }
    }

    fn has_delivered(&self, node: NodeId, command: u64) -> bool {
        let end = self.next_slots.get(&node).copied().unwrap_or(Slot(0));
        self.log.range(..end).rev().any(|(_, value)| *value == Entry::Command(command))
    }
}

/// A deliberate bug. Each one breaks one half of the rule that says when acceptors may forget their votes.
#[derive(Clone, Copy, PartialEq)]
enum Bug {
    /// Acceptors forget every chosen slot, even if no replica has stored its value.
    ForgetsBelowChosen,
    /// Replicas report their progress before it is durable.
    ReportsBeforeSync,
}

/// A node from the example, optionally with a deliberate bug.
struct TestNode {
    id: NodeId,
    /// Decides whether a given message to a given node is lost.
    is_lost: fn(NodeId, &Message<u64>) -> bool,
    node: Node,
    bug: Option<Bug>,
}

impl TestNode {
    fn new(id: NodeId, bug: Option<Bug>) -> Self {
        Self { id, is_lost: |_, _| false, node: Node::new(id), bug }
    }
}

impl Process for TestNode {
    type Message = Message<u64>;
    type Record = Record<u64>;
    type Timer = Timer;
    type Request = Request<u64>;
    type Output = Output<u64>;

    fn step(&mut self, mut event: Event<u64>, out: &mut Effects<u64>) {
        if matches!(&event, Event::Receive { message, .. } if (self.is_lost)(self.id, message)) {
            return;
        }

        if let Event::Receive { message: Message::Heartbeat { chosen, everywhere, .. }, .. } = &mut event
            && self.bug == Some(Bug::ForgetsBelowChosen)
        {
            *everywhere = *chosen;
        }

        self.node.step(event, out);
        if matches!(self.node, Node::Replica(_)) && self.bug == Some(Bug::ReportsBeforeSync) {
            out.sends.append(&mut out.sends_after_sync);
        }
    }

    fn replay(&mut self, record: Record<u64>) {
        self.node.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record<u64>> {
        self.node.checkpoint()
    }
}
