//! Tests of how clients and tools choose the cluster to trust.
//!
//! Each node claims a cluster ID, which is a set of random numbers called *marks*. The tests write these claims in the
//! notation of `parse_claim`.

use core::time::Duration;

use paxos_members::{Configuration, Report};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use super::*;

/// Builds a node's claim from a short notation:
///
/// - `a12` has the marks of n1 and n2 in cluster A.
/// - `A123` has the marks that n1 to n3 got from backup A, and `A123+a12` has both kinds.
/// - `a` has no marks.
fn parse_claim(text: &str) -> ClusterClaim {
    let mut id = ClusterId::default();
    for part in text.split('+').map(str::as_bytes) {
        for &digit in part.iter().filter(|byte| byte.is_ascii_digit()) {
            // All nodes share a backup's mark. Any other mark is unique to its cluster and node.
            let letter = part[0];
            let mark = if letter.is_ascii_uppercase() { [letter; 8] } else { [letter, digit, 0, 0, 0, 0, 0, 0] };
            id.merge(&ClusterId::with_shared_mark(NodeSet::only(NodeId(digit - b'0')), mark));
        }
    }
    ClusterClaim(id)
}

fn parse_claims(text: &str) -> Vec<ClusterClaim> {
    text.split_whitespace().map(parse_claim).collect()
}

fn trusted_cluster(text: &str) -> TrustedCluster {
    TrustedCluster::from_claim(&parse_claim(text))
}

#[test]
fn a_new_client_trusts_the_majority_in_any_order() {
    for (responses, expected) in [
        ("", None),
        ("a123", Some("a123")),
        ("b123 a123 a12", Some("a123")),
        ("a1 a1 b3", Some("a1")),
        ("a123 b123", None),
        ("a123 b456", None),
        ("a123 b123 c123", None),
        ("a a a123", Some("a123")),
        ("a a a123", Some("a123")),
        ("a", Some("a")),
        ("A123+a1 A123+a2", Some("A123+a12")),
        ("A123+a123 A123+a123 A123+b123", Some("A123+a123")),
    ] {
        let mut claims = parse_claims(responses);
        for _ in 0..2 {
            assert_eq!(TrustedCluster::choose_initial(&claims), expected.map(trusted_cluster), "{responses}");
            claims.reverse();
        }
    }
}

/// A cluster that has grown from one node keeps a single mark, so it looks like a node that hasn't connected to its
/// peers yet.
#[test]
fn without_a_common_mark_a_client_waits_until_a_majority_has_connected() {
    for (responses, claim, client_accepts) in [
        ("a1 b3", "a1", false),
        ("a1 b3", "b3", false),
        ("a123 b4", "b4", false),
        ("a1 a2 b3", "b3", false),
        ("a1 a2 a3", "a12", true),
        ("a12 a3", "a123", true),
    ] {
        let trusted = TrustedCluster::choose_initial(&parse_claims(responses)).unwrap();
        assert_eq!(trusted.check_for_client(&parse_claim(claim)).is_ok(), client_accepts, "{responses}: {claim}");
        assert_eq!(
            trusted.check_for_operator(&parse_claim(claim)),
            Ok(()),
            "an operator must see why nodes do not meet"
        );
    }
}

#[test]
fn a_client_waits_until_a_majority_of_addresses_agrees() {
    for (responses, expected) in
        [("a123", false), ("a123 b123", false), ("a a123", false), ("a123 a12", true), ("a a", true)]
    {
        assert_eq!(TrustedCluster::is_decided(&parse_claims(responses), 3), expected, "{responses}");
    }

    for (responses, pending_count, expected) in [("b123", 2, true), ("a123 b123", 1, true), ("a123", 1, false)] {
        assert_eq!(TrustedCluster::needs_long_wait(&parse_claims(responses), pending_count), expected, "{responses}");
    }

    // The message names all three backups, whose marks in hexadecimal start with 41, 42 and 43.
    assert_eq!(TrustedCluster::tie_error(&parse_claims("A123 B123 C123")).matches("the backup 4").count(), 3);
}

#[test]
fn a_node_is_accepted_only_if_it_may_belong_to_the_trusted_cluster() {
    for (trusted_marks, node_marks, client_accepts, operator_accepts) in [
        ("a12", "a23", true, true),
        ("a123", "b123", false, false),
        ("a123", "b456", false, false),
        ("a1", "b3", false, false),
        ("A123+a123", "A123+b3", false, false),
        ("A1+a1", "A1+b1", false, false),
        ("A123+a123", "A123", true, true),
        ("A123+a123", "a123", true, true),
        ("a123", "b", false, true),
        ("a", "a123", true, true),
    ] {
        let trusted = trusted_cluster(trusted_marks);
        let claim = parse_claim(node_marks);
        let actual = (trusted.check_for_client(&claim).is_ok(), trusted.check_for_operator(&claim).is_ok());
        assert_eq!(actual, (client_accepts, operator_accepts), "{trusted_marks} {node_marks}");
    }

    let reason = trusted_cluster("A123").check_for_client(&parse_claim("B123")).unwrap_err();
    assert!(reason.contains("backup 4242424242424242") && reason.contains("backup 4141414141414141"), "{reason}");
}

#[test]
fn a_replacement_cluster_needs_a_majority_of_the_addresses() {
    for (responses, expected) in [
        ("b123", None),
        ("b123 a123 a123", None),
        ("b123 c123", None),
        ("b b b", None),
        ("b123 b123", Some("b123")),
        ("B123 a123 B123", Some("B123")),
    ] {
        assert_eq!(
            trusted_cluster("a123").find_replacement(&parse_claims(responses), 3),
            expected.map(trusted_cluster),
            "{responses}"
        );
    }
}

#[test]
fn adopting_the_first_marks_ends_sessions() {
    for (marks_before, node_marks, marks_after, ends_sessions) in
        [("a", "b123", "b123", true), ("a1", "a12", "a1", false), ("a", "a", "a", false)]
    {
        let mut trusted = trusted_cluster(marks_before);
        assert_eq!(
            (trusted.adopt_first_marks(&parse_claim(node_marks)), trusted),
            (ends_sessions, trusted_cluster(marks_after)),
            "{node_marks}"
        );
    }
}

/// The era that a client enters when it first switches to another cluster.
pub(crate) const NEXT_ERA: Era = Era(1);

/// Builds a report from n1 in which n1, n2 and so on have these space-separated addresses.
pub(crate) fn report(addresses: &str) -> Report {
    let addresses = (1..).map(NodeId).zip(addresses.split(' ').map(String::from));
    let alive: NodeSet = addresses.clone().map(|(node, _)| node).collect();
    let mut configuration = Configuration::first(Quorums::majority(alive).unwrap(), 1);
    configuration.members.addresses = addresses.collect();
    Report { node: NodeId(1), configuration, learned: Slot(0), progress: [].into(), alive }
}

/// Records the handshake results of n1, n2 and so on at seconds 1, 2 and so on. `-` stands for a failed handshake.
fn with_results(results: &str, mut survey: Survey<NodeId>) -> Survey<NodeId> {
    for (number, text) in (1..).zip(results.split_whitespace()) {
        survey.record_result(
            NodeId(number),
            (text != "-").then(|| parse_claim(text)),
            Duration::from_secs(number.into()),
        );
    }
    survey
}

/// A survey of three addresses that has received these `results`.
fn discovery_survey(results: &str) -> Survey<NodeId> {
    with_results(results, Survey::for_discovery(NodeSet::first(3), Duration::from_secs(60)))
}

/// The view of a client whose first survey got `results` from the addresses `a`, `b` and `c`.
fn client_view(results: &str) -> ClusterView<String> {
    let mut view = ClusterView::new(report("a b c").configuration.members.addresses);
    view.choose_cluster(&discovery_survey(results)).unwrap();
    view
}

/// Why a connection wasn't admitted.
#[derive(Debug, PartialEq)]
enum Rejected {
    /// The client must run a survey to find out whether its cluster has been replaced.
    WithSurvey,
    WithoutSurvey,
}

/// Asks `view` to admit a connection to n2 that was opened in the first era.
fn admit(view: &mut ClusterView<String>, address: &str, claim: &str) -> Result<(), Rejected> {
    view.admit(NodeId(2), &address.into(), &parse_claim(claim), Era(0))
        .map_err(|rejection| if rejection.needs_survey { Rejected::WithSurvey } else { Rejected::WithoutSurvey })
}

#[test]
fn a_survey_waits_longer_while_pending_addresses_can_change_its_result() {
    let nodes = NodeSet::first(3);

    // `expected` holds the second at which the survey ends for a client, for a tool and for discovery.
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
            Survey::for_client(nodes, NodeId(3), Duration::from_secs(2), Duration::ZERO, deadline),
            Survey::for_tool(nodes, Duration::ZERO, deadline),
            Survey::for_discovery(nodes, deadline),
        ];
        let wait_deadlines =
            surveys.map(|survey| with_results(results, survey).wait_deadline().map(|end| end.as_secs()));
        assert_eq!(wait_deadlines, expected, "{results}");
    }
}

#[test]
fn switching_clusters_resets_sessions_connections_and_members() {
    let mut view = client_view("a123");
    view.update_members(&report("a b c d"), Era(0));

    // The other cluster responds at only one of the three addresses, so the client stays.
    assert_eq!(admit(&mut view, "x", "b123"), Err(Rejected::WithoutSurvey));
    assert_eq!(admit(&mut view, "b", "b123"), Err(Rejected::WithSurvey));
    assert!(!view.switch_if_replaced(&discovery_survey("- b123 -"), Era(0)));
    assert_eq!(WriteAction::decide(Era(0), view.era(), true), WriteAction::Send);

    // Once the other cluster has a majority, the client switches.
    assert!(view.switch_if_replaced(&discovery_survey("b123 b123"), Era(0)));
    assert_eq!(
        [false, true].map(|may_have_executed| WriteAction::decide(Era(0), view.era(), may_have_executed)),
        [WriteAction::RetryInNewSession, WriteAction::ReportUnknown]
    );

    // Connections, surveys and reports from the old era no longer count.
    assert_eq!(admit(&mut view, "b", "b123"), Err(Rejected::WithoutSurvey));
    assert!(!view.switch_if_replaced(&discovery_survey("a123 a123"), Era(0)));
    view.update_members(&report("a b c d"), Era(0));
    assert_eq!(view.nodes(), NodeSet::first(3));
}

#[test]
fn the_first_marks_start_a_new_era_but_keep_the_members() {
    let mut view = client_view("a");
    view.update_members(&report("a b c d"), Era(0));
    assert_eq!(admit(&mut view, "b", "a123"), Err(Rejected::WithoutSurvey));
    assert_eq!((view.era(), view.nodes()), (NEXT_ERA, NodeSet::first(4)));
}

#[test]
fn an_alternative_address_is_accepted_only_from_a_node_that_knows_its_own() {
    let mut view = client_view("a123");
    // n1 reports the wrong address for itself, so only the address of the unknown n4 is adopted.
    view.update_members(&report("x y z d"), Era(0));
    assert_eq!([2, 4].map(|node| view.addresses(NodeId(node))), [["b"], ["d"]]);

    view.update_members(&report("a y z d"), Era(0));
    assert_eq!(view.addresses(NodeId(2)), ["b", "y"]);

    // The address that last worked is tried first.
    view.on_connect_failure(NodeId(2), &"b".into(), Era(0));
    assert_eq!(admit(&mut view, "y", "a123"), Ok(()));
    assert_eq!(view.addresses(NodeId(2)), ["y", "b"]);
}

#[test]
fn a_stale_report_does_not_bring_back_a_removed_node() {
    let mut view = client_view("a123");
    let mut newer_report = report("a b");
    newer_report.configuration.removed = NodeSet::only(NodeId(3));

    view.update_members(&newer_report, Era(0));
    view.update_members(&report("a b c"), Era(0));
    assert_eq!(view.nodes(), NodeSet::first(2));
}

#[test]
fn a_tool_accepts_a_second_address_but_rejects_foreign_and_duplicate_nodes() {
    let mut discovered = tool::DiscoveredNodes::new(&discovery_survey("a123 a123 b123"));
    let mut admit = |address, claim, run_id| discovered.admit(NodeId(1), &address, &parse_claim(claim), Some(run_id));

    assert_eq!(admit("a", "a123", 1), Ok(()));
    assert!(matches!(admit("b", "b123", 2), Err(tool::Rejection::ForeignCluster(_))));
    assert_eq!(admit("c", "a123", 1), Ok(()));
    assert!(matches!(admit("d", "a123", 3), Err(tool::Rejection::DuplicateNode(_))));
}

#[test]
fn pinning_prevents_a_switch_even_if_a_survey_is_already_running() {
    let mut view = client_view("a123");
    assert_eq!(admit(&mut view, "b", "b123"), Err(Rejected::WithSurvey));

    view.pin_cluster();
    assert!(!view.switch_if_replaced(&discovery_survey("b123 b123"), Era(0)));
    assert_eq!(admit(&mut view, "b", "b123"), Err(Rejected::WithoutSurvey));
}
