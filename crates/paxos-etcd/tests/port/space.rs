//! The history, the disk and the backups follow the data, and a full store says so.

use std::{fs, io::Write as _, thread};

use paxos_coordination::Call;
use paxos_coordination::api::{
    AlarmResponse, CompactionRequest, DeleteRangeRequest, Empty, Operation, PutRequest, RangeRequest, RangeResponse,
    StatusResponse, TxnRequest, Watch, WatchCreateRequest, WatchRequest, WatchResponse,
};
use paxos_kv::client::blocking::Client;
use paxos_testbed::poll;
use prost::Message as _;

use crate::{DATA, NO_LIMIT, Node, PROGRAM, backups::command, call_with, exchange, get, http2, next_frame, until};

#[test]
fn the_leader_compacts_what_is_older_than_the_retention() {
    let node = Node::start("", 1, "--auto-compaction-retention 1s");
    until("200 OK", || get(node.clients, "/health"));
    for _ in 0..5 {
        node.ask(PUT, &PutRequest { key: "key".into(), ..PutRequest::default() });
    }
    node.has_metric("\netcd_debugging_mvcc_compact_revision 6\n");
}

#[test]
fn a_retention_in_revisions_is_applied_before_the_store_fills() {
    let node = Node::start("", 1, "--auto-compaction-mode revision --auto-compaction-retention 2");
    until("200 OK", || get(node.clients, "/health"));
    let again = rewriting(&node);
    let rewrite = |times| (0..times).for_each(|_| _ = node.ask(TXN, &again));
    let untouched = "\netcd_debugging_mvcc_compact_revision 0\n";
    rewrite(100);
    node.has_metric(untouched);
    rewrite(60);
    poll(|| if get(node.clients, "/metrics").contains(untouched) { Err("no compaction") } else { Ok(()) });
}

#[test]
fn no_compaction_ends_a_long_range() {
    const KEYS: u16 = 400 * 128;
    let node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let put = |key: u16| PutRequest { key: [&[1][..], &key.to_be_bytes()].concat().into(), ..PutRequest::default() };
    for first in (0..KEYS).step_by(128) {
        let success = (first..first + 128).map(|key| Operation::Put(put(key)).into()).collect();
        node.ask(TXN, &TxnRequest { success, ..TxnRequest::default() });
    }
    // The node visits all keys, in seven pages, and returns none.
    let (key, range_end) = (vec![1].into(), vec![2].into());
    let all = RangeRequest { key, range_end, min_mod_revision: i64::MAX, ..RangeRequest::default() };
    let calls = [(); 8].map(|()| node.begin("/etcdserverpb.KV/Range", NO_LIMIT, &all));
    let count = |call| RangeResponse::decode(&exchange(&call, Vec::new(), 1, 1)[..]).unwrap().count;
    let lists = thread::spawn(move || calls.map(count));
    while !lists.is_finished() {
        node.ask(COMPACT, &CompactionRequest { revision: node.ask(PUT, &put(0)), physical: false });
    }
    assert_eq!(lists.join().unwrap(), [i64::from(KEYS); 8]);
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
    let again = rewriting(&node);
    assert_eq!(signs(), [false; 3]);
    let rounds = paxos_kv::MAX_STORE / status().db_size as usize;
    let revision = (1..rounds).map(|_| node.ask(TXN, &again)).max().unwrap();

    assert_eq!(node.refusal(TXN, NO_LIMIT, &again), "etcdserver: mvcc: database space exceeded");
    assert_eq!(signs(), [true; 3]);
    node.logs("the store is full. Delete some keys");
    node.logs("rejected a client's request because the store is full");
    node.has_metric("\npaxos_etcd_refusals_total{limit=\"space\"} 1\n");
    until("200 OK", || get(node.clients, "/health?exclude=NOSPACE"));

    node.ask(COMPACT, &CompactionRequest { revision, physical: false });
    answer("Defragment");
    node.ask(TXN, &again);
    assert_eq!(signs(), [false; 3]);
    node.logs("the store has room again");

    let success = vec![again.success[0].clone(); 129];
    node.refusal(TXN, NO_LIMIT, &TxnRequest { success, ..TxnRequest::default() });
    node.logs("because the transaction has too many operations");
}

/// It writes 320 MiB before the restart, and as much after it.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "long"]
fn a_small_store_stays_below_400_mib_also_after_a_restart() {
    let mut node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let put = |key| PutRequest { key: vec![1, key].into(), value: vec![key; 100_000].into(), ..PutRequest::default() };
    let success = (0..5).map(|key| Operation::Put(put(key)).into()).collect();
    let write = command(Call::Txn(TxnRequest { success, ..TxnRequest::default() }));
    let write_all = |node: &Node, times| {
        let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
        (0..times).for_each(|_| _ = client.wait(|client| client.execute(write.clone())).unwrap());
    };
    write_all(&node, 670);
    let peak = |node: &Node| -> u64 {
        let status = node.shell("cat /proc/$(cat pid)/status");
        let line = status.lines().find(|line| line.starts_with("VmHWM")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
    };
    let before = peak(&node);
    node.restart();
    until("200 OK", || get(node.clients, "/health"));
    write_all(&node, 670);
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
    node.logs("no room for more watches on its connection");
    assert!(!get(node.clients, "/metrics").contains("{limit=\"watches\"} 0\n"));
    let answer = exchange(&http2(&node), call_with(1, WATCH, NO_LIMIT, &request), 1, 1);
    assert!(!WatchResponse::decode(&answer[..]).unwrap().canceled, "another connection still has room");
}

/// Writes 2 MB. Returns a transaction that counts these values again, but needs hardly any memory or disk.
fn rewriting(node: &Node) -> TxnRequest {
    let put = |key: u8| PutRequest { key: vec![1, key].into(), ..PutRequest::default() };
    (0..128).for_each(|key| _ = node.ask(PUT, &PutRequest { value: vec![1; VALUE].into(), ..put(key) }));
    let success = (0..128).map(|key| Operation::Put(PutRequest { ignore_value: true, ..put(key) }).into()).collect();
    TxnRequest { success, ..TxnRequest::default() }
}

const WATCH: &str = "/etcdserverpb.Watch/Watch";
const TXN: &str = "/etcdserverpb.KV/Txn";
const PUT: &str = "/etcdserverpb.KV/Put";
const COMPACT: &str = "/etcdserverpb.KV/Compact";
/// A request with such a value fits into one frame.
const VALUE: usize = 16_000;
