//! Tests of nodes that meet in many orders.

use core::{
    array,
    cell::RefCell,
    sync::atomic::{AtomicU32, Ordering},
};

use super::*;
use crate::peers::Files;

struct Node {
    known: RefCell<Known<Files>>,
    /// Whether its version has cluster IDs.
    is_updated: bool,
}

impl Node {
    fn new(id: u8, origin: Origin) -> Self {
        Self { known: Known::open(Files::default(), NodeId(id), origin, unique()).unwrap().into(), is_updated: true }
    }

    fn id(&self) -> NodeId {
        self.known.borrow().node
    }

    fn is_lost(&self) -> bool {
        self.known.borrow().lost().is_some()
    }

    fn restart(&self, origin: Origin) {
        self.known.replace_with(|known| Known::open(known.directory.clone(), known.node, origin, unique()).unwrap());
    }

    fn update(&mut self) {
        self.known.get_mut().directory.cluster_id = None;
        self.is_updated = true;
        self.restart(Origin::Earlier);
    }

    fn contact(&self, to: &Self, is_own_call: bool) -> Contact {
        let known = self.known.borrow();
        let introduction = Some(known.ids.introduction(to.id()));
        let cluster = self.is_updated.then(|| known.cluster.clone());
        Contact { peer: self.id(), introduction, cluster, is_own_call, can_be_called: true, uptime: Duration::ZERO }
    }

    fn meet(&self, contact: &Contact) -> Result<(), Unmet> {
        if self.is_updated {
            return self.known.borrow_mut().meet(contact, &mut Vec::new());
        }
        self.known.borrow_mut().recognize(contact.peer, contact.introduction.as_ref()).map(drop).map_err(Unmet::Refused)
    }

    /// One handshake.
    fn call(&self, other: &Self) -> Result<(), Unmet> {
        let (hello, challenge) = (self.contact(other, false), other.contact(self, true));
        let admission = other.meet(&hello);
        if let Err(Unmet::Refused(reason)) = &admission {
            self.known.borrow_mut().refused(other.id(), reason);
        }
        admission.and_then(|()| self.meet(&challenge))?;
        self.known.borrow_mut().introduced(other.id());
        Ok(())
    }
}

fn unique() -> DataId {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    u128::from(NEXT.fetch_add(1, Ordering::Relaxed)).to_le_bytes()
}

fn founders<const N: usize>() -> [Node; N] {
    array::from_fn(|index| Node::new(index as u8 + 1, Origin::NewCluster))
}

/// Each node calls each other one. Like a link, a caller that fails tries again, and one that succeeds does not.
#[track_caller]
fn connect(nodes: &[&Node]) {
    let pairs = nodes.iter().flat_map(|from| nodes.iter().map(move |to| (from, to)));
    let failed: Vec<_> = pairs.filter(|(from, to)| from.id() != to.id() && from.call(to).is_err()).collect();
    for (from, to) in failed {
        assert_eq!(from.call(to), Ok(()), "{} calls {}", from.id(), to.id());
    }
}

#[track_caller]
fn assert_apart(first: &Node, second: &Node) {
    let state = || [first, second].map(|node| node.known.borrow().clone()).map(|it| (it.cluster, it.ids, it.lost));
    let before = state();
    for result in [first.call(second), second.call(first)] {
        assert!(matches!(&result, Err(Unmet::Refused(why)) if why.len() < 400), "{result:?}");
    }
    assert_eq!(state(), before);
}

#[test]
fn a_member_that_has_joined_refuses_another_cluster() {
    let ([a1, a2, a3], [b1, b2, b3]) = (founders(), founders());
    connect(&[&a1, &a2, &a3]);
    connect(&[&b1, &b2, &b3]);
    let a4 = Node::new(4, Origin::Lost);
    connect(&[&a1, &a2, &a4]);
    a4.restart(Origin::Earlier);
    assert_apart(&a4, &b3);
    let none = &ClusterId::default();
    assert_eq!(a4.call(&b3), Err(Unmet::Refused(other_cluster((NodeId(3), none), (NodeId(4), none)))));
    // The ID outlives all first members.
    let a5 = Node::new(5, Origin::Lost);
    connect(&[&a4, &a5]);
    assert_apart(&a5, &b3);
    connect(&[&a3, &a4, &a5]);
}

#[test]
fn a_node_without_data_is_not_taken_by_a_cluster_that_only_calls_it() {
    for (origin, is_updated) in [Origin::NewCluster, Origin::Lost].into_iter().flat_map(|it| [(it, true), (it, false)])
    {
        let [mut a1, mut a2, a3] = founders();
        let mut a4 = Node::new(4, Origin::Lost);
        connect(&[&a1, &a2]);
        connect(&[&a1, &a3]);
        connect(&[&a1, &a4]);
        let ([b1, b2], b3) = (founders(), Node::new(3, origin));
        // The first one knows the right n3, the second has never met it, and the third cannot know.
        for caller in [&mut a1, &mut a2, &mut a4] {
            caller.is_updated = is_updated;
            assert_eq!(caller.call(&b3), Err(Unmet::TooEarly));
        }
        assert!(!b3.is_lost());
        connect(&[&b1, &b2]);
        connect(&[&b1, &b2, &b3]);
        if is_updated {
            [a1, a2, a4].iter().for_each(|other| assert_apart(other, &b3));
        }
    }
}

#[test]
fn a_node_learns_of_its_lost_data_from_a_peer_that_it_calls_too() {
    let [n1, n2, n3] = founders();
    connect(&[&n1, &n3]);
    connect(&[&n1, &n2]);
    let again = Node::new(3, Origin::NewCluster);
    assert!(again.call(&n2).is_err() && n2.call(&again).is_err(), "n2 has never met n3, but has its mark");
    assert!(n1.call(&again).is_err() && again.call(&n1).is_err() && !again.is_lost());
    assert!(n1.call(&again).is_err() && again.is_lost());
    again.restart(Origin::Lost);
    connect(&[&n1, &n2, &again]);
}

#[test]
fn a_node_that_has_lost_its_disk_and_reaches_no_peer_accepts_a_later_member() {
    let ([n1, n2], n4) = (founders(), Node::new(4, Origin::Lost));
    connect(&[&n1, &n2, &n4]);
    for origin in [Origin::NewCluster, Origin::Lost] {
        let again = Node::new(1, origin);
        let hello = |can_be_called, uptime| Contact { can_be_called, uptime, ..n4.contact(&again, false) };
        assert_eq!(again.meet(&hello(false, Duration::ZERO)), Err(Unmet::TooEarly));
        assert_eq!(again.meet(&hello(true, OWN_PEERS_ONLY)), Err(Unmet::TooEarly));
        assert_eq!(again.meet(&hello(false, OWN_PEERS_ONLY)).is_ok(), origin == Origin::Lost);
    }
}

#[test]
fn groups_that_start_apart_become_one_cluster() {
    for fifth_helps in [false, true] {
        let [n1, n2, n3, n4, n5] = founders();
        connect(&[&n1, &n2]);
        connect(&[&n3, &n4]);
        if fifth_helps {
            // Both groups have met a majority, and their only common node stops.
            assert_eq!((n5.call(&n1), n1.call(&n5), n3.call(&n5)), (Ok(()), Ok(()), Ok(())));
        }
        connect(&[&n1, &n2, &n3, &n4]);
        connect(&[&n1, &n2, &n3, &n4, &n5]);
    }
}

#[test]
fn two_nodes_that_have_lost_their_disks_begin_no_cluster_of_their_own() {
    let [n1, n2, n3] = founders();
    connect(&[&n1, &n2, &n3]);
    let [n2, n3] = [2, 3].map(|id| Node::new(id, Origin::Lost));
    (0..2).for_each(|_| connect(&[&n2, &n3]));
    connect(&[&n1, &n2, &n3]);
    assert_eq!(n3.known.borrow().cluster, n1.known.borrow().cluster);
}

#[test]
fn an_existing_cluster_gets_its_id_node_by_node() {
    let (mut old, [b1, b2, b3]) = (founders::<3>().map(|node| Node { is_updated: false, ..node }), founders());
    connect(&old.each_ref());
    connect(&[&b1, &b2, &b3]);
    // n3 is down while n4 and n5 join, and while the others are updated.
    let (mut n4, n5) = (Node { is_updated: false, ..Node::new(4, Origin::Lost) }, Node::new(5, Origin::Lost));
    connect(&[&old[0], &old[1], &n4, &n5]);
    assert_apart(&n5, &b3);
    n4.update();
    assert_apart(&n4, &b3);
    for index in 0..2 {
        old[index].update();
        connect(&[&old[0], &old[1], &n4, &n5]);
    }
    old[2].update();
    connect(&[&old[2], &n4, &n5]);
}
