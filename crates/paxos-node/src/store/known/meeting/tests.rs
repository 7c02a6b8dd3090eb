//! Nodes that meet in many orders, with real files but without connections.

use std::fs;

use tempfile::TempDir;

use super::*;

struct Node {
    directory: TempDir,
    known: KnownNodes,
    /// Whether its version has cluster IDs.
    is_updated: bool,
}

impl Node {
    fn new(id: u8, origin: Origin) -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self { known: KnownNodes::open(&directory, NodeId(id), origin).unwrap(), directory, is_updated: true }
    }

    fn id(&self) -> NodeId {
        self.known.0.node
    }

    fn restart(&mut self) {
        self.known = KnownNodes::open(&self.directory, self.id(), Origin::Earlier).unwrap();
    }

    fn update(&mut self) {
        crate::store::cluster_file::remove(self.directory.path()).unwrap();
        self.is_updated = true;
        self.restart();
    }

    fn contact(&self, to: &Self, is_own_call: bool) -> Contact {
        let (introduction, cluster) = (self.known.introduction(to.id()), self.known.cluster_id());
        let cluster = self.is_updated.then_some(cluster);
        Contact { peer: self.id(), introduction: Some(introduction), cluster, is_own_call, can_be_called: true }
    }

    fn meet(&self, contact: &Contact) -> Result<(), Unmet> {
        if self.is_updated {
            return self.known.meet(contact);
        }
        self.known.recognize(contact.peer, contact.introduction.as_ref()).map_err(Unmet::Refused)
    }

    /// One handshake.
    fn call(&self, other: &Self) -> Result<(), Unmet> {
        let (hello, challenge) = (self.contact(other, false), other.contact(self, true));
        let admission = other.meet(&hello);
        if let Err(Unmet::Refused(reason)) = &admission {
            self.known.refused(other.id(), reason);
        }
        admission.and_then(|()| self.meet(&challenge))?;
        self.known.introduced(other.id());
        Ok(())
    }
}

impl KnownNodes {
    /// Lets the patience of a new node last for the whole test, or ends it.
    pub(crate) fn set_patient(&self, is_patient: bool) {
        self.cluster().patient_until = Instant::now() + u32::from(is_patient) * 1_000 * PATIENCE;
    }

    pub(crate) fn with_longest_cluster_id(directory: &Path) -> Self {
        let known = Self::open(directory, NodeId(1), Origin::NewCluster).unwrap();
        (0..NodeId::LIMIT).for_each(|node| known.cluster().id.add(NodeId(node), [node; 16]));
        known
    }
}

fn founders<const N: usize>() -> [Node; N] {
    std::array::from_fn(|index| Node::new(index as u8 + 1, Origin::NewCluster))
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
    let state = || [first, second].map(|node| (node.known.cluster_id(), node.known.known().clone(), node.known.lost()));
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
    let mut a4 = Node::new(4, Origin::Lost);
    connect(&[&a1, &a2, &a4]);
    a4.restart();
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
        assert_eq!(b3.known.lost(), None);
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
    assert!(n1.call(&again).is_err() && again.call(&n1).is_err() && again.known.lost().is_none());
    assert!(n1.call(&again).is_err() && again.known.lost().is_some());
    let known = KnownNodes::open(&again.directory, NodeId(3), Origin::Lost).unwrap();
    connect(&[&n1, &n2, &Node { known, ..again }]);
}

#[test]
fn a_node_that_has_lost_its_disk_and_reaches_no_peer_accepts_a_later_member() {
    let ([n1, n2], n4) = (founders(), Node::new(4, Origin::Lost));
    connect(&[&n1, &n2, &n4]);
    for origin in [Origin::NewCluster, Origin::Lost] {
        let again = Node::new(1, origin);
        let hello = |can_be_called| Contact { can_be_called, ..n4.contact(&again, false) };
        again.known.set_patient(true);
        assert_eq!(again.meet(&hello(false)), Err(Unmet::TooEarly));
        again.known.set_patient(false);
        assert_eq!(again.meet(&hello(true)), Err(Unmet::TooEarly));
        assert_eq!(again.meet(&hello(false)).is_ok(), origin == Origin::Lost);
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
    assert_eq!(n3.known.cluster_id(), n1.known.cluster_id());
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

#[test]
fn a_damaged_file_is_reported_and_can_be_removed() {
    let [mut n1, n2] = founders();
    connect(&[&n1, &n2]);
    fs::write(n1.directory.path().join(FILE), "paxos-cluster-id/1\nn1 12\n").unwrap();
    let error = KnownNodes::open(&n1.directory, n1.id(), Origin::Earlier).err().unwrap();
    assert!(error.to_string().contains("cluster-id is damaged. Remove it"), "{error}");
    n1.update();
    assert_eq!(n1.known.cluster_id(), n2.known.cluster_id());
}
