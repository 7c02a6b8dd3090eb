//! Fuzzes both ends of the connection between a node and its *caller*, which is a client or a peer.
//!
//! The connection starts with a handshake: the caller sends a `Hello`, and the node replies with a challenge. If the
//! cluster has a key, the caller then sends a proof, and the node admits or rejects it. Requests, peer messages and
//! responses follow. `paxos-node/src/link/hello.rs` describes the handshake's wire format.
//!
//! Properties of all three targets (the handshake, requests and responses):
//!
//! - However the stream is split into chunks, the reader finds the same number of values and the same error.
//! - Re-encoding a decoded request or response gives the same bytes.
//! - The reader stays within the target's memory limit, even if a short frame declares a large length.
//!
//! Properties of the handshake:
//!
//! - A node with a cluster key never admits a caller without that key, whatever the caller sends. The error message
//!   reveals neither the cluster's name nor its members.
//! - A client with a cluster key never accepts a node without that key.

use paxos_kv::{Ask, Batch, Failure, Found, Outcome, Page, Reply, SessionId, Written};
use paxos_messages::{Ballot, Bytes, Slot, multi::Message};
use paxos_node::{Heard, Identity, Key, heard_by_client, heard_by_node};
use paxos_process::NodeId;

use super::{
    Seed, check_chunked_read, encode, encode_seeds, length_prefixed, parse_request, round_trip, seed, to_frames,
};

pub(super) fn fuzz_handshake(input: &[u8]) {
    let identity = node_identity();
    let key = Key::from_bytes([7; 32]);

    for stream in [input, &to_frames(input)] {
        // The input comes from a caller and is read by a node.
        check_chunked_read(5, |chunk_size| feed_node(&identity, None, stream, chunk_size));
        let outcome = feed_node(&identity, Some(&key), stream, 100);
        assert!(!outcome.admitted && outcome.values == 0, "a caller without the key was admitted: {outcome:?}");

        let rejection = outcome.wrong.unwrap_or_default();
        let reveals_cluster = rejection.contains(&identity.cluster) || rejection.contains(&identity.membership);
        assert!(!reveals_cluster, "a caller without the key was told {rejection:?}");

        // The input comes from a node and is read by a client.
        check_chunked_read(5, |chunk_size| heard_by_client::<Reply>(None, stream, chunk_size));
        let client_outcome = heard_by_client::<Reply>(Some(&key), stream, 100);
        assert!(!client_outcome.admitted, "a client accepted a node without the key");
    }
}

/// Feeds `stream` in chunks to a node that is accepting a connection.
fn feed_node(identity: &Identity, key: Option<&Key>, stream: &[u8], chunk_size: usize) -> Heard {
    heard_by_node::<Message<Batch>, Ask>(identity, key, stream, chunk_size)
}

/// Returns the identity of the node under test. Its names are too unusual to appear in an error message by chance, so
/// the target can tell when a message reveals them.
fn node_identity() -> Identity {
    let cluster = "zebra-cluster".into();
    let membership = "{n1,n2} 2 of 2".into();
    let protocol = "words/1".into();
    Identity { node: NodeId(1), cluster, membership, protocol }
}

/// Encodes the `Hello` of a client or of the peer n2. The `requests` target fails if nodes stop accepting it.
fn encode_hello(is_peer: bool, has_key: bool) -> Vec<u8> {
    const VERSION: u16 = 8;
    const PEER_ROLE: u32 = 0;
    const CLIENT_ROLE: u32 = 1;

    let identity = node_identity();
    let nonce = *b"GCM-SIV1ENCRYPT1 and other bytes";
    let common_fields = (VERSION, &identity.cluster, has_key, nonce);

    if is_peer {
        encode(&(common_fields, PEER_ROLE, NodeId(2), NodeId(1), &identity.membership, &identity.protocol, NODE_FIELDS))
    } else {
        encode(&(common_fields, CLIENT_ROLE, CLIENT_FIELDS))
    }
}

/// The extension field that a node must send, which is an empty cluster ID.
const NODE_FIELDS: &[(u8, &[u8])] = &[(4, &[0; 8])];
const CLIENT_FIELDS: &[(u8, &[u8])] = &[];

// Names for the arguments of `encode_hello`.
const PEER: bool = true;
const CLIENT: bool = false;
const WITH_KEY: bool = true;
const WITHOUT_KEY: bool = false;

pub(super) fn handshake_seeds() -> Vec<Seed> {
    let proof = encode(&[3_u8; 32]);
    // The values are `Ok`, the node's ID, a flag that says that it has a key, its nonce, its proof and its fields.
    let challenge_with_key = encode(&(0_u32, NodeId(1), 1_u8, [3_u8; 32], [4_u8; 32], NODE_FIELDS));
    let admission = encode(&Ok::<(), String>(()));

    vec![
        seed("client", length_prefixed(&[encode_hello(CLIENT, WITHOUT_KEY)])),
        seed("client-with-key", length_prefixed(&[encode_hello(CLIENT, WITH_KEY), proof.clone()])),
        seed("peer", length_prefixed(&[encode_hello(PEER, WITHOUT_KEY)])),
        seed("peer-with-key", length_prefixed(&[encode_hello(PEER, WITH_KEY), proof])),
        seed("welcome", length_prefixed(&[challenge_without_key()])),
        seed("challenge", length_prefixed(&[challenge_with_key, admission])),
        seed("refusal", length_prefixed(&[encode(&Err::<(), _>("no"))])),
        seed("another-version", length_prefixed(&[vec![9, 0, 1, 2, 3]])),
    ]
}

/// Feeds the input to a node after a valid handshake, once as a client's requests and once as a peer's messages.
pub(super) fn fuzz_requests(input: &[u8]) {
    round_trip::<(u64, Ask)>(input);

    let identity = node_identity();
    for is_peer in [CLIENT, PEER] {
        let hello = to_frames(&length_prefixed(&[encode_hello(is_peer, WITHOUT_KEY)]));
        let stream = [hello, to_frames(input)].concat();
        let outcome = check_chunked_read(11, |chunk_size| feed_node(&identity, None, &stream, chunk_size));
        assert!(outcome.admitted, "a valid handshake was rejected: {outcome:?}");
    }
}

pub(super) fn request_seeds() -> Vec<Seed> {
    let requests = [
        ("open", "open 7"),
        ("put", "do 1.0.0 put k v"),
        ("swap", "do 1.1.0 cas k v w"),
        ("append", "do 1.2.0 append k x"),
        ("get", "read get k"),
        ("range", "stale range a z 9"),
        ("status", "status"),
    ];

    // Each request is sent with an ID. It is a seed on its own, and also part of the two combined seeds.
    let mut seeds = Vec::new();
    let mut payloads = Vec::new();
    for (id, (name, text)) in (1_u64..).zip(requests) {
        let payload = encode(&(id, parse_request(text)));
        seeds.push(seed(name, payload.as_slice()));
        payloads.push(payload);
    }
    seeds.push(seed("seven-in-a-frame", length_prefixed(&[payloads.concat()])));
    seeds.push(seed("seven-frames", length_prefixed(&payloads)));

    let prepare = Message::<Batch>::Prepare { ballot: Ballot { round: 1, node: NodeId(2) }, from: Slot(0) };
    seeds.push(seed("prepare", length_prefixed(&[encode(&prepare)])));
    seeds
}

/// Feeds the input to a client as a node's responses, after a valid handshake.
pub(super) fn fuzz_responses(input: &[u8]) {
    round_trip::<Reply>(input);

    let stream = [to_frames(&length_prefixed(&[challenge_without_key()])), to_frames(input)].concat();
    let outcome = check_chunked_read(11, |chunk_size| heard_by_client::<Reply>(None, &stream, chunk_size));
    assert!(outcome.admitted, "a valid greeting was rejected: {outcome:?}");
}

/// Encodes the challenge with which n1 accepts a `Hello` if it has no cluster key.
fn challenge_without_key() -> Vec<u8> {
    encode(&(0_u32, NodeId(1), 0_u8, NODE_FIELDS))
}

pub(super) fn response_seeds() -> Vec<Seed> {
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

    let mut seeds = encode_seeds(&replies);

    // On a connection, each response starts with its kind. The request's ID or the reason for closing follows.
    let encode_response = |(id, (_, reply)): (u64, &(&str, Reply))| encode(&(REPLY_KIND, id, reply));
    let responses: Vec<_> = (1..).zip(&replies).map(encode_response).collect();
    let request_id = 5_u64;
    seeds.push(seed("all-in-frames", length_prefixed(&responses)));
    seeds.push(seed("busy", length_prefixed(&[encode(&(BUSY_KIND, request_id))])));
    seeds.push(seed("withheld", length_prefixed(&[encode(&(WITHHELD_REPLY_KIND, request_id))])));
    seeds.push(seed("farewell", length_prefixed(&[encode(&(CLOSE_KIND, "bye"))])));
    seeds
}

const REPLY_KIND: u32 = 0;
const BUSY_KIND: u32 = 1;
const CLOSE_KIND: u32 = 3;
const WITHHELD_REPLY_KIND: u32 = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_hello_is_admitted_unless_the_node_requires_a_key() {
        let connect = |is_peer| {
            let hello = to_frames(&length_prefixed(&[encode_hello(is_peer, WITHOUT_KEY)]));
            feed_node(&node_identity(), None, &hello, 3)
        };
        for outcome in [connect(CLIENT), connect(PEER)] {
            assert_eq!(outcome, Heard { admitted: true, ..Heard::default() });
        }

        let key = Key::from_bytes([7; 32]);
        let (_, client_with_invalid_proof) = &handshake_seeds()[1];
        let rejection = feed_node(&node_identity(), Some(&key), &to_frames(client_with_invalid_proof), 3).wrong;
        assert_eq!(rejection.as_deref(), Some("the caller does not have the cluster key"));
    }
}
