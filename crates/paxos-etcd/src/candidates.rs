//! Decides when it is safe to remove the key that a failed `Lock` or `Campaign` call left behind.
//!
//! Clients queue for a lock or an election by writing a key that consists of its name and their lease (see `queue.rs`).
//! Calls with the same name and lease therefore write the same key, for example when a client retries. The key must be
//! removed once all of those calls have failed, but must stay as long as one of them may hold the lock. A node only
//! knows the outcomes of its own calls.

use std::collections::BTreeMap;

use paxos_coordination::{
    Call,
    api::{Compare, DeleteRangeRequest, Operation, TxnRequest, compare, end_of_prefix},
};
use prost::bytes::Bytes;

/// This node's `Lock` and `Campaign` calls, grouped by the key that they write.
#[derive(Default)]
pub(crate) struct Candidates {
    calls_by_key: BTreeMap<Bytes, OverlappingCalls>,
}

/// Calls that write the same key and overlap in time.
#[derive(Default)]
struct OverlappingCalls {
    /// The number of calls that haven't finished, including those that are only cleaning up.
    open_count: usize,
    /// The number of calls whose outcome isn't known yet.
    undecided_count: usize,
    /// What the failed calls among them have written, if anything.
    failed_writes: Option<FailedWrites>,
}

/// The writes that failed calls have made to a key since it was created.
#[derive(Clone)]
pub(crate) struct FailedWrites {
    /// The name of the lock or election.
    name: Bytes,
    /// The revision at which the key was created.
    create_revision: i64,
    /// The revision of the latest of these writes.
    last_revision: i64,
    /// The number of these writes. It equals the key's version if nobody else has written the key.
    count: i64,
}

impl Candidates {
    /// Registers a call that is about to write `key`.
    pub(crate) fn start_call(&mut self, key: &Bytes) {
        let calls = self.calls_by_key.entry(key.clone()).or_default();
        calls.open_count += 1;
        calls.undecided_count += 1;
    }

    /// Records a call's outcome. If the call failed after writing the key, `failed_write` describes that write.
    ///
    /// Once every outcome is known, this returns the transaction that cleans up after the failed calls, if there are
    /// any.
    pub(crate) fn record_outcome(&mut self, key: &Bytes, failed_write: Option<FailedWrites>) -> Option<Call> {
        let calls = self.calls_by_key.get_mut(key)?;
        calls.undecided_count -= 1;

        match (failed_write, &mut calls.failed_writes) {
            // The key hasn't been recreated between the two writes, so they add up.
            (Some(new), Some(recorded)) if new.create_revision == recorded.create_revision => {
                recorded.count += new.count;
                recorded.last_revision = recorded.last_revision.max(new.last_revision);
            }
            // The key has been deleted and recreated since this write.
            (Some(new), Some(recorded)) if new.create_revision < recorded.create_revision => {}
            // This is the first failed write since the key was created.
            (Some(new), recorded) => *recorded = Some(new),
            (None, _) => {}
        }

        if calls.undecided_count > 0 {
            return None;
        }
        calls.failed_writes.as_ref().map(|writes| writes.removal_txn(key))
    }

    /// Unregisters a call that has finished, including its cleanup.
    pub(crate) fn finish_call(&mut self, key: &Bytes) {
        let Some(calls) = self.calls_by_key.get_mut(key) else { return };
        calls.open_count -= 1;
        if calls.open_count == 0 {
            self.calls_by_key.remove(key);
        }
    }
}

impl FailedWrites {
    /// Describes a single write, made at `write_revision`.
    pub(crate) const fn single(name: Bytes, create_revision: i64, write_revision: i64) -> Self {
        Self { name, create_revision, last_revision: write_revision, count: 1 }
    }

    /// Builds the transaction that deletes the key if only these failed calls have written it.
    ///
    /// If a call on another node has written the key too, the key stays in two cases. If that call wrote it last, the
    /// decision is left to that call. If the key is first in the queue, an earlier call may be holding the lock.
    fn removal_txn(&self, key: &Bytes) -> Call {
        let on_key = || Compare { key: key.clone(), ..Default::default() };
        let txn = |compare, success: Option<Operation>, failure: Option<Operation>| {
            let [success, failure] = [success, failure].map(|branch| branch.into_iter().map(Into::into).collect());
            TxnRequest { compare, success, failure }
        };
        let delete = Operation::Delete(DeleteRangeRequest { key: key.clone(), ..Default::default() });

        // The key is first in the queue if no key with the same prefix was created before it.
        let prefix: Bytes = [&self.name[..], b"/"].concat().into();
        let is_first = Compare {
            range_end: end_of_prefix(&prefix),
            key: prefix,
            target: compare::CREATE,
            result: compare::GREATER,
            create_revision: self.create_revision - 1,
            ..on_key()
        };
        let was_written_last = Compare { target: compare::MOD, mod_revision: self.last_revision, ..on_key() };
        let has_no_other_writes = vec![
            Compare { target: compare::CREATE, create_revision: self.create_revision, ..on_key() },
            Compare { target: compare::VERSION, version: self.count, ..on_key() },
        ];

        // The three nested transactions delete the key if `has_no_other_writes || (was_written_last && !is_first)`.
        let delete_unless_first = Operation::Txn(txn(vec![is_first], None, Some(delete.clone())));
        let if_written_last = Operation::Txn(txn(vec![was_written_last], Some(delete_unless_first), None));
        Call::Txn(txn(has_no_other_writes, Some(delete), Some(if_written_last)))
    }
}

#[cfg(test)]
mod tests {
    use paxos_coordination::{Store, api::PutRequest};

    use super::*;

    #[test]
    fn key_is_removed_unless_a_call_may_still_need_it() {
        // Each case lists its writes in order. "a" writes a different key. All others write the key under test:
        // "failed" and "waits" are calls on this node, and "another" is a call on another node.
        for (writes, key_stays) in [
            ("failed", false),
            ("a failed", false),
            ("failed failed", false),
            ("a another failed", false),
            ("a failed another", true),
            ("another a failed", true),
            ("a waits failed", true),
        ] {
            let mut store = Store::default();
            let mut candidates = Candidates::default();
            let key = Bytes::from("l/b");
            // Pair each write with its revision. A new store's first write gets revision 2.
            let writes: Vec<_> = (2..).zip(writes.split(' ')).collect();

            for (_, write) in &writes {
                let key = if *write == "a" { "l/a".into() } else { key.clone() };
                if ["failed", "waits"].contains(write) {
                    candidates.start_call(&key);
                }
                store.apply(Call::Put(PutRequest { key, ..Default::default() }), false).unwrap();
            }

            let &(create_revision, _) = writes.iter().find(|(_, write)| *write != "a").unwrap();
            let keys_before = store.key_count();
            for (revision, _) in writes.iter().filter(|(_, write)| *write == "failed") {
                let failed_write = FailedWrites::single("l".into(), create_revision, *revision);
                if let Some(removal) = candidates.record_outcome(&key, Some(failed_write)) {
                    store.apply(removal, false).unwrap();
                }
                candidates.finish_call(&key);
            }

            assert_eq!(store.key_count() == keys_before, key_stays, "{writes:?}");
            assert_eq!(candidates.calls_by_key.is_empty(), writes.iter().all(|(_, write)| *write != "waits"));
        }
    }
}
