//! Whole-cluster tests, covering every pattern of link failures as well as leader changes.
//!
//! The other files test individual components (`tests/components.rs`), invalid messages (`tests/invalid_messages.rs`),
//! leaders that ask only a quorum (`tests/thrifty.rs`), messages that cover several slots (`tests/batching.rs`),
//! membership changes (`tests/membership.rs`), and lost or delayed messages (`tests/retransmission.rs`). The scripts in
//! `tests/rare` are runs that random searches don't find. The tests in `paxos-models` measure the cost of a command.

mod batching;
mod components;
mod invalid_messages;
mod membership;
mod retransmission;
mod thrifty;

use alloc::{collections::BTreeMap, vec, vec::Vec};

use paxos_messages::{
    Ballot, Slot, Tuning,
    multi::{Entry, Message, Output, Request, Timer},
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Invariant, Loopback, Setting, World};

use super::*;

/// The maximum number of slots that a leader has in progress.
const WINDOW: u64 = 8;
/// The number of rounds between two election timeouts, which the nodes take in turns.
const ROUNDS_PER_ELECTION_TIMEOUT: usize = 4;
/// A follower's election timer may fire only after this many rounds without a heartbeat.
const MIN_SILENT_ROUNDS: usize = 3;
/// How long a cluster has to choose a command, in rounds for each of its nodes.
const MAX_ROUNDS_PER_NODE: usize = 40;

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
    /// The number of calls to `tick` so far.
    round: usize,
    /// The round in which each node last received a heartbeat from its leader, which restarts the node's election
    /// timer.
    last_heartbeat: BTreeMap<NodeId, usize>,
}

impl Cluster {
    fn new(quorums: Quorums) -> Self {
        Self::with_replicas(quorums, |id| {
            Replica::new(id, quorums, Options { window: WINDOW, ..Options::default() }).tuned(Tuning::NONE)
        })
    }

    fn with_replicas(quorums: Quorums, new_replica: impl Fn(NodeId) -> Replica<u64>) -> Self {
        let world = World::new(Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce }, new_replica);
        Self { world, outputs: Vec::new(), round: 0, last_heartbeat: BTreeMap::new() }
    }

    /// A cluster in which `leader` has been elected and accepts requests.
    fn led_by(quorums: Quorums, leader: NodeId) -> Self {
        let mut cluster = Self::new(quorums);
        cluster.request(leader, Request::Campaign).deliver_all();
        assert!(cluster.node(leader).serves());
        cluster
    }

    fn node(&self, id: NodeId) -> &Replica<u64> {
        self.world.process(id)
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.world.setting().quorums.members().iter()
    }

    /// Executes one step of the simulation, which must be possible in the current state.
    fn apply(&mut self, choice: Choice<Timer, Request<u64>>) {
        assert_eq!(self.world.obstacle(&choice), None, "{choice:?}");
        self.world.apply(&choice, &mut self.outputs);
    }

    fn deliver_all(&mut self) {
        self.world.stabilize(&mut self.outputs);
    }

    fn request(&mut self, id: NodeId, request: Request<u64>) -> &mut Self {
        self.apply(Choice::Request(id, request));
        self
    }

    /// Fires a timer if it is set, then delivers all messages.
    fn fire(&mut self, id: NodeId, timer: Timer) {
        if self.world.is_up(id) && self.world.timers(id).contains(&timer) {
            self.apply(Choice::Fire(id, timer));
            self.deliver_all();
        }
    }

    /// Runs one round, in which each leader sends a heartbeat. In every fourth round, one node's election timer fires,
    /// unless that node is a follower that has received a heartbeat in the last three rounds.
    fn tick(&mut self) {
        self.round += 1;

        let nodes: Vec<NodeId> = self.nodes().collect();
        let leaders: Vec<NodeId> = nodes.iter().copied().filter(|id| self.node(*id).leads().is_some()).collect();
        for id in &nodes {
            self.fire(*id, Timer::Heartbeat);
        }

        // Record which followers have received their leader's heartbeat.
        let cut_links = self.world.cut_links();
        for id in &nodes {
            let leader = self.node(*id).leader().filter(|leader| leaders.contains(leader) && leader != id);
            if leader.is_some_and(|leader| !cut_links.contains(&(leader, *id))) {
                self.last_heartbeat.insert(*id, self.round);
            }
        }

        let candidate = nodes[self.round / ROUNDS_PER_ELECTION_TIMEOUT % nodes.len()];
        let has_timed_out =
            self.last_heartbeat.get(&candidate).is_none_or(|round| round + MIN_SILENT_ROUNDS <= self.round);
        let is_election_round = self.round.is_multiple_of(ROUNDS_PER_ELECTION_TIMEOUT);
        if is_election_round && (has_timed_out || self.node(candidate).leads().is_some()) {
            self.fire(candidate, Timer::Election);
        }
    }

    /// Whether `command` is chosen within a fixed number of rounds. In each round, every node that accepts requests
    /// proposes it. No invariant may be violated.
    fn makes_progress(&mut self, command: u64) -> bool {
        let entry = Entry::Command(command);
        let is_chosen = |output: &Output<u64>| matches!(output, Output::Chosen { value, .. } if *value == entry);

        let has_progressed = (0..MAX_ROUNDS_PER_NODE * self.nodes().count()).any(|_| {
            self.tick();
            for id in self.nodes() {
                if self.node(id).serves() {
                    self.request(id, Request::Propose(command)).deliver_all();
                }
            }
            self.outputs.iter().any(|(_, output)| is_chosen(output))
        });

        assert_eq!(self.world.violated(&Invariant::ALL), None);
        has_progressed
    }

    /// For each node, the ballot in which it believes that it leads.
    fn leader_ballots(&self) -> Vec<Option<Ballot>> {
        self.nodes().map(|id| self.node(id).leads()).collect()
    }
}

/// The connected pairs among `count` nodes. Each bit of `graph` stands for one pair.
fn linked_pairs(count: u8, graph: u32) -> Vec<(NodeId, NodeId)> {
    let pairs = (1..=count).flat_map(|low| (low + 1..=count).map(move |high| (NodeId(low), NodeId(high))));
    pairs.enumerate().filter(|(bit, _)| graph >> bit & 1 == 1).map(|(_, pair)| pair).collect()
}

/// For every pattern of broken links between five nodes, commands are chosen if and only if some node can reach a
/// majority. This includes the three cases from the OmniPaxos paper (quorum loss, constrained election, chained).
#[test]
fn progress_requires_a_node_that_reaches_a_majority() {
    let quorums = majority(5);
    let mut connected_graphs = 0;

    // Five nodes form ten pairs, each of which is linked or not.
    for graph in 0..1 << 10 {
        let links = linked_pairs(5, graph);
        let link_works = |from, to| links.contains(&(from, to)) || links.contains(&(to, from));
        let reachable_count =
            |id: NodeId| members(5).iter().filter(|other| *other == id || link_works(id, *other)).count();
        let reaches_majority = members(5).iter().any(|id| reachable_count(id) >= 3);
        connected_graphs += u32::from(reaches_majority);

        let mut cluster = Cluster::led_by(quorums, NodeId(1));
        cluster.world.set_links(link_works);
        assert_eq!(cluster.makes_progress(7), reaches_majority, "{links:?}");
    }

    assert!(connected_graphs > 0 && connected_graphs < 1 << 10, "{connected_graphs}");
}

/// Cuts all links for which `link_works` returns false and waits until a command is chosen. From then on, the leader
/// must not change. Returns that leader's ballot.
fn wait_for_stable_leader(cluster: &mut Cluster, link_works: fn(NodeId, NodeId) -> bool) -> Option<Ballot> {
    cluster.world.set_links(link_works);
    assert!(cluster.makes_progress(7));
    for _ in 0..40 {
        cluster.tick();
    }

    let ballots = cluster.leader_ballots();
    assert!((8..20).all(|command| cluster.makes_progress(command)));
    assert_eq!(cluster.leader_ballots(), ballots, "no node replaces the leader");
    assert_eq!(ballots.iter().flatten().count(), 1, "earlier leaders have stepped down");

    ballots.into_iter().flatten().next()
}

/// *Quorum loss*: only the links to one node, the hub, still work, and a different node leads. The leader must step
/// down so that the hub can lead, and must not depose the hub afterwards.
#[test]
fn hub_takes_over_after_quorum_loss() {
    const HUB: NodeId = NodeId(3);
    for leader in members(5).without(HUB) {
        let mut cluster = Cluster::led_by(majority(5), leader);
        let final_ballot = wait_for_stable_leader(&mut cluster, |from, to| from == HUB || to == HUB);
        assert_eq!(final_ballot.map(|ballot| ballot.node), Some(HUB));
    }
}

/// *Constrained election*: the only node that can reach a quorum has missed the latest commands. It still becomes
/// leader.
#[test]
fn lagging_node_wins_a_constrained_election() {
    let leader = NodeId(1);
    let lagging = NodeId(3);
    let mut cluster = Cluster::led_by(majority(5), leader);

    cluster.world.set_links(|from, to| from != lagging && to != lagging);
    for command in 10..20 {
        cluster.request(leader, Request::Propose(command)).deliver_all();
    }
    assert_eq!(cluster.node(lagging).learner().learned(), Slot(0));

    cluster.world.set_links(|from, to| (from == lagging || to == lagging) && from != leader && to != leader);
    assert!(cluster.makes_progress(7));
    assert!(cluster.node(lagging).serves());
    assert!(cluster.node(lagging).learner().learned() > Slot(10), "the leader has learned the missed slots");
}

/// *Chained*: the links form the chain n1, n2, n3, and n3 leads. n1 receives no heartbeats, so it sends a `Probe` to
/// n2, which still receives them and doesn't reply. The leader therefore keeps its role. Only a leader at the end of a
/// five-node chain is replaced, because it can't reach a quorum.
#[test]
fn leader_in_a_chain_stays_if_it_reaches_a_quorum() {
    let cases = [(3, 3, true), (3, 2, true), (5, 2, true), (5, 3, true), (5, 4, true), (5, 5, false)];
    for (count, leader, stays_leader) in cases {
        let mut cluster = Cluster::led_by(majority(count), NodeId(leader));
        let initial_ballot = cluster.node(NodeId(leader)).leads();

        let final_ballot = wait_for_stable_leader(&mut cluster, |from, to| from.0.abs_diff(to.0) == 1);
        assert_eq!(final_ballot == initial_ballot, stays_leader, "{count} {leader}");
    }
}

/// For every pattern of one-way links between three nodes, commands are chosen if and only if two nodes can communicate
/// in both directions.
#[test]
fn two_nodes_with_links_in_both_directions_make_progress() {
    let pairs = linked_pairs(3, 0b111);
    let directed_links: Vec<_> = pairs.iter().flat_map(|&(low, high)| [(low, high), (high, low)]).collect();

    // Each bit of `graph` says whether one of the six directed links works.
    for graph in 0..1 << 6 {
        let link_works = |from, to| (0..6).any(|bit| graph >> bit & 1 == 1 && directed_links[bit] == (from, to));
        let has_two_way_link = pairs.iter().any(|&(low, high)| link_works(low, high) && link_works(high, low));

        let mut cluster = Cluster::led_by(majority(3), NodeId(1));
        cluster.world.set_links(link_works);
        assert_eq!(cluster.makes_progress(7), has_two_way_link, "{graph:06b}");
    }
}

/// A cluster makes progress if and only if the running nodes form a quorum for both phases. The test covers up to six
/// nodes and all quorum sizes.
#[test]
fn only_a_quorum_makes_progress() {
    // Every combination of a cluster size, a phase-1 quorum size and a phase-2 quorum size.
    let sizes = (1..=6).flat_map(|count| (1..=count).flat_map(move |p1| (1..=count).map(move |p2| (count, p1, p2))));
    for (count, phase1, phase2) in sizes {
        let Ok(quorums) = Quorums::flexible(members(count), phase1, phase2) else { continue };
        for running in 1..=count {
            let mut cluster = Cluster::new(quorums);
            for crashed in running + 1..=count {
                cluster.apply(Choice::Crash(NodeId(crashed)));
            }

            let has_quorums = running >= phase1.max(phase2);
            assert_eq!(
                cluster.makes_progress(7),
                has_quorums,
                "{running} of {count} are up, quorums {phase1} and {phase2}"
            );
        }
    }
}

#[test]
fn stale_progress_blocks_a_transfer_unless_the_driver_checks_the_lag() {
    let leader = NodeId(1);
    let target = NodeId(2);
    for driver_checks_lag in [false, true] {
        let mut cluster = Cluster::with_replicas(majority(2), |id| {
            let tuning = if driver_checks_lag { Tuning::NONE.with_measured_lag() } else { Tuning::NONE };
            Replica::new(id, majority(2), Options::default()).tuned(tuning)
        });
        cluster.request(leader, Request::Campaign).deliver_all();
        cluster.fire(leader, Timer::Heartbeat);

        // Without another heartbeat, the target's latest report falls more than 1,024 slots behind.
        for command in 0..1_030 {
            cluster.request(leader, Request::Propose(command)).deliver_all();
        }

        cluster.request(leader, Request::Transfer(target)).deliver_all();
        assert_eq!(cluster.node(target).serves(), driver_checks_lag);
    }
}
