//! A simulated cluster that replicates a log. Every node that believes it is the leader receives commands and reads.
//! From time to time, a random node takes a snapshot, campaigns or becomes the target of a leadership transfer.
//!
//! Some runs inject *targeted faults* ([`Mix::targeted_faults`]), which strike at rare moments. In those runs, the
//! workload also times its requests to expose stale reads.

use std::{collections::BTreeMap, hash::Hash, sync::Arc, time::Duration};

use paxos_messages::{
    Bytes, Fact, Observed, Slot,
    multi::{Entry, MAX_PART_BYTES, Output, Request},
};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{Cluster, Mix, OPTIONS, Operator, random_node};

/// A cluster that replicates a log.
pub type Multi<F> = Cluster<F, MultiLoad>;

/// Adapts `cluster` to a leaderless log, so that every node receives commands from the start.
#[must_use]
pub fn without_leader<F>(cluster: Multi<F>) -> Multi<F> {
    Cluster { load: Arc::new(|rng, members| MultiLoad { leaders: members, ..MultiLoad::new(rng, members) }), ..cluster }
}

/// Creates a cluster of `nodes` nodes that replicate a log. `make` creates each node with the options [`OPTIONS`].
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn multi<P, F: Fn(NodeId, Quorums, Options) -> P>(nodes: u8, make: F) -> Multi<impl Fn(NodeId, Quorums) -> P> {
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let cluster = Cluster::new(quorums, move |id, quorums| make(id, quorums, OPTIONS), MultiLoad::new);
    Cluster { adapt: MultiLoad::adapt, ..cluster }
}

/// The workload for a [`Multi`] cluster. The cluster has recovered once every running member has delivered a command
/// that was proposed after the faults ended.
#[derive(Clone, Debug)]
pub struct MultiLoad {
    rng: ChaCha8Rng,
    /// The initial members and the spare nodes.
    nodes: NodeSet,
    /// The maximum interval between polls of this workload while faults are being injected.
    max_interval_ms: u64,
    /// A counter that makes commands and read IDs unique.
    request_number: u64,
    faults_ended: bool,
    /// The nodes that accept commands, either because they believe they are the leader or because the log is
    /// leaderless.
    leaders: NodeSet,
    /// For each node, the first slot that it hasn't delivered to its application since it last started.
    delivered: BTreeMap<NodeId, Slot>,
    /// The slot in which a node first learned a command that was proposed after the faults ended.
    recovery_slot: Option<Slot>,
    /// The simulated operator, which requests membership changes.
    operator: Operator,
    /// The optional features that are enabled for this run.
    mix: Mix,
    /// Whether to request campaigns and leadership transfers. A targeted fault needs a leader that stays in place until
    /// the fault strikes.
    requests_leader_changes: bool,
    /// A node that has just been elected while another node still believes it is the leader.
    new_leader: Option<NodeId>,
    /// The nodes that still believe they are the leader, although another leader has just delivered a slot.
    competing_leaders: NodeSet,
    /// The snapshots to request next, in runs where each node's snapshots differ ([`Mix::unlike`]). All nodes take them
    /// at the same slots.
    pending_snapshots: Vec<(NodeId, Slot)>,
    /// The number of such snapshots requested so far.
    snapshot_count: u64,
    snapshot_problem: Option<String>,
}

/// Returns snapshot data that spans two parts and repeats a single letter. Consecutive numbers give different letters,
/// so a mixture of parts from two recent snapshots is detectable, even if the same node took both.
fn distinct_snapshot(number: u64) -> Bytes {
    vec![b'a' + (number % 26) as u8; MAX_PART_BYTES + 1].into()
}

impl MultiLoad {
    fn new(mut rng: ChaCha8Rng, nodes: NodeSet) -> Self {
        let max_interval_ms = rng.random_range(5..=100);
        Self {
            rng,
            nodes,
            max_interval_ms,
            request_number: 0,
            faults_ended: false,
            leaders: NodeSet::EMPTY,
            delivered: BTreeMap::new(),
            recovery_slot: None,
            operator: Operator::default(),
            mix: Mix::default(),
            requests_leader_changes: true,
            new_leader: None,
            competing_leaders: NodeSet::EMPTY,
            pending_snapshots: Vec::new(),
            snapshot_count: 0,
            snapshot_problem: None,
        }
    }

    /// Enables the features in `mix` for this run.
    fn adapt(&mut self, mix: &Mix) {
        self.mix = mix.clone();
        if self.has_targeted_faults() {
            self.operator.pick_strategy(&mut self.rng);
            self.requests_leader_changes = self.rng.random_bool(0.3);
        }
    }

    /// Returns the number of changes to the set of voters that were completed.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    fn has_targeted_faults(&self) -> bool {
        !self.mix.targeted_faults.is_empty()
    }

    /// Appends a command and a read for `leader`. In runs with batching (`joined`), it adds up to two more commands.
    fn add_leader_requests(&mut self, leader: NodeId, requests: &mut Vec<(NodeId, Request<String>)>) {
        let prefix = if self.faults_ended { AFTER_FAULTS_PREFIX } else { "c" };
        requests.push((leader, Request::Propose(format!("{prefix}{}at{leader}", self.request_number))));

        let extra_commands = if self.mix.joined { self.rng.random_range(0..3) } else { 0 };
        for nth in 0..extra_commands {
            requests.push((leader, Request::Propose(format!("{prefix}{}.{nth}at{leader}", self.request_number))));
        }

        requests.push((leader, Request::Read(self.request_number)));
    }
}

impl<P> Load<P> for MultiLoad
where
    P: Observed<Request = Request<String>, Output = Output<String>, Decree = Entry<String>> + Clone + Hash,
{
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.request_number += 1;

        self.operator.follow(world);
        let membership_change = self.operator.next(self.nodes, &mut self.rng);
        if !self.faults_ended
            && let Some(new_members) = membership_change
        {
            requests.extend(self.leaders.iter().map(|leader| (leader, Request::Propose(new_members.to_string()))));
        }

        for leader in self.leaders {
            self.add_leader_requests(leader, requests);
        }
        if self.faults_ended {
            return Some(now + Duration::from_millis(100));
        }

        // Occasionally request a snapshot, a campaign or a leadership transfer.
        let node = random_node(self.nodes, &mut self.rng);
        match self.rng.random_range(0..20) {
            0..3 if !self.mix.without_snapshots && !self.mix.unlike => {
                if let Some(upto) = self.delivered.get(&node).copied() {
                    requests.push((node, Request::Compact { upto, state: format!("to {upto}").as_bytes().into() }));
                }
            }
            3 if self.requests_leader_changes => requests.push((node, Request::Campaign)),
            4 if self.requests_leader_changes => {
                requests.extend(self.leaders.iter().map(|leader| (leader, Request::Transfer(node))));
            }
            _ => {}
        }

        Some(now + Duration::from_millis(self.rng.random_range(1..=self.max_interval_ms)))
    }

    /// Makes the requests that can't wait for the next call to `ask`.
    ///
    /// A deposed leader can serve a stale read only until its next heartbeat is refused, and random requests would miss
    /// that window. The new leader is therefore given a command immediately, and the old leader is given a read as soon
    /// as that command is chosen.
    fn react(&mut self, requests: &mut Vec<(NodeId, P::Request)>) {
        if let Some(new_leader) = self.new_leader.take() {
            self.request_number += 1;
            requests.push((new_leader, Request::Propose(format!("c{}at{new_leader}", self.request_number))));
        }

        for (node, upto) in std::mem::take(&mut self.pending_snapshots) {
            self.snapshot_count += 1;
            requests.push((node, Request::Compact { upto, state: distinct_snapshot(self.snapshot_count) }));
        }

        for leader in std::mem::take(&mut self.competing_leaders) {
            self.request_number += 1;
            requests.push((leader, Request::Read(self.request_number)));
        }
    }

    fn transfer_request(&self, successor: NodeId) -> Option<P::Request> {
        Some(Request::Transfer(successor))
    }

    fn see(&mut self, _: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Told(id, Output::Leads { .. }) => {
                let is_contested = self.has_targeted_faults() && !self.leaders.is_empty();
                self.new_leader = is_contested.then_some(*id);
                self.leaders.insert(*id);
            }
            Happening::Told(id, Output::Installed { upto, state })
                if self.mix.unlike && state.as_slice().first() != state.as_slice().last() =>
            {
                self.snapshot_problem =
                    Some(format!("{id} mixed parts of two different snapshots of the slots below {upto}"));
            }
            Happening::Told(id, Output::Follows { .. }) => self.leaders = self.leaders.without(*id),
            Happening::Crashed(id, _) => {
                self.leaders = self.leaders.without(*id);
                self.delivered.remove(id);
            }

            Happening::Fact(id, Fact::Learned { slot, value }) => {
                self.delivered.insert(*id, slot.next());

                if self.mix.unlike && slot.next().0 % SNAPSHOT_INTERVAL_SLOTS == 0 {
                    self.pending_snapshots.push((*id, slot.next()));
                }
                if self.has_targeted_faults() && self.leaders.contains(*id) {
                    self.competing_leaders = self.leaders.without(*id);
                }
                if let Entry::Command(command) = value
                    && command.starts_with(AFTER_FAULTS_PREFIX)
                {
                    self.recovery_slot = self.recovery_slot.or(Some(*slot));
                }
            }
            Happening::Fact(id, Fact::Installed { upto }) => _ = self.delivered.insert(*id, *upto),
            _ => {}
        }
    }

    fn on_faults_end(&mut self, _: Duration) {
        self.faults_ended = true;
    }

    fn failure(&mut self, _: &World<P>) -> Option<String> {
        self.snapshot_problem.take()
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        let Some(recovery_slot) = self.recovery_slot else { return false };
        let Some(members) = self.operator.members(nodes) else { return false };
        members.iter().all(|id| self.delivered.get(&id).is_some_and(|delivered| *delivered > recovery_slot))
    }
}

/// Marks the commands that were proposed after the faults ended.
const AFTER_FAULTS_PREFIX: &str = "after";

/// How often every node takes a snapshot if [`Mix::unlike`] is set.
const SNAPSHOT_INTERVAL_SLOTS: u64 = 16;
