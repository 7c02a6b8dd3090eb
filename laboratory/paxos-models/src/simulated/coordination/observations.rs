//! Records what the clients and nodes of a simulated coordination service report, and checks that:
//!
//! - The reads, writes and watches satisfy the rules in `paxos_judge::revisions`.
//! - Nodes that have applied the same slots have the same state.
//! - A client's lease lasts for its full TTL, counted from when the client *sent* its last successful renewal.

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

/// Everything that has been observed during one run.
#[derive(Clone, Debug, Default)]
pub(super) struct Observations {
    /// The clients' reads, writes and watches, and the changes to the store that they are checked against.
    pub(super) history: Seen,
    /// The number of events of each kind.
    pub(super) tally: BTreeMap<&'static str, u64>,
    /// The time at which the latest successful write was sent.
    pub(super) last_write_sent_at: Duration,
    /// The leases that clients have requested, by ID.
    leases: BTreeMap<i64, Lease>,
    /// For each slot, the hash of the state after applying all slots below it.
    state_hashes: BTreeMap<Slot, u64>,
    /// Each node's first unapplied slot when its state was last compared.
    last_compared: BTreeMap<NodeId, Slot>,
    /// A description of the first difference found between the states of two nodes.
    divergence: Option<String>,
    /// The time of each node's latest tick.
    last_ticks: BTreeMap<NodeId, Duration>,
    /// The largest amount by which the interval between two ticks has fallen short of `TICK`.
    max_tick_shortfall: Duration,
}

/// What is known about the lifetime of a client's lease.
#[derive(Clone, Debug, Default)]
struct Lease {
    /// The time at which the last successful grant or renewal was sent.
    renewed_at: Duration,
    /// The time at which the lease was first seen to be gone. It is `None` until the lease appears in a store, and
    /// `Duration::MAX` while the lease exists.
    ended_at: Option<Duration>,
    is_revoked: bool,
}

impl Observations {
    /// Returns the latest revision that has been observed. An empty store is at revision 1.
    pub(super) fn revision(&self) -> i64 {
        self.history.changes.last().map_or(1, |change| change.revision)
    }

    /// Picks one of the eight latest revisions.
    pub(super) fn random_recent_revision(&self, rng: &mut ChaCha8Rng) -> i64 {
        (self.revision() - rng.random_range(0..8)).max(1)
    }

    /// Adds `amount` to the counter `name`. The name becomes a JSON key in saved results, so it must not change.
    pub(super) fn add_to_tally(&mut self, name: &'static str, amount: usize) {
        *self.tally.entry(name).or_default() += amount as u64;
    }

    /// Checks that a node's state matches that of other nodes at the same slot. If the node is further ahead than any
    /// seen so far, this also records its new changes and which leases it still has.
    pub(super) fn observe_node(&mut self, now: Duration, id: NodeId, member: &Member<impl Hosted>) {
        let machine = member.service().machine();
        let store = member.store();
        let first_unapplied = machine.applied();
        // Skip a node that hasn't applied anything since it was last compared.
        if self.last_compared.insert(id, first_unapplied) == Some(first_unapplied) {
            return;
        }

        let is_furthest_ahead = self.state_hashes.last_key_value().is_none_or(|(slot, _)| *slot < first_unapplied);
        if is_furthest_ahead {
            let next_revision = self.revision() + 1;
            self.history.changes.extend(store.changes(next_revision).map(to_version));

            for (lease_id, lease) in &mut self.leases {
                lease.ended_at = match store.lease(*lease_id) {
                    Some(_) => Some(Duration::MAX),
                    None => lease.ended_at.map(|time| time.min(now)),
                };
            }
        }

        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(machine);
        if *self.state_hashes.entry(first_unapplied).or_insert(hash) != hash {
            self.divergence.get_or_insert_with(|| {
                format!(
                    "state: after all slots below {first_unapplied}, {id}'s state differs from the one first seen there"
                )
            });
        }
    }

    /// Tracks how fast the nodes' clocks run, because a leader with a fast clock expires leases early. A simulated
    /// clock is at most a fifth too fast, which shortens a tick by at most a sixth.
    pub(super) fn on_tick(&mut self, now: Duration, id: NodeId) {
        let interval = self.last_ticks.insert(id, now).map_or(TICK, |previous| now.saturating_sub(previous));
        let shortfall = TICK.saturating_sub(interval);
        self.max_tick_shortfall = self.max_tick_shortfall.max(shortfall).min(TICK / 6);
    }

    /// Records a compaction, lease grant or revocation when it is sent, because it may take effect even without a
    /// response.
    pub(super) fn on_call_sent(&mut self, call: &Call) {
        match call {
            Call::Compact(compact) => self.history.compacted = self.history.compacted.max(compact.revision),
            Call::Grant(grant) => drop(self.leases.insert(grant.id, Lease::default())),
            Call::Revoke(lease) => self.leases.entry(lease.id).or_default().is_revoked = true,
            _ => {}
        }
    }

    /// Records the outcome of a call. `response` holds the arrival time and the reply, or is `None` if no reply will
    /// ever arrive.
    pub(super) fn on_call_finished(&mut self, sent_at: Duration, call: &Call, response: Option<(Duration, &Reply)>) {
        let sent_nanos = sent_at.as_nanos() as u64;
        let received_nanos = response.map_or(0, |(received_at, _)| received_at.as_nanos() as u64);

        let result = response.map_or(Err(Error::TimedOut), |(_, reply)| decode::<Done>(reply));
        let (end, ok_reply) = match result {
            Ok(_) => (End::Returned(received_nanos), response.map(|(_, reply)| reply)),
            Err(Error::TimedOut) => (End::Unknown, None),
            Err(_) => (End::Failed(received_nanos), None),
        };
        let revision = result.ok().and_then(|done| done.header).unwrap_or_default().revision;

        match (call, ok_reply) {
            (Call::Put(_) | Call::Delete(_) | Call::Txn(_), _) => {
                let changes = write_changes(call, ok_reply);
                self.history.writes.push(Write { begin: sent_nanos, end, revision, changes });

                if ok_reply.is_some() {
                    self.last_write_sent_at = self.last_write_sent_at.max(sent_at);
                    self.add_to_tally("writes", 1);
                } else {
                    self.add_to_tally("writes refused or of unknown outcome", 1);
                }
            }
            (Call::Range(range), Some(reply)) => {
                let RangeResponse { kvs, .. } = decode(reply).expect(REPLY_TYPE_MESSAGE);
                let reads_latest = range.revision == 0;
                let is_linearizable = reads_latest && !range.serializable;

                self.history.reads.push(Read {
                    time: is_linearizable.then_some((sent_nanos, received_nanos)),
                    revision: if reads_latest { revision } else { range.revision },
                    keys: to_text(&range.key)..to_text(&range.range_end),
                    found: kvs.iter().map(to_version).collect(),
                });
                self.add_to_tally("reads", 1);
            }
            (Call::Grant(_) | Call::KeepAlive(_), Some(reply)) => {
                let LeaseResponse { id, ttl, .. } = decode(reply).expect(REPLY_TYPE_MESSAGE);
                if ttl > 0
                    && let Some(lease) = self.leases.get_mut(&id)
                {
                    lease.renewed_at = lease.renewed_at.max(sent_at);
                    self.add_to_tally("grants and renewals", 1);
                }
            }
            _ => {}
        }
    }

    /// Runs the checks listed at the top of this file, and describes the first violation.
    pub(super) fn check(&self) -> Result<(), String> {
        if let Some(description) = &self.divergence {
            return Err(description.clone());
        }

        // A fast clock is allowed to shorten a lease in proportion.
        let shortfall_ratio = self.max_tick_shortfall.div_duration_f64(TICK);
        let min_lifetime = Duration::from_secs(LEASE_TTL_SECS.into()).mul_f64(1.0 - shortfall_ratio);
        for (id, Lease { renewed_at, ended_at, is_revoked }) in &self.leases {
            if let Some(ended_at) = ended_at
                && !is_revoked
                && *ended_at < *renewed_at + min_lifetime
            {
                return Err(format!(
                    "lease: {id} was renewed at {renewed_at:?} for {LEASE_TTL_SECS} s, but had already expired at \
                     {ended_at:?}"
                ));
            }
        }

        self.history.judge()
    }
}

/// Returns the keys that a write changed, or the puts that it requested if it has no successful reply. See
/// [`Write::changes`].
fn write_changes(call: &Call, ok_reply: Option<&Reply>) -> Vec<(String, Option<String>)> {
    let put_changes = |request: &PutRequest| vec![(to_text(&request.key), Some(to_text(&request.value)))];
    let operation_changes = |operation: Option<&Operation>, outcome: Option<Outcome>| match (operation, outcome) {
        (Some(Operation::Put(request)), _) => put_changes(request),
        (_, Some(Outcome::Delete(deleted))) => deleted.prev_kvs.iter().map(|old| (to_text(&old.key), None)).collect(),
        _ => Vec::new(),
    };

    match (call, ok_reply) {
        (Call::Put(request), _) => put_changes(request),
        (Call::Delete(_), Some(reply)) => {
            operation_changes(None, Some(Outcome::Delete(decode(reply).expect(REPLY_TYPE_MESSAGE))))
        }
        (Call::Txn(txn), Some(reply)) => {
            let TxnResponse { succeeded, responses, .. } = decode(reply).expect(REPLY_TYPE_MESSAGE);
            let branch = if succeeded { &txn.success } else { &txn.failure };
            let outcomes = branch.iter().zip(responses);
            outcomes
                .flat_map(|(operation, result)| operation_changes(operation.request.as_ref(), result.response))
                .collect()
        }
        (Call::Txn(txn), None) => {
            let both_branches = txn.success.iter().chain(&txn.failure);
            both_branches.flat_map(|operation| operation_changes(operation.request.as_ref(), None)).collect()
        }
        _ => Vec::new(),
    }
}

/// Converts an etcd key-value pair to the form that the history checker uses.
pub(super) fn to_version(kv: &KeyValue) -> Version {
    let key = to_text(&kv.key);
    let value = to_text(&kv.value);
    Version { key, value, revision: kv.mod_revision, created: kv.create_revision, version: kv.version }
}

fn to_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The time to live of every lease.
pub(super) const LEASE_TTL_SECS: u8 = 2;

/// The `expect` message for decoding a reply whose type is determined by its request.
const REPLY_TYPE_MESSAGE: &str = "the answer fits its request";
