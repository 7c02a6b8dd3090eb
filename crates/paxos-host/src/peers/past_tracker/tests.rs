//! Tests how nodes detect an old copy of their data, without real connections. In a handshake, each node sends a
//! *testimony* about its own and the other node's *past*, a summary of what that node has stored.

use super::*;

#[test]
fn old_copy_is_detected_even_after_reusing_the_command_number() {
    let mut old_copy = tracker_at_startup(N1, [4, 0]);
    let mut witness = tracker_at_startup(N2, [0, 0]);
    witness.on_receive(N1, Past::proposed(5));
    old_copy.on_send(Past::proposed(5));

    let reason = old_copy.check_peer(N2, Some(witness.testimony_for(N1)), SAME_DISKS).unwrap_err();
    assert!(reason.starts_with("n1 has an old copy of its data"), "released tools look for these words: {reason}");
    assert!(
        reason.contains("n2 knows that n1 has stored its command number 5") && reason.contains("used before"),
        "{reason}"
    );
    assert_eq!(old_copy.check_peer(N3, None, SAME_DISKS), Err(reason), "no other peer is accepted after this");
}

#[test]
fn old_copy_is_detected_even_after_contacting_another_peer() {
    let mut old_copy = tracker_at_startup(N1, [4, 0]);
    let mut witness = tracker_at_startup(N2, [0, 0]);
    witness.on_receive(N1, Past::proposed(5));

    old_copy.check_peer(N3, None, SAME_DISKS).unwrap();
    old_copy.on_send(Past::proposed(6));

    let reason = old_copy.check_peer(N2, Some(witness.testimony_for(N1)), SAME_DISKS).unwrap_err();
    assert!(reason.contains("may have voted with this copy"));
}

#[test]
fn peer_records_reveal_an_old_copy_unless_they_may_come_from_this_run() {
    let testimony = Some(tracker_at_startup(N2, [5, 0]).testimony_for(N1));
    for has_contacted_n3 in [false, true] {
        let mut node = tracker_at_startup(N1, [4, 0]);
        node.on_send(Past::proposed(5));
        if has_contacted_n3 {
            node.check_peer(N3, None, SAME_DISKS).unwrap();
        }
        assert_eq!(node.check_peer(N2, testimony, SAME_DISKS).is_ok(), has_contacted_n3);
    }
}

#[test]
fn messages_that_overtake_a_handshake_cause_no_false_alarm() {
    let mut node = tracker_at_startup(N1, [4, 0]);
    let mut peer = tracker_at_startup(N2, [0, 0]);
    let delayed_testimony = Some(node.testimony_for(N2));

    node.check_peer(N2, Some(peer.testimony_for(N1)), SAME_DISKS).unwrap();
    peer.check_peer(N1, Some(node.testimony_for(N2)), SAME_DISKS).unwrap();
    peer.on_receive(N1, Past::proposed(5));
    assert_eq!(node.check_peer(N2, Some(peer.testimony_for(N1)), SAME_DISKS), Ok(None));

    // A testimony from before command 5 is harmless in the same run, but reveals an old copy in another.
    let mut knowledge_of_n1 = peer.peers[&N1];
    assert_eq!(knowledge_of_n1.check_testimony(delayed_testimony), None);
    assert!(
        knowledge_of_n1.check_testimony(delayed_testimony.map(|testimony| Testimony { run: 1, ..testimony })).is_some(),
        "but the next run must have it"
    );
}

#[test]
fn knowledge_of_a_lost_disk_is_ignored() {
    let mut node = tracker_at_startup(N1, [0, 0]);
    let mut peer = tracker_at_startup(N2, [0, 0]);
    peer.on_receive(N1, Past::proposed(5));

    assert_eq!(node.check_peer(N2, Some(peer.testimony_for(N1)), NewDisks { ours: true, ..SAME_DISKS }), Ok(None));
    peer.check_peer(N1, Some(node.testimony_for(N2)), NewDisks { theirs: true, ..SAME_DISKS }).unwrap();
    // The peer has forgotten the old disk, so a normal restart succeeds too.
    assert_eq!(tracker_at_startup(N1, [0, 0]).check_peer(N2, Some(peer.testimony_for(N1)), SAME_DISKS), Ok(None));
}

/// The tracker of a node that has just started. Its records contain these command numbers for n1 and n2.
fn tracker_at_startup(node: NodeId, command_numbers: [u64; 2]) -> PastTracker {
    let mut tracker = PastTracker::new(node, 0);
    tracker.on_replayed(&|node| Past::proposed(command_numbers[usize::from(node.0) - 1]), NodeSet::first(2));
    tracker
}

/// Neither node has a new disk.
const SAME_DISKS: NewDisks = NewDisks { ours: false, theirs: false };
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
