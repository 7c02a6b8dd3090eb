//! Tests of the comparison in a handshake, without connections.

use super::*;

#[test]
fn an_old_copy_stops_also_if_it_has_used_the_number_again() {
    let (mut old, mut witness) = (started(N1, [4, 0]), started(N2, [0, 0]));
    witness.heard(N1, Past::proposed(5));
    old.proves(Past::proposed(5));
    let why = old.meet(N2, Some(witness.testimony(N1)), SAME).unwrap_err();
    assert!(why.starts_with("n1 has an old copy of its data"), "released tools look for these words: {why}");
    assert!(why.contains("n2 knows that n1 has stored its command number 5") && why.contains("used before"), "{why}");
    assert_eq!(old.meet(N3, None, SAME), Err(why), "no other peer is accepted after this");
}

#[test]
fn a_contact_with_another_peer_does_not_hide_what_the_witness_has_heard() {
    let (mut old, mut witness) = (started(N1, [4, 0]), started(N2, [0, 0]));
    witness.heard(N1, Past::proposed(5));
    old.meet(N3, None, SAME).unwrap();
    old.proves(Past::proposed(6));
    assert!(old.meet(N2, Some(witness.testimony(N1)), SAME).unwrap_err().contains("may have voted with this copy"));
}

#[test]
fn the_records_of_a_peer_count_but_may_be_about_this_run() {
    let testimony = Some(started(N2, [5, 0]).testimony(N1));
    for has_met in [false, true] {
        let mut node = started(N1, [4, 0]);
        node.proves(Past::proposed(5));
        if has_met {
            node.meet(N3, None, SAME).unwrap();
        }
        assert_eq!(node.meet(N2, testimony, SAME).is_ok(), has_met);
    }
}

#[test]
fn messages_that_overtake_a_handshake_raise_no_alarm() {
    let (mut node, mut peer) = (started(N1, [4, 0]), started(N2, [0, 0]));
    let slow = Some(node.testimony(N2));
    node.meet(N2, Some(peer.testimony(N1)), SAME).unwrap();
    peer.meet(N1, Some(node.testimony(N2)), SAME).unwrap();
    peer.heard(N1, Past::proposed(5));
    assert_eq!(node.meet(N2, Some(peer.testimony(N1)), SAME), Ok(None));
    let mut of_n1 = peer.peers[&N1];
    assert_eq!(of_n1.meet(slow), None);
    assert!(of_n1.meet(slow.map(|it| Testimony { run: 1, ..it })).is_some(), "but the next run must have it");
}

#[test]
fn what_a_peer_knows_about_a_lost_disk_does_not_count() {
    let (mut node, mut peer) = (started(N1, [0, 0]), started(N2, [0, 0]));
    peer.heard(N1, Past::proposed(5));
    assert_eq!(node.meet(N2, Some(peer.testimony(N1)), NewDisks { own: true, ..SAME }), Ok(None));
    peer.meet(N1, Some(node.testimony(N2)), NewDisks { of_peer: true, ..SAME }).unwrap();
    assert_eq!(started(N1, [0, 0]).meet(N2, Some(peer.testimony(N1)), SAME), Ok(None));
}

/// A node whose records contain these command numbers of n1 and n2.
fn started(node: NodeId, numbers: [u64; 2]) -> Pasts {
    let mut pasts = Pasts::new(node, 0);
    pasts.replayed(&|node| Past::proposed(numbers[usize::from(node.0) - 1]), NodeSet::first(2));
    pasts
}

const SAME: NewDisks = NewDisks { own: false, of_peer: false };
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
