//! Tests that both ends reject a release that can't encrypt, with advice on upgrading, and that later releases find
//! what they expect in the handshake.

use tokio::io::duplex;

use super::*;
use crate::{Leases, Stats, link::SharedPasts};

const NONCE_BEFORE_0_5_0: Nonce = [7; 32];
const NONCE_BEFORE_0_13_0: Nonce = *b"GCM-SIV1 and 24 bytes of a nonce";
const NONCE_SINCE_0_13_0: Nonce = *b"GCM-SIV1ENCRYPT1 and other bytes";

fn peer_role() -> Role {
    Role::Peer { id: NodeId(2), to: NodeId(1), membership: String::new(), protocol: String::new() }
}

/// Sends `hello_frame` to n1, which holds the key. Returns n1's challenge, or the reason for its rejection.
async fn send_to_node(hello_frame: Vec<u8>) -> Result<Challenge, String> {
    let node = NodeId(1);
    let [cluster, membership, protocol] = ["ours", "", ""].map(String::from);
    let context = NodeContext {
        identity: crate::Identity { node, cluster, membership, protocol },
        key: Some(test_key()),
        known_nodes: None,
        leases: Leases::default(),
        roster: None,
        pasts: SharedPasts::new(node, None),
        stats: Stats::new([]),
    };

    let (mut caller_stream, node_stream) = duplex(4 * MAX_HANDSHAKE_BYTES);
    caller_stream.write_all(&hello_frame).await.unwrap();
    caller_stream.shutdown().await.unwrap();
    if let Err(ReadError::Protocol(reason)) = Channel::new(node_stream).accept_handshake(&context, |_| Ok(())).await {
        return Err(reason);
    }
    Challenge::decode(&Channel::new(caller_stream).read_payload().await.unwrap()).unwrap()
}

#[track_caller]
fn assert_advises_upgrade(reason: &str, sender: &str) {
    assert!(reason.starts_with(&format!("{sender} runs a release older than 0.13.0")), "{reason}");
    assert!(reason.contains("to 0.16.0 first, or stop the whole cluster"), "{reason}");
    assert!(!reason.contains("version 8 of the protocol"), "an old caller would retry with version 7");
}

#[tokio::test]
async fn a_node_rejects_an_old_caller() {
    let has_key = true;
    for nonce in [NONCE_BEFORE_0_5_0, NONCE_BEFORE_0_13_0] {
        for (role, sender) in [(peer_role(), "n2"), (Role::Client, "the caller"), (Role::Operator, "the caller")] {
            let hello_of_version_7 = to_frame(&(7_u16, "ours", has_key, nonce, &role)).unwrap();
            assert_advises_upgrade(&send_to_node(hello_of_version_7).await.unwrap_err(), "the caller");

            let hello = Hello::new("ours", has_key, nonce, role, Fields::default()).to_frame().unwrap();
            assert_advises_upgrade(&send_to_node(hello).await.unwrap_err(), sender);
        }
    }
}

#[test]
fn a_caller_with_a_key_rejects_an_old_node() {
    for role in [peer_role(), Role::Client] {
        let caller = CallerHandshake::new("ours", Some(&test_key()), role, Fields::default()).unwrap();
        let verify_challenge = |nonce| {
            let node = NodeId(1);
            let fields = Fields::default();
            let secret = derive_secret(&test_key(), &caller.hello_frame()[FRAME_HEADER..], node, nonce, &fields);
            caller
                .verify_reply(Ok(Challenge { node, keyed: Some((nonce, secret.proof(Side::Node))), fields }))
                .map(drop)
        };

        assert_advises_upgrade(&verify_challenge(NONCE_BEFORE_0_5_0).unwrap_err(), "n1");
        assert_advises_upgrade(&verify_challenge(NONCE_BEFORE_0_13_0).unwrap_err(), "n1");
        assert_eq!(verify_challenge(NONCE_SINCE_0_13_0), Ok(()));
    }
}

/// Releases up to 0.16.0 need the offer in order to encrypt, and field 13 in order to accept a node.
#[tokio::test]
async fn both_ends_send_what_supported_releases_expect() {
    let offer = &NONCE_SINCE_0_13_0[..16];
    let caller = CallerHandshake::new("ours", Some(&test_key()), peer_role(), Fields::default()).unwrap();
    assert!(Hello::decode(&caller.hello_frame()[FRAME_HEADER..]).unwrap().nonce.starts_with(offer));

    let hello = Hello::new("ours", true, NONCE_SINCE_0_13_0, peer_role(), Fields::default());
    let Challenge { keyed, fields, .. } = send_to_node(hello.to_frame().unwrap()).await.unwrap();
    assert!(keyed.unwrap().0.starts_with(offer));

    let fields: BTreeMap<u8, Vec<u8>> = decode(&to_frame(&fields).unwrap()[FRAME_HEADER..]).unwrap();
    assert!(fields.contains_key(&13));
}
