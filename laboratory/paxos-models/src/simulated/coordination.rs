//! A simulated cluster that runs the etcd-style coordination service. Clients at random nodes write, read, compact the
//! history, hold leases and watch keys. Some of them withdraw a request before it receives a response.
//!
//! `observations.rs` checks what the clients observed. After the faults end, every request except a watch's poll must
//! receive a response, a new write must reach all nodes and all watches, and all client leases must expire, because
//! nobody renews them.

mod observations;
mod watcher;

use std::{collections::BTreeMap, hash::Hash, time::Duration};

use paxos_coordination::{
    Call, Hosted, Member, Request, TICK,
    api::{
        CompactionRequest, Compare, DeleteRangeRequest, Done, Id, LeaseGrantRequest, Operation, PutRequest,
        RangeRequest, TxnRequest, compare,
    },
    decode, withdrawal,
};
use paxos_kv::{Ask, Output, Timer};
use paxos_messages::{Observed, Tunable as _, Tuning};
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Invariant, World, timed::Load};
use rand::{RngExt, seq::IteratorRandom as _};
use rand_chacha::ChaCha8Rng;

use self::{
    observations::Observations,
    watcher::{StreamId, Watcher},
};
use super::{Cluster, Mix, OPTIONS, Operator, STORE, random_node};
use crate::changed::{Change, Changed};

/// A coordination service node: either a [`Member`] or a process that wraps one.
pub trait Coordinator: Observed<Request = paxos_kv::Request, Output = Output, Timer = Timer> + Clone + Hash {
    /// Returns the underlying member.
    fn member(&self) -> &Member<impl Hosted>;
}

impl<S: Hosted> Coordinator for Member<S> {
    fn member(&self) -> &Member<impl Hosted> {
        self
    }
}

impl<P: Coordinator, C: Change<P> + Clone + Hash> Coordinator for Changed<P, C> {
    fn member(&self) -> &Member<impl Hosted> {
        let Self(process, _) = self;
        process.member()
    }
}

/// Creates a coordination service cluster of `nodes` nodes. `wrap` turns each node's [`Member`] into the process to
/// run.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn coordination<S: Hosted, P>(
    nodes: u8,
    wrap: impl Fn(Member<S>) -> P,
) -> Cluster<impl Fn(NodeId, Quorums) -> P, CoordinationLoad> {
    let keeps_history = false;
    coordination_of(nodes, move |id, quorums| {
        wrap(Member::new(Replica::new(id, quorums, OPTIONS).tuned(Tuning::NONE), STORE, keeps_history))
    })
}

/// Like [`coordination`], but uses `make` to create each node, so that you can enable other options such as leases.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn coordination_of<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Cluster<F, CoordinationLoad> {
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let mut cluster = Cluster::new(quorums, make, CoordinationLoad::new);

    cluster.adapt = CoordinationLoad::adapt;
    // The nodes generate commands of their own, which `Validity` would report as never requested.
    cluster.invariants.retain(|invariant| *invariant != Invariant::Validity);
    cluster.limits.faults = Duration::from_secs(8); // several times the TTL of a lease
    cluster.limits.choices = 12_000;

    cluster
}

/// The workload for a coordination service cluster, which also checks the responses.
#[derive(Clone, Debug)]
pub struct CoordinationLoad {
    rng: ChaCha8Rng,
    nodes: NodeSet,
    /// The last ID assigned to a request. Values, lease IDs and stream IDs are derived from it to make them unique.
    last_id: u64,
    /// The requests that are waiting for a response, by ID.
    pending: BTreeMap<u64, PendingCall>,
    /// The IDs of the leases that clients are still renewing.
    held_leases: Vec<i64>,
    watchers: [Watcher; 3],
    observations: Observations,
    /// The simulated operator, which requests membership changes.
    operator: Operator,
    /// The optional features that are enabled for this run.
    mix: Mix,
    /// Whether the members split every transaction into two halves.
    splits_transactions: bool,
    /// The time at which the faults ended.
    faults_ended_at: Option<Duration>,
}

/// A request that is waiting for a response.
#[derive(Clone, Debug)]
struct PendingCall {
    node: NodeId,
    sent_at: Duration,
    call: Call,
}

impl CoordinationLoad {
    /// A size that separates this workload's writes: every transaction is larger, and every other write is smaller.
    pub const SPLIT_THRESHOLD_BYTES: usize = 40;

    fn new(rng: ChaCha8Rng, nodes: NodeSet) -> Self {
        Self {
            rng,
            nodes,
            last_id: 0,
            pending: BTreeMap::new(),
            held_leases: Vec::new(),
            watchers: Default::default(),
            observations: Observations::default(),
            operator: Operator::default(),
            mix: Mix::default(),
            splits_transactions: false,
            faults_ended_at: None,
        }
    }

    /// Enables the features in `mix` for this run.
    fn adapt(&mut self, mix: &Mix) {
        self.mix = mix.clone();
        if self.has_targeted_faults() {
            self.operator.pick_strategy(&mut self.rng);
        }
    }

    /// Whether the run has faults that wait for a rare moment to strike.
    fn has_targeted_faults(&self) -> bool {
        !self.mix.targeted_faults.is_empty()
    }

    /// A value for [`Cluster::adapt`] that also counts the writes that were sent in halves. Use it with members that
    /// [split](Member::halving_above) writes larger than [`SPLIT_THRESHOLD_BYTES`](Self::SPLIT_THRESHOLD_BYTES).
    pub fn adapt_with_halves(&mut self, mix: &Mix) {
        self.adapt(mix);
        self.splits_transactions = true;
    }

    /// Returns the number of events of each kind, which shows what the run has exercised.
    #[must_use]
    pub fn tally(&self) -> Vec<(&'static str, u64)> {
        self.observations.tally.iter().map(|(name, count)| (*name, *count)).collect()
    }

    /// Returns the number of changes to the set of voters that were completed.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    /// Picks a random client call. The width of each range in the `match` is that call's relative weight.
    fn random_call(&mut self) -> Call {
        let recent_revision = self.observations.random_recent_revision(&mut self.rng);
        let held_lease = self.held_leases.iter().copied().choose(&mut self.rng);

        // These are indexes into `KEYS`, whose first three keys can be deleted and whose last two can have leases.
        let key = self.rng.random_range(0..3);
        let leasable_key = self.rng.random_range(3..5);
        let other_leasable_key = if leasable_key == 3 { 4 } else { 3 };
        let range_end = KEYS[self.rng.random_range(key + 1..=3)].into();
        let delete = DeleteRangeRequest { key: KEYS[key].into(), range_end, prev_kv: true };

        match (self.rng.random_range(0..40), held_lease) {
            (0..3, _) if self.held_leases.len() < MAX_HELD_LEASES => {
                let lease_id = self.last_id.cast_signed() + 1;
                self.held_leases.push(lease_id);
                Call::Grant(LeaseGrantRequest { ttl: observations::LEASE_TTL_SECS.into(), id: lease_id })
            }
            (3..15, Some(id)) => {
                // With a probability of 20%, this is the lease's last renewal.
                self.held_leases.retain(|held_id| *held_id != id || self.rng.random_bool(0.8));
                Call::KeepAlive(Id { id })
            }
            (15, Some(id)) if self.rng.random_bool(0.3) => Call::Revoke(Id { id }),
            (16..19, Some(id)) => Call::Put(self.put_request(leasable_key, id)),
            (19, _) => Call::Compact(CompactionRequest { revision: recent_revision, physical: false }),
            (20..23, _) => Call::Delete(delete),
            (23..26, _) => Call::Txn(TxnRequest {
                compare: vec![Compare { key: KEYS[key].into(), result: compare::GREATER, ..Compare::default() }],
                success: vec![
                    Operation::Put(self.put_request(leasable_key, NO_LEASE)).into(),
                    Operation::Delete(delete).into(),
                ],
                failure: [key, other_leasable_key]
                    .map(|key| Operation::Put(self.put_request(key, NO_LEASE)).into())
                    .into(),
            }),
            // One read in eight is at a past revision, and another is served locally and may be stale.
            (roll @ 26..34, _) => Call::Range(RangeRequest {
                key: delete.key,
                range_end: END_OF_KEYS.into(),
                revision: if roll == 26 { recent_revision } else { 0 },
                serializable: roll == 27,
                ..RangeRequest::default()
            }),
            _ => Call::Put(self.put_request(key, NO_LEASE)),
        }
    }

    /// Occasionally returns a request that withdraws the oldest pending write. The node's response is still checked, so
    /// a write that the node rejects must have no effect.
    fn maybe_withdraw_write(&mut self) -> Option<(NodeId, paxos_kv::Request)> {
        let is_write = |call: &Call| matches!(call, Call::Put(_) | Call::Delete(_) | Call::Txn(_));
        let (id, oldest) = self.pending.iter().find(|(_, entry)| is_write(&entry.call))?;
        if !self.last_id.is_multiple_of(WITHDRAWAL_INTERVAL_REQUESTS) {
            return None;
        }

        self.observations.add_to_tally("withdrawn writes", 1);
        Some((oldest.node, paxos_kv::Request::client(0, withdrawal(*id))))
    }

    /// Builds a put whose value is unique to the next request.
    fn put_request(&self, key_index: usize, lease: i64) -> PutRequest {
        PutRequest {
            key: KEYS[key_index].into(),
            value: self.last_id.to_string().into(),
            lease,
            ..PutRequest::default()
        }
    }

    /// Assigns `call` an ID, records it as pending, and returns the request to send to `node`.
    fn start_call(&mut self, now: Duration, node: NodeId, call: Call) -> (NodeId, paxos_kv::Request) {
        self.last_id += 1;
        self.observations.on_call_sent(&call);
        self.pending.insert(self.last_id, PendingCall { node, sent_at: now, call: call.clone() });
        (node, paxos_kv::Request::client(self.last_id, Request::new(self.last_id, call).ask()))
    }

    /// Appends one round of random requests while faults are being injected. The client calls go to `node`.
    fn add_random_requests<P: Coordinator>(
        &mut self,
        now: Duration,
        world: &World<P>,
        node: NodeId,
        running_nodes: NodeSet,
        requests: &mut Vec<(NodeId, paxos_kv::Request)>,
    ) {
        let call = self.random_call();
        requests.push(self.start_call(now, node, call));
        requests.extend(self.maybe_withdraw_write());

        // If the nodes follow different leaders, one of those has been deposed. Only a read in this window can be
        // stale.
        let leader_of = |id| world.process(id).member().service().replica().leader();
        let leaders: NodeSet = running_nodes.iter().filter_map(leader_of).collect();
        if self.has_targeted_faults() && leaders.len() > 1 {
            let all_keys =
                RangeRequest { key: KEYS[0].into(), range_end: END_OF_KEYS.into(), ..RangeRequest::default() };
            requests.push(self.start_call(now, node, Call::Range(all_keys)));
        }

        if let Some(new_members) = self.operator.next(self.nodes, &mut self.rng) {
            let change = paxos_kv::Request::client(0, Ask::Change(Box::new(new_members)));
            requests.extend(running_nodes.iter().map(|id| (id, change.clone())));
        }

        // Each of these requests is picked with a probability of 1 in 150.
        let successor = random_node(self.nodes, &mut self.rng);
        let mut rare_requests = vec![paxos_kv::Request::Campaign, paxos_kv::Request::Transfer(successor)];
        if !self.mix.without_snapshots {
            rare_requests.push(paxos_kv::Request::Snapshot);
        }
        if let Some(request) = rare_requests.into_iter().nth(self.rng.random_range(0..150)) {
            requests.push((node, request));
        }
    }
}

impl<P: Coordinator> Load<P> for CoordinationLoad {
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.operator.follow(world);
        let running_nodes: NodeSet = self.nodes.iter().filter(|id| world.is_up(*id)).collect();
        for id in running_nodes {
            self.observations.observe_node(now, id, world.process(id).member());
        }

        let members = self.operator.members(running_nodes).unwrap_or(running_nodes);
        let next_poll_at = Some(now + Duration::from_millis(self.rng.random_range(1..=40)));
        let Some(node) = members.iter().choose(&mut self.rng) else { return next_poll_at };

        for index in 0..self.watchers.len() {
            let faults_ended = self.faults_ended_at.is_some();
            let new_stream = StreamId { node, number: self.last_id + 1 };
            let calls =
                self.watchers[index].next_calls(new_stream, faults_ended, &mut self.observations, &mut self.rng);
            for (node, call) in calls {
                requests.push(self.start_call(now, node, call));
            }
        }

        match self.faults_ended_at {
            None => self.add_random_requests(now, world, node, running_nodes, requests),
            // Keep writing until a write that was sent after the faults has succeeded.
            Some(ended_at) if self.observations.last_write_sent_at <= ended_at => {
                requests.push(self.start_call(now, node, Call::Put(self.put_request(0, NO_LEASE))));
            }
            Some(_) => {}
        }
        next_poll_at
    }

    fn transfer_request(&self, successor: NodeId) -> Option<P::Request> {
        Some(paxos_kv::Request::Transfer(successor))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Told(_, Output::Answer { token, reply }) => match self.pending.remove(token) {
                Some(PendingCall { call: Call::Poll(poll), .. }) => {
                    for watcher in &mut self.watchers {
                        watcher.on_poll_response(poll.stream, reply, &mut self.observations);
                    }
                }
                Some(PendingCall { sent_at, call, .. }) => {
                    if self.splits_transactions && matches!(call, Call::Txn(_)) && decode::<Done>(reply).is_ok() {
                        self.observations.add_to_tally("writes in halves", 1);
                    }
                    self.observations.on_call_finished(sent_at, &call, Some((now, reply)));
                }
                None => {}
            },
            Happening::Crashed(id, _) => {
                for (_, lost_call) in self.pending.extract_if(.., |_, entry| entry.node == *id) {
                    self.observations.on_call_finished(lost_call.sent_at, &lost_call.call, None);
                }
                for watcher in &mut self.watchers {
                    watcher.on_crash(*id);
                }
            }
            Happening::Fired(id, Timer::Own(TICK)) => self.observations.on_tick(now, *id),
            _ => {}
        }
    }

    fn on_faults_end(&mut self, now: Duration) {
        self.faults_ended_at = Some(now);
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<P>) -> bool {
        let Some(ended_at) = self.faults_ended_at else { return false };
        let Some(members) = self.operator.members(nodes) else { return false };

        let revision = self.observations.revision();
        let mut stores = members.iter().map(|id| world.process(id).member().store());

        self.observations.last_write_sent_at > ended_at
            && self.pending.values().all(|entry| matches!(entry.call, Call::Poll(_)))
            && self.watchers.iter().all(|watcher| watcher.next_revision > revision)
            && stores.all(|store| store.revision() == revision && store.leases().next().is_none())
    }

    fn failure(&mut self, _: &World<P>) -> Option<String> {
        self.observations.check().err()
    }
}

/// The keys, in sorted order. Only the last two are attached to leases, and clients delete only the first three.
const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];
/// A range end that sorts after all the keys.
const END_OF_KEYS: &str = "z";

const NO_LEASE: i64 = 0;
const MAX_HELD_LEASES: usize = 3;
const WITHDRAWAL_INTERVAL_REQUESTS: u64 = 16;
