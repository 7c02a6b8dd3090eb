//! Tests that the history, the memory, the disk usage and the backups stay in proportion to the live data, and that a
//! node reports it when its store is full or it has no capacity for more watches.

use std::{fs, io::Write as _, thread};

use paxos_coordination::Call;
use paxos_coordination::api::{
    AlarmResponse, CompactionRequest, DeleteRangeRequest, Empty, Operation, PutRequest, RangeRequest, RangeResponse,
    StatusResponse, TxnRequest, Watch, WatchCreateRequest, WatchRequest, WatchResponse,
};
use paxos_kv::client::blocking::Client;
use paxos_testbed::poll;
use prost::Message as _;

use crate::{
    DATA, DEFAULT_HEADER, Node, PROGRAM, backups::to_operation, connect_http2, encode_call, http_get, read_frame,
    read_response, request_response, wait_for_text,
};

#[test]
fn the_leader_compacts_history_older_than_the_retention_period() {
    let node = Node::start("", 1, "--auto-compaction-retention 1s");
    node.wait_until_healthy();
    for _ in 0..5 {
        node.call(PUT_PATH, &PutRequest { key: "key".into(), ..PutRequest::default() });
    }
    node.wait_for_metric("\netcd_debugging_mvcc_compact_revision 6\n");
}

#[test]
fn revision_based_retention_is_applied_before_the_store_fills() {
    let node = Node::start("", 1, "--auto-compaction-mode revision --auto-compaction-retention 2");
    node.wait_until_healthy();
    let rewrite_txn = prepare_rewrite_txn(&node);
    let rewrite = |times| {
        for _ in 0..times {
            node.call(TXN_PATH, &rewrite_txn);
        }
    };
    let no_compaction_metric = "\netcd_debugging_mvcc_compact_revision 0\n";

    // Each rewrite adds 2 MB. A compaction is only due once half of the free space is gone.
    rewrite(100);
    node.wait_for_metric(no_compaction_metric);

    rewrite(60);
    let has_compacted = || !http_get(node.client_address, "/metrics").contains(no_compaction_metric);
    poll(|| if has_compacted() { Ok(()) } else { Err("no compaction") });
}

#[test]
fn compaction_does_not_interrupt_a_long_range() {
    const KEY_COUNT: u16 = 400 * 128;
    let node = Node::start_alone();
    node.wait_until_healthy();
    let put = |key: u16| PutRequest { key: [&[1][..], &key.to_be_bytes()].concat().into(), ..PutRequest::default() };
    for batch_start in (0..KEY_COUNT).step_by(128) {
        let success = (batch_start..batch_start + 128).map(|key| Operation::Put(put(key)).into()).collect();
        node.call(TXN_PATH, &TxnRequest { success, ..TxnRequest::default() });
    }

    // The filter makes the node scan all seven pages of keys without returning any.
    let key = vec![1].into();
    let range_end = vec![2].into();
    let scan = RangeRequest { key, range_end, min_mod_revision: i64::MAX, ..RangeRequest::default() };
    let calls = [(); 8].map(|()| node.start_call("/etcdserverpb.KV/Range", DEFAULT_HEADER, &scan));
    let read_count = |call| RangeResponse::decode(&read_response(&call)[..]).unwrap().count;
    let reader = thread::spawn(move || calls.map(read_count));

    // Keep compacting the history for as long as the ranges are being read.
    while !reader.is_finished() {
        node.call(COMPACT_PATH, &CompactionRequest { revision: node.call(PUT_PATH, &put(0)), physical: false });
    }
    assert_eq!(reader.join().unwrap(), [i64::from(KEY_COUNT); 8]);
}

#[test]
fn the_disk_and_the_backups_shrink_without_further_writes() {
    // `--checkpoint-past` sets the size above which the node compacts its log file, `n1/wal`.
    let node = Node::start("", 1, "--checkpoint-past 8");
    node.wait_until_healthy();
    for key in 0..200 {
        let key = format!("junk/{key}").into();
        node.call(PUT_PATH, &PutRequest { key, value: vec![1; VALUE_BYTES].into(), ..PutRequest::default() });
    }

    let file_size = |file: &str| fs::metadata(node.directory.path().join(file)).unwrap().len();
    assert!(file_size("n1/wal") > 3_000_000);

    let delete_junk =
        DeleteRangeRequest { key: "junk/".into(), range_end: "junk0".into(), ..DeleteRangeRequest::default() };
    let revision = node.call("/etcdserverpb.KV/DeleteRange", &delete_junk);
    node.call(COMPACT_PATH, &CompactionRequest { revision, physical: true });
    poll(|| match file_size("n1/wal") {
        ..1_500_000 => Ok(()),
        bytes => Err(format!("the log has {bytes} bytes")),
    });

    node.shell(&format!("'{PROGRAM}' backup saved --cluster cluster.toml"));
    assert!(file_size("saved") < 100_000);
}

#[test]
fn a_full_store_reports_nospace_until_space_is_freed() {
    let node = Node::start("", 1, "--keep-history");
    node.wait_until_healthy();

    let call_maintenance = |method| {
        read_response(&node.start_call(&format!("/etcdserverpb.Maintenance/{method}"), DEFAULT_HEADER, &Empty {}))
    };
    let status = || StatusResponse::decode(&call_maintenance("Status")[..]).unwrap();
    // A full store shows in the health endpoint, the alarm list and the status.
    let nospace_indicators = || {
        let alarms = AlarmResponse::decode(&call_maintenance("Alarm")[..]).unwrap().alarms;
        [
            http_get(node.client_address, "/health").contains("ALARM NOSPACE"),
            !alarms.is_empty(),
            status().errors.concat().contains("NOSPACE"),
        ]
    };

    // Fill the store.
    let rewrite_txn = prepare_rewrite_txn(&node);
    assert_eq!(nospace_indicators(), [false; 3]);
    let rounds_until_full = paxos_kv::MAX_STORE / status().db_size as usize;
    let revision = (1..rounds_until_full).map(|_| node.call(TXN_PATH, &rewrite_txn)).max().unwrap();

    assert_eq!(
        node.call_expecting_error(TXN_PATH, DEFAULT_HEADER, &rewrite_txn),
        "etcdserver: mvcc: database space exceeded"
    );
    assert_eq!(nospace_indicators(), [true; 3]);
    node.wait_for_log("the store is full. Delete some keys");
    node.wait_for_log("rejected a client's request because the store is full");
    node.wait_for_metric("\npaxos_etcd_refusals_total{limit=\"space\"} 1\n");
    wait_for_text("200 OK", || http_get(node.client_address, "/health?exclude=NOSPACE"));

    // Compacting frees the space, and `Defragment` waits for that to finish.
    node.call(COMPACT_PATH, &CompactionRequest { revision, physical: false });
    call_maintenance("Defragment");
    node.call(TXN_PATH, &rewrite_txn);
    assert_eq!(nospace_indicators(), [false; 3]);
    node.wait_for_log("the store has room again");

    // A transaction with more than 128 operations is rejected too, for a different reason.
    let success = vec![rewrite_txn.success[0].clone(); 129];
    node.call_expecting_error(TXN_PATH, DEFAULT_HEADER, &TxnRequest { success, ..TxnRequest::default() });
    node.wait_for_log("because the transaction has too many operations");
}

/// Writes 320 MiB before the restart and the same amount after it.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "long"]
fn a_small_store_uses_under_400_mib_before_and_after_a_restart() {
    let mut node = Node::start_alone();
    node.wait_until_healthy();

    let put = |key| PutRequest { key: vec![1, key].into(), value: vec![key; 100_000].into(), ..PutRequest::default() };
    let success = (0..5).map(|key| Operation::Put(put(key)).into()).collect();
    let write = to_operation(Call::Txn(TxnRequest { success, ..TxnRequest::default() }));
    let write_repeatedly = |node: &Node, times| {
        let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
        for _ in 0..times {
            client.wait(|client| client.execute(write.clone())).unwrap();
        }
    };

    write_repeatedly(&node, 670);
    let peak_memory_mib = |node: &Node| -> u64 {
        let status = node.shell("cat /proc/$(cat pid)/status");
        // `VmHWM` is the high-water mark of the resident memory, in KiB.
        let line = status.lines().find(|line| line.starts_with("VmHWM")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
    };
    let peak_before_restart = peak_memory_mib(&node);

    node.restart();
    node.wait_until_healthy();
    write_repeatedly(&node, 670);
    assert!(
        peak_before_restart < 400 && peak_memory_mib(&node) < 400,
        "{peak_before_restart} and {} MiB",
        peak_memory_mib(&node)
    );
}

#[test]
fn a_rejected_watch_is_logged_and_counted() {
    let node = Node::start_alone();
    node.wait_until_healthy();
    let create = WatchCreateRequest { key: vec![1; VALUE_BYTES].into(), ..WatchCreateRequest::default() };
    let request = WatchRequest { request: Some(Watch::Create(create)) }.encode_to_vec();

    let mut socket = connect_http2(&node);
    // Create the watches in batches of 100, so that each batch fits in the connection's flow-control window.
    for first_stream in (1..3_800).step_by(200) {
        for stream in (first_stream..first_stream + 200).step_by(2) {
            socket.write_all(&encode_call(stream, WATCH_PATH, DEFAULT_HEADER, &request)).unwrap();
        }
        std::iter::repeat_with(|| read_frame(&socket)).filter(|(kind, ..)| *kind == DATA).take(100).for_each(drop);
    }

    node.wait_for_log("no room for more watches on its connection");
    assert!(!http_get(node.client_address, "/metrics").contains("{limit=\"watches\"} 0\n"));
    let response = request_response(&connect_http2(&node), encode_call(1, WATCH_PATH, DEFAULT_HEADER, &request));
    assert!(!WatchResponse::decode(&response[..]).unwrap().canceled, "another connection still has room");
}

/// Writes 2 MB and returns a transaction that rewrites the same keys with `ignore_value`. Each time it runs, the values
/// count towards the store's size again, but it uses hardly any memory or disk space.
fn prepare_rewrite_txn(node: &Node) -> TxnRequest {
    let put = |key: u8| PutRequest { key: vec![1, key].into(), ..PutRequest::default() };
    for key in 0..128 {
        node.call(PUT_PATH, &PutRequest { value: vec![1; VALUE_BYTES].into(), ..put(key) });
    }

    let success = (0..128).map(|key| Operation::Put(PutRequest { ignore_value: true, ..put(key) }).into()).collect();
    TxnRequest { success, ..TxnRequest::default() }
}

const WATCH_PATH: &str = "/etcdserverpb.Watch/Watch";
const TXN_PATH: &str = "/etcdserverpb.KV/Txn";
const PUT_PATH: &str = "/etcdserverpb.KV/Put";
const COMPACT_PATH: &str = "/etcdserverpb.KV/Compact";
/// A value size for which a request still fits in one HTTP/2 frame.
const VALUE_BYTES: usize = 16_000;
