//! Tests of whom clients and tools believe.

use paxos_process::{NodeId, NodeSet};

use super::*;

/// A node with the marks of these nodes of a cluster: `a12` has those of n1 and n2 of the cluster A. `A123` has those
/// of the backup A, and `A123+a12` has both. `a` has no marks, and `old` sends no ID.
fn node(text: &str) -> Claim {
    let mut id = ClusterId::default();
    for part in text.split('+').map(str::as_bytes) {
        for &number in part.iter().filter(|byte| byte.is_ascii_digit()) {
            let mark = if part[0].is_ascii_uppercase() { [part[0]; 8] } else { [part[0], number, 0, 0, 0, 0, 0, 0] };
            id.inherit(&ClusterId::common(NodeSet::only(NodeId(number - b'0')), mark));
        }
    }
    Claim((text != "old").then_some(id))
}

fn nodes(text: &str) -> Vec<Claim> {
    text.split_whitespace().map(node).collect()
}

fn belief(text: &str) -> Belief {
    Belief::of(&node(text))
}

#[test]
fn a_new_caller_believes_most_answers_in_any_order() {
    for (answers, expected) in [
        ("", None),
        ("a123", Some("a123")),
        ("b123 a123 a12", Some("a123")),
        ("a1 a1 b3", Some("a1")),
        ("a123 b123", None),
        ("a123 b456", None),
        ("a123 b123 c123", None),
        ("a a a123", Some("a123")),
        ("old old a123", Some("a123")),
        ("a1 a2 a3", Some("a123")),
        ("old", Some("old")),
        ("A123+a1 A123+a2", Some("A123+a12")),
        ("A123+a123 A123+a123 A123+b123", Some("A123+a123")),
    ] {
        let mut all = nodes(answers);
        for _ in 0..2 {
            assert_eq!(Belief::first(&all), expected.map(belief), "{answers}");
            all.reverse();
        }
    }
}

#[test]
fn a_caller_waits_until_most_addresses_agree() {
    for (answers, expected) in
        [("a123", false), ("a123 b123", false), ("a a123", false), ("a123 a12", true), ("old old", true)]
    {
        assert_eq!(Belief::is_decided(&nodes(answers), 3), expected, "{answers}");
    }
    for (answers, silent, expected) in [("b123", 2, true), ("a123 b123", 1, true), ("a123", 1, false)] {
        assert_eq!(Belief::is_open(&nodes(answers), silent), expected, "{answers}");
    }
    assert_eq!(Belief::tie(&nodes("A123 B123 C123")).matches("the backup 4").count(), 3);
}

#[test]
fn a_node_needs_a_common_mark() {
    for (own, its, of_client, of_operator) in [
        ("a12", "a23", true, true),
        ("a123", "b123", false, false),
        ("a123", "b456", false, false),
        ("a1", "b3", false, false),
        ("A123+a123", "A123+b3", false, false),
        ("A1+a1", "A1+b1", false, false),
        ("A123+a123", "A123", true, true),
        ("A123+a123", "a123", true, true),
        ("a123", "b", false, true),
        ("a123", "old", true, true),
        ("old", "a123", true, true),
        ("a", "a123", true, true),
    ] {
        let (belief, node) = (belief(own), node(its));
        let found = (belief.check(&node).is_ok(), belief.check_for_operator(&node).is_ok());
        assert_eq!(found, (of_client, of_operator), "{own} {its}");
    }
    let why = belief("A123").check(&node("B123")).unwrap_err();
    assert!(why.contains("backup 4242424242424242") && why.contains("backup 4141414141414141"), "{why}");
}

#[test]
fn only_one_cluster_at_most_addresses_is_a_successor() {
    for (answers, expected) in [
        ("b123", None),
        ("b123 a123 a123", None),
        ("b123 c123", None),
        ("b b b", None),
        ("b123 b123", Some("b123")),
        ("B123 a123 B123", Some("B123")),
    ] {
        assert_eq!(belief("a123").successor(&nodes(answers), 3), expected.map(belief), "{answers}");
    }
}

#[test]
fn sessions_end_when_a_belief_gets_its_first_marks_except_in_an_update() {
    for (own, its, then, ends) in [
        ("a", "b123", "b123", true),
        ("old", "a123", "a123", false),
        ("a1", "a12", "a1", false),
        ("a", "a", "a", false),
    ] {
        let mut own = belief(own);
        assert_eq!((own.learn(&node(its)), own), (ends, belief(then)), "{its}");
    }
}
