//! Tests of when a change of members goes on, and how it ends.

use paxos_process::NodeSet;

use self::Round::{Asks, Objects};
use super::*;
use crate::belief::tests::{NEXT_ERA, report};

#[derive(Clone)]
enum Round {
    /// The plan wants the change with the number 1, and gets this answer.
    Asks(Answer),
    /// The plan objects.
    Objects(Objection),
}

const MISSES: Round = Objects(Objection::NoQuorum(NodeSet::EMPTY));
const SETTLES: Round = Objects(Objection::InProgress);
const DECLINES: Round = Asks(Answer::NotDone);
const SILENCE: Round = Asks(Answer::Unknown);

fn numbered(number: u64) -> Report {
    let mut report = report("a b c");
    report.configuration.members.number = number;
    report
}

fn change() -> Members {
    numbered(1).configuration.members
}

/// A call has a limit of 10 s and a grace of 5 s. Its rounds end at these seconds, and the members keep the number 0.
fn run(rounds: &[(u64, Round)]) -> (Course, Step) {
    let mut course = Course::new(Duration::from_secs(10), Duration::from_secs(5));
    let mut step = Step::Ask;
    for (second, round) in rounds.iter().cloned() {
        assert!(!matches!(step, Step::End(_)), "{step:?}");
        let now = Duration::from_secs(second);
        course.on_report(numbered(0), Era::default());
        step = match round {
            Objects(objection) => course.on_plan(Err(objection), now),
            Asks(answer) => {
                course.on_plan(Ok(Some(change())), now);
                course.on_answer(answer, now)
            }
        };
    }
    (course, step)
}

#[track_caller]
fn check(rounds: &[(u64, Round)], expected: &str) {
    let (mut course, step) = run(rounds);
    course.on_report(numbered(0), Era::default());
    let outcome = match (step, course.on_plan(Ok(Some(change())), Duration::MAX)) {
        (Step::Pause { .. }, Step::Propose { .. }) => "goes on",
        (Step::Pause { .. }, Step::End(Err(Failure::Unknown(_)))) => "only looks",
        (Step::End(Err(Failure::Refusal(_))), _) => "refused",
        (Step::End(Err(Failure::Unknown(_))), _) => "unknown",
        steps => panic!("{steps:?}"),
    };
    assert_eq!(outcome, expected);
}

#[test]
fn a_late_call_looks_at_the_result_of_its_last_change() {
    let chosen = || Asks(Answer::Members(numbered(0)));
    check(&[(9, chosen())], "goes on");
    check(&[(11, chosen())], "only looks");
    check(&[(11, SILENCE)], "only looks");
    check(&[(9, chosen()), (14, SETTLES)], "only looks");
    check(&[(9, chosen()), (15, SETTLES)], "unknown");
    check(&[(11, SETTLES)], "unknown");
    check(&[(11, DECLINES)], "unknown");
    check(&[(1, chosen()), (11, Objects(Objection::Behind(NodeId(4))))], "unknown");
}

#[test]
fn a_change_that_can_still_be_chosen_is_not_called_refused() {
    check(&[(1, DECLINES), (2, MISSES), (4, MISSES)], "goes on");
    check(&[(1, DECLINES), (2, MISSES), (5, MISSES)], "refused");
    check(&[(1, MISSES), (2, DECLINES), (5, MISSES)], "goes on");
    check(&[(1, SILENCE), (2, MISSES), (5, MISSES)], "unknown");
    check(&[(1, SILENCE), (2, Objects(Objection::Fixed))], "unknown");
    let (mut course, _) = run(&[(1, SILENCE)]);
    course.on_report(numbered(1), Era::default());
    let step = course.on_plan(Err(Objection::Fixed), Duration::from_secs(2));
    assert_eq!(step, Step::End(Err(Failure::Refusal(Objection::Fixed))));
}

#[test]
fn a_call_ends_with_its_era() {
    for (round, failure) in
        [(DECLINES, Failure::NotDone(REPLACED.into())), (SILENCE, Failure::Unknown(REPLACED.into()))]
    {
        assert_eq!(run(&[(1, round)]).0.on_report(numbered(0), NEXT_ERA), Step::End(Err(failure)));
    }
}

#[test]
fn only_an_answer_that_shows_the_change_saves_a_request() {
    for (number, step) in [(0, Step::Ask), (1, Step::Plan(numbered(1)))] {
        assert_eq!(run(&[(1, Asks(Answer::Members(numbered(number))))]).0.resume(), step);
    }
}

/// The leader reports the address at which it has found a member, also while the log has another one.
#[test]
fn a_move_does_not_take_the_change_of_another_call_for_its_own() {
    let members =
        |text: &str| format!("members {text}, n1 at a:1, n2 at new:1; since s1").parse::<Configuration>().unwrap();
    let mut plan = Move::to([(NodeId(2), "new:1".into())].into());
    for (now, next) in [("1: n1 n2 n3", Some(2)), ("2: n1 n2", Some(3)), ("3: n1 n2", None)] {
        let mut now = members(now);
        now.members.addresses.insert(NodeId(0), "note".into()); // the leader passes on the roles of the learners
        assert_eq!(plan.plan(&now).unwrap().map(|it| it.number), next, "{now:?}");
    }
}
