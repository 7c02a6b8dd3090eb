//! Tests that a verdict doesn't depend on which correct answers the earlier labs have.
//!
//! A lab has more than one correct answer. Students reason about a later lab using their own earlier answers, whereas
//! the grader uses the solutions, so both must lead to the same verdict.

use paxos_labs::{LABS, Rules, choose::Vote};

use crate::{CORRECT, SHORT_SEARCH, grade, unusual_answers};

/// A correct answer to lab 3 that sorts the votes and takes the first one with the highest ballot.
pub(crate) fn choose_by_sorting(reports: &[Vote], own_value: char) -> char {
    let mut reports = reports.to_vec();
    reports.sort_by_key(|vote| std::cmp::Reverse(vote.ballot));
    reports.first().map_or(own_value, |vote| vote.value)
}

/// Correct answers to labs 1 to 4, all of which differ from the solutions.
const ALTERNATIVE_ANSWERS: Rules = Rules {
    prepare: unusual_answers::refuses_equal_ballot,
    accept: unusual_answers::repeats_votes,
    choose: choose_by_sorting,
    count: unusual_answers::counts_in_hash_map,
    ..CORRECT
};

/// The correct answers of three students.
const STUDENTS: [Rules; 3] = [
    Rules { prepare: unusual_answers::refuses_equal_ballot, ..CORRECT },
    Rules { prepare: CORRECT.prepare, ..ALTERNATIVE_ANSWERS },
    ALTERNATIVE_ANSWERS,
];

/// Returns `rules` with the answers to the first `lab_count` labs replaced by those of `student`.
fn with_earlier_answers(lab_count: usize, student: Rules, rules: Rules) -> Rules {
    let rules_for = |lab| if lab <= lab_count { student } else { rules };
    Rules {
        prepare: rules_for(1).prepare,
        accept: rules_for(2).accept,
        choose: rules_for(3).choose,
        count: rules_for(4).count,
        ..rules
    }
}

#[test]
fn wrong_versions_fail_with_any_correct_earlier_answers() {
    for (earlier_lab_count, lab) in LABS.iter().enumerate().skip(1) {
        for version in lab.wrong {
            let expected = grade(lab.name, version.rules, SHORT_SEARCH).mistake;
            for (number, student) in STUDENTS.into_iter().enumerate() {
                let verdict =
                    grade(lab.name, with_earlier_answers(earlier_lab_count, student, version.rules), SHORT_SEARCH);
                assert_eq!(verdict.mistake, expected, "{} of student {number}", version.mistake.name);
                assert!(verdict.shown.is_some(), "no run shows {} of student {number}", version.mistake.name);
            }
        }
    }
}

#[test]
fn solutions_pass_with_any_correct_earlier_answers() {
    for (earlier_lab_count, lab) in LABS.iter().enumerate().skip(1) {
        for (number, student) in STUDENTS.into_iter().enumerate() {
            let verdict = grade(lab.name, with_earlier_answers(earlier_lab_count, student, lab.solution), 3_000);
            assert_eq!(verdict.mistake, None, "{} of student {number}", lab.name);
        }
    }
}

/// Searches are limited by states rather than by time, or a faster machine would find more bugs. Lab 1 searches two
/// clusters, so it explores twice the limit.
#[test]
fn each_search_stops_at_the_state_limit() {
    assert_eq!(grade("promise", CORRECT, 500).states, 2 * 500);
}
