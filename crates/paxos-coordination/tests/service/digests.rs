//! Pins the store's part of a node's digest. During a rolling upgrade, nodes of different versions compare their
//! digests, and stop serving clients if they differ, so this value must never change.

use paxos_coordination::{
    Call, Store,
    api::{LeaseGrantRequest, PutRequest},
};
use paxos_kv::State as _;

#[test]
fn the_summary_of_a_store_is_stable() {
    let mut store = Store::default();
    let grant = Call::Grant(LeaseGrantRequest { id: 7, ttl: 60 });
    let put = Call::Put(PutRequest { key: "colour".into(), value: "blue".into(), lease: 7, ..PutRequest::default() });
    for call in [grant, put] {
        store.apply(call, true).unwrap();
    }

    assert_eq!(store.summary(), [1, 1_449_072_652_433_350_072]);
}
