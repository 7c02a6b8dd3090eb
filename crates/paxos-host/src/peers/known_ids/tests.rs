//! Tests how clusters form and stay separate when their nodes connect in various orders.
//!
//! Nodes named `a1`, `a2` and so on belong to one cluster, and `b1`, `b2` and so on to another with the same name. A
//! node that joins later starts without data, so it has `Origin::Lost`.

use core::{
    array,
    cell::RefCell,
    sync::atomic::{AtomicU32, Ordering},
};

use super::*;
use crate::peers::InMemoryDirectory;

/// The length at which the rejected node truncates a reason (`MAX_REASON_CHARS` in `paxos-node`).
const MAX_REASON_LEN: usize = 400;

/// A node's IDs, in a `RefCell` so that a test can hold several references to the node.
struct Node {
    known_ids: RefCell<KnownIds<InMemoryDirectory>>,
}

impl Node {
    fn new(id: u8, origin: Origin) -> Self {
        Self {
            known_ids: KnownIds::open(InMemoryDirectory::default(), NodeId(id), origin, unique_data_id())
                .unwrap()
                .into(),
        }
    }

    fn id(&self) -> NodeId {
        self.known_ids.borrow().node
    }

    fn has_detected_loss(&self) -> bool {
        self.known_ids.borrow().data_loss_reason().is_some()
    }

    fn restart(&self, origin: Origin) {
        self.known_ids
            .replace_with(|ids| KnownIds::open(ids.directory.clone(), ids.node, origin, unique_data_id()).unwrap());
    }

    /// Restarts the node with the data directory of a release that didn't store a cluster ID.
    fn restart_without_cluster_id(&self) {
        self.known_ids.borrow_mut().directory.cluster_id = None;
        self.restart(Origin::Earlier);
    }

    /// This node as `peer` sees it in a handshake. `is_outgoing` is from the point of view of `peer`.
    fn contact_for(&self, peer: &Self, is_outgoing: bool) -> PeerContact {
        let ids = self.known_ids.borrow();
        let introduction = Some(ids.data_ids.introduction_for(peer.id()));
        let cluster_id = ids.cluster_id.clone();
        PeerContact {
            peer: self.id(),
            introduction,
            cluster_id,
            is_outgoing,
            has_address: true,
            uptime: Duration::ZERO,
        }
    }

    fn check_peer(&self, contact: &PeerContact) -> Result<(), HandshakeError> {
        self.known_ids.borrow_mut().check_peer(contact, &mut Vec::new())
    }

    /// Performs one handshake, with this node as the caller.
    fn connect_to(&self, callee: &Self) -> Result<(), HandshakeError> {
        let hello = self.contact_for(callee, false);
        let reply = callee.contact_for(self, true);

        let admission = callee.check_peer(&hello);
        if let Err(HandshakeError::Rejected(reason)) = &admission {
            self.known_ids.borrow_mut().on_rejected(callee.id(), reason);
        }

        admission.and_then(|()| self.check_peer(&reply))?;
        self.known_ids.borrow_mut().on_admitted(callee.id());
        Ok(())
    }
}

fn unique_data_id() -> DataId {
    static NEXT_ID: AtomicU32 = AtomicU32::new(0);
    u128::from(NEXT_ID.fetch_add(1, Ordering::Relaxed)).to_le_bytes()
}

/// The initial members of a new cluster, numbered from n1.
fn founders<const N: usize>() -> [Node; N] {
    array::from_fn(|index| Node::new(index as u8 + 1, Origin::NewCluster))
}

/// Connects every node to every other node. As with a real link, a failed connection is retried and a successful one
/// isn't.
#[track_caller]
fn connect_all(nodes: &[&Node]) {
    let pairs = nodes.iter().flat_map(|from| nodes.iter().map(move |to| (from, to)));
    let failed_pairs: Vec<_> =
        pairs.filter(|(from, to)| from.id() != to.id() && from.connect_to(to).is_err()).collect();
    for (from, to) in failed_pairs {
        assert_eq!(from.connect_to(to), Ok(()), "{} calls {}", from.id(), to.id());
    }
}

/// Asserts that the two nodes reject each other in both directions, and that neither changes its state.
#[track_caller]
fn assert_reject_each_other(first: &Node, second: &Node) {
    let state = || {
        [first, second]
            .map(|node| node.known_ids.borrow().clone())
            .map(|ids| (ids.cluster_id, ids.data_ids, ids.data_loss_reason))
    };
    let state_before = state();
    for result in [first.connect_to(second), second.connect_to(first)] {
        assert!(
            matches!(&result, Err(HandshakeError::Rejected(reason)) if reason.len() < MAX_REASON_LEN),
            "{result:?}"
        );
    }
    assert_eq!(state(), state_before);
}

#[test]
fn later_member_rejects_another_cluster() {
    let [a1, a2, a3] = founders();
    let [b1, b2, b3] = founders();
    connect_all(&[&a1, &a2, &a3]);
    connect_all(&[&b1, &b2, &b3]);

    let a4 = Node::new(4, Origin::Lost);
    connect_all(&[&a1, &a2, &a4]);
    a4.restart(Origin::Earlier);
    assert_reject_each_other(&a4, &b3);
    // Neither cluster was restored from a backup, so empty IDs produce the same message.
    let empty_id = &ClusterId::default();
    assert_eq!(
        a4.connect_to(&b3),
        Err(HandshakeError::Rejected(different_clusters_message((NodeId(3), empty_id), (NodeId(4), empty_id))))
    );

    // The cluster ID outlives all the initial members.
    let a5 = Node::new(5, Origin::Lost);
    connect_all(&[&a4, &a5]);
    assert_reject_each_other(&a5, &b3);
    connect_all(&[&a3, &a4, &a5]);
}

#[test]
fn incoming_connections_cannot_pull_an_empty_node_into_another_cluster() {
    for origin in [Origin::NewCluster, Origin::Lost] {
        let [a1, a2, a3] = founders();
        let a4 = Node::new(4, Origin::Lost);
        connect_all(&[&a1, &a2]);
        connect_all(&[&a1, &a3]);
        connect_all(&[&a1, &a4]);

        let [b1, b2] = founders();
        let b3 = Node::new(3, origin);
        // a1 knows its own cluster's n3, a2 has never seen it, and a4 can't know whether it has.
        for caller in [&a1, &a2, &a4] {
            assert_eq!(caller.connect_to(&b3), Err(HandshakeError::TooEarly));
        }
        assert!(!b3.has_detected_loss());

        connect_all(&[&b1, &b2]);
        connect_all(&[&b1, &b2, &b3]);
        for foreign_node in &[a1, a2, a4] {
            assert_reject_each_other(foreign_node, &b3);
        }
    }
}

#[test]
fn node_detects_data_loss_only_after_the_peer_rejects_it() {
    let [n1, n2, n3] = founders();
    connect_all(&[&n1, &n3]);
    connect_all(&[&n1, &n2]);

    let wiped_n3 = Node::new(3, Origin::NewCluster);
    assert!(
        wiped_n3.connect_to(&n2).is_err() && n2.connect_to(&wiped_n3).is_err(),
        "n2 has never met n3, but has its mark"
    );
    // n1's evidence counts only after n1 has rejected a connection from the wiped node.
    assert!(n1.connect_to(&wiped_n3).is_err() && wiped_n3.connect_to(&n1).is_err() && !wiped_n3.has_detected_loss());
    assert!(n1.connect_to(&wiped_n3).is_err() && wiped_n3.has_detected_loss());

    wiped_n3.restart(Origin::Lost);
    connect_all(&[&n1, &n2, &wiped_n3]);
}

#[test]
fn node_with_a_lost_disk_and_no_reachable_peer_accepts_a_later_member() {
    let [n1, n2] = founders();
    let n4 = Node::new(4, Origin::Lost);
    connect_all(&[&n1, &n2, &n4]);

    for origin in [Origin::NewCluster, Origin::Lost] {
        let wiped_n1 = Node::new(1, origin);
        let check_n4 = |has_address, uptime| {
            wiped_n1.check_peer(&PeerContact { has_address, uptime, ..n4.contact_for(&wiped_n1, false) })
        };

        // n4 has to wait at first, and for as long as n1 has an address at which to connect to it.
        assert_eq!(check_n4(false, Duration::ZERO), Err(HandshakeError::TooEarly));
        assert_eq!(check_n4(true, OWN_PEERS_ONLY_PERIOD), Err(HandshakeError::TooEarly));
        assert_eq!(check_n4(false, OWN_PEERS_ONLY_PERIOD).is_ok(), origin == Origin::Lost);
    }
}

#[test]
fn groups_that_start_separately_merge_into_one_cluster() {
    for n5_bridges_groups in [false, true] {
        let [n1, n2, n3, n4, n5] = founders();
        connect_all(&[&n1, &n2]);
        connect_all(&[&n3, &n4]);

        if n5_bridges_groups {
            // Each group forms a majority with n5, their only common node, which then stops.
            assert_eq!((n5.connect_to(&n1), n1.connect_to(&n5), n3.connect_to(&n5)), (Ok(()), Ok(()), Ok(())));
        }

        connect_all(&[&n1, &n2, &n3, &n4]);
        connect_all(&[&n1, &n2, &n3, &n4, &n5]);
    }
}

#[test]
fn two_nodes_with_lost_disks_do_not_form_their_own_cluster() {
    let [n1, n2, n3] = founders();
    connect_all(&[&n1, &n2, &n3]);

    let [n2, n3] = [2, 3].map(|id| Node::new(id, Origin::Lost));
    for _ in 0..2 {
        connect_all(&[&n2, &n3]);
    }

    connect_all(&[&n1, &n2, &n3]);
    assert_eq!(n3.known_ids.borrow().cluster_id, n1.known_ids.borrow().cluster_id);
}

#[test]
fn old_data_directories_get_matching_cluster_ids() {
    let [a1, a2, a3] = founders();
    let [b1, b2, b3] = founders();
    connect_all(&[&a1, &a2, &a3]);
    connect_all(&[&b1, &b2, &b3]);

    // n3 is down while n4 joins.
    let a4 = Node::new(4, Origin::Lost);
    connect_all(&[&a1, &a2, &a4]);

    for node in [&a1, &a2, &a3, &a4] {
        node.restart_without_cluster_id();
    }
    assert_reject_each_other(&a4, &b3);
    connect_all(&[&a3, &a4]);
    connect_all(&[&a1, &a2, &a3, &a4]);
}
