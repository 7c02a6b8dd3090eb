//! Tests of two nodes that compare their data IDs.

use super::*;

const ME: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);

fn known(own: u8, origin: Origin) -> DataIds {
    DataIds { own: [own; 16], origin, peers: BTreeMap::new() }
}

/// Connects n1 to n2, so that they exchange their data IDs. Returns whether both accept the connection.
fn meet(first: &mut DataIds, second: &mut DataIds) -> bool {
    let (introduction, answers) = (first.introduction(PEER), second.introduction(ME));
    let accepted =
        second.recognize(PEER, ME, Some(&introduction)).is_ok() & first.recognize(ME, PEER, Some(&answers)).is_ok();
    if accepted {
        first.introduced(PEER);
        second.introduced(ME);
    }
    accepted
}

#[test]
fn nodes_that_have_met_refuse_other_data() {
    for origin in [Origin::NewCluster, Origin::Earlier] {
        let (mut first, mut second) = (known(1, origin), known(2, origin));
        assert!(meet(&mut first, &mut second) && meet(&mut first, &mut second), "{origin:?}");
        let (mut other_first, mut other_second) = (known(3, origin), known(4, origin));
        assert!(meet(&mut other_first, &mut other_second));
        let introduction = other_second.introduction(ME);
        let Err(Rejection::Wrong(why)) = first.recognize(ME, PEER, Some(&introduction)) else {
            panic!("it is accepted")
        };
        assert!(why.contains("n2 remembers a different data ID for n1") && !why.contains("remove"), "{why}");
        assert!(!meet(&mut first, &mut other_second) && !meet(&mut other_first, &mut second));
        assert!(meet(&mut first, &mut second), "a refused node changes nothing");
    }
}

#[test]
fn a_node_that_has_lost_its_data_is_recognized_by_its_new_id() {
    let (mut first, mut second) = (known(1, Origin::NewCluster), known(2, Origin::NewCluster));
    assert!(meet(&mut first, &mut second));
    let mut before = second.clone();
    let mut second = known(3, Origin::Lost);
    assert!(meet(&mut first, &mut second) && meet(&mut first, &mut second));
    assert!(!second.introduction(ME).lost, "the loss is reported only until the peer has stored the new ID");
    assert!(!meet(&mut first, &mut before), "the lost data must not come back");
    let Err(Rejection::Wrong(why)) = first.recognize(ME, PEER, Some(&before.introduction(ME))) else { panic!() };
    assert!(why.contains("must never be used again") && !why.contains("remove the line") && why.len() < 400, "{why}");
}

#[test]
fn a_new_member_learns_that_it_had_data_before() {
    let is_lost =
        |member: &mut DataIds, introduction: &Introduction| match member.recognize(PEER, ME, Some(introduction)) {
            Err(Rejection::Lost(why)) => why.contains("n2 has lost its data"),
            _ => false,
        };
    let (mut first, mut second) = (known(1, Origin::NewCluster), known(2, Origin::NewCluster));
    assert!(meet(&mut first, &mut second));
    let mut again = known(3, Origin::NewCluster);
    assert!(first.recognize(ME, PEER, Some(&again.introduction(ME))).is_err());
    assert!(is_lost(&mut again, &first.introduction(PEER)));
    assert!(!is_lost(&mut again, &known(1, Origin::NewCluster).introduction(PEER)), "they have never met");
}

#[test]
fn no_refusal_during_a_correct_recovery_tells_the_operator_to_start_a_node() {
    let (mut first, mut second) = (known(1, Origin::NewCluster), known(2, Origin::NewCluster));
    assert!(meet(&mut first, &mut second));
    let check = |result| match result {
        Err(Rejection::Wrong(why)) => {
            assert!(!why.contains("Start ") && !why.contains("known-nodes") && why.len() < 400, "{why}");
        }
        other => panic!("{other:?}"),
    };
    for loss in [3, 5] {
        // The command of the node still has --new-cluster.
        check(first.recognize(ME, PEER, Some(&known(loss, Origin::NewCluster).introduction(ME))));
        // Both nodes call at the same time.
        let slow_call = first.introduction(PEER);
        second = known(loss + 1, Origin::Lost);
        assert!(meet(&mut first, &mut second));
        check(second.recognize(PEER, ME, Some(&slow_call)));
    }
}

#[test]
fn a_new_member_waits_for_a_node_that_knows_whether_it_is_new() {
    for origin in [Origin::Earlier, Origin::Lost] {
        let (mut unsure, mut new) = (known(1, origin), known(2, Origin::NewCluster));
        for _ in 0..3 {
            let Err(Rejection::Wrong(why)) = new.recognize(PEER, ME, Some(&unsure.introduction(PEER))) else {
                panic!("{origin:?}: n2 believes n1")
            };
            assert!(why.contains("n2 is waiting for a node that can") && why.len() < 400, "{why}");
            assert!(!meet(&mut unsure, &mut new), "the first contact proves nothing at the next one");
        }
        let third = known(3, Origin::NewCluster).introduction(PEER);
        assert_eq!(new.recognize(PEER, NodeId(3), Some(&third)), Ok(()));
        assert!(meet(&mut unsure, &mut new) && meet(&mut unsure, &mut new));
        assert_eq!(unsure.introduction(PEER).receiver, Knowledge::Known(new.own));
    }
}

#[test]
fn a_peer_without_an_id_can_get_one() {
    let (mut first, mut second) = (known(1, Origin::NewCluster), known(2, Origin::Earlier));
    assert_eq!(first.recognize(ME, PEER, None), Ok(()));
    assert_eq!(first.introduction(PEER).receiver, Knowledge::Unknown);
    assert!(meet(&mut first, &mut second));
    assert_eq!(first.recognize(ME, PEER, None), Ok(()), "the program was replaced by an old version");
    let other = known(3, Origin::Earlier).introduction(ME);
    let Err(Rejection::Wrong(why)) = first.recognize(ME, PEER, Some(&other)) else { panic!("the old ID is forgotten") };
    assert!(why.contains("remove the line for n2 from `known-nodes` on each other node") && why.len() < 400, "{why}");
    assert!(meet(&mut first, &mut second));
}

#[test]
fn the_file_has_its_released_format() {
    let mut ids = known(1, Origin::Lost);
    for data in [2, 3] {
        assert!(meet(&mut ids, &mut known(data, Origin::Lost)));
    }
    ids.recognize(ME, NodeId(3), None).unwrap();
    let [own, its] = ["01", "03"].map(|byte| byte.repeat(16));
    let flags = "introduced knew-no-other-data has-lost-earlier-data";
    assert_eq!(ids.text(), format!("paxos-known-nodes/1\nown {own} lost\nn2 {its} {flags}\nn3 -\n"));
    assert_eq!(DataIds::parse(&ids.text()), Some(ids));
}
