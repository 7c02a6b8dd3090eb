//! How much work a call needs that runs in one step, and the limits for it.
//!
//! The node of the client checks the limits with its own store, before it passes the call on. A command in the log is
//! always executed, so nodes with other limits reach the same state.
//!
//! Clients take turns: after each batch, a member does a limited amount of work for watches and long calls.

use crate::{
    Call, Store,
    api::{DeleteRangeRequest, KeyValue, Operation, PutRequest, RangeRequest, TxnRequest, compare},
    history::{MAX_KEYS, OVERHEAD},
};

/// The keys that a call visits, and the bytes of the store that it copies or compares.
#[derive(Clone, Copy, Default)]
pub(crate) struct Cost {
    keys: usize,
    bytes: usize,
}

impl Cost {
    /// A call that needs no more does not wait for a turn.
    pub(crate) const SHORT: Self = Self { keys: 128, bytes: 32 << 10 };
    /// A call that needs more is refused. It would take about as long as an election timeout.
    pub(crate) const MAX: Self = Self { keys: MAX_KEYS, bytes: 128 << 20 };

    pub(crate) const fn work(self) -> usize {
        self.keys * OVERHEAD + self.bytes
    }
}

impl Store {
    /// The cost of a call, unless it exceeds `limit`. A range has none, because it is read in pages.
    pub(crate) fn cost(&self, call: &Call, limit: Cost) -> Option<Cost> {
        let mut meter = Meter { store: self, limit, sum: Cost::default(), put: 0 };
        // A lease can always end, and the leases can always be listed.
        let of_lease = |id| self.history.count_of(id).min(Cost::MAX.keys);
        match call {
            Call::Put(put) => meter.put(put),
            Call::Delete(delete) => meter.delete(delete),
            Call::Txn(txn) => meter.txn(txn),
            Call::Revoke(lease) => meter.add(of_lease(lease.id), 0),
            Call::TimeToLive(lease) if lease.keys => {
                self.history.keys_of(lease.id).take(Cost::MAX.keys).try_for_each(|key| meter.add(1, key.len()))
            }
            Call::Leases(_) => meter.add(self.lease_count() / 8, 0),
            _ => Some(()),
        }?;
        Some(meter.sum)
    }
}

/// Adds up a cost. Its methods return `None` as soon as the sum exceeds the limit.
#[derive(Clone, Copy)]
struct Meter<'a> {
    store: &'a Store,
    limit: Cost,
    sum: Cost,
    /// The bytes of the puts so far. A later range of the same transaction may contain them.
    put: usize,
}

impl Meter<'_> {
    fn add(&mut self, keys: usize, bytes: usize) -> Option<()> {
        self.sum = Cost { keys: self.sum.keys + keys, bytes: self.sum.bytes + bytes };
        (self.sum.keys <= self.limit.keys && self.sum.bytes <= self.limit.bytes).then_some(())
    }

    fn put(&mut self, put: &PutRequest) -> Option<()> {
        let (history, old) = (&self.store.history, || self.store.history.now(&put.key));
        // The end of a lease deletes all its keys in one step.
        if Cost::MAX.keys <= history.count_of(put.lease) && old().is_none_or(|old| old.lease != put.lease) {
            return None;
        }
        let bytes = (put.prev_kv || put.ignore_value).then(old).flatten().map_or(0, |old| old.value.len());
        self.put += put.key.len() + put.value.len();
        self.add(1, bytes)
    }

    fn delete(&mut self, delete: &DeleteRangeRequest) -> Option<()> {
        let bytes = |kv: &KeyValue| kv.key.len() + if delete.prev_kv { kv.value.len() } else { 0 };
        self.visit(&delete.key, &delete.range_end, 0, bytes)
    }

    fn range(&mut self, range: &RangeRequest) -> Option<()> {
        // With a limit, any of the keys can be in the answer.
        let (mut all, mut longest) = (0, 0);
        self.visit(&range.key, &range.range_end, range.revision, |kv| {
            let bytes = kv.key.len() + if range.needs_values() { kv.value.len() } else { 0 };
            (all, longest) = (all + bytes, bytes.max(longest));
            0
        })?;
        self.add(0, if range.count_only { 0 } else { all.min(range.limit().saturating_mul(longest)) + self.put })
    }

    /// The conditions may have another result when the transaction runs, so the more expensive branch counts.
    fn txn(&mut self, txn: &TxnRequest) -> Option<()> {
        for condition in &txn.compare {
            let bytes = if condition.target == compare::VALUE { condition.value.len() } else { 0 };
            match condition.range_end.is_empty() {
                true => self.add(1, 0),
                false => self.visit(&condition.key, &condition.range_end, 0, |kv| bytes.min(kv.value.len())),
            }?;
        }
        let before = *self;
        for branch in [&txn.success, &txn.failure] {
            let mut meter = before;
            branch.iter().filter_map(|operation| operation.request.as_ref()).try_for_each(|it| match it {
                Operation::Range(range) => meter.range(range),
                Operation::Put(put) => meter.put(put),
                Operation::Delete(delete) => meter.delete(delete),
                Operation::Txn(inner) => meter.txn(inner),
            })?;
            self.sum = Cost { keys: self.sum.keys.max(meter.sum.keys), bytes: self.sum.bytes.max(meter.sum.bytes) };
            self.put = self.put.max(meter.put);
        }
        Some(())
    }

    /// Adds the keys of a range. At a given revision, deleted keys count too. Otherwise, a whole run of them counts as
    /// one.
    fn visit(
        &mut self,
        start: &[u8],
        end: &[u8],
        revision: i64,
        mut bytes: impl FnMut(&KeyValue) -> usize,
    ) -> Option<()> {
        let before = self.sum.keys;
        for run in self.store.history.keys.runs(start, end) {
            let (keys, revision) = if revision <= 0 { (run.existing, i64::MAX) } else { (run.entries.len(), revision) };
            let versions = run.entries.iter().filter_map(|entry| entry.at(revision)).take(keys);
            self.add(keys.max(1), versions.map(|version| bytes(version)).sum())?;
        }
        self.add(usize::from(before == self.sum.keys), 0)
    }
}

/// The work for watches after a batch of events, and also that for long calls. It takes about a millisecond.
pub(crate) const ROUND: usize = 1 << 20;
