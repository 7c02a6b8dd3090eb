//! Tests complete handshakes between nodes, including the order of their checks.

use alloc::string::String;

use paxos_process::Past;

use super::*;
use crate::{origin::Origin, peers::InMemoryDirectory};

#[test]
fn caller_with_different_settings_changes_no_state() {
    let [mut n1, mut n2] = [1, 2].map(|id| Node::new(id, Origin::NewCluster, id));
    let state_before = format!("{n2:?}");

    n1.identity.protocol = "other";
    assert!(n1.expect_rejection_by(&mut n2).contains("n1 uses the protocol"));
    assert_eq!(format!("{n2:?}"), state_before);
}

#[test]
fn only_its_own_cluster_can_remove_a_node() {
    let [mut node, own_peer] = connected_pair(10);
    let [_, foreign_peer] = connected_pair(20);

    for (mut peer, is_believed) in [(foreign_peer, false), (own_peer, true)] {
        peer.roster.apply_change([], NodeSet::only(N1));
        node.expect_rejection_by(&mut peer);
        assert_eq!(node.roster.is_removed(), is_believed);
    }
}

#[test]
fn only_a_member_of_its_own_cluster_can_mark_a_node_as_an_old_copy() {
    // The witness knows that n1 has proposed command 5, which n1 doesn't remember. It belongs to another cluster, has
    // been removed, or is a member.
    for (cluster_seed, removed, is_believed) in
        [(20, NodeSet::EMPTY, false), (10, NodeSet::only(N2), false), (10, NodeSet::EMPTY, true)]
    {
        let [original, _] = connected_pair(10);
        let [_, mut witness] = connected_pair(cluster_seed);
        witness.pasts.on_receive(N1, Past::proposed(5));
        let mut node = Node { known_ids: original.known_ids, ..Node::new(1, Origin::Earlier, 0) };
        node.roster.apply_change([], removed);

        witness.expect_rejection_by(&mut node);
        let restart = |origin| KnownIds::open(node.known_ids.directory().clone(), N1, origin, [0; 16]);
        assert_eq!(restart(Origin::Earlier).is_err(), is_believed);
        assert_eq!(restart(Origin::Lost).unwrap().directory().old_copy, None);
    }
}

#[test]
fn lost_disk_is_reported_once_and_not_mistaken_for_an_old_copy() {
    let [_, mut witness] = connected_pair(10);
    witness.pasts.on_receive(N1, Past::proposed(5));
    let mut node = Node::new(1, Origin::Lost, 30);

    let mut callee = witness.handshake();
    for _ in 0..2 {
        assert_eq!(node.handshake().connect_in_memory(N2, &mut callee, NodeSet::first(2)), Ok(()));
    }
    assert_eq!(callee.notices, [Notice::PeerHasLostData(N1)]);
}

#[test]
fn unknown_caller_must_send_a_usable_address() {
    for (address, is_admitted) in [("0.0.0.0:1", false), ("n3:1", true)] {
        let [mut n1, _] = connected_pair(10);
        let mut n3 = Node::new(3, Origin::Lost, 30);
        n3.roster = Roster::new(NodeId(3), [(NodeId(3), address.into())].into(), 0);

        assert_eq!(n3.connect_to(&mut n1).is_ok(), is_admitted);
        assert_eq!(n1.roster.address(NodeId(3)).as_deref(), is_admitted.then_some(address));
    }
}

#[test]
fn rejections_contain_the_text_that_released_versions_expect() {
    let [mut node, mut peer] = connected_pair(10);
    let reason = Node::new(1, Origin::NewCluster, 30).expect_rejection_by(&mut peer);
    assert!(reason.starts_with("n1 has other data than before"), "{reason}");

    peer.roster.apply_change([], NodeSet::only(N1));
    assert_eq!(node.expect_rejection_by(&mut peer), "n1 was removed from the cluster");

    node.identity.cluster = "other";
    let reason = node.expect_rejection_by(&mut peer);
    assert!(reason.starts_with("the caller wants cluster"), "{reason}");
}

#[test]
fn messages_from_released_versions_are_recognised() {
    let [mut node, mut peer] = connected_pair(10);
    node.identity.membership = "2 of 2, with leases and --election from 200ms";
    assert_eq!(node.connect_to(&mut peer), Ok(()));

    node.handshake().on_rejected(N2, "n1 was removed from the cluster");
    assert!(node.roster.is_removed());

    let mut wiped_node = Node::new(1, Origin::NewCluster, 30);
    assert_eq!(peer.connect_to(&mut wiped_node), Err(HandshakeError::TooEarly));
    wiped_node.handshake().on_rejected(N2, "n1 has other data than before: it was started as a new member");
    peer.expect_rejection_by(&mut wiped_node);
    assert!(wiped_node.known_ids.data_loss_reason().is_some());
}

/// Both nodes log the rejection, whichever protocol they run. With Raft, the rejected node then exits permanently.
#[test]
fn rejection_suggests_recovery_only_for_multi_paxos() {
    let [mut original, mut peer] = connected_pair(10);
    let started_as_new_reason = Node::new(1, Origin::NewCluster, 30).expect_rejection_by(&mut peer);
    Node::new(1, Origin::Lost, 40).connect_to(&mut peer).unwrap();
    let rejections = [started_as_new_reason, original.expect_rejection_by(&mut peer)];

    let sentences = rejections.iter().flat_map(|reason| reason.split(". "));
    let suggestions: Vec<_> =
        sentences.filter(|sentence| sentence.contains("recover") || sentence.contains("an empty directory")).collect();
    assert!(
        suggestions.len() == 2 && suggestions.iter().all(|sentence| sentence.contains("Multi-Paxos")),
        "{rejections:#?}"
    );
}

/// The state that a node lends to its handshakes.
#[derive(Debug)]
struct Node {
    identity: Identity<'static>,
    known_ids: KnownIds<InMemoryDirectory>,
    roster: Roster<String>,
    pasts: PastTracker,
}

impl Node {
    /// Creates a node whose data ID and run IDs are derived from `seed`.
    fn new(id: u8, origin: Origin, seed: u8) -> Self {
        let node = NodeId(id);
        let mut pasts = PastTracker::new(node, seed.into());
        pasts.on_replayed(&|_| Past::NONE, NodeSet::first(3));

        Self {
            identity: Identity { node, cluster: "test", membership: "2 of 2", protocol: "log" },
            known_ids: KnownIds::open(InMemoryDirectory::default(), node, origin, [seed; 16]).unwrap(),
            roster: Roster::new(node, [N1, N2].map(|node| (node, format!("{node}:1"))).into(), seed.into()),
            pasts,
        }
    }

    /// Lends this node's state to one step of a handshake.
    fn handshake(&mut self) -> Handshake<'_, String, InMemoryDirectory> {
        Handshake {
            identity: self.identity,
            known_ids: Some(&mut self.known_ids),
            roster: Some(&mut self.roster),
            pasts: &mut self.pasts,
            uptime: Duration::ZERO,
            notices: Vec::new(),
        }
    }

    fn connect_to(&mut self, callee: &mut Self) -> Result<(), HandshakeError> {
        self.handshake().connect_in_memory(callee.identity.node, &mut callee.handshake(), NodeSet::first(2))
    }

    /// Connects to `callee`, expecting a rejection, and returns the reason.
    #[track_caller]
    fn expect_rejection_by(&mut self, callee: &mut Self) -> String {
        let Err(HandshakeError::Rejected(reason)) = self.connect_to(callee) else { panic!("the call is not refused") };
        reason
    }
}

/// Creates n1 and n2 and connects them in both directions. Their data IDs are derived from `cluster_seed`, so different
/// values give different clusters.
fn connected_pair(cluster_seed: u8) -> [Node; 2] {
    let [mut n1, mut n2] = [1, 2].map(|id| Node::new(id, Origin::NewCluster, cluster_seed + id));
    n1.connect_to(&mut n2).unwrap();
    n2.connect_to(&mut n1).unwrap();
    [n1, n2]
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
