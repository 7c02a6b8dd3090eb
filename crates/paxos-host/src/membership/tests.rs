//! Tests of n1, in a cluster that began with n1, n2 and n3 at the addresses a, b and c.

use alloc::{collections::BTreeMap, string::String};

use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::*;

#[test]
fn a_node_is_refused_only_when_its_removal_is_chosen_and_settled() {
    let (mut membership, mut roster) = start(0, "a b c");
    let settled = Configuration { removed: set(&[3]), ..change(1, 2, "a b c") };
    let joint = Configuration { old: Some(first().members.quorums), ..settled.clone() };
    for (used, chosen, has_changed, is_stored, removed) in [
        (&first(), &first(), false, false, set(&[])),
        (&joint, &first(), true, false, set(&[])),
        (&joint, &joint, false, true, set(&[])),
        (&settled, &joint, true, false, set(&[])),
        (&settled, &settled, false, true, set(&[3])),
    ] {
        let tasks = membership.update(used, Some(chosen.clone()), &mut roster);
        assert_eq!(tasks, Tasks { has_changed, store: is_stored.then(|| chosen.clone()) });
        assert_eq!(roster.removed(), removed);
        assert_eq!(membership.is_current(used), used == chosen);
    }
}

#[test]
fn a_replay_keeps_the_stored_addresses_but_an_undone_change_does_not_keep_its_own() {
    let (mut membership, mut roster) = start(2, "a b c");
    for (number, logged, published) in
        [(1, "a b old", "c"), (2, "a b c", "c"), (3, "a b new", "new"), (2, "a b c", "c")]
    {
        assert!(membership.update(&change(number, 3, logged), None, &mut roster).has_changed);
        assert_eq!(roster.published(NodeId(3)).unwrap(), published);
    }
}

#[test]
fn clients_get_addresses_that_they_may_follow() {
    for (case, given, voters, stray, expected) in [
        ("a relay stays private", "a b z", 3, None, "a b c"),
        ("a copy hides the original", "x y", 3, None, "x y"),
        ("a stray voter can lead", "a b z", 3, Some("z"), "a b z"),
        ("a stray learner cannot", "a b z", 2, Some("z"), "a b c"),
        ("this node does not use the address", "a b c", 3, Some("z"), "a b c"),
    ] {
        let (mut membership, mut roster) = start(0, given);
        let mut now = change(1, voters, "a b c");
        now.members.learners = set(&[3]).difference(now.members.voters());
        assert!(membership.update(&now, None, &mut roster).has_changed);
        membership.locate(&mut now, &roster, &stray.map(|at| (NodeId(3), at.into())).into_iter().collect());
        assert_eq!(now.members.addresses, addresses(expected), "{case}");
    }
}

#[test]
fn a_change_needs_usable_addresses_and_the_first_one_an_updated_quorum() {
    let version = |nodes| Err(Objection::Version(set(nodes)));
    for (number, logged, understands, linked, expected) in [
        (1, "a b c", &[true][..], set(&[2]), Ok(None)),
        (1, "a b c", &[true, false], set(&[2]), Ok(None)),
        (1, "a b c", &[true, false], set(&[2, 3]), version(&[3])),
        (1, "a b c", &[], set(&[]), version(&[2, 3])),
        (2, "a b c", &[], set(&[]), Ok(None)),
        (2, "a b 0.0.0.0:1", &[], set(&[]), Err(Objection::InvalidAddress("0.0.0.0:1".into()))),
    ] {
        let (membership, mut roster) = start(0, "a b c");
        (2..).zip(understands).for_each(|(id, understands)| roster.met(NodeId(id), *understands, None, None));
        assert_eq!(membership.check(&change(number, 3, logged).members, linked, &roster), expected);
    }
}

fn start(stored: u64, given: &str) -> (Membership, Roster<String>) {
    (Membership::new(&first(), stored), Roster::new(NodeId(1), addresses(given), 0))
}

fn first() -> Configuration {
    Configuration::first(Quorums::majority(NodeSet::first(3)).unwrap(), 1)
}

fn change(number: u64, voters: u8, logged: &str) -> Configuration {
    let quorums = Quorums::majority(NodeSet::first(voters)).unwrap();
    let members = Members { number, quorums, addresses: addresses(logged), ..first().members };
    Configuration { members, since: Slot(number), ..first() }
}

fn set(nodes: &[u8]) -> NodeSet {
    nodes.iter().copied().map(NodeId).collect()
}

/// The addresses of n1, n2 and so on.
fn addresses(texts: &str) -> BTreeMap<NodeId, String> {
    (1..).map(NodeId).zip(texts.split(' ').map(String::from)).collect()
}
