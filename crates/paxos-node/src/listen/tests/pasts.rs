//! Tests how peers exchange their *pasts*, the summaries of what each has stored on disk, to detect a node that is
//! running on an old copy of its data.
//!
//! A *witness* is a peer that remembers a node's past. It reports that past in the handshake, in a field called the
//! *testimony*.

use super::*;
use crate::{KnownNodes, Origin, link::SILENCE_TIMEOUT};

/// n1 sends no protocol messages here, like a leader whose votes go only to itself.
#[tokio::test]
async fn a_peer_learns_a_nodes_past_from_heartbeats_and_stops_an_old_copy() {
    let key = Key::from_bytes([1; 32]);
    let original = node_with_empty_log(1, &key);
    let witness = node_with_empty_log(2, &key);
    let (original_listener, inbox) = new_listener(original.clone(), 1000);
    let _try_deliver = spawn_link(
        link_to_n1(witness.clone(), spawn_listener(&original_listener).await.into(), SILENCE_TIMEOUT),
        &inbox,
    );

    // The witness (n2) knows about command 5 once its testimony would stop an n1 that has no records.
    original.pasts.record_own_past(Past::proposed(5));
    let witness_knows_past = || {
        let info = witness.read_state(|handshake| handshake.reply(Some(NodeId(1))));
        node_with_empty_log(1, &key).update_state(|handshake| handshake.on_admitted(NodeId(2), &info)).is_err()
    };
    wait_until("n2 knows the past of n1", witness_knows_past).await;

    // Restart n1 from an old copy of its data. Only a witness that holds the key can stop it.
    let old_copy = node_with_empty_log(1, &key);
    let (old_copy_listener, _inbox) = new_listener(old_copy.clone(), 1000);
    let address = Address::from(spawn_listener(&old_copy_listener).await);
    let impostor = NodeContext { key: Some(Key::from_bytes([2; 32])), ..witness.clone() };
    assert!(link_to_n1(impostor, address.clone(), SILENCE_TIMEOUT).connect().await.is_err());
    assert_eq!(old_copy.pasts.old_copy(), None, "a testimony counts only after the proof");

    let Err(ReadError::Protocol(reason)) = link_to_n1(witness, address, SILENCE_TIMEOUT).connect().await else {
        panic!("accepted")
    };
    assert!(reason.contains("n2 knows that n1 has stored its command number 5"), "{reason}");
    assert!(old_copy.pasts.old_copy().is_some());
}

/// The copy was made before the two nodes first met, so it still tells n1 that it is a new disk that replaces a lost
/// one.
#[tokio::test]
async fn an_old_copy_of_a_joined_node_is_not_mistaken_for_a_lost_disk() {
    let key = Key::from_bytes([1; 32]);
    let [witness_directory, joined_directory, copy_directory] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let start_node = |node, directory, origin| NodeContext {
        known_nodes: KnownNodes::open(directory, NodeId(node), origin).ok(),
        ..node_with_empty_log(node, &key)
    };
    let witness = start_node(1, &witness_directory, Origin::Earlier);
    let joined_node = start_node(2, &joined_directory, Origin::Lost);
    std::fs::copy(joined_directory.path().join("known-nodes"), copy_directory.path().join("known-nodes")).unwrap();
    let (listener, _inbox) = new_listener(witness.clone(), 1000);
    let address = Address::from(spawn_listener(&listener).await);

    witness.pasts.record_peer_past(NodeId(2), Past::proposed(9)); // refers to the disk that was lost
    assert!(link_to_n1(joined_node, address.clone(), SILENCE_TIMEOUT).connect().await.is_ok());
    witness.pasts.record_peer_past(NodeId(2), Past::proposed(5));

    // The old copy is detected every time it starts.
    for _ in 0..2 {
        let old_copy = start_node(2, &copy_directory, Origin::Earlier);
        assert!(link_to_n1(old_copy.clone(), address.clone(), SILENCE_TIMEOUT).connect().await.is_err());
        assert!(old_copy.pasts.old_copy().unwrap().to_string().contains("its command number 5"));
    }
}

/// Returns the context for a node that has replayed an empty log.
fn node_with_empty_log(node: u8, key: &Key) -> NodeContext {
    let context = node_context(node, Some(key));
    context.pasts.finish_replay(&|_| Past::NONE, NodeSet::EMPTY);
    context
}
