//! What the clients and the nodes have shown, and its check: `paxos_judge::revisions`, equal states, and the rule that
//! a client lease lasts for its time after the client has *sent* its last successful renewal.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    time::Duration,
};

use paxos_coordination::{
    Call, Error, Hosted, Member, TICK,
    api::{Done, KeyValue, LeaseResponse, Operation, Outcome, PutRequest, RangeResponse, TxnResponse},
    decode,
};
use paxos_judge::{
    End,
    revisions::{Read, Seen, Version, Write},
};
use paxos_kv::Reply;
use paxos_messages::Slot;
use paxos_process::NodeId;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    pub(super) seen: Seen,
    pub(super) tally: BTreeMap<&'static str, u64>,
    /// When the newest write with an answer was sent.
    pub(super) written: Duration,
    leases: BTreeMap<i64, Lease>,
    /// The hash of the state before each slot, and the slot of each node when its state was last compared.
    states: BTreeMap<Slot, u64>,
    compared: BTreeMap<NodeId, Slot>,
    wrong: Option<String>,
    /// The last tick of each node, and by how much the shortest tick was too short.
    ticks: BTreeMap<NodeId, Duration>,
    haste: Duration,
}

#[derive(Clone, Debug, Default)]
struct Lease {
    /// When the last successful grant or renewal was sent.
    renewed: Duration,
    /// When a store first lacked it again. `None` until a store has had it.
    ended: Option<Duration>,
    is_revoked: bool,
}

impl Record {
    pub(super) fn revision(&self) -> i64 {
        self.seen.changes.last().map_or(1, |change| change.revision)
    }

    /// One of the last revisions.
    pub(super) fn recent(&self, rng: &mut ChaCha8Rng) -> i64 {
        (self.revision() - rng.random_range(0..8)).max(1)
    }

    /// `name` becomes a JSON key in the saved results of a sweep, so it must not change.
    pub(super) fn count(&mut self, name: &'static str, number: usize) {
        *self.tally.entry(name).or_default() += number as u64;
    }

    /// Compares the state of a node with that of the others. If it is ahead of them, notes what has changed.
    pub(super) fn look(&mut self, now: Duration, id: NodeId, member: &Member<impl Hosted>) {
        let (machine, store) = (member.service().machine(), member.store());
        let applied = machine.applied();
        if self.compared.insert(id, applied) == Some(applied) {
            return;
        }
        if self.states.last_key_value().is_none_or(|(last, _)| *last < applied) {
            let next = self.revision() + 1;
            self.seen.changes.extend(store.changes(next).map(version));
            for (id, lease) in &mut self.leases {
                let ended = lease.ended.map(|ended| ended.min(now));
                lease.ended = store.lease(*id).map_or(ended, |_| Some(Duration::MAX));
            }
        }
        let state = BuildHasherDefault::<DefaultHasher>::new().hash_one(machine);
        if *self.states.entry(applied).or_insert(state) != state {
            self.wrong.get_or_insert_with(|| {
                format!("state: after all slots below {applied}, {id}'s state differs from the one first seen there")
            });
        }
    }

    /// A leader whose clock is fast ends a lease early. The simulation makes a clock at most a fifth too fast.
    pub(super) fn ticked(&mut self, now: Duration, id: NodeId) {
        let length = self.ticks.insert(id, now).map_or(TICK, |last| now.saturating_sub(last));
        self.haste = self.haste.max(TICK.saturating_sub(length)).min(TICK / 6);
    }

    pub(super) fn sent(&mut self, call: &Call) {
        match call {
            Call::Compact(compact) => self.seen.compacted = self.seen.compacted.max(compact.revision),
            Call::Grant(grant) => drop(self.leases.insert(grant.id, Lease::default())),
            Call::Revoke(lease) => self.leases.entry(lease.id).or_default().is_revoked = true,
            _ => {}
        }
    }

    /// A request has its reply, or will never get one.
    pub(super) fn ended(&mut self, sent: Duration, call: &Call, reply: Option<(Duration, &Reply)>) {
        let (begin, at) = (sent.as_nanos() as u64, reply.map_or(0, |(at, _)| at.as_nanos() as u64));
        let done = reply.map_or(Err(Error::TimedOut), |(_, reply)| decode::<Done>(reply));
        let (end, answer) = match done {
            Ok(_) => (End::Returned(at), reply.map(|(_, reply)| reply)),
            Err(Error::TimedOut) => (End::Unknown, None),
            Err(_) => (End::Failed(at), None),
        };
        let revision = done.ok().and_then(|done| done.header).unwrap_or_default().revision;
        match (call, answer) {
            (Call::Put(_) | Call::Delete(_) | Call::Txn(_), _) => {
                self.seen.writes.push(Write { begin, end, revision, changes: changes(call, answer) });
                self.written = self.written.max(answer.map_or(Duration::ZERO, |_| sent));
                self.count(if answer.is_some() { "writes" } else { "writes refused or of unknown outcome" }, 1);
            }
            (Call::Range(range), Some(answer)) => {
                self.seen.reads.push(Read {
                    time: (range.revision == 0 && !range.serializable).then_some((begin, at)),
                    revision: if range.revision == 0 { revision } else { range.revision },
                    keys: text(&range.key)..text(&range.range_end),
                    found: decode::<RangeResponse>(answer).expect(FITS).kvs.iter().map(version).collect(),
                });
                self.count("reads", 1);
            }
            (Call::Grant(_) | Call::KeepAlive(_), Some(answer)) => {
                let LeaseResponse { id, ttl, .. } = decode(answer).expect(FITS);
                if let Some(lease) = self.leases.get_mut(&id).filter(|_| 0 < ttl) {
                    lease.renewed = lease.renewed.max(sent);
                    self.count("grants and renewals", 1);
                }
            }
            _ => {}
        }
    }

    pub(super) fn judge(&self) -> Result<(), String> {
        self.wrong.clone().map_or(Ok(()), Err)?;
        let least = Duration::from_secs(TTL.into()).mul_f64(1.0 - self.haste.div_duration_f64(TICK));
        for (id, Lease { renewed, ended, is_revoked }) in &self.leases {
            if let Some(ended) = ended.filter(|ended| !is_revoked && *ended < *renewed + least) {
                return Err(format!(
                    "lease: {id} was renewed at {renewed:?} for {TTL} s, but had already expired at {ended:?}"
                ));
            }
        }
        self.seen.judge()
    }
}

/// See [`Write::changes`].
fn changes(call: &Call, answer: Option<&Reply>) -> Vec<(String, Option<String>)> {
    let put = |put: &PutRequest| vec![(text(&put.key), Some(text(&put.value)))];
    let of = |operation: Option<&Operation>, outcome: Option<Outcome>| match (operation, outcome) {
        (Some(Operation::Put(request)), _) => put(request),
        (_, Some(Outcome::Delete(deleted))) => deleted.prev_kvs.iter().map(|old| (text(&old.key), None)).collect(),
        _ => Vec::new(),
    };
    match (call, answer) {
        (Call::Put(request), _) => put(request),
        (Call::Delete(_), Some(answer)) => of(None, Some(Outcome::Delete(decode(answer).expect(FITS)))),
        (Call::Txn(txn), Some(answer)) => {
            let TxnResponse { succeeded, responses, .. } = decode(answer).expect(FITS);
            let branch = if succeeded { &txn.success } else { &txn.failure };
            branch.iter().zip(responses).flat_map(|(one, result)| of(one.request.as_ref(), result.response)).collect()
        }
        (Call::Txn(txn), None) => {
            txn.success.iter().chain(&txn.failure).flat_map(|one| of(one.request.as_ref(), None)).collect()
        }
        _ => Vec::new(),
    }
}

pub(super) fn version(kv: &KeyValue) -> Version {
    let (key, value) = (text(&kv.key), text(&kv.value));
    Version { key, value, revision: kv.mod_revision, created: kv.create_revision, version: kv.version }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The seconds of each lease.
pub(super) const TTL: u8 = 2;
const FITS: &str = "the answer fits its request";
