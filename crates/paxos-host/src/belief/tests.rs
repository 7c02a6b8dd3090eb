//! Tests of whom clients and tools believe.

use core::time::Duration;

use paxos_members::{Configuration, Report};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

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

/// A cluster that has grown from one node keeps a single mark, and so looks like a node that has not met the others
/// yet.
#[test]
fn answers_without_a_common_mark_give_a_client_no_cluster_until_most_of_them_have_met() {
    for (answers, its, of_client) in [
        ("a1 b3", "a1", false),
        ("a1 b3", "b3", false),
        ("a123 b4", "b4", false),
        ("a1 a2 b3", "b3", false),
        ("a1 a2 a3", "a12", true),
        ("a12 a3", "a123", true),
    ] {
        let belief = Belief::first(&nodes(answers)).unwrap();
        assert_eq!(belief.check(&node(its)).is_ok(), of_client, "{answers}: {its}");
        assert_eq!(belief.check_for_operator(&node(its)), Ok(()), "an operator must see why nodes do not meet");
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

pub(crate) const NEXT_ERA: Era = Era(1);

/// A report of n1 about members with these addresses.
pub(crate) fn report(addresses: &str) -> Report {
    let addresses = (1..).map(NodeId).zip(addresses.split(' ').map(String::from));
    let alive: NodeSet = addresses.clone().map(|(node, _)| node).collect();
    let mut configuration = Configuration::first(Quorums::majority(alive).unwrap(), 1);
    configuration.members.addresses = addresses.collect();
    Report { node: NodeId(1), configuration, learned: Slot(0), progress: [].into(), alive }
}

/// Notes results of n1, n2 and so on, at the seconds 1, 2 and so on. `-` is a failure.
fn after(results: &str, mut survey: Survey<NodeId>) -> Survey<NodeId> {
    for (number, text) in (1..).zip(results.split_whitespace()) {
        survey.note(NodeId(number), (text != "-").then(|| node(text)), Duration::from_secs(number.into()));
    }
    survey
}

fn survey(results: &str) -> Survey<NodeId> {
    after(results, Survey::roll_call(NodeSet::first(3), Duration::from_secs(60)))
}

/// A client that has found `results` at the addresses `a`, `b` and `c`.
fn client(results: &str) -> View<String> {
    let mut view = View::new(report("a b c").configuration.members.addresses);
    view.choose(&survey(results)).unwrap();
    view
}

/// Admits n2 in the first era. The error says whether a survey must follow.
fn admit(view: &mut View<String>, address: &str, claim: &str) -> Result<(), bool> {
    view.admit(NodeId(2), &address.into(), &node(claim), Era(0)).map_err(|refusal| refusal.needs_survey)
}

#[test]
fn a_survey_waits_longer_while_silent_addresses_can_change_its_result() {
    let all = NodeSet::first(3);
    for (results, deadline, expected) in [
        ("", 60, [Some(2), Some(13), Some(61)]),
        ("a123", 60, [Some(11), Some(6), Some(7)]),
        ("a123", 5, [Some(3); 3]),
        ("a123 b123", 60, [Some(11), Some(6), Some(7)]),
        ("a123 -", 60, [Some(3), Some(2), Some(2)]),
        ("a123 a123", 60, [Some(3), None, Some(2)]),
        ("a123 - -", 60, [None; 3]),
    ] {
        let deadline = Duration::from_secs(deadline);
        let surveys = [
            Survey::of_client(all, NodeId(3), Duration::from_secs(2), Duration::ZERO, deadline),
            Survey::of_tool(all, Duration::ZERO, deadline),
            Survey::roll_call(all, deadline),
        ];
        assert_eq!(surveys.map(|it| after(results, it).wait_until().map(|end| end.as_secs())), expected, "{results}");
    }
}

#[test]
fn a_successor_ends_the_sessions_connections_and_members_of_a_client() {
    let mut view = client("a123");
    view.follow(&report("a b c d"), Era(0));
    assert_eq!(admit(&mut view, "x", "b123"), Err(false));
    assert_eq!(admit(&mut view, "b", "b123"), Err(true));
    assert!(!view.reconsider(&survey("- b123 -"), Era(0)));
    assert_eq!(Fate::of_write(Era(0), view.era(), true), Fate::Send);

    assert!(view.reconsider(&survey("b123 b123"), Era(0)));
    assert_eq!([false, true].map(|it| Fate::of_write(Era(0), view.era(), it)), [Fate::NewSession, Fate::Unknown]);
    assert_eq!(admit(&mut view, "b", "b123"), Err(false));
    assert!(!view.reconsider(&survey("a123 a123"), Era(0)));
    view.follow(&report("a b c d"), Era(0));
    assert_eq!(view.nodes(), NodeSet::first(3));
}

#[test]
fn the_first_marks_begin_an_era_with_the_same_members() {
    let mut view = client("a");
    view.follow(&report("a b c d"), Era(0));
    assert_eq!(admit(&mut view, "b", "a123"), Err(false));
    assert_eq!((view.era(), view.nodes()), (NEXT_ERA, NodeSet::first(4)));
}

#[test]
fn a_given_address_gets_a_rival_only_from_a_node_that_knows_its_own() {
    let mut view = client("a123");
    view.follow(&report("x y z d"), Era(0));
    assert_eq!([2, 4].map(|node| view.addresses(NodeId(node))), [["b"], ["d"]]);
    view.follow(&report("a y z d"), Era(0));
    assert_eq!(view.addresses(NodeId(2)), ["b", "y"]);
    view.miss(NodeId(2), &"b".into(), Era(0));
    assert_eq!(admit(&mut view, "y", "a123"), Ok(()));
    assert_eq!(view.addresses(NodeId(2)), ["y", "b"]);
}

#[test]
fn an_old_report_does_not_bring_back_a_removed_node() {
    let mut view = client("a123");
    let mut newer = report("a b");
    newer.configuration.removed = NodeSet::only(NodeId(3));
    view.follow(&newer, Era(0));
    view.follow(&report("a b c"), Era(0));
    assert_eq!(view.nodes(), NodeSet::first(2));
}

#[test]
fn a_tool_tells_a_second_name_from_a_stranger_and_a_copy() {
    let mut roll = tool::Roll::new(&survey("a123 a123 b123"));
    let mut admit = |address, claim, run| roll.admit(NodeId(1), &address, &node(claim), Some(run));
    assert_eq!(admit("a", "a123", 1), Ok(()));
    assert!(matches!(admit("b", "b123", 2), Err(tool::Rejection::Stranger(_))));
    assert_eq!(admit("c", "a123", 1), Ok(()));
    assert!(matches!(admit("d", "a123", 3), Err(tool::Rejection::Copy(_))));
}

#[test]
fn a_client_also_stays_if_a_survey_is_already_running() {
    let mut view = client("a123");
    assert_eq!(admit(&mut view, "b", "b123"), Err(true));
    view.stay();
    assert!(!view.reconsider(&survey("b123 b123"), Era(0)));
    assert_eq!(admit(&mut view, "b", "b123"), Err(false));
}
