//! The replicated state: the log decides everything in it, so it is the same on all nodes.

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
    history::{History, OVERHEAD},
    keys::{Entry, Place},
};

/// Keys with their history, and client leases.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Store {
    pub(crate) history: History,
    pub(crate) revision: i64,
    /// Reads and new watches may begin at this revision. It is -1 before the first compaction.
    pub(crate) compacted: i64,
    pub(crate) leases: Map<i64, Lease>,
    /// The number of all leases that were ever granted.
    pub(crate) grants: u64,
    /// The leader that measures the time of the leases.
    pub(crate) leader: Lead,
    pub(crate) published: BTreeMap<u64, Member>,
    /// The members for which a client has raised the alarm `NO_SPACE`.
    pub(crate) alarms: BTreeSet<u64>,
    /// The halves of long writes that wait for their other halves, by the IDs of the requests.
    pub(crate) halves: BTreeMap<u64, Half>,
    /// The last step of the restore from which this store comes.
    pub(crate) restore: Option<Step>,
}

/// A client lease. When it ends, its keys are deleted. Its deadline is not here, because only the leader measures time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lease {
    /// For how many seconds the lease lasts after each renewal.
    pub ttl: i64,
    /// The position among all grants. A client can use an ID again, so a late decision about a lease names this number.
    pub number: u64,
}

/// An empty store has revision 1.
impl Default for Store {
    fn default() -> Self {
        let (history, leases, leader, published, halves, alarms) = Default::default();
        Self {
            history,
            revision: 1,
            compacted: -1,
            leases,
            grants: 0,
            leader,
            published,
            halves,
            alarms,
            restore: None,
        }
    }
}

impl Store {
    /// Executes a command of the log. Only the node of its client needs the answer. Without `is_answered`, the answer
    /// lacks the parts that take long to make.
    ///
    /// # Errors
    ///
    /// If the command is refused. It has then changed nothing.
    pub fn apply(&mut self, call: Call, is_answered: bool) -> Answer {
        self.admit(&call)?;
        let next = self.revision + 1;
        match call {
            Call::Put(put) => {
                self.check_room(self.check_lease(put.lease).and(self.check_put(&put))?)?;
                return Ok(encoded(&self.put(put, next), is_answered));
            }
            Call::Delete(delete) => return Ok(encoded(&self.delete(&delete, next, is_answered), is_answered)),
            Call::Txn(txn) => return Ok(encoded(&self.txn(&txn, is_answered)?, is_answered)),
            Call::Grant(grant) => return Ok(self.grant(&grant)?.encode_to_vec()),
            Call::Revoke(lease) => self.revoke(lease.id)?,
            Call::Compact(compact) if compact.revision <= self.compacted => return Err(Error::Compacted),
            Call::Compact(compact) => {
                self.compacted = self.check_revision(compact.revision).and(Ok(compact.revision))?;
            }
            Call::Free(free) => self.history.free(free.revision.min(self.compacted), FREED_AT_ONCE),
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
                let known = self.published.entry(member.id).or_insert(Member { is_learner: true, ..member.clone() });
                match member.client_urls.is_empty() {
                    true => known.is_learner = member.is_learner,
                    false => known.client_urls = member.client_urls,
                }
            }
            Call::Alarm(request) => return Ok(self.alarm(&request)?.encode_to_vec()),
            Call::Load(load) => self.load(load)?,
            other => return self.read(&other),
        }
        Ok(Done { header: self.header() }.encode_to_vec())
    }

    /// Answers a request that changes nothing, and needs only this state.
    ///
    /// # Errors
    ///
    /// If it is another request, or asks for a revision that the store does not have.
    pub fn read(&self, call: &Call) -> Answer {
        self.admit(call)?;
        let header = self.header();
        Ok(match call {
            Call::Range(range) => self.first_page(range)?.encode_to_vec(),
            Call::Txn(txn) if txn.only_reads(|_| true) => self.read_txn(txn)?.encode_to_vec(),
            Call::Leases(_) => {
                let leases = self.leases().map(|(id, lease)| LeaseStatus { id, ttl: lease.ttl }).collect();
                LeaseLeasesResponse { header, leases }.encode_to_vec()
            }
            Call::Hash(hash) => {
                let hash = self.history.hash_before(self.check_revision(hash.revision)? + 1);
                // Clients take 0 for a missing hash.
                HashKvResponse { header, hash: (hash as u32).max(1), compact_revision: self.compacted }.encode_to_vec()
            }
            Call::Published(_) => {
                MemberListResponse { header, members: self.published.values().cloned().collect() }.encode_to_vec()
            }
            _ => return Err(Error::Unreadable),
        })
    }

    /// The revision of the last change.
    #[must_use]
    pub const fn revision(&self) -> i64 {
        self.revision
    }

    /// The revision of the last compaction, or -1.
    #[must_use]
    pub const fn compacted(&self) -> i64 {
        self.compacted
    }

    /// The changes from this revision on, as far as their memory is not free yet. A deletion has the version 0.
    pub fn changes(&self, revision: i64) -> impl Iterator<Item = &KeyValue> {
        self.history.since(revision).map(|version| &**version)
    }

    /// The leader that measures the time of the leases.
    #[must_use]
    pub const fn leader(&self) -> &Lead {
        &self.leader
    }

    /// The number of all leases that were ever granted.
    #[must_use]
    pub const fn grants(&self) -> u64 {
        self.grants
    }

    /// Whether a client has raised the alarm `NO_SPACE`.
    #[must_use]
    pub fn has_alarm(&self) -> bool {
        !self.alarms.is_empty()
    }

    /// The lease with this ID, unless it has ended.
    #[must_use]
    pub fn lease(&self, id: i64) -> Option<Lease> {
        self.leases.get(&id).copied()
    }

    /// All leases, by their IDs.
    pub fn leases(&self) -> impl Iterator<Item = (i64, Lease)> {
        self.leases.iter().map(|(id, lease)| (*id, *lease))
    }

    /// The number of keys that exist now.
    #[must_use]
    pub const fn key_count(&self) -> usize {
        self.history.keys.existing
    }

    /// The number of leases.
    #[must_use]
    pub const fn lease_count(&self) -> usize {
        self.leases.len()
    }

    /// The size of all versions and leases. It is at most [`MAX_STORE`], except that a key can always be deleted.
    #[must_use]
    pub const fn size(&self) -> usize {
        self.history.current_bytes + self.history.past_bytes + self.leases.len() * OVERHEAD
    }

    /// The header of a response. The program around the node adds the IDs of the cluster and of the member.
    #[must_use]
    pub const fn header(&self) -> Header {
        Some(ResponseHeader { cluster_id: 0, member_id: 0, revision: self.revision, raft_term: self.leader.round })
    }

    /// The revision that a client means with this number, if the store has it.
    pub(crate) const fn check_revision(&self, revision: i64) -> Result<i64, Error> {
        match revision {
            ..=0 => Ok(self.revision),
            _ if self.revision < revision => Err(Error::FutureRevision),
            _ if revision < self.compacted => Err(Error::Compacted),
            _ => Ok(revision),
        }
    }

    /// Returns how many bytes a put adds, if it is possible.
    pub(crate) fn check_put(&self, put: &PutRequest) -> Result<usize, Error> {
        let kept = match put.ignore_value || put.ignore_lease {
            true => self.history.now(&put.key).ok_or(Error::KeyNotFound)?.value.len(),
            false => 0,
        };
        self.check_lease(put.lease)?;
        Ok(put.key.len() + if put.ignore_value { kept } else { put.value.len() } + OVERHEAD)
    }

    /// Outside a transaction, etcd checks this first.
    fn check_lease(&self, id: i64) -> Result<(), Error> {
        if id == 0 || self.lease(id).is_some() { Ok(()) } else { Err(Error::LeaseNotFound) }
    }

    pub(crate) fn check_room(&self, bytes: usize) -> Result<(), Error> {
        let has_room = self.size() + bytes <= MAX_STORE && self.alarms.is_empty();
        if bytes == 0 || has_room { Ok(()) } else { Err(Error::NoSpace) }
    }

    /// Executes a checked put as a part of the revision `next`.
    pub(crate) fn put(&mut self, put: PutRequest, next: i64) -> PutResponse {
        let (key, mut value, mut lease, mut create_revision, mut version) = (put.key, put.value, put.lease, next, 1);
        let place = self.history.keys.find(&key);
        let old = self.history.keys.entry(place).and_then(Entry::now);
        let prev_kv = old.filter(|_| put.prev_kv).map(|old| (**old).clone());
        if let Some(old) = old {
            (create_revision, version) = (old.create_revision, old.version + 1);
            value = if put.ignore_value { old.value.clone() } else { value };
            lease = if put.ignore_lease { old.lease } else { lease };
        }
        self.history.record_at(place, KeyValue { key, create_revision, mod_revision: next, version, value, lease });
        self.revision = next;
        PutResponse { header: self.header(), prev_kv }
    }

    /// Deletes a range as a part of the revision `next`.
    pub(crate) fn delete(&mut self, delete: &DeleteRangeRequest, next: i64, is_answered: bool) -> DeleteRangeResponse {
        let (mut keys, mut prev_kvs) = (Vec::new(), Vec::new());
        for old in self.history.range(&delete.key, &delete.range_end) {
            keys.push(old.key.clone());
            prev_kvs.extend((delete.prev_kv && is_answered).then(|| (**old).clone()));
        }
        let deleted = keys.len() as i64;
        self.remove(keys, next);
        DeleteRangeResponse { header: self.header(), deleted, prev_kvs }
    }

    fn remove(&mut self, keys: Vec<Bytes>, next: i64) {
        let mut place = Place::default();
        for key in keys {
            place = self.history.keys.find_after(place, &key);
            self.history.record_at(place, KeyValue { key, mod_revision: next, ..KeyValue::default() });
            self.revision = next;
        }
    }

    pub(crate) fn grant(&mut self, grant: &LeaseGrantRequest) -> Result<LeaseResponse, Error> {
        let (id, ttl) = (grant.id, grant.ttl.max(MIN_TTL));
        if MAX_TTL < ttl {
            return Err(Error::TtlTooLarge);
        }
        if id == 0 || self.lease(id).is_some() {
            return Err(Error::LeaseExists);
        }
        self.check_room(OVERHEAD)?;
        self.grants += 1;
        self.leases.insert(id, Lease { ttl, number: self.grants });
        Ok(LeaseResponse { header: self.header(), id, ttl })
    }

    /// Ends a lease, and deletes its keys in one revision.
    fn revoke(&mut self, id: i64) -> Result<(), Error> {
        self.leases.remove(&id).ok_or(Error::LeaseNotFound)?;
        self.remove(self.history.keys_of(id).cloned().collect(), self.revision + 1);
        Ok(())
    }

    fn alarm(&mut self, &AlarmRequest { action, member_id, alarm }: &AlarmRequest) -> Result<AlarmResponse, Error> {
        let members = match (action, alarm) {
            (alarm::GET, alarm::NONE | alarm::NO_SPACE) => self.alarms.iter().copied().collect(),
            (alarm::DEACTIVATE, alarm::NO_SPACE) => self.alarms.take(&member_id).into_iter().collect(),
            (alarm::GET | alarm::DEACTIVATE, _) => Vec::new(),
            (alarm::ACTIVATE, alarm::NO_SPACE) if self.alarms.len() < MAX_ALARMS => {
                self.alarms.insert(member_id);
                [member_id].into()
            }
            _ => return Err(Error::Unreadable),
        };
        let alarms = members.into_iter().map(|member_id| AlarmMember { member_id, alarm: alarm::NO_SPACE }).collect();
        Ok(AlarmResponse { header: self.header(), alarms })
    }
}

fn encoded(response: &impl Message, is_answered: bool) -> Vec<u8> {
    if is_answered { response.encode_to_vec() } else { Vec::new() }
}

/// A lease lasts at least this many seconds, as in etcd. So an election does not end it.
pub const MIN_TTL: i64 = 2;
/// A lease lasts at most this many seconds, as in etcd.
pub const MAX_TTL: i64 = 9_000_000_000;
/// More alarms than a cluster has members.
const MAX_ALARMS: usize = 256;
/// How many changes one command frees. This takes a few milliseconds.
const FREED_AT_ONCE: usize = 2_048;
