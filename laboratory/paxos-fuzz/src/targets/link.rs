//! The connection between a node and its caller, which is a client or a peer. The caller sends a hello and a proof, and
//! the node sends a greeting and an admission. Then requests, messages and answers follow.
//!
//! Rules for all of them:
//!
//! - The result does not depend on the pieces in which the bytes arrive: the reader finds the same number of values,
//!   and the same error.
//! - A request or an answer that is read and written again is the same.
//! - No input makes the reader use more memory than the limit of the target, even if a short frame announces long data.
//!
//! Rules for the handshake:
//!
//! - A node with a cluster key never admits a caller without this key, whatever the caller sends. The error for this
//!   caller names neither the cluster nor its members.
//! - A client with a cluster key never accepts a node without this key.

use paxos_kv::{Ask, Batch, Failure, Found, Outcome, Page, Reply, SessionId, Written};
use paxos_messages::{Ballot, Bytes, Slot, multi::Message};
use paxos_node::{Heard, Identity, Key, heard_by_client, heard_by_node};
use paxos_process::NodeId;

use super::{Seed, ask, encoded, encoded_seeds, framed, pieces, read_in_pieces, reads_back, seed};

pub(super) fn hello(input: &[u8]) {
    let (own, key) = (own(), Key::from_bytes([7; 32]));
    for stream in [input, &framed(input)] {
        read_in_pieces(5, |piece| node(&own, None, stream, piece));
        let heard = node(&own, Some(&key), stream, 100);
        assert!(!heard.admitted && heard.values == 0, "a caller without the key was admitted: {heard:?}");
        let told = heard.wrong.unwrap_or_default();
        let is_revealed = told.contains(&own.cluster) || told.contains(&own.membership);
        assert!(!is_revealed, "a caller without the key was told {told:?}");
        read_in_pieces(5, |piece| heard_by_client::<Reply>(None, stream, piece));
        assert!(
            !heard_by_client::<Reply>(Some(&key), stream, 100).admitted,
            "a client accepted a node without the key"
        );
    }
}

fn node(own: &Identity, key: Option<&Key>, stream: &[u8], piece: usize) -> Heard {
    heard_by_node::<Message<Batch>, Ask>(own, key, stream, piece)
}

/// The identity of the node. No error message contains its names by chance, so the target notices if one reveals them.
fn own() -> Identity {
    let (cluster, membership, protocol) = ("zebra-cluster".into(), "{n1,n2} 2 of 2".into(), "words/1".into());
    Identity { node: NodeId(1), cluster, membership, protocol }
}

/// The payload of the hello from a client, or from the peer n2. The version must be the same as in `hello.rs` of
/// `paxos-node`, which a test checks.
fn greeting(peer: bool, keyed: bool) -> Vec<u8> {
    const VERSION: u16 = 7;
    let own = own();
    let head = (VERSION, &own.cluster, keyed, [9_u8; 32]);
    if peer {
        encoded(&(head, 0_u32, NodeId(2), NodeId(1), &own.membership, &own.protocol))
    } else {
        encoded(&(head, 1_u32))
    }
}

pub(super) fn hello_seeds() -> Vec<Seed> {
    let proof = encoded(&[3_u8; 32]);
    let keyed = encoded(&(0_u32, NodeId(1), 1_u8, [3_u8; 32], [4_u8; 32]));
    let admission = encoded(&Ok::<(), String>(()));
    vec![
        seed("client", pieces(&[greeting(false, false)])),
        seed("client-with-key", pieces(&[greeting(false, true), proof.clone()])),
        seed("peer", pieces(&[greeting(true, false)])),
        seed("peer-with-key", pieces(&[greeting(true, true), proof])),
        seed("welcome", pieces(&[welcome()])),
        seed("challenge", pieces(&[keyed, admission])),
        seed("refusal", pieces(&[encoded(&Err::<(), _>("no"))])),
        seed("another-version", pieces(&[vec![9, 0, 1, 2, 3]])),
    ]
}

pub(super) fn asks(input: &[u8]) {
    reads_back::<(u64, Ask)>(input);
    let own = own();
    for peer in [false, true] {
        let greeting = framed(&pieces(&[greeting(peer, false)]));
        let stream = [greeting, framed(input)].concat();
        let heard = read_in_pieces(11, |piece| node(&own, None, &stream, piece));
        assert!(heard.admitted, "a valid handshake was rejected: {heard:?}");
    }
}

pub(super) fn ask_seeds() -> Vec<Seed> {
    let asks = [
        ("open", "open 7"),
        ("put", "do 1.0.0 put k v"),
        ("swap", "do 1.1.0 cas k v w"),
        ("append", "do 1.2.0 append k x"),
        ("get", "read get k"),
        ("range", "stale range a z 9"),
        ("status", "status"),
    ];
    let payloads: Vec<_> = (1_u64..).zip(asks).map(|(id, (_, text))| encoded(&(id, ask(text)))).collect();
    let mut seeds: Vec<_> = asks.iter().zip(&payloads).map(|((name, _), bytes)| seed(name, bytes.as_slice())).collect();
    seeds.push(seed("seven-in-a-frame", pieces(&[payloads.concat()])));
    seeds.push(seed("seven-frames", pieces(&payloads)));
    let prepare = Message::<Batch>::Prepare { ballot: Ballot { round: 1, node: NodeId(2) }, from: Slot(0) };
    seeds.push(seed("prepare", pieces(&[encoded(&prepare)])));
    seeds
}

pub(super) fn answers(input: &[u8]) {
    reads_back::<Reply>(input);
    let stream = [framed(&pieces(&[welcome()])), framed(input)].concat();
    let heard = read_in_pieces(11, |piece| heard_by_client::<Reply>(None, &stream, piece));
    assert!(heard.admitted, "a valid greeting was rejected: {heard:?}");
}

/// The greeting of n1, which has no cluster key.
fn welcome() -> Vec<u8> {
    encoded(&(0_u32, NodeId(1), 0_u8))
}

pub(super) fn answer_seeds() -> Vec<Seed> {
    let bytes = |text: &str| Bytes::from(text.as_bytes());
    let page = Page { entries: vec![(bytes("k"), bytes("v")), (bytes("l"), bytes("w"))], next: Some(bytes("m")) };
    let replies = [
        ("opened", Reply::Done(Outcome::Opened(SessionId(1)))),
        ("wrote", Reply::Done(Outcome::Wrote(Written::Compared { swapped: true, existed: true }))),
        ("value", Reply::Found(Found::Value(Some(bytes("v"))))),
        ("page", Reply::Found(Found::Page(page))),
        ("not-leader", Reply::NotLeader { leader: Some(NodeId(2)) }),
        ("failed", Reply::Failed(Failure::StoreFull)),
    ];
    let mut seeds = encoded_seeds(&replies);
    let answers = |(id, (_, reply)): (u64, &(&str, Reply))| encoded(&(0_u32, id, reply));
    seeds.push(seed("all-in-frames", pieces(&(1..).zip(&replies).map(answers).collect::<Vec<_>>())));
    seeds.push(seed("busy", pieces(&[encoded(&(1_u32, 5_u64))])));
    seeds.push(seed("withheld", pieces(&[encoded(&(4_u32, 5_u64))])));
    seeds.push(seed("farewell", pieces(&[encoded(&(3_u32, "bye"))])));
    seeds
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_with_a_valid_hello_is_admitted_by_a_node_without_a_key() {
        let admitted = |peer| node(&own(), None, &framed(&pieces(&[greeting(peer, false)])), 3);
        for heard in [admitted(false), admitted(true)] {
            assert_eq!(heard, Heard { admitted: true, ..Heard::default() });
        }
        let told = node(&own(), Some(&Key::from_bytes([7; 32])), &framed(&hello_seeds()[1].1), 3).wrong;
        assert_eq!(told.as_deref(), Some("the caller does not have the cluster key"));
    }
}
