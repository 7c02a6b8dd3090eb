//! Tests of what the two ends of a connection tell each other about their pasts.

use super::*;
use crate::{
    KnownNodes, Origin,
    link::{Fields, SILENCE_TIMEOUT},
};

/// n1 sends no message here, like a leader whose votes go only to itself.
#[tokio::test]
async fn a_peer_learns_the_past_of_a_node_from_its_heartbeats_and_stops_an_old_copy() {
    let key = Key::from_bytes([1; 32]);
    let (first, witness) = (replayed(1, &key), replayed(2, &key));
    let (listener_of_first, inbox) = listener(first.clone(), 1000);
    let _send = run(link(witness.clone(), listen(&listener_of_first).await.into(), SILENCE_TIMEOUT), &inbox);
    first.pasts.record_proved(Past::proposed(5));
    let is_known = || {
        let answer = witness.read_state(|handshake| handshake.answer(Some(NodeId(1))));
        replayed(1, &key).update_state(|handshake| handshake.admitted(NodeId(2), &answer)).is_err()
    };
    until("n2 knows the past of n1", is_known).await;

    let old = replayed(1, &key);
    let (listener_of_old, _inbox) = listener(old.clone(), 1000);
    let address = Address::from(listen(&listener_of_old).await);
    let without_the_key = NodeContext { key: Some(Key::from_bytes([2; 32])), ..witness.clone() };
    assert!(link(without_the_key, address.clone(), SILENCE_TIMEOUT).connect().await.is_err());
    assert_eq!(old.pasts.old_copy(), None, "a testimony counts only after the proof");
    let Err(ReadError::Protocol(reason)) = link(witness, address, SILENCE_TIMEOUT).connect().await else {
        panic!("accepted")
    };
    assert!(reason.contains("n2 knows that n1 has stored its command number 5"), "{reason}");
    assert!(old.pasts.old_copy().is_some());
}

/// The copy is from before the two nodes have met, so it still says that its disk is new to n1.
#[tokio::test]
async fn an_old_copy_of_a_node_that_has_joined_does_not_pass_for_a_lost_disk() {
    let (key, [first, joined, copy]) = (Key::from_bytes([1; 32]), [(); 3].map(|()| tempfile::tempdir().unwrap()));
    let start = |node, data, origin| NodeContext {
        known_nodes: KnownNodes::open(data, NodeId(node), origin).ok(),
        ..replayed(node, &key)
    };
    let (witness, node) = (start(1, &first, Origin::Earlier), start(2, &joined, Origin::Lost));
    std::fs::copy(joined.path().join("known-nodes"), copy.path().join("known-nodes")).unwrap();
    let (listener, _inbox) = listener(witness.clone(), 1000);
    let address = Address::from(listen(&listener).await);
    witness.pasts.record_peer_past(NodeId(2), Past::proposed(9)); // about the disk that was lost
    assert!(link(node, address.clone(), SILENCE_TIMEOUT).connect().await.is_ok());
    witness.pasts.record_peer_past(NodeId(2), Past::proposed(5));
    for _ in 0..2 {
        let old = start(2, &copy, Origin::Earlier);
        assert!(link(old.clone(), address.clone(), SILENCE_TIMEOUT).connect().await.is_err());
        assert!(old.pasts.old_copy().unwrap().to_string().contains("its command number 5"));
    }
}

/// An earlier version closes the connection if a heartbeat is not empty.
#[tokio::test]
async fn a_peer_without_a_testimony_gets_empty_heartbeats() {
    let node = own(1, None);
    node.pasts.record_proved(Past::proposed(5));
    let Identity { membership, protocol, .. } = node.identity.clone();
    let (listener, _inbox) = listener(node, 1000);
    let role = Role::Peer { id: NodeId(2), to: NodeId(1), membership, protocol };
    let mut channel = Channel::new(TcpStream::connect(listen(&listener).await).await.unwrap());
    let fields = Fields::new(&own(2, None).read_state(|handshake| handshake.answer(None)));
    channel.initiate_handshake(&CallerHandshake::new("test", None, role, Some(fields)).unwrap()).await.unwrap();
    for _ in 0..3 {
        assert_eq!(channel.read_payload().await.unwrap(), []);
    }
}

/// A node without records.
fn replayed(node: u8, key: &Key) -> NodeContext {
    let own = own(node, Some(key));
    own.pasts.finish_replay(&|_| Past::NONE, NodeSet::EMPTY);
    own
}
