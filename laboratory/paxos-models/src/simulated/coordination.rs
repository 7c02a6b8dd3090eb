//! A cluster with the coordination service. Clients at random nodes write, read, compact, hold leases and watch.
//! Some of them give up a request before its answer.
//!
//! `record.rs` checks what they saw. After the faults, each request must get an answer, a new write must reach all
//! nodes and all watches, and all client leases must end, because no client renews them.

mod record;
mod watcher;

use std::{collections::BTreeMap, hash::Hash, time::Duration};

use paxos_coordination::{
    Call, Error, Hosted, Member, Request, TICK,
    api::{
        CompactionRequest, Compare, DeleteRangeRequest, Done, Id, LeaseGrantRequest, Operation, PutRequest,
        RangeRequest, TxnRequest, compare,
    },
    decode, withdrawal,
};
use paxos_kv::{Ask, Output, Timer};
use paxos_messages::Observed;
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Invariant, World, timed::Load};
use rand::{RngExt, seq::IteratorRandom as _};
use rand_chacha::ChaCha8Rng;

use self::{record::Record, watcher::Watcher};
use super::{Cluster, Mix, OPTIONS, Operator, STORE, random_node};
use crate::changed::{Change, Changed};

/// A [`Member`], or a process around one.
pub trait Coordinator: Observed<Request = paxos_kv::Request, Output = Output, Timer = Timer> + Clone + Hash {
    /// The member.
    fn member(&self) -> &Member<impl Hosted>;
}

impl<S: Hosted> Coordinator for Member<S> {
    fn member(&self) -> &Member<impl Hosted> {
        self
    }
}

impl<P: Coordinator, C: Change<P> + Clone + Hash> Coordinator for Changed<P, C> {
    fn member(&self) -> &Member<impl Hosted> {
        self.0.member()
    }
}

/// A cluster of `nodes` nodes. `wrap` makes the process of a node from its member.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn coordination<S: Hosted, P>(
    nodes: u8,
    wrap: impl Fn(Member<S>) -> P,
) -> Cluster<impl Fn(NodeId, Quorums) -> P, CoordinationLoad> {
    coordination_of(nodes, move |id, quorums| wrap(Member::new(Replica::new(id, quorums, OPTIONS), STORE, false)))
}

/// The same as [`coordination`], for members with other settings, such as leases. `make` creates each node.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn coordination_of<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Cluster<F, CoordinationLoad> {
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let mut cluster = Cluster::new(quorums, make, CoordinationLoad::new);
    cluster.adapt = CoordinationLoad::adapt;
    cluster.invariants.retain(|invariant| *invariant != Invariant::Validity); // the nodes make their own commands
    (cluster.limits.faults, cluster.limits.choices) = (Duration::from_secs(8), 12_000); // several times a lease
    cluster
}

/// The requests to the nodes, and the check of their answers.
#[derive(Clone, Debug)]
pub struct CoordinationLoad {
    rng: ChaCha8Rng,
    nodes: NodeSet,
    /// The last number that was used for a request, a value, a lease or a stream.
    number: u64,
    /// The node, the time and the content of each request without an answer.
    waiting: BTreeMap<u64, (NodeId, Duration, Call)>,
    /// The leases that clients still renew.
    held: Vec<i64>,
    watchers: [Watcher; 3],
    record: Record,
    operator: Operator,
    mix: Mix,
    /// Whether the nodes report one by one that they are updated.
    has_updates: bool,
    /// When the faults have ended.
    mended: Option<Duration>,
}

impl CoordinationLoad {
    /// Each transaction of this load has more bytes than this, and each other write has less.
    pub const SHORT: usize = 40;

    fn new(rng: ChaCha8Rng, nodes: NodeSet) -> Self {
        let (waiting, held, watchers, record, operator, mix, has_updates) = Default::default();
        Self { rng, nodes, number: 0, waiting, held, watchers, record, operator, mix, has_updates, mended: None }
    }

    fn adapt(&mut self, mix: &Mix) {
        self.mix = mix.clone();
        if !mix.aims.is_empty() {
            self.operator.aim(&mut self.rng);
        }
    }

    /// For [`Cluster::adapt`], with members that [halve](Member::halving_above) the writes above
    /// [`SHORT`](Self::SHORT). They refuse transactions until the load has introduced all of them.
    pub fn adapt_with_updates(&mut self, mix: &Mix) {
        self.adapt(mix);
        self.has_updates = true;
    }

    /// The number of events of each kind. They show what a run has tested.
    #[must_use]
    pub fn tally(&self) -> Vec<(&'static str, u64)> {
        self.record.tally.iter().map(|(name, count)| (*name, *count)).collect()
    }

    /// The number of changes of the voters that were chosen and settled.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    fn random_call(&mut self) -> Call {
        let (revision, lease) = (self.record.recent(&mut self.rng), self.held.iter().copied().choose(&mut self.rng));
        let (key, other) = (self.rng.random_range(0..3), self.rng.random_range(3..5));
        let range_end = KEYS[self.rng.random_range(key + 1..=3)].into();
        let delete = DeleteRangeRequest { key: KEYS[key].into(), range_end, prev_kv: true };
        match (self.rng.random_range(0..40), lease) {
            (0..3, _) if self.held.len() < 3 => {
                self.held.push(self.number.cast_signed() + 1);
                Call::Grant(LeaseGrantRequest { ttl: record::TTL.into(), id: self.number.cast_signed() + 1 })
            }
            (3..15, Some(id)) => {
                self.held.retain(|held| *held != id || self.rng.random_bool(0.8)); // this can be the last renewal
                Call::KeepAlive(Id { id })
            }
            (15, Some(id)) if self.rng.random_bool(0.3) => Call::Revoke(Id { id }),
            (16..19, Some(id)) => Call::Put(self.put(other, id)),
            (19, _) => Call::Compact(CompactionRequest { revision, physical: false }),
            (20..23, _) => Call::Delete(delete),
            (23..26, _) => Call::Txn(TxnRequest {
                compare: vec![Compare { key: KEYS[key].into(), result: compare::GREATER, ..Compare::default() }],
                success: vec![Operation::Put(self.put(other, 0)).into(), Operation::Delete(delete).into()],
                failure: [key, 7 - other].map(|key| Operation::Put(self.put(key, 0)).into()).into(),
            }),
            (kind @ 26..34, _) => Call::Range(RangeRequest {
                key: delete.key,
                range_end: END.into(),
                revision: if kind == 26 { revision } else { 0 },
                serializable: kind == 27,
                ..RangeRequest::default()
            }),
            _ => Call::Put(self.put(key, 0)),
        }
    }

    /// From time to time, withdraws the oldest write that waits. The check still gets the answer of the node, so a
    /// write that the node refuses must have no effect.
    fn give_up(&mut self) -> Option<(NodeId, paxos_kv::Request)> {
        let is_write = |call: &Call| matches!(call, Call::Put(_) | Call::Delete(_) | Call::Txn(_));
        let (id, (node, ..)) = self.waiting.iter().find(|(_, (.., call))| is_write(call))?;
        let request = self.number.is_multiple_of(16).then(|| (*node, paxos_kv::Request::client(0, withdrawal(*id))))?;
        self.record.count("withdrawn writes", 1);
        Some(request)
    }

    fn put(&self, key: usize, lease: i64) -> PutRequest {
        PutRequest { key: KEYS[key].into(), value: self.number.to_string().into(), lease, ..PutRequest::default() }
    }

    fn send(&mut self, now: Duration, node: NodeId, call: Call) -> (NodeId, paxos_kv::Request) {
        self.number += 1;
        self.record.sent(&call);
        self.waiting.insert(self.number, (node, now, call.clone()));
        (node, paxos_kv::Request::client(self.number, Request::new(self.number, call).ask()))
    }
}

impl<P: Coordinator> Load<P> for CoordinationLoad {
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.operator.follow(world);
        let up: NodeSet = self.nodes.iter().filter(|id| world.is_up(*id)).collect();
        up.iter().for_each(|id| self.record.look(now, id, world.process(id).member()));
        let members = self.operator.members(up).unwrap_or(up);
        let next = Some(now + Duration::from_millis(self.rng.random_range(1..=40)));
        let Some(node) = members.iter().choose(&mut self.rng) else { return next };
        for position in 0..self.watchers.len() {
            let (watcher, is_mended) = (&mut self.watchers[position], self.mended.is_some());
            for (node, call) in watcher.turn((node, self.number + 1), is_mended, &mut self.record, &mut self.rng) {
                requests.push(self.send(now, node, call));
            }
        }
        if self.mended.is_some_and(|mended| self.record.written <= mended) {
            requests.push(self.send(now, node, Call::Put(self.put(0, 0))));
        } else if self.mended.is_none() {
            let call = self.random_call();
            requests.push(self.send(now, node, call));
            requests.extend(self.give_up());
            if self.has_updates
                && let Some(old) = world.process(node).member().outdated().iter().next()
                && self.rng.random_bool(0.3)
            {
                requests.push(self.send(now, node, Call::introduction(old, old.to_string())));
            }
            // While the nodes follow two leaders, one of them was replaced. Only a read in this time can get old data.
            let leaders: NodeSet =
                up.iter().filter_map(|id| world.process(id).member().service().replica().leader()).collect();
            if !self.mix.aims.is_empty() && 1 < leaders.len() {
                let all = RangeRequest { key: KEYS[0].into(), range_end: END.into(), ..RangeRequest::default() };
                requests.push(self.send(now, node, Call::Range(all)));
            }
            if let Some(next) = self.operator.next(self.nodes, &mut self.rng) {
                let change = paxos_kv::Request::client(0, Ask::Change(Box::new(next)));
                requests.extend(up.iter().map(|node| (node, change.clone())));
            }
            let other = random_node(self.nodes, &mut self.rng);
            let rare = [paxos_kv::Request::Campaign, paxos_kv::Request::Transfer(other), paxos_kv::Request::Snapshot];
            let rare = rare.into_iter().take(2 + usize::from(!self.mix.without_snapshots));
            requests.extend(rare.into_iter().nth(self.rng.random_range(0..150)).map(|request| (node, request)));
        }
        next
    }

    fn hand_over(&self, successor: NodeId) -> Option<P::Request> {
        Some(paxos_kv::Request::Transfer(successor))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Told(_, Output::Answer { token, reply }) => match self.waiting.remove(token) {
                Some((.., Call::Poll(poll))) => {
                    self.watchers.iter_mut().for_each(|watcher| watcher.hear(poll.stream, reply, &mut self.record));
                }
                Some((_, begin, call)) => {
                    match (self.has_updates, &call, decode::<Done>(reply)) {
                        (true, Call::Txn(_), Ok(_)) => self.record.count("writes in halves", 1),
                        (true, _, Err(Error::TooLarge)) => self.record.count("commands refused as too new", 1),
                        _ => {}
                    }
                    self.record.ended(begin, &call, Some((now, reply)));
                }
                None => {}
            },
            Happening::Crashed(id, _) => {
                let lost = self.waiting.extract_if(.., |_, (node, ..)| node == id);
                lost.for_each(|(_, (_, begin, call))| self.record.ended(begin, &call, None));
                self.watchers.iter_mut().for_each(|watcher| watcher.crashed(*id));
            }
            Happening::Fired(id, Timer::Own(TICK)) => self.record.ticked(now, *id),
            _ => {}
        }
    }

    fn mended(&mut self, now: Duration) {
        self.mended = Some(now);
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<P>) -> bool {
        let Some((mended, nodes)) = self.mended.zip(self.operator.members(nodes)) else { return false };
        let revision = self.record.revision();
        let mut stores = nodes.iter().map(|id| world.process(id).member().store());
        mended < self.record.written
            && self.waiting.values().all(|(.., call)| matches!(call, Call::Poll(_)))
            && self.watchers.iter().all(|watcher| revision < watcher.next)
            && stores.all(|store| store.revision() == revision && store.leases().next().is_none())
    }

    fn complaint(&mut self, _: &World<P>) -> Option<String> {
        self.record.judge().err()
    }
}

/// The keys, in order. Only the last two get leases, and only the others are deleted by clients.
const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];
/// The end of a range that contains the last key.
const END: &str = "z";
