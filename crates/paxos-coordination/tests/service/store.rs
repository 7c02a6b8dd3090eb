//! Tests the store on its own, without a cluster. The property test compares it with a simple model that keeps a full
//! copy of the keys at every revision.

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

/// The model's state at one revision.
type ModelKeys = BTreeMap<Bytes, KeyValue>;

// The values of the `needs_response` argument to `Store::apply`.
const WITH_RESPONSE: bool = true;
const NO_RESPONSE: bool = false;

fn put(key: impl Into<Bytes>, value: impl Into<Bytes>, lease: i64) -> PutRequest {
    PutRequest { key: key.into(), value: value.into(), lease, ..Default::default() }
}

/// Returns a request for all keys at `revision`, where 0 means the current one.
fn all_keys_at(revision: i64) -> RangeRequest {
    RangeRequest { key: "\0".into(), range_end: "\0".into(), revision, ..Default::default() }
}

/// Generates random calls on a few keys and leases.
fn arbitrary_call() -> impl Strategy<Value = Call> {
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

/// Applies a call that the store has accepted to the model.
fn apply_to_model(keys: &mut ModelKeys, call: &Call, revision: i64) {
    match call.clone() {
        Call::Put(PutRequest { key, value, lease, .. }) => {
            let (create_revision, version) =
                keys.get(&key).map_or((revision, 1), |old| (old.create_revision, old.version + 1));
            keys.insert(key.clone(), KeyValue { key, create_revision, mod_revision: revision, version, value, lease });
        }
        Call::Delete(delete) => keys.retain(|key, _| !contains(&delete.key, &delete.range_end, key)),
        Call::Revoke(lease) => keys.retain(|_, kv| kv.lease != lease.id),
        Call::Txn(txn) => {
            for operation in txn.success {
                match operation.request {
                    Some(Operation::Put(put)) => apply_to_model(keys, &Call::Put(put), revision),
                    Some(Operation::Delete(delete)) => apply_to_model(keys, &Call::Delete(delete), revision),
                    _ => unreachable!(),
                }
            }
        }
        _ => {}
    }
}

/// Writes a snapshot in the smallest possible chunks, and reads it back.
fn snapshot_round_trip(store: &Store) -> Store {
    let (mut saving, _) = store.save();
    let mut bytes = Vec::new();
    while !Store::write(&mut saving, &mut bytes, 0) {}
    Store::restore(0, &bytes.clone().into(), &mut (0..bytes.len())).unwrap()
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::with_cases(200) })]

    #[test]
    fn the_store_matches_the_model_and_survives_snapshots(calls in prop::collection::vec(arbitrary_call(), 0..50)) {
        let mut store = Store::default();
        let mut model = vec![ModelKeys::new(); 2]; // indexed by revision

        for call in calls {
            let store_before = store.clone();
            let mut keys = model[model.len() - 1].clone();
            match store.apply(call.clone(), WITH_RESPONSE) {
                Ok(_) => apply_to_model(&mut keys, &call, model.len() as i64),
                Err(_) => prop_assert_eq!(&store, &store_before, "a refused command changes nothing"),
            }
            // Only a call that changes the keys creates a revision.
            if model.last() != Some(&keys) {
                model.push(keys);
            }

            // Every revision since the last compaction must still be readable.
            prop_assert_eq!(store.revision() + 1, model.len() as i64);
            for (revision, keys) in (0..).zip(&model).skip(1) {
                let expected = (revision >= store.compacted()).then(|| keys.values().cloned().collect::<Vec<_>>());
                let actual = store.range(&all_keys_at(revision)).map(|response| response.kvs);
                prop_assert_eq!(actual, expected.ok_or(Error::Compacted));
            }
            prop_assert_eq!(&snapshot_round_trip(&store), &store);
        }
    }
}

#[test]
fn all_pages_of_a_large_range_come_from_the_same_revision() {
    let mut store = Store::default();
    for number in 0..20_000u32 {
        store.apply(Call::Put(put(number.to_be_bytes().to_vec(), (number % 977).to_string(), 0)), NO_RESPONSE).unwrap();
    }

    let by_value =
        RangeRequest { sort_target: sort::VALUE, sort_order: sort::DESCEND, keys_only: true, ..all_keys_at(0) };
    for request in [all_keys_at(0), RangeRequest { limit: 3, ..all_keys_at(0) }, RangeRequest { limit: 30, ..by_value }]
    {
        let read_page =
            |store: &Store, request| RangeResponse::decode(&store.read(&Call::Range(request)).unwrap()[..]).unwrap();
        let expected = store.range(&request).unwrap();
        let mut joined = read_page(&store, request.clone());
        assert_eq!(joined.next.is_empty(), request.limit == 3, "only a count needs no further pages");

        // Delete every key before reading the remaining pages.
        let mut emptied_store = store.clone();
        let delete_all = DeleteRangeRequest { key: "\0".into(), range_end: "\0".into(), prev_kv: false };
        emptied_store.apply(Call::Delete(delete_all), NO_RESPONSE).unwrap();
        while let Some(next_request) = request.after(&joined) {
            request.join(&mut joined, read_page(&emptied_store, next_request));
        }
        request.finish(&mut joined);

        assert!(joined == expected && expected.count == 20_000);
    }
}

#[test]
fn limited_reads_at_an_old_revision_have_exact_counts_and_fit_one_page() {
    let mut store = Store::default();
    let key = |number: i64| Bytes::from(format!("{number:05}"));

    // Put the even keys below 20,000 in a shuffled order.
    for n in 0..10_000 {
        _ = store.apply(Call::Put(put(key(n * 7 % 10_000 * 2), "old", 0)), NO_RESPONSE);
    }
    let revision = store.revision();

    // List the keys at that revision 500 at a time, while other keys are deleted and overwritten.
    for first_number in (0..20_000).step_by(1_000) {
        let request =
            RangeRequest { key: key(first_number), range_end: key(19_980), limit: 500, ..all_keys_at(revision) };
        let page = RangeResponse::decode(&store.read(&Call::Range(request)).unwrap()[..]).unwrap();
        // The range ends at key 19,980, so it has 9,990 even keys in total.
        assert_eq!((page.count, page.more, page.next.len()), (9_990 - first_number / 2, first_number < 19_000, 0));
        assert!(page.kvs.iter().zip(0..).all(|(kv, n)| kv.key == key(first_number + 2 * n) && kv.value == "old"));

        let delete = DeleteRangeRequest {
            key: key(19_300 - first_number),
            range_end: key(20_000 - first_number),
            prev_kv: false,
        };
        store.apply(Call::Delete(delete), NO_RESPONSE).unwrap();
        for n in 0..50 {
            _ = store.apply(Call::Put(put(key((first_number + n * 397) % 20_000), "new", 0)), NO_RESPONSE);
        }
    }

    // Compacting and freeing the history must not change the current keys.
    let current_keys = store.range(&all_keys_at(0)).unwrap();
    let revision = store.revision();
    store.apply(Call::Compact(CompactionRequest { revision, physical: false }), NO_RESPONSE).unwrap();
    // Each `Free` command frees only part of the compacted history.
    for _ in 0..20 {
        _ = store.apply(Call::Free(Free { revision }), NO_RESPONSE);
    }
    assert!(store.key_count() == current_keys.kvs.len() && store.range(&all_keys_at(0)) == Ok(current_keys));
    assert!(snapshot_round_trip(&store) == store);
}

#[test]
fn a_full_store_rejects_puts_until_its_history_is_freed() {
    let mut store = Store::default();
    let value = Bytes::from(vec![0; 1_000_000]); // all versions share its memory
    let write = |store: &mut Store| store.apply(Call::Put(put("key", value.clone(), 0)), NO_RESPONSE);
    // The store holds 512 MiB, which is 536 of these values.
    assert_eq!((0..1_000).map(|_| write(&mut store)).position(|result| result == Err(Error::NoSpace)), Some(536));

    let revision = store.revision();
    store.apply(Call::Compact(CompactionRequest { revision, physical: false }), NO_RESPONSE).unwrap();
    store.apply(Call::Free(Free { revision }), NO_RESPONSE).unwrap();
    assert!(write(&mut store).is_ok() && store.size() < 4_000_000);
}

#[test]
fn deleting_and_compacting_all_keys_frees_space_in_a_full_store() {
    let mut store = Store::default();
    let key_bytes = Bytes::from((0..=u8::MAX).cycle().take(2_000_000).collect::<Vec<_>>());
    // The keys have different lengths and no values, so each tombstone holds as many bytes as the version it replaces.
    let write = |store: &mut Store, n: usize| {
        store.apply(Call::Put(put(key_bytes.slice(n % 256..1_000_000 + n), "", 0)), NO_RESPONSE)
    };
    assert!((0..1_000).any(|n| write(&mut store, n) == Err(Error::NoSpace)));

    let delete_all = DeleteRangeRequest { key: "\0".into(), range_end: "\0".into(), prev_kv: false };
    store.apply(Call::Delete(delete_all), NO_RESPONSE).unwrap();
    let revision = store.revision();
    store.apply(Call::Compact(CompactionRequest { revision, physical: false }), NO_RESPONSE).unwrap();
    store.apply(Call::Free(Free { revision }), NO_RESPONSE).unwrap();

    assert!(write(&mut store, 999).is_ok());
    // All the tombstones, which have a `version` of 0, are still in the history.
    assert_eq!(store.changes(revision).filter(|change| change.version == 0).count(), 536);
}

#[test]
fn a_transaction_that_reads_too_many_bytes_is_rejected() {
    let mut store = Store::default();
    for key in 0..10 {
        _ = store.apply(Call::Put(put(vec![key], vec![0; 1_000_000], 0)), NO_RESPONSE);
    }

    // Each full read covers 10 MB, and a transaction may read 1 GiB.
    let repeated_full_read = |count| {
        Call::Txn(TxnRequest { success: vec![Operation::Range(all_keys_at(0)).into(); count], ..Default::default() })
    };
    assert!(store.apply(repeated_full_read(100), NO_RESPONSE).is_ok());
    assert_eq!(store.apply(repeated_full_read(128), NO_RESPONSE), Err(Error::TooLarge));

    // Read one large value 2,048 times, either at a revision before its deletion or after a put in the same
    // transaction.
    let txn_of = |success: Vec<Operation>| TxnRequest {
        success: success.into_iter().map(Into::into).collect(),
        ..Default::default()
    };
    let get = |revision| Operation::Range(RangeRequest { key: vec![0].into(), revision, ..Default::default() });
    let repeated_get = |revision| Operation::Txn(txn_of(vec![Operation::Txn(txn_of(vec![get(revision); 64])); 32]));
    store.apply(Call::Delete(DeleteRangeRequest { key: vec![0].into(), ..Default::default() }), NO_RESPONSE).unwrap();
    assert!(store.apply(Call::Txn(txn_of(vec![repeated_get(0)])), NO_RESPONSE).is_ok());
    for operations in
        [vec![repeated_get(2)], vec![Operation::Put(put(vec![0], vec![0; 1_000_000], 0)), repeated_get(0)]]
    {
        assert_eq!(store.apply(Call::Txn(txn_of(operations)), NO_RESPONSE), Err(Error::TooLarge));
    }

    // At revision 2, the store had only one key.
    assert!(store.apply(Call::Txn(txn_of(vec![Operation::Range(all_keys_at(2)); 128])), NO_RESPONSE).is_ok());
}

/// The file `snapshot-1.bin` uses the first version of the snapshot format. Keep it when the format changes.
#[test]
fn a_snapshot_in_the_first_format_can_still_be_read() {
    let machine = Machine::<Store>::of_snapshot(&include_bytes!("../snapshot-1.bin").into()).unwrap();
    let store = machine.state();
    let value_at = |revision| machine.state().range(&all_keys_at(revision)).unwrap().kvs[0].value.clone();

    assert_eq!((store.revision(), store.compacted(), store.lease(7).map(|lease| lease.ttl)), (5, 3, Some(60)));
    assert_eq!([value_at(3), value_at(5)], ["green", "red"]);
}
