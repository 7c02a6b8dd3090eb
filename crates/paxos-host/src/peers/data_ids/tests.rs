//! Tests how two nodes compare their data IDs, the random numbers that identify their data directories.

use super::*;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
/// The length at which the rejected node truncates a reason (`MAX_REASON_CHARS` in `paxos-node`).
const MAX_REASON_LEN: usize = 400;

/// The IDs of a node that knows no peers yet. Its own ID consists of `id_byte`, repeated.
fn new_ids(id_byte: u8, origin: Origin) -> DataIds {
    DataIds { own_id: [id_byte; 16], origin, peers: BTreeMap::new() }
}

/// Lets n1 and n2 exchange their data IDs. Returns whether both accept the connection.
fn connect(n1: &mut DataIds, n2: &mut DataIds) -> bool {
    let from_n1 = n1.introduction_for(N2);
    let from_n2 = n2.introduction_for(N1);

    // `&` rather than `&&`, so that n1 runs its check even if n2 rejects it.
    let both_accept = n2.check_peer(N2, N1, Some(&from_n1)).is_ok() & n1.check_peer(N1, N2, Some(&from_n2)).is_ok();
    if both_accept {
        n1.mark_introduced(N2);
        n2.mark_introduced(N1);
    }
    both_accept
}

#[test]
fn nodes_that_have_met_reject_different_data_ids() {
    for origin in [Origin::NewCluster, Origin::Earlier] {
        let mut n1 = new_ids(1, origin);
        let mut n2 = new_ids(2, origin);
        assert!(connect(&mut n1, &mut n2) && connect(&mut n1, &mut n2), "{origin:?}");

        let mut foreign_n1 = new_ids(3, origin);
        let mut foreign_n2 = new_ids(4, origin);
        assert!(connect(&mut foreign_n1, &mut foreign_n2));

        let introduction = foreign_n2.introduction_for(N1);
        let Err(Rejection::Mismatch(reason)) = n1.check_peer(N1, N2, Some(&introduction)) else {
            panic!("it is accepted")
        };
        assert!(reason.contains("n2 remembers a different data ID for n1") && !reason.contains("remove"), "{reason}");

        assert!(!connect(&mut n1, &mut foreign_n2) && !connect(&mut foreign_n1, &mut n2));
        assert!(connect(&mut n1, &mut n2), "a refused node changes nothing");
    }
}

#[test]
fn peer_accepts_only_the_new_id_after_data_loss() {
    let mut n1 = new_ids(1, Origin::NewCluster);
    let mut n2 = new_ids(2, Origin::NewCluster);
    assert!(connect(&mut n1, &mut n2));

    let mut old_n2 = n2.clone();
    let mut n2 = new_ids(3, Origin::Lost);
    assert!(connect(&mut n1, &mut n2) && connect(&mut n1, &mut n2));
    assert!(!n2.introduction_for(N1).lost, "the loss is reported only until the peer has stored the new ID");

    assert!(!connect(&mut n1, &mut old_n2), "the lost data must not come back");
    let Err(Rejection::Mismatch(reason)) = n1.check_peer(N1, N2, Some(&old_n2.introduction_for(N1))) else { panic!() };
    assert!(
        reason.contains("must never be used again")
            && !reason.contains("remove the line")
            && reason.len() < MAX_REASON_LEN,
        "{reason}"
    );
}

#[test]
fn node_started_as_new_learns_that_it_lost_its_data() {
    let detects_loss = |n2: &mut DataIds, introduction: &Introduction| match n2.check_peer(N2, N1, Some(introduction)) {
        Err(Rejection::OwnDataLost(reason)) => reason.contains("n2 has lost its data"),
        _ => false,
    };

    let mut n1 = new_ids(1, Origin::NewCluster);
    let mut n2 = new_ids(2, Origin::NewCluster);
    assert!(connect(&mut n1, &mut n2));

    let mut wiped_n2 = new_ids(3, Origin::NewCluster);
    assert!(n1.check_peer(N1, N2, Some(&wiped_n2.introduction_for(N1))).is_err());
    assert!(detects_loss(&mut wiped_n2, &n1.introduction_for(N2)));
    assert!(!detects_loss(&mut wiped_n2, &new_ids(1, Origin::NewCluster).introduction_for(N2)), "they have never met");
}

#[test]
fn rejections_during_a_normal_recovery_do_not_ask_for_a_restart() {
    let mut n1 = new_ids(1, Origin::NewCluster);
    let mut n2 = new_ids(2, Origin::NewCluster);
    assert!(connect(&mut n1, &mut n2));

    let assert_harmless_advice = |result| match result {
        Err(Rejection::Mismatch(reason)) => {
            assert!(
                !reason.contains("Start ") && !reason.contains("known-nodes") && reason.len() < MAX_REASON_LEN,
                "{reason}"
            );
        }
        other => panic!("{other:?}"),
    };

    for id_byte in [3, 5] {
        // n2 has lost its disk, and its command line still has `--new-cluster`.
        assert_harmless_advice(n1.check_peer(N1, N2, Some(&new_ids(id_byte, Origin::NewCluster).introduction_for(N1))));

        // Both nodes connect at the same time, and n1's introduction arrives late.
        let delayed_introduction = n1.introduction_for(N2);
        n2 = new_ids(id_byte + 1, Origin::Lost);
        assert!(connect(&mut n1, &mut n2));
        assert_harmless_advice(n2.check_peer(N2, N1, Some(&delayed_introduction)));
    }
}

#[test]
fn new_member_waits_until_a_peer_confirms_that_it_is_new() {
    for origin in [Origin::Earlier, Origin::Lost] {
        let mut unsure_n1 = new_ids(1, origin);
        let mut new_n2 = new_ids(2, Origin::NewCluster);

        for _ in 0..3 {
            let Err(Rejection::Mismatch(reason)) = new_n2.check_peer(N2, N1, Some(&unsure_n1.introduction_for(N2)))
            else {
                panic!("{origin:?}: n2 believes n1")
            };
            assert!(reason.contains("n2 is waiting for a node that can") && reason.len() < MAX_REASON_LEN, "{reason}");
            assert!(!connect(&mut unsure_n1, &mut new_n2), "the first contact proves nothing at the next one");
        }

        // n3 is new too, so it can confirm that it has never met n2.
        let from_n3 = new_ids(3, Origin::NewCluster).introduction_for(N2);
        assert_eq!(new_n2.check_peer(N2, NodeId(3), Some(&from_n3)), Ok(()));
        assert!(connect(&mut unsure_n1, &mut new_n2) && connect(&mut unsure_n1, &mut new_n2));
        assert_eq!(unsure_n1.introduction_for(N2).receiver, Knowledge::Known(new_n2.own_id));
    }
}

#[test]
fn peer_without_a_data_id_can_get_one_later() {
    let mut n1 = new_ids(1, Origin::NewCluster);
    let mut n2 = new_ids(2, Origin::Earlier);
    assert_eq!(n1.check_peer(N1, N2, None), Ok(()));
    assert_eq!(n1.introduction_for(N2).receiver, Knowledge::Unknown);
    assert!(connect(&mut n1, &mut n2));

    assert_eq!(n1.check_peer(N1, N2, None), Ok(()), "the peer has stopped using data IDs");
    let with_other_id = new_ids(3, Origin::Earlier).introduction_for(N1);
    let Err(Rejection::Mismatch(reason)) = n1.check_peer(N1, N2, Some(&with_other_id)) else {
        panic!("the old ID is forgotten")
    };
    assert!(
        reason.contains("remove the line for n2 from `known-nodes` on each other node")
            && reason.len() < MAX_REASON_LEN,
        "{reason}"
    );
    assert!(connect(&mut n1, &mut n2));
}

#[test]
fn file_format_matches_released_versions() {
    let mut ids = new_ids(1, Origin::Lost);
    // n2 loses its data once, which sets every flag.
    for id_byte in [2, 3] {
        assert!(connect(&mut ids, &mut new_ids(id_byte, Origin::Lost)));
    }
    ids.check_peer(N1, NodeId(3), None).unwrap();

    let [own_id, peer_id] = ["01", "03"].map(|byte| byte.repeat(16));
    let flags = "introduced knew-no-other-data has-lost-earlier-data";
    assert_eq!(ids.to_text(), format!("paxos-known-nodes/1\nown {own_id} lost\nn2 {peer_id} {flags}\nn3 -\n"));
    assert_eq!(DataIds::parse(&ids.to_text()), Some(ids));
}
