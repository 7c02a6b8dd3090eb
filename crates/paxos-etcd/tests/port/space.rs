//! The history, the disk and the backups follow the data, and a full store says so.

use std::fs;

use paxos_coordination::api::{
    AlarmResponse, CompactionRequest, DeleteRangeRequest, Empty, Operation, PutRequest, StatusResponse, TxnRequest,
};
use paxos_testbed::poll;
use prost::Message as _;

use crate::{NO_LIMIT, Node, PROGRAM, exchange, get, until};

#[test]
fn the_leader_compacts_what_is_older_than_the_retention() {
    for (options, first) in
        [("--auto-compaction-retention 1s", 6), ("--auto-compaction-mode revision --auto-compaction-retention 2", 4)]
    {
        let node = Node::start("", 1, options);
        until("200 OK", || get(node.clients, "/health"));
        for _ in 0..5 {
            node.ask(PUT, &PutRequest { key: "key".into(), ..PutRequest::default() });
        }
        node.has_metric(&format!("\netcd_debugging_mvcc_compact_revision {first}\n"));
    }
}

#[test]
fn the_disk_and_the_backups_shrink_without_further_writes() {
    let node = Node::start("", 1, "--checkpoint-past 8");
    until("200 OK", || get(node.clients, "/health"));
    for key in 0..200 {
        node.ask(
            PUT,
            &PutRequest { key: format!("junk/{key}").into(), value: vec![1; VALUE].into(), ..PutRequest::default() },
        );
    }
    let length = |file: &str| fs::metadata(node.directory.path().join(file)).unwrap().len();
    assert!(3_000_000 < length("n1/wal"));
    let junk = DeleteRangeRequest { key: "junk/".into(), range_end: "junk0".into(), ..DeleteRangeRequest::default() };
    let revision = node.ask("/etcdserverpb.KV/DeleteRange", &junk);
    node.ask(COMPACT, &CompactionRequest { revision, physical: true });
    poll(|| match length("n1/wal") {
        ..1_500_000 => Ok(()),
        bytes => Err(format!("the log has {bytes} bytes")),
    });
    node.shell(&format!("'{PROGRAM}' backup saved --cluster cluster.toml"));
    assert!(length("saved") < 100_000);
}

#[test]
fn a_full_store_shows_its_signs_until_it_has_room() {
    let node = Node::start("", 1, "--keep-history");
    until("200 OK", || get(node.clients, "/health"));
    let answer = |method| {
        exchange(&node.begin(&format!("/etcdserverpb.Maintenance/{method}"), NO_LIMIT, &Empty {}), Vec::new(), 1, 1)
    };
    let status = || StatusResponse::decode(&answer("Status")[..]).unwrap();
    let signs = || {
        let alarms = AlarmResponse::decode(&answer("Alarm")[..]).unwrap().alarms;
        [
            get(node.clients, "/health").contains("ALARM NOSPACE"),
            !alarms.is_empty(),
            status().errors.concat().contains("NOSPACE"),
        ]
    };
    let put = |key: u8| PutRequest { key: vec![1, key].into(), ..PutRequest::default() };
    (0..128).for_each(|key| _ = node.ask(PUT, &PutRequest { value: vec![1; VALUE].into(), ..put(key) }));
    assert_eq!(signs(), [false; 3]);
    // Each transaction counts the values again, but needs hardly any memory or disk.
    let success = (0..128).map(|key| Operation::Put(PutRequest { ignore_value: true, ..put(key) }).into()).collect();
    let again = TxnRequest { success, ..TxnRequest::default() };
    let rounds = paxos_kv::MAX_STORE / status().db_size as usize;
    let revision = (1..rounds).map(|_| node.ask(TXN, &again)).max().unwrap();

    assert_eq!(node.refusal(TXN, NO_LIMIT, &again), "etcdserver: mvcc: database space exceeded");
    assert_eq!(signs(), [true; 3]);
    node.logs("the store is full: delete keys");
    node.logs("has refused a client, because the store is full");
    node.has_metric("\npaxos_etcd_refusals_total{limit=\"space\"} 1\n");
    until("200 OK", || get(node.clients, "/health?exclude=NOSPACE"));

    node.ask(COMPACT, &CompactionRequest { revision, physical: true });
    assert_eq!(signs(), [false; 3]);
    node.logs("the store has room again");

    let success = vec![Operation::Put(put(0)).into(); 129];
    node.refusal(TXN, NO_LIMIT, &TxnRequest { success, ..TxnRequest::default() });
    node.logs("because the transaction has too many operations");
}

const TXN: &str = "/etcdserverpb.KV/Txn";
const PUT: &str = "/etcdserverpb.KV/Put";
const COMPACT: &str = "/etcdserverpb.KV/Compact";
/// A request with such a value fits into one frame.
const VALUE: usize = 16_000;
