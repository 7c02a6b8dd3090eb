//! Tests of whole handshakes, and so of the order of their checks.

use alloc::string::String;

use paxos_process::Past;

use super::*;
use crate::{origin::Origin, peers::Files};

#[test]
fn a_node_with_other_settings_leaves_no_trace() {
    let [mut first, mut second] = [1, 2].map(|id| Node::new(id, Origin::NewCluster, id));
    let before = format!("{second:?}");
    first.identity.protocol = "other";
    assert!(first.refusal_by(&mut second).contains("n1 uses the protocol"));
    assert_eq!(format!("{second:?}"), before);
}

#[test]
fn only_its_own_cluster_can_remove_a_node() {
    let [mut node, own] = cluster(10);
    let [_, other] = cluster(20);
    for (mut peer, is_believed) in [(other, false), (own, true)] {
        peer.roster.apply_change([], NodeSet::only(N1));
        node.refusal_by(&mut peer);
        assert_eq!(node.roster.is_removed(), is_believed);
    }
}

#[test]
fn only_a_member_of_its_own_cluster_can_mark_a_node_as_an_old_copy() {
    for (ids, removed, is_believed) in
        [(20, NodeSet::EMPTY, false), (10, NodeSet::only(N2), false), (10, NodeSet::EMPTY, true)]
    {
        let [before, _] = cluster(10);
        let [_, mut witness] = cluster(ids);
        witness.pasts.heard(N1, Past::proposed(5));
        let mut node = Node { known: before.known, ..Node::new(1, Origin::Earlier, 0) };
        node.roster.apply_change([], removed);
        witness.refusal_by(&mut node);
        let restart = |origin| Known::open(node.known.directory().clone(), N1, origin, [0; 16]);
        assert_eq!(restart(Origin::Earlier).is_err(), is_believed);
        assert_eq!(restart(Origin::Lost).unwrap().directory().old_copy, None);
    }
}

#[test]
fn a_lost_disk_is_reported_once_and_is_no_old_copy() {
    let [_, mut witness] = cluster(10);
    witness.pasts.heard(N1, Past::proposed(5));
    let mut node = Node::new(1, Origin::Lost, 30);
    let mut called = witness.handshake();
    for _ in 0..2 {
        assert_eq!(node.handshake().call(N2, &mut called, NodeSet::first(2)), Ok(()));
    }
    assert_eq!(called.notices, [Notice::PeerHasLostData(N1)]);
}

#[test]
fn an_unknown_node_must_name_a_usable_address() {
    for (address, is_admitted) in [("0.0.0.0:1", false), ("n3:1", true)] {
        let [mut first, _] = cluster(10);
        let mut third = Node::new(3, Origin::Lost, 30);
        third.roster = Roster::new(NodeId(3), [(NodeId(3), address.into())].into(), 0);
        assert_eq!(third.call(&mut first).is_ok(), is_admitted);
        assert_eq!(first.roster.address(NodeId(3)).as_deref(), is_admitted.then_some(address));
    }
}

#[test]
fn refusals_have_the_words_that_released_versions_compare() {
    let [mut node, mut peer] = cluster(10);
    let why = Node::new(1, Origin::NewCluster, 30).refusal_by(&mut peer);
    assert!(why.starts_with("n1 has other data than before"), "{why}");
    peer.roster.apply_change([], NodeSet::only(N1));
    assert_eq!(node.refusal_by(&mut peer), "n1 was removed from the cluster");
    node.identity.cluster = "other";
    let why = node.refusal_by(&mut peer);
    assert!(why.starts_with("the caller wants cluster"), "{why}");
}

#[test]
fn the_words_of_released_versions_are_recognised() {
    let [mut node, mut peer] = cluster(10);
    node.identity.membership = "2 of 2, with leases and --election from 200ms";
    assert_eq!(node.call(&mut peer), Ok(()));
    node.handshake().refused(N2, "n1 was removed from the cluster");
    assert!(node.roster.is_removed());

    let mut emptied = Node::new(1, Origin::NewCluster, 30);
    assert_eq!(peer.call(&mut emptied), Err(Unmet::TooEarly));
    emptied.handshake().refused(N2, "n1 has other data than before: it was started as a new member");
    peer.refusal_by(&mut emptied);
    assert!(emptied.known.lost().is_some());
}

/// Both nodes log a refusal, whatever their protocol. With Raft, the refused node then exits for good.
#[test]
fn a_refusal_offers_recovery_only_with_multi_paxos() {
    let [mut before, mut peer] = cluster(10);
    let as_new = Node::new(1, Origin::NewCluster, 30).refusal_by(&mut peer);
    Node::new(1, Origin::Lost, 40).call(&mut peer).unwrap();
    let refusals = [as_new, before.refusal_by(&mut peer)];
    let sentences = refusals.iter().flat_map(|why| why.split(". "));
    let offers: Vec<_> = sentences.filter(|it| it.contains("recover") || it.contains("an empty directory")).collect();
    assert!(offers.len() == 2 && offers.iter().all(|it| it.contains("Multi-Paxos")), "{refusals:#?}");
}

#[derive(Debug)]
struct Node {
    identity: Identity<'static>,
    known: Known<Files>,
    roster: Roster<String>,
    pasts: Pasts,
}

impl Node {
    fn new(id: u8, origin: Origin, random: u8) -> Self {
        let node = NodeId(id);
        let mut pasts = Pasts::new(node, random.into());
        pasts.replayed(&|_| Past::NONE, NodeSet::first(3));
        Self {
            identity: Identity { node, cluster: "test", membership: "2 of 2", protocol: "log" },
            known: Known::open(Files::default(), node, origin, [random; 16]).unwrap(),
            roster: Roster::new(node, [N1, N2].map(|node| (node, format!("{node}:1"))).into(), random.into()),
            pasts,
        }
    }

    fn handshake(&mut self) -> Handshake<'_, String, Files> {
        Handshake {
            identity: self.identity,
            known: Some(&mut self.known),
            roster: Some(&mut self.roster),
            pasts: &mut self.pasts,
            uptime: Duration::ZERO,
            notices: Vec::new(),
        }
    }

    fn call(&mut self, other: &mut Self) -> Result<(), Unmet> {
        self.handshake().call(other.identity.node, &mut other.handshake(), NodeSet::first(2))
    }

    #[track_caller]
    fn refusal_by(&mut self, other: &mut Self) -> String {
        let Err(Unmet::Refused(why)) = self.call(other) else { panic!("the call is not refused") };
        why
    }
}

/// Two nodes that have met. Their data IDs follow from `ids`.
fn cluster(ids: u8) -> [Node; 2] {
    let [mut first, mut second] = [1, 2].map(|id| Node::new(id, Origin::NewCluster, ids + id));
    first.call(&mut second).unwrap();
    second.call(&mut first).unwrap();
    [first, second]
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
