//! Tests of when a membership change operation continues, and of the result with which it finishes.

use paxos_process::NodeSet;

use self::Round::{FailedPlan, Proposal};
use super::*;
use crate::trust::tests::{NEXT_ERA, report};

/// What happens in one round of an operation.
#[derive(Clone)]
enum Round {
    /// The plan proposes change number 1, and the proposal has this outcome.
    Proposal(ProposalOutcome),
    /// The plan fails with this objection.
    FailedPlan(Objection),
}

const NO_QUORUM: Round = FailedPlan(Objection::NoQuorum(NodeSet::EMPTY));
const IN_PROGRESS: Round = FailedPlan(Objection::InProgress);
const NOT_DONE: Round = Proposal(ProposalOutcome::NotDone);
const NO_RESPONSE: Round = Proposal(ProposalOutcome::Unknown);

/// The leader's report once the cluster has made `number` membership changes.
fn report_after_change(number: u64) -> Report {
    let mut report = report("a b c");
    report.configuration.members.number = number;
    report
}

/// The members after change number 1.
fn first_change() -> Members {
    report_after_change(1).configuration.members
}

/// Runs an operation with a timeout of 10 s and a grace period of 5 s, and returns it with its last step. Each round
/// finishes at the given second, and the members stay at number 0.
fn run_rounds(rounds: &[(u64, Round)]) -> (ChangeOperation, Step) {
    let mut operation = ChangeOperation::new(Duration::from_secs(10), Duration::from_secs(5));
    let mut step = Step::FetchMembers;

    for (second, round) in rounds.iter().cloned() {
        assert!(!matches!(step, Step::Finish(_)), "{step:?}");
        let now = Duration::from_secs(second);
        operation.on_report(report_after_change(0), Era::default());
        step = match round {
            FailedPlan(objection) => operation.on_plan(Err(objection), now),
            Proposal(outcome) => {
                operation.on_plan(Ok(Some(first_change())), now);
                operation.on_proposal_outcome(outcome, now)
            }
        };
    }

    (operation, step)
}

/// Runs `rounds`, each given with the second at which it finishes, and asserts the outcome:
///
/// - "goes on": the operation would propose another change.
/// - "only looks": it would fetch the members again, but no longer propose.
/// - "refused": it has finished with a rejection.
/// - "unknown": it has finished without knowing whether the members changed.
#[track_caller]
fn assert_outcome(rounds: &[(u64, Round)], expected: &str) {
    let (mut operation, step) = run_rounds(rounds);
    operation.on_report(report_after_change(0), Era::default());

    let step_after_next_plan = operation.on_plan(Ok(Some(first_change())), Duration::MAX);
    let outcome = match (step, step_after_next_plan) {
        (Step::Wait { .. }, Step::Propose { .. }) => "goes on",
        (Step::Wait { .. }, Step::Finish(Err(ChangeFailure::Unknown(_)))) => "only looks",
        (Step::Finish(Err(ChangeFailure::Rejected(_))), _) => "refused",
        (Step::Finish(Err(ChangeFailure::Unknown(_))), _) => "unknown",
        steps => panic!("{steps:?}"),
    };
    assert_eq!(outcome, expected);
}

#[test]
fn a_timed_out_operation_still_checks_the_result_of_its_last_change() {
    let chosen = || Proposal(ProposalOutcome::Chosen(report_after_change(0)));

    // The timeout is at second 10, and the grace period ends at second 15.
    assert_outcome(&[(9, chosen())], "goes on");
    assert_outcome(&[(11, chosen())], "only looks");
    assert_outcome(&[(11, NO_RESPONSE)], "only looks");
    assert_outcome(&[(9, chosen()), (14, IN_PROGRESS)], "only looks");
    assert_outcome(&[(9, chosen()), (15, IN_PROGRESS)], "unknown");
    assert_outcome(&[(11, IN_PROGRESS)], "unknown");
    assert_outcome(&[(11, NOT_DONE)], "unknown");
    assert_outcome(&[(1, chosen()), (11, FailedPlan(Objection::Behind(NodeId(4))))], "unknown");
}

#[test]
fn a_change_that_can_still_be_chosen_is_not_reported_as_rejected() {
    // The operation gives up once nodes have been missing for three seconds in a row.
    assert_outcome(&[(1, NOT_DONE), (2, NO_QUORUM), (4, NO_QUORUM)], "goes on");
    assert_outcome(&[(1, NOT_DONE), (2, NO_QUORUM), (5, NO_QUORUM)], "refused");
    assert_outcome(&[(1, NO_QUORUM), (2, NOT_DONE), (5, NO_QUORUM)], "goes on");
    assert_outcome(&[(1, NO_RESPONSE), (2, NO_QUORUM), (5, NO_QUORUM)], "unknown");
    assert_outcome(&[(1, NO_RESPONSE), (2, FailedPlan(Objection::Fixed))], "unknown");

    // Once the members have reached the number of the unresolved change, a rejection is certain.
    let (mut operation, _) = run_rounds(&[(1, NO_RESPONSE)]);
    operation.on_report(report_after_change(1), Era::default());
    let step = operation.on_plan(Err(Objection::Fixed), Duration::from_secs(2));
    assert_eq!(step, Step::Finish(Err(ChangeFailure::Rejected(Objection::Fixed))));
}

#[test]
fn an_operation_fails_when_its_era_ends() {
    for (round, failure) in [
        (NOT_DONE, ChangeFailure::NotDone(CLUSTER_REPLACED_ERROR.into())),
        (NO_RESPONSE, ChangeFailure::Unknown(CLUSTER_REPLACED_ERROR.into())),
    ] {
        let (mut operation, _) = run_rounds(&[(1, round)]);
        assert_eq!(operation.on_report(report_after_change(0), NEXT_ERA), Step::Finish(Err(failure)));
    }
}

#[test]
fn the_next_fetch_is_skipped_only_if_the_response_shows_the_change() {
    for (number, step) in [(0, Step::FetchMembers), (1, Step::Plan(report_after_change(1)))] {
        let (mut operation, _) = run_rounds(&[(1, Proposal(ProposalOutcome::Chosen(report_after_change(number))))]);
        assert_eq!(operation.resume(), step);
    }
}

/// The leader reports the address at which it found a member, even while the log still has a different one.
#[test]
fn a_move_does_not_mistake_another_change_for_its_own() {
    let parse_configuration =
        |text: &str| format!("members {text}, n1 at a:1, n2 at new:1; since s1").parse::<Configuration>().unwrap();
    let mut planner = MovePlanner::new([(NodeId(2), "new:1".into())].into());

    for (text, expected_number) in [("1: n1 n2 n3", Some(2)), ("2: n1 n2", Some(3)), ("3: n1 n2", None)] {
        let mut current = parse_configuration(text);
        current.members.addresses.insert(NodeId(0), "note".into()); // the leader's note of the learners' roles
        assert_eq!(planner.plan(&current).unwrap().map(|change| change.number), expected_number, "{current:?}");
    }
}
