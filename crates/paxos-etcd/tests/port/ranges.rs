//! Only 16 long ranges are read at a time, and short ranges don't queue behind them.
//!
//! Each test sends all its ranges at once on one connection, and checks the order of the responses.

use std::io::{BufReader, Write as _};

use paxos_coordination::{
    Call,
    api::{Operation, PutRequest, RangeRequest, RangeResponse, TxnRequest, sort},
};
use paxos_kv::client::blocking::Client;
use prost::{Message as _, bytes::Bytes};

use crate::{DATA, HEADERS, NO_LIMIT, Node, backups::command, call_with, get, http2, next_frame, until};

/// If all ranges took turns, the last one would finish first, because it has a quarter of the pages.
#[test]
fn a_long_range_waits_while_16_others_are_read() {
    let earlier = answered_before(32, KEYS / 4);
    assert!(16 < earlier, "only {earlier} of 32 lists were answered first");
}

/// In the queue of the long ranges, it would not begin until all but 15 of the lists were answered.
#[test]
fn a_short_range_does_not_wait_for_the_queue_of_long_ones() {
    let earlier = answered_before(64, 30);
    assert!(earlier <= 64 - 16, "{earlier} of 64 lists were answered first");
}

/// Sends this many lists of the whole store, followed by a range of `keys` keys. Returns how many of the lists are
/// answered before that range. A page holds 21 keys.
fn answered_before(lists: u32, keys: u16) -> usize {
    let node = filled_node();
    // To sort by value, the node has to read the values, but the response stays small enough for one frame.
    let range = |stream, keys| {
        let request = RangeRequest {
            key: key(0),
            range_end: key(keys),
            keys_only: true,
            sort_target: sort::VALUE,
            ..RangeRequest::default()
        };
        call_with(stream, "/etcdserverpb.KV/Range", NO_LIMIT, &request.encode_to_vec())
    };
    let last = 2 * lists + 1;
    let mut calls: Vec<u8> = (1..last).step_by(2).flat_map(|stream| range(stream, KEYS)).collect();
    calls.extend(range(last, keys));
    let mut socket = http2(&node);
    socket.write_all(&calls).unwrap();

    let mut reader = BufReader::new(socket);
    let mut answered = Vec::new();
    loop {
        let (kind, flags, stream, payload) = next_frame(&mut reader);
        let is_end = kind == HEADERS && flags & 1 == 1;
        assert!(!is_end || answered.contains(&stream), "the call on stream {stream} has failed");
        if kind != DATA {
            continue;
        }
        let found = RangeResponse::decode(&payload[5..]).unwrap().kvs.into_iter().map(|kv| kv.key);
        assert!(found.eq((0..if stream == last { keys } else { KEYS }).map(key)));
        if stream == last {
            return answered.len();
        }
        answered.push(stream);
    }
}

fn filled_node() -> Node {
    let node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
    for first in (0..KEYS).step_by(5) {
        // The values ascend with the keys, and differ in their first bytes, which keeps the sort fast.
        let put = |number| PutRequest { key: key(number), value: value(number), ..PutRequest::default() };
        let success = (first..first + 5).map(|number| Operation::Put(put(number)).into()).collect();
        let write = command(Call::Txn(TxnRequest { success, ..TxnRequest::default() }));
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

const KEYS: u16 = 400;
