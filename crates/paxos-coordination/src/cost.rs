//! Estimates the cost of a call that a node executes without interruption, and defines the limits on that cost.
//!
//! The client's node checks the limits against its own store before it forwards the call. Once a command is in the log,
//! it is always executed, so nodes with different limits still reach the same state.
//!
//! The estimates also let clients take turns: after each batch of events, a member does only a limited amount of work
//! for watches and expensive calls.

use crate::{
    Call, Store,
    api::{DeleteRangeRequest, KeyValue, Operation, PutRequest, RangeRequest, TxnRequest, compare},
    history::{MAX_KEYS_PER_CALL, OVERHEAD_BYTES},
};

/// The number of keys that a call visits, and the number of stored bytes that it copies or compares.
#[derive(Clone, Copy, Default)]
pub(crate) struct Cost {
    keys: usize,
    bytes: usize,
}

impl Cost {
    /// The limit for a cheap call, which runs without waiting for its turn.
    pub(crate) const CHEAP: Self = Self { keys: 128, bytes: 32 << 10 };
    /// The limit for any call. A more expensive one would take about as long as an election timeout, and is rejected.
    pub(crate) const MAX: Self = Self { keys: MAX_KEYS_PER_CALL, bytes: 128 << 20 };

    /// Converts the cost into a single amount of work, measured in bytes.
    pub(crate) const fn work(self) -> usize {
        self.keys * OVERHEAD_BYTES + self.bytes
    }
}

impl Store {
    /// Returns the cost of a call, or `None` if it exceeds `limit`. A range request counts as free, because it is read
    /// in pages.
    pub(crate) fn cost(&self, call: &Call, limit: Cost) -> Option<Cost> {
        let mut meter = Meter { store: self, limit, total: Cost::default(), put_bytes: 0 };

        // The costs of lease calls are capped or scaled down, so that it is always possible to revoke a lease and to
        // list the leases.
        let capped_key_count = |id| self.history.lease_key_count(id).min(Cost::MAX.keys);
        match call {
            Call::Put(put) => meter.add_put(put),
            Call::Delete(delete) => meter.add_delete(delete),
            Call::Txn(txn) => meter.add_txn(txn),
            Call::Revoke(lease) => meter.add(capped_key_count(lease.id), 0),
            Call::TimeToLive(lease) if lease.keys => {
                self.history.lease_keys(lease.id).take(Cost::MAX.keys).try_for_each(|key| meter.add(1, key.len()))
            }
            Call::Leases(_) => meter.add(self.lease_count() / 8, 0),
            _ => Some(()),
        }?;
        Some(meter.total)
    }
}

/// Adds up the cost of a call. Each method returns `None` as soon as the total exceeds the limit.
#[derive(Clone, Copy)]
struct Meter<'a> {
    store: &'a Store,
    limit: Cost,
    total: Cost,
    /// The bytes written by the puts so far, which a later range in the same transaction may read.
    put_bytes: usize,
}

impl Meter<'_> {
    /// Adds this many keys and bytes to the total.
    fn add(&mut self, keys: usize, bytes: usize) -> Option<()> {
        self.total = Cost { keys: self.total.keys + keys, bytes: self.total.bytes + bytes };
        (self.total.keys <= self.limit.keys && self.total.bytes <= self.limit.bytes).then_some(())
    }

    /// Adds a put, including the old value if it reads that. Also returns `None` if its lease can't take another key.
    fn add_put(&mut self, put: &PutRequest) -> Option<()> {
        let history = &self.store.history;
        let current = || history.current(&put.key);

        // Ending a lease deletes all its keys in one step, so a lease must not have too many.
        let is_lease_full = history.lease_key_count(put.lease) >= Cost::MAX.keys;
        if is_lease_full && current().is_none_or(|version| version.lease != put.lease) {
            return None;
        }

        let reads_old_value = put.prev_kv || put.ignore_value;
        let bytes = if reads_old_value { current().map_or(0, |version| version.value.len()) } else { 0 };
        self.put_bytes += put.key.len() + put.value.len();
        self.add(1, bytes)
    }

    fn add_delete(&mut self, delete: &DeleteRangeRequest) -> Option<()> {
        let copied_bytes = |kv: &KeyValue| kv.key.len() + if delete.prev_kv { kv.value.len() } else { 0 };
        self.add_keys(&delete.key, &delete.range_end, 0, copied_bytes)
    }

    /// Adds the keys that a range visits and the bytes that its response may contain.
    fn add_range(&mut self, range: &RangeRequest) -> Option<()> {
        let mut range_bytes = 0;
        let mut max_kv_bytes = 0;
        // Only measure the keys here. Their bytes are added below, once the request's limit has been taken into
        // account.
        self.add_keys(&range.key, &range.range_end, range.revision, |kv| {
            let bytes = kv.key.len() + if range.needs_values() { kv.value.len() } else { 0 };
            range_bytes += bytes;
            max_kv_bytes = bytes.max(max_kv_bytes);
            0
        })?;

        // If the request has a limit, any of the keys could be in the response, so assume the largest size.
        let response_bytes = range_bytes.min(range.limit().saturating_mul(max_kv_bytes));
        self.add(0, if range.count_only { 0 } else { response_bytes + self.put_bytes })
    }

    /// Adds a transaction's conditions and its more expensive branch, because the conditions may evaluate differently
    /// by the time it runs.
    fn add_txn(&mut self, txn: &TxnRequest) -> Option<()> {
        for condition in &txn.compare {
            let bytes = if condition.target == compare::VALUE { condition.value.len() } else { 0 };
            if condition.range_end.is_empty() {
                self.add(1, 0)?;
            } else {
                self.add_keys(&condition.key, &condition.range_end, 0, |kv| bytes.min(kv.value.len()))?;
            }
        }

        let before_branches = *self;
        for branch in [&txn.success, &txn.failure] {
            let mut meter = before_branches;
            for operation in branch.iter().filter_map(|operation| operation.request.as_ref()) {
                match operation {
                    Operation::Range(range) => meter.add_range(range)?,
                    Operation::Put(put) => meter.add_put(put)?,
                    Operation::Delete(delete) => meter.add_delete(delete)?,
                    Operation::Txn(nested) => meter.add_txn(nested)?,
                }
            }
            self.total =
                Cost { keys: self.total.keys.max(meter.total.keys), bytes: self.total.bytes.max(meter.total.bytes) };
            self.put_bytes = self.put_bytes.max(meter.put_bytes);
        }
        Some(())
    }

    /// Adds the keys in a range at `revision`, and the bytes that `bytes_of` returns for each of them.
    ///
    /// If `revision` is positive, deleted keys count too. Otherwise the current revision is meant, and a chunk of the
    /// key index that has only deleted keys counts as one key.
    fn add_keys(
        &mut self,
        start: &[u8],
        end: &[u8],
        revision: i64,
        mut bytes_of: impl FnMut(&KeyValue) -> usize,
    ) -> Option<()> {
        let keys_before = self.total.keys;
        for slice in self.store.history.keys.slices(start, end) {
            let (key_count, revision) =
                if revision <= 0 { (slice.live_count, i64::MAX) } else { (slice.entries.len(), revision) };
            let versions = slice.entries.iter().filter_map(|entry| entry.at_revision(revision)).take(key_count);
            self.add(key_count.max(1), versions.map(|version| bytes_of(version)).sum())?;
        }

        // Even an empty range counts as one key.
        self.add(usize::from(keys_before == self.total.keys), 0)
    }
}

/// The work that the watches may do in one *round*, which follows each batch of events. This much work takes about a
/// millisecond. Expensive calls get a budget of the same size.
pub(crate) const ROUND_BUDGET: usize = 1 << 20;
