//! The replicated state (keys, leases and cluster metadata) and the commands that change it. The state depends only on
//! the log, so it is the same on all nodes.
//!
//! Every command that changes keys creates a new *revision*. Old revisions stay readable until they are *compacted*,
//! and their memory is *freed* some time after that.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use paxos_kv::{MAX_STORE, Map};
use prost::{Message, bytes::Bytes};

use crate::{
    Answer, Call, Error, Expire, Lead,
    api::{
        AlarmMember, AlarmRequest, AlarmResponse, DeleteRangeRequest, DeleteRangeResponse, Done, HashKvResponse,
        Header, KeyValue, LeaseGrantRequest, LeaseLeasesResponse, LeaseResponse, LeaseStatus, Member,
        MemberListResponse, PutRequest, PutResponse, ResponseHeader, alarm,
    },
    envelope::{Half, Step},
    history::{History, OVERHEAD_BYTES},
    keys::{Entry, KeyPosition},
};

/// A multi-version key-value store with client leases.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Store {
    pub(crate) history: History,
    /// The current revision.
    pub(crate) revision: i64,
    /// The oldest revision at which reads and new watches may start, or -1 before the first compaction.
    pub(crate) compacted: i64,
    pub(crate) leases: Map<i64, Lease>,
    /// The number of leases that have ever been granted.
    pub(crate) grant_count: u64,
    /// The leader that is timing the leases.
    pub(crate) leader: Lead,
    /// The members that have published their client URLs or their role, by ID.
    pub(crate) published_members: BTreeMap<u64, Member>,
    /// The IDs of the members for which a client has activated the `NO_SPACE` alarm.
    pub(crate) alarms: BTreeSet<u64>,
    /// The halves of large writes that are waiting for their other half, by request ID (see `halves.rs`).
    pub(crate) waiting_halves: BTreeMap<u64, Half>,
    /// The latest restore step, if this store comes from a backup.
    pub(crate) restore_step: Option<Step>,
}

/// A client lease. When it expires or is revoked, the keys attached to it are deleted.
///
/// Its deadline isn't stored here, because only the leader measures time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lease {
    /// The time to live: how many seconds the lease lasts after each renewal.
    pub ttl: i64,
    /// The lease's position in the sequence of all grants. Clients can reuse a lease ID, so an expiry, which may arrive
    /// late, identifies the lease by this number too.
    pub number: u64,
}

/// An empty store has revision 1.
impl Default for Store {
    fn default() -> Self {
        Self {
            history: History::default(),
            revision: 1,
            compacted: -1,
            leases: Map::default(),
            grant_count: 0,
            leader: Lead::default(),
            published_members: BTreeMap::new(),
            alarms: BTreeSet::new(),
            waiting_halves: BTreeMap::new(),
            restore_step: None,
        }
    }
}

impl Store {
    /// Executes a command from the log and returns its encoded response.
    ///
    /// Only the client's node needs the response. If `needs_response` is false, the parts that are expensive to build
    /// are left out.
    ///
    /// # Errors
    ///
    /// Returns an error if the command is rejected, in which case the store is unchanged.
    pub fn apply(&mut self, call: Call, needs_response: bool) -> Answer {
        self.check_open(&call)?;

        let next_revision = self.revision + 1;
        match call {
            Call::Put(put) => {
                self.check_lease(put.lease)?; // outside a transaction, etcd checks the lease first
                self.check_space(self.check_put(&put)?)?;
                return Ok(encode_if_needed(&self.put(put, next_revision), needs_response));
            }
            Call::Delete(delete) => {
                let response = self.delete(&delete, next_revision, needs_response);
                return Ok(encode_if_needed(&response, needs_response));
            }
            Call::Txn(txn) => return Ok(encode_if_needed(&self.txn(&txn, needs_response)?, needs_response)),
            Call::Grant(grant) => return Ok(self.grant(&grant)?.encode_to_vec()),
            Call::Revoke(lease) => self.revoke(lease.id)?,
            Call::Compact(compact) if compact.revision <= self.compacted => return Err(Error::Compacted),
            Call::Compact(compact) => {
                self.resolve_revision(compact.revision)?;
                self.compacted = compact.revision;
            }
            Call::Free(free) => self.history.free(free.revision.min(self.compacted), CHANGES_FREED_PER_COMMAND),
            // ANCHOR: expire
            Call::Lead(leader) => self.leader = leader.max(self.leader.clone()),
            // A later leader can find a vote for this command and get it chosen after other leaders have renewed the
            // lease (Lamport, Paxos Made Simple, §2.2: a proposer must propose the value of the highest vote). The
            // command therefore takes effect only if no other leader has started timing the leases.
            Call::Expire(Expire { leader, id, number }) => {
                if leader.as_ref() == Some(&self.leader) && self.lease(id).is_some_and(|lease| lease.number == number) {
                    self.revoke(id)?;
                }
            }
            // ANCHOR_END: expire
            Call::Publish(member) => {
                // A call with URLs sets only the URLs, and a call without them sets only the role. A new member starts
                // as a learner.
                let new_entry = Member { is_learner: true, ..member.clone() };
                let stored = self.published_members.entry(member.id).or_insert(new_entry);
                if member.client_urls.is_empty() {
                    stored.is_learner = member.is_learner;
                } else {
                    stored.client_urls = member.client_urls;
                }
            }
            Call::Alarm(request) => return Ok(self.alarm(&request)?.encode_to_vec()),
            Call::Load(load) => self.load(load)?,
            other => return self.read(&other),
        }
        Ok(Done { header: self.header() }.encode_to_vec())
    }

    /// Serves a read-only call that depends only on the store.
    ///
    /// # Errors
    ///
    /// Returns an error if the call is of any other kind, if it asks for a revision that the store doesn't have, if a
    /// transaction would read too much, or if a restore is in progress.
    pub fn read(&self, call: &Call) -> Answer {
        self.check_open(call)?;

        let header = self.header();
        Ok(match call {
            Call::Range(range) => self.first_page(range)?.encode_to_vec(),
            Call::Txn(txn) if txn.only_reads(|_| true) => self.read_txn(txn)?.encode_to_vec(),
            Call::Leases(_) => {
                let leases = self.leases().map(|(id, lease)| LeaseStatus { id, ttl: lease.ttl }).collect();
                LeaseLeasesResponse { header, leases }.encode_to_vec()
            }
            Call::Hash(request) => {
                let hash = self.history.hash_before(self.resolve_revision(request.revision)? + 1);
                // Clients treat 0 as a missing hash.
                HashKvResponse { header, hash: (hash as u32).max(1), compact_revision: self.compacted }.encode_to_vec()
            }
            Call::Published(_) => {
                MemberListResponse { header, members: self.published_members.values().cloned().collect() }
                    .encode_to_vec()
            }
            _ => return Err(Error::Unreadable),
        })
    }

    /// Returns the current revision, which is that of the latest change.
    #[must_use]
    pub const fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the revision of the latest compaction, or -1 if there hasn't been one.
    #[must_use]
    pub const fn compacted(&self) -> i64 {
        self.compacted
    }

    /// Returns the changes from `revision` on whose memory hasn't been freed yet. A deletion has a `version` of 0.
    pub fn changes(&self, revision: i64) -> impl Iterator<Item = &KeyValue> {
        self.history.changes_since(revision).map(|version| &**version)
    }

    /// Returns the leader that is timing the leases.
    #[must_use]
    pub const fn leader(&self) -> &Lead {
        &self.leader
    }

    /// Returns the number of leases that have ever been granted.
    #[must_use]
    pub const fn grants(&self) -> u64 {
        self.grant_count
    }

    /// Returns whether a client has activated the `NO_SPACE` alarm.
    #[must_use]
    pub fn has_alarm(&self) -> bool {
        !self.alarms.is_empty()
    }

    /// Returns the lease with this ID, unless it has expired or been revoked.
    #[must_use]
    pub fn lease(&self, id: i64) -> Option<Lease> {
        self.leases.get(&id).copied()
    }

    /// Returns all leases, ordered by ID.
    pub fn leases(&self) -> impl Iterator<Item = (i64, Lease)> {
        self.leases.iter().map(|(id, lease)| (*id, *lease))
    }

    /// Returns the number of keys that currently exist.
    #[must_use]
    pub const fn key_count(&self) -> usize {
        self.history.keys.live_count
    }

    /// Returns the number of leases.
    #[must_use]
    pub const fn lease_count(&self) -> usize {
        self.leases.len()
    }

    /// Returns the size in bytes of all versions and leases. Only deletions, which are always allowed, can take it
    /// above [`MAX_STORE`].
    #[must_use]
    pub const fn size(&self) -> usize {
        self.history.current_bytes + self.history.obsolete_bytes + self.leases.len() * OVERHEAD_BYTES
    }

    /// Returns the header for a response. The program that hosts the node fills in the cluster and member IDs.
    #[must_use]
    pub const fn header(&self) -> Header {
        Some(ResponseHeader { cluster_id: 0, member_id: 0, revision: self.revision, raft_term: self.leader.round })
    }

    /// Checks that the store has the revision that a client requested, and returns it. Zero or less means the current
    /// revision.
    pub(crate) const fn resolve_revision(&self, revision: i64) -> Result<i64, Error> {
        match revision {
            ..=0 => Ok(self.revision),
            _ if revision > self.revision => Err(Error::FutureRevision),
            _ if revision < self.compacted => Err(Error::Compacted),
            _ => Ok(revision),
        }
    }

    /// Checks that a put is valid, and returns how many bytes it would add to the store.
    pub(crate) fn check_put(&self, put: &PutRequest) -> Result<usize, Error> {
        let old_value_len = if put.ignore_value || put.ignore_lease {
            self.history.current(&put.key).ok_or(Error::KeyNotFound)?.value.len()
        } else {
            0
        };
        self.check_lease(put.lease)?;

        let value_len = if put.ignore_value { old_value_len } else { put.value.len() };
        Ok(put.key.len() + value_len + OVERHEAD_BYTES)
    }

    /// Checks that a lease exists. The ID 0 means no lease.
    fn check_lease(&self, id: i64) -> Result<(), Error> {
        if id == 0 || self.lease(id).is_some() { Ok(()) } else { Err(Error::LeaseNotFound) }
    }

    /// Checks that the store can grow by `bytes`.
    pub(crate) fn check_space(&self, bytes: usize) -> Result<(), Error> {
        let has_space = self.size() + bytes <= MAX_STORE && self.alarms.is_empty();
        if bytes == 0 || has_space { Ok(()) } else { Err(Error::NoSpace) }
    }

    /// Executes a put that has already been checked, as part of `revision`.
    pub(crate) fn put(&mut self, put: PutRequest, revision: i64) -> PutResponse {
        let position = self.history.keys.find(&put.key);
        let old = self.history.keys.entry(position).and_then(Entry::current);
        let prev_kv = old.filter(|_| put.prev_kv).map(|old| (**old).clone());

        let mut kv = KeyValue {
            key: put.key,
            create_revision: revision,
            mod_revision: revision,
            version: 1,
            value: put.value,
            lease: put.lease,
        };
        if let Some(old) = old {
            kv.create_revision = old.create_revision;
            kv.version = old.version + 1;
            if put.ignore_value {
                kv.value = old.value.clone();
            }
            if put.ignore_lease {
                kv.lease = old.lease;
            }
        }

        self.history.record_at(position, kv);
        self.revision = revision;
        PutResponse { header: self.header(), prev_kv }
    }

    /// Deletes the keys in a range, as part of `revision`.
    pub(crate) fn delete(
        &mut self,
        delete: &DeleteRangeRequest,
        revision: i64,
        needs_response: bool,
    ) -> DeleteRangeResponse {
        let mut keys = Vec::new();
        let mut prev_kvs = Vec::new();
        for old in self.history.range(&delete.key, &delete.range_end) {
            keys.push(old.key.clone());
            if delete.prev_kv && needs_response {
                prev_kvs.push((**old).clone());
            }
        }

        let deleted = keys.len() as i64;
        self.delete_keys(keys, revision);
        DeleteRangeResponse { header: self.header(), deleted, prev_kvs }
    }

    /// Records a tombstone, the version that marks a deletion, for each key. If there are no keys, the store's revision
    /// doesn't change.
    fn delete_keys(&mut self, keys: Vec<Bytes>, revision: i64) {
        let mut position = KeyPosition::default();
        for key in keys {
            position = self.history.keys.find_after(position, &key);
            self.history.record_at(position, KeyValue { key, mod_revision: revision, ..KeyValue::default() });
            self.revision = revision;
        }
    }

    /// Grants a lease. A TTL below [`MIN_TTL`] is raised to that minimum.
    pub(crate) fn grant(&mut self, grant: &LeaseGrantRequest) -> Result<LeaseResponse, Error> {
        let id = grant.id;
        let ttl = grant.ttl.max(MIN_TTL);
        if ttl > MAX_TTL {
            return Err(Error::TtlTooLarge);
        }
        if id == 0 || self.lease(id).is_some() {
            return Err(Error::LeaseExists);
        }

        self.check_space(OVERHEAD_BYTES)?;
        self.grant_count += 1;
        self.leases.insert(id, Lease { ttl, number: self.grant_count });
        Ok(LeaseResponse { header: self.header(), id, ttl })
    }

    /// Removes a lease and deletes all its keys in one revision.
    fn revoke(&mut self, id: i64) -> Result<(), Error> {
        self.leases.remove(&id).ok_or(Error::LeaseNotFound)?;
        self.delete_keys(self.history.lease_keys(id).cloned().collect(), self.revision + 1);
        Ok(())
    }

    /// Lists, activates or deactivates alarms. Only `NO_SPACE` is supported.
    fn alarm(&mut self, &AlarmRequest { action, member_id, alarm }: &AlarmRequest) -> Result<AlarmResponse, Error> {
        let member_ids = match (action, alarm) {
            (alarm::GET, alarm::NONE | alarm::NO_SPACE) => self.alarms.iter().copied().collect(),
            (alarm::DEACTIVATE, alarm::NO_SPACE) => self.alarms.take(&member_id).into_iter().collect(),
            (alarm::GET | alarm::DEACTIVATE, _) => Vec::new(),
            (alarm::ACTIVATE, alarm::NO_SPACE) if self.alarms.len() < MAX_ALARMS => {
                self.alarms.insert(member_id);
                [member_id].into()
            }
            _ => return Err(Error::Unreadable),
        };

        let alarms =
            member_ids.into_iter().map(|member_id| AlarmMember { member_id, alarm: alarm::NO_SPACE }).collect();
        Ok(AlarmResponse { header: self.header(), alarms })
    }
}

fn encode_if_needed(response: &impl Message, needs_response: bool) -> Vec<u8> {
    if needs_response { response.encode_to_vec() } else { Vec::new() }
}

/// The minimum TTL of a lease in seconds, as in etcd. It is long enough for a lease to survive an election.
pub const MIN_TTL: i64 = 2;
/// The maximum TTL of a lease in seconds, as in etcd.
pub const MAX_TTL: i64 = 9_000_000_000;
/// The maximum number of active alarms, which is more than a cluster has members.
const MAX_ALARMS: usize = 256;
/// How many changes one `Free` command frees. Freeing them takes a few milliseconds.
const CHANGES_FREED_PER_COMMAND: usize = 2_048;
