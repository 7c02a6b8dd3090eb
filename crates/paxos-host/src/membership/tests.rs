//! Tests of how n1 tracks the membership of a cluster that was founded by n1, n2 and n3 at the addresses a, b and c.

use alloc::{collections::BTreeMap, string::String};

use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::*;

#[test]
fn a_node_is_rejected_only_once_its_removal_is_chosen_and_settled() {
    let (mut tracker, mut roster) = start_node(0, "a b c");
    // The change removes n3. While it is joint, the previous voters are still needed.
    let settled = Configuration { removed: node_set(&[3]), ..after_change(1, 2, "a b c") };
    let joint = Configuration { old: Some(founding_configuration().members.quorums), ..settled.clone() };

    for (active, chosen, has_changed, is_stored, removed) in [
        (&founding_configuration(), &founding_configuration(), false, false, node_set(&[])),
        (&joint, &founding_configuration(), true, false, node_set(&[])),
        (&joint, &joint, false, true, node_set(&[])),
        (&settled, &joint, true, false, node_set(&[])),
        (&settled, &settled, false, true, node_set(&[3])),
    ] {
        let tasks = tracker.update(active, Some(chosen.clone()), &mut roster);
        assert_eq!(tasks, Tasks { has_changed, to_store: is_stored.then(|| chosen.clone()) });
        assert_eq!(roster.removed(), removed);
        assert_eq!(tracker.is_up_to_date(active), active == chosen);
    }
}

#[test]
fn a_replay_keeps_the_stored_addresses_and_undoing_a_change_restores_them() {
    // The node has stored change 2. It replays changes 1 and 2, then applies change 3 and undoes it.
    let (mut tracker, mut roster) = start_node(2, "a b c");
    for (number, log_addresses, expected_address) in
        [(1, "a b old", "c"), (2, "a b c", "c"), (3, "a b new", "new"), (2, "a b c", "c")]
    {
        assert!(tracker.update(&after_change(number, 3, log_addresses), None, &mut roster).has_changed);
        assert_eq!(roster.published_address(NodeId(3)).unwrap(), expected_address);
    }
}

/// `configured` holds n1's own list of addresses, and `actual_address` is where n3 was found if it doesn't respond at
/// its address in the log. The case names call such a node "stray".
#[test]
fn clients_get_addresses_that_are_safe_to_use() {
    for (case, configured, voter_count, actual_address, expected) in [
        ("a relay stays private", "a b z", 3, None, "a b c"),
        ("a copy hides the original", "x y", 3, None, "x y"),
        ("a stray voter can lead", "a b z", 3, Some("z"), "a b z"),
        ("a stray learner cannot", "a b z", 2, Some("z"), "a b c"),
        ("this node does not use the address", "a b c", 3, Some("z"), "a b c"),
    ] {
        let (mut tracker, mut roster) = start_node(0, configured);
        let mut configuration = after_change(1, voter_count, "a b c");
        configuration.members.learners = node_set(&[3]).difference(configuration.members.voters());
        assert!(tracker.update(&configuration, None, &mut roster).has_changed);

        let misaddressed = actual_address.map(|address| (NodeId(3), address.into())).into_iter().collect();
        tracker.publish_addresses(&mut configuration, &roster, &misaddressed);
        assert_eq!(configuration.members.addresses, address_map(expected), "{case}");
    }
}

#[test]
fn changes_need_usable_addresses() {
    let (tracker, roster) = start_node(0, "a b c");
    let check = |log_addresses| tracker.check_change(&after_change(1, 3, log_addresses).members, &roster);

    assert_eq!(check("a b c"), Ok(None));
    assert_eq!(check("a b 0.0.0.0:1"), Err(Objection::InvalidAddress("0.0.0.0:1".into())));
}

/// Starts n1 with change number `stored_number` in its `members` file and these configured addresses.
fn start_node(stored_number: u64, configured: &str) -> (MembershipTracker, Roster<String>) {
    (
        MembershipTracker::new(&founding_configuration(), stored_number),
        Roster::new(NodeId(1), address_map(configured), 0),
    )
}

fn founding_configuration() -> Configuration {
    Configuration::first(Quorums::majority(NodeSet::first(3)).unwrap(), 1)
}

/// The configuration after change `number`, in which the first `voter_count` nodes are voters.
fn after_change(number: u64, voter_count: u8, log_addresses: &str) -> Configuration {
    let quorums = Quorums::majority(NodeSet::first(voter_count)).unwrap();
    let members =
        Members { number, quorums, addresses: address_map(log_addresses), ..founding_configuration().members };
    Configuration { members, since: Slot(number), ..founding_configuration() }
}

fn node_set(nodes: &[u8]) -> NodeSet {
    nodes.iter().copied().map(NodeId).collect()
}

/// Assigns space-separated addresses to n1, n2 and so on.
fn address_map(texts: &str) -> BTreeMap<NodeId, String> {
    (1..).map(NodeId).zip(texts.split(' ').map(String::from)).collect()
}
