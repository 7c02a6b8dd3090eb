//! The store without a cluster. A plain model keeps a copy of all keys for each revision.

use std::collections::BTreeMap;

use paxos_coordination::{
    Bytes, Call, Error, Free, Store,
    api::{
        CompactionRequest, DeleteRangeRequest, Id, KeyValue, LeaseGrantRequest, Operation, PutRequest, RangeRequest,
        RangeResponse, TxnRequest, contains, sort,
    },
    prost::Message as _,
};
use paxos_kv::{Machine, State as _};
use proptest::{
    prelude::*,
    test_runner::{Config, RngSeed},
};

type Keys = BTreeMap<Bytes, KeyValue>;

fn put(key: impl Into<Bytes>, value: impl Into<Bytes>, lease: i64) -> PutRequest {
    PutRequest { key: key.into(), value: value.into(), lease, ..Default::default() }
}

fn everything(revision: i64) -> RangeRequest {
    RangeRequest { key: "\0".into(), range_end: "\0".into(), revision, ..Default::default() }
}

fn call() -> impl Strategy<Value = Call> {
    let range = || ("[a-d]", "[a-e]?");
    let delete =
        |(key, end): (String, String)| DeleteRangeRequest { key: key.into(), range_end: end.into(), prev_kv: false };
    prop_oneof![
        5 => ("[a-d]", "[x-z]", 0..3i64).prop_map(|(key, value, lease)| Call::Put(put(key, value, lease))),
        2 => range().prop_map(move |range| Call::Delete(delete(range))),
        1 => (range(), 0..3i64).prop_map(move |(range, lease)| {
            let success = vec![Operation::Delete(delete(range)).into(), Operation::Put(put("e", "x", lease)).into()];
            Call::Txn(TxnRequest { success, ..Default::default() })
        }),
        2 => (1..3i64).prop_map(|id| Call::Grant(LeaseGrantRequest { id, ttl: 5 })),
        1 => (1..3i64).prop_map(|id| Call::Revoke(Id { id })),
        2 => (1..20i64).prop_map(|revision| Call::Compact(CompactionRequest { revision, physical: false })),
        2 => (1..20i64).prop_map(|revision| Call::Free(Free { revision })),
    ]
}

/// The effect of a call that the store has accepted.
fn change(keys: &mut Keys, call: &Call, revision: i64) {
    match call.clone() {
        Call::Put(PutRequest { key, value, lease, .. }) => {
            let (create_revision, version) =
                keys.get(&key).map_or((revision, 1), |old| (old.create_revision, old.version + 1));
            keys.insert(key.clone(), KeyValue { key, create_revision, mod_revision: revision, version, value, lease });
        }
        Call::Delete(delete) => keys.retain(|key, _| !contains(&delete.key, &delete.range_end, key)),
        Call::Revoke(lease) => keys.retain(|_, kv| kv.lease != lease.id),
        Call::Txn(txn) => txn.success.into_iter().for_each(|operation| match operation.request {
            Some(Operation::Put(put)) => change(keys, &Call::Put(put), revision),
            Some(Operation::Delete(delete)) => change(keys, &Call::Delete(delete), revision),
            _ => unreachable!(),
        }),
        _ => {}
    }
}

/// Saves the store in the smallest pieces, and restores it.
fn restored(store: &Store) -> Store {
    let (mut saving, mut bytes) = (store.save().0, Vec::new());
    while !Store::write(&mut saving, &mut bytes, 0) {}
    Store::restore(0, &bytes.clone().into(), &mut (0..bytes.len())).unwrap()
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::with_cases(200) })]

    #[test]
    fn each_revision_since_the_compaction_can_be_read_and_saved(calls in prop::collection::vec(call(), 0..50)) {
        let (mut store, mut model) = (Store::default(), vec![Keys::new(); 2]);
        for call in calls {
            let (before, mut keys) = (store.clone(), model[model.len() - 1].clone());
            match store.apply(call.clone(), true) {
                Ok(_) => change(&mut keys, &call, model.len() as i64),
                Err(_) => prop_assert_eq!(&store, &before, "a refused command changes nothing"),
            }
            if model.last() != Some(&keys) {
                model.push(keys);
            }
            prop_assert_eq!(store.revision() + 1, model.len() as i64);
            for (revision, keys) in (0..).zip(&model).skip(1) {
                let expected = (store.compacted() <= revision).then(|| keys.values().cloned().collect::<Vec<_>>());
                prop_assert_eq!(store.range(&everything(revision)).map(|found| found.kvs), expected.ok_or(Error::Compacted));
            }
            prop_assert_eq!(&restored(&store), &store);
        }
    }
}

#[test]
fn the_pages_of_a_long_range_are_from_one_revision() {
    let mut store = Store::default();
    for number in 0..20_000u32 {
        store.apply(Call::Put(put(number.to_be_bytes().to_vec(), (number % 977).to_string(), 0)), false).unwrap();
    }
    let by_value =
        RangeRequest { sort_target: sort::VALUE, sort_order: sort::DESCEND, keys_only: true, ..everything(0) };
    for request in [everything(0), RangeRequest { limit: 3, ..everything(0) }, RangeRequest { limit: 30, ..by_value }] {
        let page =
            |store: &Store, request| RangeResponse::decode(&store.read(&Call::Range(request)).unwrap()[..]).unwrap();
        let (whole, mut joined, mut later) =
            (store.range(&request).unwrap(), page(&store, request.clone()), store.clone());
        assert_eq!(joined.next.is_empty(), request.limit == 3, "only a count needs no further pages");
        later
            .apply(Call::Delete(DeleteRangeRequest { key: "\0".into(), range_end: "\0".into(), prev_kv: false }), false)
            .unwrap();
        while let Some(next) = request.after(&joined) {
            request.join(&mut joined, page(&later, next));
        }
        request.finish(&mut joined);
        assert!(joined == whole && whole.count == 20_000);
    }
}

#[test]
fn a_list_at_an_old_revision_has_exact_counts_and_needs_one_page_for_each_part() {
    let (mut store, key) = (Store::default(), |number: i64| Bytes::from(format!("{number:05}")));
    (0..10_000).for_each(|n| drop(store.apply(Call::Put(put(key(n * 7 % 10_000 * 2), "old", 0)), false)));
    let revision = store.revision();
    for first in (0..20_000).step_by(1_000) {
        let request = RangeRequest { key: key(first), range_end: key(19_980), limit: 500, ..everything(revision) };
        let page = RangeResponse::decode(&store.read(&Call::Range(request)).unwrap()[..]).unwrap();
        assert_eq!((page.count, page.more, page.next.len()), (9_990 - first / 2, first < 19_000, 0));
        assert!(page.kvs.iter().zip(0..).all(|(kv, n)| kv.key == key(first + 2 * n) && kv.value == "old"));
        let delete = DeleteRangeRequest { key: key(19_300 - first), range_end: key(20_000 - first), prev_kv: false };
        store.apply(Call::Delete(delete), false).unwrap();
        (0..50).for_each(|n| drop(store.apply(Call::Put(put(key((first + n * 397) % 20_000), "new", 0)), false)));
    }
    let (before, revision) = (store.range(&everything(0)).unwrap(), store.revision());
    store.apply(Call::Compact(CompactionRequest { revision, physical: false }), false).unwrap();
    (0..20).for_each(|_| drop(store.apply(Call::Free(Free { revision }), false)));
    assert!(store.key_count() == before.kvs.len() && store.range(&everything(0)) == Ok(before));
    assert!(restored(&store) == store);
}

#[test]
fn a_full_store_refuses_puts_until_its_history_is_freed() {
    let (mut store, value) = (Store::default(), Bytes::from(vec![0; 1_000_000])); // all versions share its memory
    let write = |store: &mut Store| store.apply(Call::Put(put("key", value.clone(), 0)), false);
    assert_eq!((0..1_000).map(|_| write(&mut store)).position(|answer| answer == Err(Error::NoSpace)), Some(536));
    let revision = store.revision();
    store.apply(Call::Compact(CompactionRequest { revision, physical: false }), false).unwrap();
    store.apply(Call::Free(Free { revision }), false).unwrap();
    assert!(write(&mut store).is_ok() && store.size() < 4_000_000);
}

#[test]
fn a_full_store_has_room_when_its_keys_are_deleted_and_compacted() {
    let (mut store, long) = (Store::default(), Bytes::from((0..=u8::MAX).cycle().take(2_000_000).collect::<Vec<_>>()));
    // Keys of different lengths, without values: their deletions are as long as they are.
    let write =
        |store: &mut Store, n: usize| store.apply(Call::Put(put(long.slice(n % 256..1_000_000 + n), "", 0)), false);
    assert!((0..1_000).any(|n| write(&mut store, n) == Err(Error::NoSpace)));
    let all = DeleteRangeRequest { key: "\0".into(), range_end: "\0".into(), prev_kv: false };
    store.apply(Call::Delete(all), false).unwrap();
    let revision = store.revision();
    store.apply(Call::Compact(CompactionRequest { revision, physical: false }), false).unwrap();
    store.apply(Call::Free(Free { revision }), false).unwrap();
    assert!(write(&mut store, 999).is_ok());
    assert_eq!(store.changes(revision).filter(|change| change.version == 0).count(), 536);
}

#[test]
fn a_transaction_that_would_read_the_store_many_times_is_refused() {
    let mut store = Store::default();
    (0..10).for_each(|key| drop(store.apply(Call::Put(put(vec![key], vec![0; 1_000_000], 0)), false)));
    let txn = |count| {
        Call::Txn(TxnRequest { success: vec![Operation::Range(everything(0)).into(); count], ..Default::default() })
    };
    assert!(store.apply(txn(100), false).is_ok());
    assert_eq!(store.apply(txn(128), false), Err(Error::TooLarge));

    // One long value, 2,048 times: before its deletion, or after its put in the same transaction.
    let all = |success: Vec<Operation>| TxnRequest {
        success: success.into_iter().map(Into::into).collect(),
        ..Default::default()
    };
    let get = |revision| Operation::Range(RangeRequest { key: vec![0].into(), revision, ..Default::default() });
    let often = |revision| Operation::Txn(all(vec![Operation::Txn(all(vec![get(revision); 64])); 32]));
    store.apply(Call::Delete(DeleteRangeRequest { key: vec![0].into(), ..Default::default() }), false).unwrap();
    assert!(store.apply(Call::Txn(all(vec![often(0)])), false).is_ok());
    for operations in [vec![often(2)], vec![Operation::Put(put(vec![0], vec![0; 1_000_000], 0)), often(0)]] {
        assert_eq!(store.apply(Call::Txn(all(operations)), false), Err(Error::TooLarge));
    }
    // At revision 2, the store had one key.
    assert!(store.apply(Call::Txn(all(vec![Operation::Range(everything(2)); 128])), false).is_ok());
}

/// The file has the first version of the format. Keep it when the format changes.
#[test]
fn a_stored_snapshot_opens() {
    let machine = Machine::<Store>::of_snapshot(&include_bytes!("../snapshot-1.bin").into()).unwrap();
    let (store, value) =
        (machine.state(), |revision| machine.state().range(&everything(revision)).unwrap().kvs[0].value.clone());
    assert_eq!((store.revision(), store.compacted(), store.lease(7).map(|lease| lease.ttl)), (5, 3, Some(60)));
    assert_eq!([value(3), value(5)], ["green", "red"]);
}
