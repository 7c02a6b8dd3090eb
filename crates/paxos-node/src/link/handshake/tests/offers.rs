//! Tests that both ends negotiate the same algorithm for their frames, and that an attacker can't downgrade it.
//!
//! An end *offers* AES-GCM-SIV tags by starting its handshake nonce with [`GCM_SIV_OFFER`], and encryption by
//! continuing with [`ENCRYPTION_OFFER`]. `releases.rs` tests an end that offers neither.

use tokio::{
    io::{DuplexStream, duplex},
    join,
};

use super::*;
use crate::{
    Leases, Stats,
    link::{
        Outbound, SharedPasts,
        auth::{ENCRYPTION_OFFER, GCM_SIV_OFFER},
    },
};

/// Returns a nonce from each supported version that has its own algorithm, oldest first.
fn nonces_of_all_versions() -> [Nonce; 2] {
    [*b"GCM-SIV1 and 24 bytes of a nonce", new_nonce().unwrap()]
}

fn has_both_offers(nonce: &Nonce) -> bool {
    nonce.starts_with(&[*GCM_SIV_OFFER, *ENCRYPTION_OFFER].concat())
}

/// Returns the caller's and the node's end of an in-memory connection.
pub(super) fn channel_pair() -> (Channel<DuplexStream>, Channel<DuplexStream>) {
    let (caller, node) = duplex(4 * MAX_HANDSHAKE_BYTES);
    (Channel::new(caller), Channel::new(node))
}

/// Performs the handshake as node n1, which admits every caller that holds the key.
pub(super) async fn accept_as_node(mut channel: Channel<DuplexStream>) -> Result<Channel<DuplexStream>, ReadError> {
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

    channel.accept_handshake(&context, |_| Ok(())).await.map(|()| channel)
}

/// Returns the first frame that `authenticator` produces. Equal frames imply the same algorithm and key.
fn first_frame(authenticator: Authenticator) -> Vec<u8> {
    let mut outbound = Outbound::new(authenticator);
    outbound.push_frame(b"a vote");
    outbound.unwritten().to_vec()
}

#[tokio::test]
async fn a_node_offers_encryption_and_uses_the_algorithm_that_the_caller_supports() {
    for caller_nonce in nonces_of_all_versions() {
        let (mut caller, node) = channel_pair();
        let hello = Hello::new("ours", true, caller_nonce, Role::Client, Fields::default()).to_frame().unwrap();

        let run_caller = async {
            caller.stream.write_all(&hello).await.unwrap();
            let challenge = Challenge::decode(&caller.read_payload().await.unwrap()).unwrap().unwrap();
            let (node_nonce, _) = challenge.keyed.unwrap();
            assert!(has_both_offers(&node_nonce));

            let secret = derive_secret(&test_key(), &hello[FRAME_HEADER..], NodeId(1), node_nonce, &challenge.fields);
            caller.write_frame(to_frame(&secret.proof(Side::Caller))).await.unwrap();
            secret
        };

        let (secret, node) = join!(run_caller, accept_as_node(node));
        let (expected_outgoing, _) = secret.authenticators(Side::Node, &caller_nonce);
        assert_eq!(first_frame(node.unwrap().authenticator), first_frame(expected_outgoing));
    }
}

#[test]
fn a_caller_offers_encryption_and_uses_the_algorithm_that_the_node_supports() {
    for node_nonce in nonces_of_all_versions() {
        let caller = CallerHandshake::new("ours", Some(&test_key()), Role::Client, Fields::default()).unwrap();
        let hello = &caller.hello_frame()[FRAME_HEADER..];
        assert!(has_both_offers(&Hello::decode(hello).unwrap().nonce));

        let fields = sample_fields(1);
        let secret = derive_secret(&test_key(), hello, NodeId(1), node_nonce, &fields);
        let keyed = Some((node_nonce, secret.proof(Side::Node)));
        let outcome = caller.verify_reply(Ok(Challenge { node: NodeId(1), keyed, fields })).unwrap();

        let (expected_outgoing, _) = secret.authenticators(Side::Caller, &node_nonce);
        assert_eq!(first_frame(outcome.outgoing), first_frame(expected_outgoing));
    }
}

#[tokio::test]
async fn removing_the_offer_of_encryption_in_transit_breaks_the_handshake() {
    let offer_start = GCM_SIV_OFFER.len();
    for (corrupt_caller_offer, corrupt_node_offer) in [(false, false), (true, false), (false, true), (true, true)] {
        let caller = CallerHandshake::new("ours", Some(&test_key()), Role::Client, Fields::default()).unwrap();
        let (mut attacker, node) = channel_pair();

        // The attacker relays the handshake, and removes an offer by flipping a bit in the nonce's prefix.
        let relay = async {
            let mut hello = Hello::decode(&caller.hello_frame()[FRAME_HEADER..]).unwrap();
            hello.nonce[offer_start] ^= u8::from(corrupt_caller_offer);
            attacker.write_frame(hello.to_frame()).await.unwrap();

            let mut challenge = Challenge::decode(&attacker.read_payload().await.unwrap()).unwrap().unwrap();
            let (nonce, node_proof) = challenge.keyed.as_mut().unwrap();
            nonce[offer_start] ^= u8::from(corrupt_node_offer);

            // If the caller refuses to send a proof, the attacker tries sending the node's own proof back.
            let reflected_proof = to_frame(node_proof).unwrap();
            let proof = caller.verify_reply(Ok(challenge)).map(|outcome| outcome.proof_frame.unwrap());
            attacker.stream.write_all(proof.as_ref().unwrap_or(&reflected_proof)).await.unwrap();
            proof
        };

        let (caller_result, node_result) = join!(relay, accept_as_node(node));
        let is_unchanged = !corrupt_caller_offer && !corrupt_node_offer;
        assert_eq!(
            [caller_result.is_ok(), node_result.is_ok()],
            [is_unchanged; 2],
            "{corrupt_caller_offer}, {corrupt_node_offer}"
        );
    }
}
