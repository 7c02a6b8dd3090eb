//! Tests that a node serves at most 16 long range requests at a time, and that short ones don't queue behind them.
//!
//! Each test sends all its requests at once on one connection and checks the order of the responses. A *list* is a
//! range that covers the whole store.

use std::io::{BufReader, Write as _};

use paxos_coordination::{
    Call,
    api::{Operation, PutRequest, RangeRequest, RangeResponse, TxnRequest, sort},
};
use paxos_kv::client::blocking::Client;
use prost::{Message as _, bytes::Bytes};

use crate::{
    DATA, DEFAULT_HEADER, END_STREAM, GRPC_PREFIX_BYTES, HEADERS, Node, backups::to_operation, connect_http2,
    encode_call, read_frame,
};

/// Without the limit, all ranges would take turns and the last one would finish first, because it has only a quarter as
/// many pages.
#[test]
fn a_long_range_waits_while_16_others_are_read() {
    let lists_finished_first = lists_finished_before_range(32, KEY_COUNT / 4);
    assert!(lists_finished_first > 16, "only {lists_finished_first} of 32 lists were answered first");
}

/// If the short range joined the queue of long ones, it wouldn't start until all but 15 of them had finished.
#[test]
fn a_short_range_does_not_wait_for_the_queue_of_long_ones() {
    let lists_finished_first = lists_finished_before_range(64, 30);
    assert!(lists_finished_first <= 64 - 16, "{lists_finished_first} of 64 lists were answered first");
}

/// Requests `list_count` lists of the whole store, followed by a range of `key_count` keys. Returns how many of the
/// lists finish before that last range. The node reads a range in pages of 21 keys.
fn lists_finished_before_range(list_count: u32, key_count: u16) -> usize {
    let node = start_filled_node();
    // Sorting by value forces the node to read the values, while `keys_only` keeps the response small enough for one
    // frame.
    let encode_range = |stream, key_count| {
        let request = RangeRequest {
            key: key(0),
            range_end: key(key_count),
            keys_only: true,
            sort_target: sort::VALUE,
            ..RangeRequest::default()
        };
        encode_call(stream, "/etcdserverpb.KV/Range", DEFAULT_HEADER, &request.encode_to_vec())
    };

    // The streams that a client opens have odd IDs.
    let last_stream = 2 * list_count + 1;
    let mut calls: Vec<u8> = (1..last_stream).step_by(2).flat_map(|stream| encode_range(stream, KEY_COUNT)).collect();
    calls.extend(encode_range(last_stream, key_count));
    let mut socket = connect_http2(&node);
    socket.write_all(&calls).unwrap();

    let mut reader = BufReader::new(socket);
    let mut finished_streams = Vec::new();
    loop {
        let (kind, flags, stream, payload) = read_frame(&mut reader);
        let ends_stream = kind == HEADERS && flags & END_STREAM != 0;
        assert!(!ends_stream || finished_streams.contains(&stream), "the call on stream {stream} has failed");
        if kind != DATA {
            continue;
        }

        let returned_keys =
            RangeResponse::decode(&payload[GRPC_PREFIX_BYTES..]).unwrap().kvs.into_iter().map(|kv| kv.key);
        let expected_count = if stream == last_stream { key_count } else { KEY_COUNT };
        assert!(returned_keys.eq((0..expected_count).map(key)));
        if stream == last_stream {
            return finished_streams.len();
        }
        finished_streams.push(stream);
    }
}

/// Starts a node and fills it with [`KEY_COUNT`] values of 100 kB each.
fn start_filled_node() -> Node {
    let node = Node::start_alone();
    node.wait_until_healthy();

    let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
    for batch_start in (0..KEY_COUNT).step_by(5) {
        // The values are in the same order as the keys and differ in their first bytes, which keeps sorting fast.
        let put = |number| PutRequest { key: key(number), value: value(number), ..PutRequest::default() };
        let success = (batch_start..batch_start + 5).map(|number| Operation::Put(put(number)).into()).collect();
        let write = to_operation(Call::Txn(TxnRequest { success, ..TxnRequest::default() }));
        client.wait(|client| client.execute(write)).unwrap();
    }
    node
}

fn key(number: u16) -> Bytes {
    format!("k{number:03}").into()
}

fn value(number: u16) -> Bytes {
    number.to_be_bytes().repeat(50_000).into()
}

const KEY_COUNT: u16 = 400;
