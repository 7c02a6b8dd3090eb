//! Whole-cluster tests, covering every pattern of link failures as well as leader changes.
//!
//! The other files test individual components (`tests/parts.rs`), invalid messages (`tests/restarts.rs`), thrifty
//! leaders (`tests/thrifty.rs`), messages that cover several slots (`tests/joined.rs`), membership changes
//! (`tests/change.rs`), and lost or delayed messages (`tests/repeats.rs`). The scripts in `tests/rare` are runs that
//! random searches don't find. The tests in `paxos-models` measure the cost of a command.

mod change;
mod joined;
mod parts;
mod repeats;
mod restarts;
mod thrifty;

use alloc::{collections::BTreeMap, vec, vec::Vec};

use paxos_messages::{
    Ballot, Slot,
    multi::{Entry, Message, Output, Request, Timer},
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Invariant, Loopback, Setting, World};

use super::*;

const WINDOW: u64 = 8;

fn members(count: u8) -> NodeSet {
    NodeSet::first(count)
}

fn majority(count: u8) -> Quorums {
    Quorums::majority(members(count)).unwrap()
}

/// A cluster in which the tests decide which links work and which timers fire.
struct Cluster {
    world: World<Replica<u64>>,
    /// Each output, with the node that reported it.
    outputs: Vec<(NodeId, Output<u64>)>,
    round: usize,
    /// The round in which each node last received a heartbeat from its leader, which restarts the node's election
    /// timer.
    heard: BTreeMap<NodeId, usize>,
}

impl Cluster {
    fn new(quorums: Quorums) -> Self {
        Self::of(quorums, |id| Replica::new(id, quorums, Options { window: WINDOW, ..Options::default() }))
    }

    fn of(quorums: Quorums, make: impl Fn(NodeId) -> Replica<u64>) -> Self {
        let world = World::new(Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce }, make);
        Self { world, outputs: Vec::new(), round: 0, heard: BTreeMap::new() }
    }

    fn led_by(quorums: Quorums, leader: NodeId) -> Self {
        let mut cluster = Self::new(quorums);
        cluster.request(leader, Request::Campaign).settle();
        assert!(cluster.node(leader).serves());
        cluster
    }

    fn node(&self, id: NodeId) -> &Replica<u64> {
        self.world.process(id)
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.world.setting().quorums.members().iter()
    }

    fn apply(&mut self, choice: Choice<Timer, Request<u64>>) {
        assert_eq!(self.world.obstacle(&choice), None, "{choice:?}");
        self.world.apply(&choice, &mut self.outputs);
    }

    fn settle(&mut self) {
        self.world.stabilize(&mut self.outputs);
    }

    fn request(&mut self, id: NodeId, request: Request<u64>) -> &mut Self {
        self.apply(Choice::Request(id, request));
        self
    }

    /// Fires a timer if it is set, and delivers all messages.
    fn fire(&mut self, id: NodeId, timer: Timer) {
        if self.world.is_up(id) && self.world.timers(id).contains(&timer) {
            self.apply(Choice::Fire(id, timer));
            self.settle();
        }
    }

    /// Runs one round, in which each leader sends a heartbeat. In every fourth round, one node's election timer fires,
    /// unless that node is a follower that has received a heartbeat in the last three rounds.
    fn tick(&mut self) {
        self.round += 1;
        let nodes: Vec<NodeId> = self.nodes().collect();
        let leaders: Vec<NodeId> = nodes.iter().copied().filter(|id| self.node(*id).leads().is_some()).collect();
        nodes.iter().for_each(|id| self.fire(*id, Timer::Heartbeat));
        let cut = self.world.cut_links();
        for id in &nodes {
            let leader = self.node(*id).leader().filter(|leader| leaders.contains(leader) && leader != id);
            if leader.is_some_and(|leader| !cut.contains(&(leader, *id))) {
                self.heard.insert(*id, self.round);
            }
        }
        let next = nodes[self.round / 4 % nodes.len()];
        let silent = self.heard.get(&next).is_none_or(|heard| heard + 3 <= self.round);
        if self.round.is_multiple_of(4) && (silent || self.node(next).leads().is_some()) {
            self.fire(next, Timer::Election);
        }
    }

    /// Whether `command` is chosen within a fixed number of rounds. In each round, every node that accepts requests
    /// proposes it. No invariant may be violated.
    fn makes_progress(&mut self, command: u64) -> bool {
        let entry = Entry::Command(command);
        let is_chosen = |output: &Output<u64>| matches!(output, Output::Chosen { value, .. } if *value == entry);
        let is_made = (0..40 * self.nodes().count()).any(|_| {
            self.tick();
            for id in self.nodes() {
                if self.node(id).serves() {
                    self.request(id, Request::Propose(command)).settle();
                }
            }
            self.outputs.iter().any(|(_, output)| is_chosen(output))
        });
        assert_eq!(self.world.violated(&Invariant::ALL), None);
        is_made
    }

    fn ballots(&self) -> Vec<Option<Ballot>> {
        self.nodes().map(|id| self.node(id).leads()).collect()
    }
}

/// The connected pairs among `count` nodes. Each bit of `graph` stands for one pair.
fn linked(count: u8, graph: u32) -> Vec<(NodeId, NodeId)> {
    let pairs = (1..=count).flat_map(|one| (one + 1..=count).map(move |two| (NodeId(one), NodeId(two))));
    pairs.enumerate().filter(|(bit, _)| graph >> bit & 1 == 1).map(|(_, pair)| pair).collect()
}

/// For every pattern of broken links between five nodes, commands are chosen if and only if some node can reach a
/// majority. This includes the three cases from the OmniPaxos paper (quorum loss, constrained election, chained).
#[test]
fn in_every_pattern_of_links_a_quorum_connected_node_leads() {
    let quorums = majority(5);
    let mut possible = 0;
    for graph in 0..1 << 10 {
        let links = linked(5, graph);
        let works = |from, to| links.contains(&(from, to)) || links.contains(&(to, from));
        let reach = |id: NodeId| members(5).iter().filter(|other| *other == id || works(id, *other)).count();
        let connected = members(5).iter().any(|id| reach(id) >= 3);
        possible += u32::from(connected);
        let mut cluster = Cluster::led_by(quorums, NodeId(1));
        cluster.world.set_links(works);
        assert_eq!(cluster.makes_progress(7), connected, "{links:?}");
    }
    assert!(0 < possible && possible < 1 << 10, "{possible}");
}

/// Cuts all links for which `works` returns false and waits until a command is chosen. From then on, the leader must
/// not change. Returns that leader's ballot.
fn settled_leader(cluster: &mut Cluster, works: fn(NodeId, NodeId) -> bool) -> Option<Ballot> {
    cluster.world.set_links(works);
    assert!(cluster.makes_progress(7));
    (0..40).for_each(|_| cluster.tick());
    let led = cluster.ballots();
    assert!((8..20).all(|command| cluster.makes_progress(command)));
    assert_eq!(cluster.ballots(), led, "no node replaces the leader");
    assert_eq!(led.iter().flatten().count(), 1, "earlier leaders have stepped down");
    led.into_iter().flatten().next()
}

/// *Quorum loss*: only the links to one node, the hub, still work, and a different node leads. The leader must step
/// down so that the hub can lead, and must not depose the hub afterwards.
#[test]
fn quorum_loss() {
    const HUB: NodeId = NodeId(3);
    for leader in members(5).without(HUB) {
        let led = settled_leader(&mut Cluster::led_by(majority(5), leader), |from, to| from == HUB || to == HUB);
        assert_eq!(led.map(|ballot| ballot.node), Some(HUB));
    }
}

/// *Constrained election*: the only node that can reach a quorum has missed the latest commands. It still becomes
/// leader.
#[test]
fn constrained_election() {
    let (leader, behind) = (NodeId(1), NodeId(3));
    let mut cluster = Cluster::led_by(majority(5), leader);
    cluster.world.set_links(|from, to| from != behind && to != behind);
    for command in 10..20 {
        cluster.request(leader, Request::Propose(command)).settle();
    }
    assert_eq!(cluster.node(behind).learner().learned(), Slot(0));
    cluster.world.set_links(|from, to| (from == behind || to == behind) && from != leader && to != leader);
    assert!(cluster.makes_progress(7));
    assert!(cluster.node(behind).serves());
    assert!(cluster.node(behind).learner().learned() > Slot(10), "the leader has learned the missed slots");
}

/// *Chained*: the links are n1 – n2 – n3, and n3 leads. n1 receives no heartbeats, so it sends a `Probe` to n2, which
/// still receives them and doesn't reply. The leader therefore keeps its role. Only a leader at the end of a five-node
/// chain is replaced, because it can't reach a quorum.
#[test]
fn chained() {
    for (count, leader, stays) in [(3, 3, true), (3, 2, true), (5, 2, true), (5, 3, true), (5, 4, true), (5, 5, false)]
    {
        let mut cluster = Cluster::led_by(majority(count), NodeId(leader));
        let before = cluster.node(NodeId(leader)).leads();
        let led = settled_leader(&mut cluster, |from, to| from.0.abs_diff(to.0) == 1);
        assert_eq!(led == before, stays, "{count} {leader}");
    }
}

/// For every pattern of one-way links between three nodes, commands are chosen if and only if two nodes can communicate
/// in both directions.
#[test]
fn two_nodes_with_links_in_both_directions_make_progress() {
    let arrows: Vec<_> = linked(3, 7).into_iter().flat_map(|(one, two)| [(one, two), (two, one)]).collect();
    for graph in 0..1 << 6 {
        let works = |from, to| (0..6).any(|bit| graph >> bit & 1 == 1 && arrows[bit] == (from, to));
        let possible = linked(3, 7).into_iter().any(|(one, two)| works(one, two) && works(two, one));
        let mut cluster = Cluster::led_by(majority(3), NodeId(1));
        cluster.world.set_links(works);
        assert_eq!(cluster.makes_progress(7), possible, "{graph:06b}");
    }
}

/// A cluster makes progress if and only if the running nodes form a quorum for both phases. The test covers up to six
/// nodes and all quorum sizes.
#[test]
fn only_a_quorum_makes_progress() {
    for (count, phase1, phase2) in (1..=6).flat_map(|n| (1..=n).flat_map(move |p1| (1..=n).map(move |p2| (n, p1, p2))))
    {
        let Ok(quorums) = Quorums::flexible(members(count), phase1, phase2) else { continue };
        for up in 1..=count {
            let mut cluster = Cluster::new(quorums);
            (up + 1..=count).for_each(|down| cluster.apply(Choice::Crash(NodeId(down))));
            let enough = phase1.max(phase2) <= up;
            assert_eq!(cluster.makes_progress(7), enough, "{up} of {count} are up, quorums {phase1} and {phase2}");
        }
    }
}

#[test]
fn an_old_report_prevents_a_transfer_unless_the_driver_measures() {
    let (old, new) = (NodeId(1), NodeId(2));
    for is_measured in [false, true] {
        let mut cluster = Cluster::of(majority(2), |id| {
            let replica = Replica::new(id, majority(2), Options::default());
            if is_measured { replica.measured() } else { replica }
        });
        cluster.request(old, Request::Campaign).settle();
        cluster.fire(old, Timer::Heartbeat);
        (0..1_030).for_each(|command| cluster.request(old, Request::Propose(command)).settle());
        cluster.request(old, Request::Transfer(new)).settle();
        assert_eq!(cluster.node(new).serves(), is_measured);
    }
}
