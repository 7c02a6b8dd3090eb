//! Tests for node IDs, node sets and effects.

use alloc::{collections::BTreeSet, format, vec, vec::Vec};

use crate::{Effects, NodeId, NodeIdOutOfRange, NodeSet, TimerOp};

/// Compares `NodeSet` with `BTreeSet` for every pair of subsets of four nodes, including the lowest and highest
/// possible IDs, 0 and 63.
#[test]
fn a_node_set_behaves_like_a_set() {
    let nodes = [0, 1, 5, 63].map(NodeId);
    // Each of the 16 bit patterns selects one subset of `nodes`.
    let models: Vec<BTreeSet<NodeId>> = (0..16)
        .map(|bits| {
            nodes.iter().enumerate().filter(|(index, _)| bits >> index & 1 == 1).map(|(_, node)| *node).collect()
        })
        .collect();
    let sets: Vec<NodeSet> = models.iter().map(|model| model.iter().copied().collect()).collect();
    assert!(nodes.into_iter().collect::<NodeSet>().subsets().eq(sets.iter().copied()));

    for (model, set) in models.iter().zip(sets.iter().copied()) {
        assert_eq!(set.iter().collect::<BTreeSet<_>>(), *model);
        assert_eq!((set.len(), set.is_empty()), (model.len(), model.is_empty()));

        for node in nodes {
            let mut with_node = set;
            assert_eq!(with_node.insert(node), !model.contains(&node));
            assert!(with_node.contains(node) && !with_node.without(node).contains(node));
            assert_eq!(set.contains(node), model.contains(&node));
        }

        for (other_model, other) in models.iter().zip(sets.iter().copied()) {
            assert_eq!(set.union(other).iter().collect::<BTreeSet<_>>(), model | other_model);
            assert_eq!(set.intersection(other).iter().collect::<BTreeSet<_>>(), model & other_model);
            assert_eq!(set.difference(other).iter().collect::<BTreeSet<_>>(), model - other_model);
            assert_eq!(set.is_subset(other), model.is_subset(other_model));
        }
    }
}

#[test]
fn nodes_are_numbered_from_one() {
    assert_eq!(format!("{}", NodeSet::first(3)), "{n1,n2,n3}");
    assert_eq!(NodeSet::first(0), NodeSet::EMPTY);
    assert_eq!(NodeSet::first(63).len(), 63);
}

#[test]
fn node_ids_are_below_the_limit() {
    assert_eq!(NodeId::try_from(63), Ok(NodeId(63)));
    assert_eq!(NodeId::try_from(64), Err(NodeIdOutOfRange(64)));
    assert!(!NodeSet::first(63).contains(NodeId(200)));
    assert_eq!(NodeSet::first(3).without(NodeId(200)), NodeSet::first(3));
}

#[test]
fn effects_keep_their_order_and_their_allocations() {
    let mut out: Effects<u8, u8, u8, u8> = Effects::new();
    assert!(out.is_empty());

    out.send(NodeSet::first(2), 1);
    out.persist(2);
    out.send_after_sync(NodeSet::first(1), 3);
    out.set_timer(4);
    out.cancel_timer(4);
    out.emit(5);

    assert_eq!(out.timers, [TimerOp::Set(4), TimerOp::Cancel(4)]);
    assert!(!out.is_empty());

    let capacity = out.records.capacity();
    out.clear();
    assert!(out.is_empty());
    assert_eq!(out.records.capacity(), capacity);
}

#[test]
fn an_inner_process_shares_effects_but_returns_its_outputs() {
    let mut out: Effects<u8, u8, u8, &str> = Effects::new();
    out.persist(1);
    out.emit("before");

    let outputs = out.nested(|out| {
        out.persist(2);
        out.send_after_sync(NodeSet::first(1), 3);
        out.emit('x');
    });

    assert_eq!(outputs, ['x']);
    assert_eq!((out.records, out.sends_after_sync.len(), out.outputs), (vec![1, 2], 1, vec!["before"]));
}
