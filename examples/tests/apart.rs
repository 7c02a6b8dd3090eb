//! People copy the nodes of `roles_apart`, so those nodes must also handle faults that the example doesn't show.

#[path = "../roles_apart/main.rs"]
#[expect(dead_code, reason = "only the nodes are tested here")]
mod example;

use std::{collections::BTreeMap, env};

use example::{ACCEPTORS, ALL, Node, PROPOSERS, REPLICAS};
use examples::Network;
use paxos_messages::{
    Slot,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use rand::{RngExt, SeedableRng, seq::IteratorRandom};
use rand_chacha::ChaCha8Rng;

const SEEDS: u64 = 300;
/// The command that is proposed when the faults have ended.
const LAST: u64 = u64::MAX;

#[test]
fn the_learners_agree_and_the_log_goes_on() {
    let stalled: Vec<_> = (0..SEEDS).filter(|seed| !survives(|id| Tested::new(id, None), *seed)).collect();
    assert!(stalled.is_empty(), "{} runs stall: {stalled:?}", stalled.len());
}

#[test]
fn values_are_lost_if_acceptors_forget_all_that_is_chosen() {
    assert!((0..SEEDS).any(|seed| !survives(|id| Tested::new(id, Some(Mistake::ForgetsBelowChosen)), seed)));
}

#[test]
fn values_are_lost_if_learners_report_before_their_sync() {
    assert!((0..SEEDS).any(|seed| !survives(|id| Tested::new(id, Some(Mistake::ReportsBeforeSync)), seed)));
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
    let is_full = env::var_os("PAXOS_FULL").is_some();
    let (backlogs, seeds): (&[u64], _) = if is_full { (&[10, 200, 1_000, 5_000], 3) } else { (&[300], 2) };
    let mut late = Vec::new();
    for outage in [Outage::Failover, Outage::ReplicaWasDown, Outage::OnlyVotesRemain, Outage::PowerCut] {
        for loss in [0.0, 0.2] {
            for &backlog in backlogs {
                let times: Vec<_> = (0..seeds).map(|seed| recovery_time(outage, backlog, loss, seed)).collect();
                println!("{outage:?}, loss {loss}, {backlog} commands: {times:?} ms");
                if times.contains(&None) {
                    late.push((outage, loss, backlog));
                }
            }
        }
    }
    assert!(late.is_empty(), "no recovery in time: {late:?}");
}

/// Returns the milliseconds until both replicas deliver a new command, or `None` if that takes longer than 5 s plus
/// 60 ms per missed command.
fn recovery_time(outage: Outage, backlog: u64, loss: f64, seed: u64) -> Option<u64> {
    let [n3, n4, n5, n6, n7] = [3, 4, 5, 6, 7].map(NodeId);
    let (mut network, mut judge) = (Network::new(ALL, Node::new, seed), Judge::default());
    network.crash(n5);
    match outage {
        Outage::Failover | Outage::PowerCut => {}
        Outage::ReplicaWasDown => network.crash(n7),
        Outage::OnlyVotesRemain => REPLICAS.iter().for_each(|replica| network.crash(replica)),
    }
    judge.see(network.run(1_000));
    for command in 0..backlog {
        network.request(n4, Request::Propose(command));
        judge.see(network.run(10));
    }
    judge.see(network.run(500));
    assert_eq!(judge.next[&n4], Slot(backlog), "the whole backlog is chosen");

    if outage == Outage::PowerCut {
        ALL.iter().for_each(|node| network.crash(node));
        judge.next.clear();
        network.run(100); // a heartbeat still in flight would let the acceptors forget the votes that they restore
    }
    ALL.iter().for_each(|node| network.start(node));
    if outage != Outage::PowerCut {
        network.crash(n4);
    }
    if outage == Outage::OnlyVotesRemain {
        network.crash(n3);
    }
    network.loss = loss;
    (100..=5_000 + 60 * backlog).step_by(100).find(|_| {
        if !judge.log.range(Slot(backlog)..).any(|(_, value)| *value == Entry::Command(LAST)) {
            PROPOSERS.iter().for_each(|proposer| network.request(proposer, Request::Propose(LAST)));
        }
        judge.see(network.run(100));
        judge.has_delivered(n6, LAST) && judge.has_delivered(n7, LAST)
    })
}

/// n5 keeps campaigning and interrupts n4, which must still get commands chosen in between.
#[test]
fn a_candidate_that_receives_nothing_does_not_stop_the_log() {
    let make = |id| Tested { loses: |to, _| to == NodeId(5), ..Tested::new(id, None) };
    for seed in 0..10 {
        let (mut network, mut judge) = (Network::new(ALL, make, seed), Judge::default());
        network.request(NodeId(5), Request::Campaign);
        for command in 0..3 {
            assert!(delivers(&mut network, &mut judge, command), "seed {seed}, command {command}");
        }
    }
}

/// n5 never receives the vote in s20, so only n4 can be elected. The pages after s20 reach n5 again and again.
#[test]
fn an_election_that_cannot_finish_makes_way_for_another() {
    let [n4, n5, n7] = [4, 5, 7].map(NodeId);
    let make = |id| Tested {
        loses: |to, message| to == NodeId(5) && matches!(message, Message::Promise { from: Slot(20), .. }),
        ..Tested::new(id, None)
    };
    for seed in 0..5 {
        let (mut network, mut judge) = (Network::new(ALL, make, seed), Judge::default());
        network.crash(n5);
        network.crash(n7); // so the acceptors keep their votes
        for command in 0..40 {
            assert!(delivers(&mut network, &mut judge, command));
        }
        network.crash(n4);
        judge.next.remove(&n4);
        network.start(n5);
        judge.see(network.run(1_000));
        network.start(n4);
        assert!(delivers(&mut network, &mut judge, LAST), "seed {seed}");
    }
}

/// Offers `command` to both proposers for up to 20 s. Returns whether the replica n6 delivers it.
fn delivers(network: &mut Network<Tested>, judge: &mut Judge, command: u64) -> bool {
    (0..400).any(|_| {
        PROPOSERS.iter().for_each(|proposer| network.request(proposer, Request::Propose(command)));
        judge.see(network.run(50));
        judge.has_delivered(NodeId(6), command)
    })
}

/// Runs with lost and duplicated messages, crashes and checkpoints, and then leaves one acceptor, one proposer and one
/// replica down. Returns whether the remaining replica delivers a new command.
fn survives(make: fn(NodeId) -> Tested, seed: u64) -> bool {
    let (mut network, mut judge) = (Network::new(ALL, make, seed), Judge::default());
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    (network.loss, network.repetition) = (rng.random_range(0.0..0.3), 0.1);
    for command in 0..150 {
        let node = any(ALL, rng);
        match rng.random_range(0..20) {
            0..3 => {
                network.crash(node);
                judge.next.remove(&node);
            }
            3..14 => network.start(node),
            14..16 => network.checkpoint(node),
            16 => network.request(any(PROPOSERS, rng), Request::Campaign),
            _ => {}
        }
        PROPOSERS
            .iter()
            .for_each(|proposer| network.request(proposer, Request::Propose(2 * command + u64::from(proposer.0))));
        judge.see(network.run(20));
    }

    // A power cut hits all learners. The acceptors keep running, so they don't recover forgotten votes from their
    // disks.
    for learner in PROPOSERS.union(REPLICAS).iter() {
        network.crash(learner);
        judge.next.remove(&learner);
    }
    let down: NodeSet = [ACCEPTORS, PROPOSERS, REPLICAS].into_iter().map(|nodes| any(nodes, rng)).collect();
    down.iter().for_each(|node| network.crash(node));
    ALL.difference(down).iter().for_each(|node| network.start(node));
    (network.loss, network.repetition) = (0.0, 0.0);
    let replica = any(REPLICAS.difference(down), rng);
    (0..50).any(|_| {
        PROPOSERS.iter().for_each(|proposer| network.request(proposer, Request::Propose(LAST)));
        judge.see(network.run(100));
        judge.has_delivered(replica, LAST)
    })
}

fn any(nodes: NodeSet, rng: &mut ChaCha8Rng) -> NodeId {
    nodes.iter().choose(rng).unwrap()
}

/// Checks that all learners deliver the same values in slot order and without gaps, even across restarts.
#[derive(Default)]
struct Judge {
    log: BTreeMap<Slot, Entry<u64>>,
    /// For each learner, the first slot that it hasn't delivered since it last started.
    next: BTreeMap<NodeId, Slot>,
}

impl Judge {
    fn see(&mut self, outputs: Vec<(NodeId, Output<u64>)>) {
        for (node, output) in outputs {
            let Output::Chosen { slot, value } = output else { continue };
            assert_eq!(self.next.insert(node, slot.next()).unwrap_or(Slot(0)), slot, "{node} leaves the slot order");
            assert_eq!(*self.log.entry(slot).or_insert(value.clone()), value, "Agreement: {node} in {slot}");
        }
    }

    fn has_delivered(&self, node: NodeId, command: u64) -> bool {
        let end = self.next.get(&node).copied().unwrap_or(Slot(0));
        self.log.range(..end).rev().any(|(_, value)| *value == Entry::Command(command))
    }
}

/// The two parts of the rule that says when acceptors may forget.
#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    ForgetsBelowChosen,
    ReportsBeforeSync,
}

/// A node from the example, optionally with a deliberate bug.
struct Tested {
    id: NodeId,
    /// Decides whether a given message to a given node is lost.
    loses: fn(NodeId, &Message<u64>) -> bool,
    node: Node,
    mistake: Option<Mistake>,
}

impl Tested {
    fn new(id: NodeId, mistake: Option<Mistake>) -> Self {
        Self { id, loses: |_, _| false, node: Node::new(id), mistake }
    }
}

impl Process for Tested {
    type Message = Message<u64>;
    type Record = Record<u64>;
    type Timer = Timer;
    type Request = Request<u64>;
    type Output = Output<u64>;

    fn step(&mut self, mut event: Event<u64>, out: &mut Effects<u64>) {
        if matches!(&event, Event::Receive { message, .. } if (self.loses)(self.id, message)) {
            return;
        }
        if let Event::Receive { message: Message::Heartbeat { chosen, everywhere, .. }, .. } = &mut event
            && self.mistake == Some(Mistake::ForgetsBelowChosen)
        {
            *everywhere = *chosen;
        }
        self.node.step(event, out);
        if matches!(self.node, Node::Replica(_)) && self.mistake == Some(Mistake::ReportsBeforeSync) {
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
