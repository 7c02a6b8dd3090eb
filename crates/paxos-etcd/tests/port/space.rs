//! The history, the disk and the backups follow the data, and a full store says so.

use std::{fs, io::Write as _};

use paxos_coordination::Call;
use paxos_coordination::api::{
    AlarmResponse, CompactionRequest, DeleteRangeRequest, Empty, Operation, PutRequest, StatusResponse, TxnRequest,
    Watch, WatchCreateRequest, WatchRequest, WatchResponse,
};
use paxos_kv::client::blocking::Client;
use paxos_testbed::poll;
use prost::Message as _;

use crate::{DATA, NO_LIMIT, Node, PROGRAM, backups::command, call_with, exchange, get, http2, next_frame, until};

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

/// It writes 320 MiB.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "long"]
fn a_small_store_stays_below_400_mib_also_after_a_restart() {
    let mut node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let put = |key| PutRequest { key: vec![1, key].into(), value: vec![key; 100_000].into(), ..PutRequest::default() };
    let success = (0..5).map(|key| Operation::Put(put(key)).into()).collect();
    let write = command(Call::Txn(TxnRequest { success, ..TxnRequest::default() }));
    let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
    for _ in 0..670 {
        client.wait(|client| client.execute(write.clone())).unwrap();
    }
    let peak = |node: &Node| -> u64 {
        let status = node.shell("cat /proc/$(cat pid)/status");
        let line = status.lines().find(|line| line.starts_with("VmHWM")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
    };
    let before = peak(&node);
    node.restart();
    until("200 OK", || get(node.clients, "/health"));
    assert!(before < 400 && peak(&node) < 400, "{before} and {} MiB", peak(&node));
}

#[test]
fn a_refused_watch_is_logged_and_counted() {
    let node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let create = WatchCreateRequest { key: vec![1; VALUE].into(), ..WatchCreateRequest::default() };
    let request = WatchRequest { request: Some(Watch::Create(create)) }.encode_to_vec();
    let mut socket = http2(&node);
    // Each batch fits into the window of the connection.
    for first in (1..3_800).step_by(200) {
        for stream in (first..first + 200).step_by(2) {
            socket.write_all(&call_with(stream, WATCH, NO_LIMIT, &request)).unwrap();
        }
        std::iter::repeat_with(|| next_frame(&socket)).filter(|(kind, ..)| *kind == DATA).take(100).for_each(drop);
    }
    node.logs("no room for further watches of its connection");
    assert!(!get(node.clients, "/metrics").contains("{limit=\"watches\"} 0\n"));
    let answer = exchange(&http2(&node), call_with(1, WATCH, NO_LIMIT, &request), 1, 1);
    assert!(!WatchResponse::decode(&answer[..]).unwrap().canceled, "another connection still has room");
}

const WATCH: &str = "/etcdserverpb.Watch/Watch";
const TXN: &str = "/etcdserverpb.KV/Txn";
const PUT: &str = "/etcdserverpb.KV/Put";
const COMPACT: &str = "/etcdserverpb.KV/Compact";
/// A request with such a value fits into one frame.
const VALUE: usize = 16_000;
