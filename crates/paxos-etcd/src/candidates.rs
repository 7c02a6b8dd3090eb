//! When the key of a failed `Lock` or `Campaign` may be removed.
//!
//! Calls with the same name and lease write the same key, as when a client repeats its call. The key must go when all
//! of them have failed, and must stay while one of them may hold the lock. A node knows this only for its own calls.

use std::collections::BTreeMap;

use paxos_coordination::{
    Call,
    api::{Compare, DeleteRangeRequest, Operation, TxnRequest, compare, end_of_prefix},
};
use prost::bytes::Bytes;

/// The calls of this node, by their keys.
#[derive(Default)]
pub(crate) struct Candidates(BTreeMap<Bytes, Calls>);

/// The calls with one key that overlap in time.
#[derive(Default)]
struct Calls {
    /// The number of calls that have not ended, also if they only remove the key.
    open: usize,
    /// The number of calls whose outcome is not known.
    undecided: usize,
    failed: Option<Writes>,
}

/// The writes of failed calls since their key was created.
#[derive(Clone)]
pub(crate) struct Writes {
    /// The name of the lock or the election.
    name: Bytes,
    /// The revisions of the creation, and of the last of these writes.
    created: i64,
    last: i64,
    count: i64,
}

impl Candidates {
    /// A call with this key begins.
    pub(crate) fn begin(&mut self, key: &Bytes) {
        let calls = self.0.entry(key.clone()).or_default();
        calls.open += 1;
        calls.undecided += 1;
    }

    /// A call has its outcome. If it has failed after a write, `failed` has this write. The last call that is decided
    /// gets the transaction that removes the key for all of them.
    pub(crate) fn decide(&mut self, key: &Bytes, failed: Option<Writes>) -> Option<Call> {
        let calls = self.0.get_mut(key)?;
        calls.undecided -= 1;
        match (failed, &mut calls.failed) {
            (Some(new), Some(all)) if new.created == all.created => {
                (all.count, all.last) = (all.count + new.count, all.last.max(new.last));
            }
            (Some(new), Some(all)) if new.created < all.created => {} // that key is gone
            (Some(new), all) => *all = Some(new),
            (None, _) => {}
        }
        calls.failed.as_ref().filter(|_| calls.undecided == 0).map(|writes| writes.removal(key))
    }

    /// A call with this key has nothing more to do.
    pub(crate) fn end(&mut self, key: &Bytes) {
        self.0.get_mut(key).into_iter().for_each(|calls| calls.open -= 1);
        if self.0.get(key).is_some_and(|calls| calls.open == 0) {
            self.0.remove(key);
        }
    }
}

impl Writes {
    /// One write at the revision `written`.
    pub(crate) const fn one(name: Bytes, created: i64, written: i64) -> Self {
        Self { name, created, last: written, count: 1 }
    }

    /// Removes the key if these were all its writes. If a call at another node has written it too, the key stays if
    /// that call came later, because it then decides. It also stays if it is first, because an earlier call may hold
    /// the lock.
    fn removal(&self, key: &Bytes) -> Call {
        let own = || Compare { key: key.clone(), ..Default::default() };
        let choice = |compare, success: Option<Operation>, failure: Option<Operation>| {
            let [success, failure] = [success, failure].map(|branch| branch.into_iter().map(Into::into).collect());
            TxnRequest { compare, success, failure }
        };
        let delete = Operation::Delete(DeleteRangeRequest { key: key.clone(), ..Default::default() });
        let queue: Bytes = [&self.name[..], b"/"].concat().into();
        let (target, create_revision) = (compare::CREATE, self.created);
        let (range_end, result) = (end_of_prefix(&queue), compare::GREATER);
        let is_first = Compare { key: queue, range_end, target, result, create_revision: create_revision - 1, ..own() };
        let is_last = Compare { target: compare::MOD, mod_revision: self.last, ..own() };
        let unless_first = Operation::Txn(choice(vec![is_first], None, Some(delete.clone())));
        let if_last = Operation::Txn(choice(vec![is_last], Some(unless_first), None));
        let are_all = vec![
            Compare { target, create_revision, ..own() },
            Compare { target: compare::VERSION, version: self.count, ..own() },
        ];
        Call::Txn(choice(are_all, Some(delete), Some(if_last)))
    }
}

#[cfg(test)]
mod tests {
    use paxos_coordination::{Store, api::PutRequest};

    use super::*;

    #[test]
    fn the_key_goes_unless_a_call_may_need_it() {
        // The writes in order. `a` is another key. The others are of the same key, by a call of this node that has
        // `failed` or that `waits`, or by a call at `another` node.
        for (writes, stays) in [
            ("failed", false),
            ("a failed", false),
            ("failed failed", false),
            ("a another failed", false),
            ("a failed another", true),
            ("another a failed", true),
            ("a waits failed", true),
        ] {
            let (mut store, mut calls, key) = (Store::default(), Candidates::default(), Bytes::from("l/b"));
            let writes: Vec<_> = (2..).zip(writes.split(' ')).collect();
            for (_, write) in &writes {
                let key = if *write == "a" { "l/a".into() } else { key.clone() };
                if ["failed", "waits"].contains(write) {
                    calls.begin(&key);
                }
                store.apply(Call::Put(PutRequest { key, ..Default::default() }), false).unwrap();
            }
            let created = writes.iter().find(|(_, write)| *write != "a").unwrap().0;
            let before = store.key_count();
            for (revision, _) in writes.iter().filter(|(_, write)| *write == "failed") {
                if let Some(removal) = calls.decide(&key, Some(Writes::one("l".into(), created, *revision))) {
                    store.apply(removal, false).unwrap();
                }
                calls.end(&key);
            }
            assert_eq!(store.key_count() == before, stays, "{writes:?}");
            assert_eq!(calls.0.is_empty(), writes.iter().all(|(_, write)| *write != "waits"));
        }
    }
}
