//! Tests the grader's verdicts for labs 1 to 6. In each lab, the starter code and every known wrong version must fail
//! with the expected message, and the solution must pass. Codes such as A1 and P1 name the known bugs.

#![expect(unreachable_pub, reason = "students write `pub` too, because the program of a student needs their function")]

use std::{collections::BTreeSet, env, fmt::Write as _, fs};

use paxos_labs::{LABS, Lab, Rules, Verdict, judge, judge_tests};
use paxos_sim::Script;

use common_mistakes::partial_accept;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

mod common_mistakes;
mod earlier_answers;
mod unusual_answers;

#[path = "../../labs/4-count/starter.rs"]
mod count;

#[path = "../../labs/3-choose/starter.rs"]
mod choose;

#[path = "../../labs/1-promise/starter.rs"]
mod promise;

#[path = "../../labs/2-vote/starter.rs"]
mod vote;

#[path = "../../labs/5-decide/starter.rs"]
mod decide;

const CORRECT: Rules = Rules::CORRECT;

static STARTERS: [(&str, Rules); 5] = [
    ("promise", Rules { prepare: promise::prepare, ..CORRECT }),
    ("vote", Rules { accept: vote::accept, ..CORRECT }),
    ("choose", Rules { choose: choose::choose, ..CORRECT }),
    ("count", Rules { count: count::count, ..CORRECT }),
    ("decide", Rules { step: decide::step, replay: decide::replay, ..CORRECT }),
];

/// The state limit that is used for students.
const FULL_SEARCH: usize = Lab::STATES;
/// A state limit for bugs that need only a short search, or none.
const SHORT_SEARCH: usize = 10_000;

fn grade(lab_name: &str, rules: Rules, max_states: usize) -> Verdict {
    let lab = LABS.iter().find(|lab| lab.name == lab_name).expect("the lab exists");
    judge(lab, Box::leak(Box::new(rules)), max_states)
}

/// Checks that `verdict` is a failure that shows its evidence, and appends a one-line summary of it to `text`.
fn append_summary(text: &mut String, name: &str, verdict: &Verdict) {
    let mistake = verdict.mistake.as_ref().unwrap_or_else(|| panic!("{name} has passed"));
    if let Some(shown) = &verdict.shown {
        let printed = verdict.text();
        let is_abridged = shown.script.lines().count() > 400 && printed.contains("steps omitted");
        assert!(printed.contains(&shown.script) || is_abridged, "{name}: {printed}");
        assert!(printed.contains(shown.diagram.trim_end()) || printed.contains("saved drawing"), "{name}: {printed}");
    }

    let shown = verdict.shown.as_ref();
    let known_bug = shown.map_or("no run", |shown| shown.same_as.map_or("no mutant", |version| version.mistake.name));
    let script_note = if shown.is_some_and(|shown| shown.is_stored) { ", its own script" } else { "" };
    let chapter = verdict.chapter.map(|chapter| format!(" Read {}.", chapter.trim())).unwrap_or_default();
    _ = writeln!(text, "{name}: {mistake}. {}{chapter} [{known_bug}{script_note}]", verdict.consequence);
}

/// Asserts that `text` matches a golden file, after updating the file if `UPDATE_GOLDEN` is set.
fn assert_matches_golden(file: &str, text: &str) {
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(file, text).expect("the file can be written");
    }
    let stored = fs::read_to_string(file).unwrap_or_default();
    assert_eq!(text, stored, "{file}: to update the file, set UPDATE_GOLDEN=1");
}

#[test]
fn every_wrong_version_fails_with_a_distinct_message() {
    let mut text = String::new();
    let mut mistakes = BTreeSet::new();

    for lab in LABS {
        let (_, starter) = STARTERS.iter().find(|(name, _)| *name == lab.name).expect("every lab has a starter");
        append_summary(&mut text, &format!("{} starter", lab.name), &judge(lab, starter, FULL_SEARCH));

        for version in lab.wrong {
            let verdict = judge(lab, &version.rules, FULL_SEARCH);
            append_summary(&mut text, &format!("{} {}", lab.name, version.mistake.name), &verdict);
            assert!(mistakes.insert(verdict.mistake), "{} has the sentence of another version", version.mistake.name);
        }
    }

    assert_matches_golden("tests/verdicts.txt", &text);
}

/// Covers mistakes that students make but that no known wrong version has. If an answer has two bugs, the message must
/// describe the one that the run shows, and the chapter must explain that same bug.
#[test]
fn common_mistakes_are_explained() {
    let prepare = |prepare| ("promise", Rules { prepare, ..CORRECT });
    let accept = |accept| ("vote", Rules { accept, ..CORRECT });
    let choose = |choose| ("choose", Rules { choose, ..CORRECT });
    let count = |count| ("count", Rules { count, ..CORRECT });
    let step = |step| ("decide", Rules { step, ..CORRECT });
    let replay = |replay| ("decide", Rules { replay, ..CORRECT });

    // The flags of `partial_accept` are: compares ballots, raises the promise, writes the vote, waits for the sync.
    let mistakes = [
        ("reports no vote, and does not remember", FULL_SEARCH, prepare(common_mistakes::forgets_promise_and_vote)),
        (
            "promises lower ballots too, and keeps the highest",
            SHORT_SEARCH,
            prepare(common_mistakes::promises_lower_ballots),
        ),
        (
            "votes before the sync, and does not raise the promise",
            FULL_SEARCH,
            accept(partial_accept::<true, false, true, false>),
        ),
        ("votes before the sync, and in every ballot", FULL_SEARCH, accept(partial_accept::<false, true, true, false>)),
        (
            "votes in every ballot, and does not raise the promise",
            FULL_SEARCH,
            accept(partial_accept::<false, false, true, true>),
        ),
        (
            "writes nothing, and does not raise the promise",
            FULL_SEARCH,
            accept(partial_accept::<true, false, false, true>),
        ),
        ("writes before it refuses", SHORT_SEARCH, accept(common_mistakes::writes_before_refusing)),
        ("votes only if the ballots are equal", SHORT_SEARCH, accept(common_mistakes::votes_only_in_promised_ballot)),
        ("takes its promise back", FULL_SEARCH, accept(common_mistakes::clears_promise_after_voting)),
        ("counts in a hash map", SHORT_SEARCH, choose(common_mistakes::most_frequent)),
        ("ignores votes for its own value", SHORT_SEARCH, choose(common_mistakes::ignores_votes_for_own_value)),
        ("prefers its own value", SHORT_SEARCH, choose(common_mistakes::prefers_own_value)),
        (
            "takes the most frequent value, and then the highest ballot",
            SHORT_SEARCH,
            choose(common_mistakes::most_frequent_then_highest),
        ),
        (
            "reads only three reports",
            SHORT_SEARCH,
            choose(|reports, own| (CORRECT.choose)(&reports[..reports.len().min(3)], own)),
        ),
        ("takes four votes as enough", SHORT_SEARCH, count(|arrived, nodes| (CORRECT.count)(arrived, nodes.min(7)))),
        ("compares ballots as texts", SHORT_SEARCH, prepare(common_mistakes::compares_ballots_as_strings)),
        ("packs a ballot into one number", SHORT_SEARCH, prepare(common_mistakes::packs_ballots)),
        ("keeps an old vote for the same value in later rounds", SHORT_SEARCH, accept(common_mistakes::keeps_old_vote)),
        ("never votes after round 200", SHORT_SEARCH, accept(common_mistakes::refuses_after_round_200)),
        ("keeps 32 bits of a round", SHORT_SEARCH, choose(common_mistakes::truncates_rounds)),
        ("compares only rounds", SHORT_SEARCH, count(unusual_answers::compares_only_rounds)),
        ("restores only its first rounds", SHORT_SEARCH, replay(common_mistakes::restores_only_early_rounds)),
        ("waits for all nodes", SHORT_SEARCH, count(common_mistakes::waits_for_all_nodes)),
        ("keeps only the last vote of each node", SHORT_SEARCH, count(common_mistakes::counts_only_last_votes)),
        (
            "ignores refusals, and learns nothing from others",
            SHORT_SEARCH,
            step(common_mistakes::ignores_refused_and_learn),
        ),
        ("swaps the ballots of a refusal", SHORT_SEARCH, step(common_mistakes::swaps_refusal_ballots)),
        ("proposes after it has learned a value", SHORT_SEARCH, step(unusual_answers::proposes_after_learning)),
        ("restores no vote", SHORT_SEARCH, replay(unusual_answers::never_restores_votes)),
        ("opens a ballot after each refusal", SHORT_SEARCH, step(common_mistakes::retries_on_every_refusal)),
    ];

    let mut text = String::new();
    for (mistake, max_states, (lab_name, rules)) in mistakes {
        append_summary(&mut text, &format!("{lab_name} that {mistake}"), &grade(lab_name, rules, max_states));
    }
    assert_matches_golden("tests/common_mistakes.txt", &text);
}

#[test]
fn verdict_on_the_first_starter_includes_a_diagram() {
    let (_, starter) = &STARTERS[0];
    let text = judge(&LABS[0], starter, SHORT_SEARCH).text();
    assert!(text.contains("    violates Agreement") && text.contains("\n n1      n2      n3\n"), "{text}");
}

#[test]
#[should_panic(expected = "this cannot happen")]
fn lab_2_cases_include_a_duplicate_accept() {
    grade("vote", Rules { accept: common_mistakes::panics_on_duplicate_accept, ..CORRECT }, 0);
}

#[test]
fn every_solution_passes() {
    for lab in LABS {
        let verdict = judge(lab, &lab.solution, FULL_SEARCH);
        assert_eq!(verdict.mistake, None, "{}", lab.name);
        assert!(verdict.states > 1_000, "{}: only {} states", lab.name, verdict.states);
    }
}

#[test]
fn answers_that_only_fit_the_examples_fail() {
    static ANSWERS: [(&str, &str, Rules); 11] = [
        ("refuse", "promise", Rules { prepare: unusual_answers::always_refuses, ..CORRECT }),
        ("promise twice", "promise", Rules { prepare: unusual_answers::compares_node_ids, ..CORRECT }),
        (
            "promise after vote",
            "promise",
            Rules { prepare: unusual_answers::forgets_vote_on_duplicate_prepare, ..CORRECT },
        ),
        ("promise sometimes", "promise", Rules { prepare: unusual_answers::refuses_every_other_call, ..CORRECT }),
        ("no retry", "decide", Rules { step: unusual_answers::never_retries, ..CORRECT }),
        ("no stop", "decide", Rules { step: unusual_answers::keeps_proposing_after_majority, ..CORRECT }),
        ("stop early", "decide", Rules { step: unusual_answers::stops_after_first_vote, ..CORRECT }),
        ("only learn", "decide", Rules { step: unusual_answers::keeps_proposing_after_learn_message, ..CORRECT }),
        ("no refusal", "decide", Rules { step: unusual_answers::ignores_refusals, ..CORRECT }),
        ("two votes", "count", Rules { count: unusual_answers::assumes_three_nodes, ..CORRECT }),
        ("rounds", "count", Rules { count: unusual_answers::compares_only_rounds, ..CORRECT }),
    ];

    for (name, lab_name, rules) in ANSWERS {
        // The search is short, because the test cases alone must catch most of these answers.
        let verdict = grade(lab_name, rules, SHORT_SEARCH);
        assert!(verdict.mistake.is_some(), "{name} has passed");
        assert!(verdict.shown.is_some() || name == "promise sometimes", "no run shows {name}");
    }
}

#[test]
fn a_node_that_votes_only_once_prevents_progress() {
    let verdict = grade("vote", Rules { accept: unusual_answers::votes_only_once, ..CORRECT }, SHORT_SEARCH);
    assert!(verdict.shown.is_some() && verdict.consequence.contains("no value is ever chosen"), "{verdict:?}");
}

/// These bugs appear only in long runs, so only the conformance suite finds them.
#[test]
fn conformance_suite_catches_bugs_in_later_rounds() {
    let lost_promise =
        grade("decide", Rules { replay: unusual_answers::restores_only_early_promises, ..CORRECT }, SHORT_SEARCH);
    let ignored_prepare =
        grade("decide", Rules { step: unusual_answers::ignores_late_prepares, ..CORRECT }, SHORT_SEARCH);

    let reports_ignored = |mistake: Option<&str>, event: &str| {
        // Skip the node's name at the start of the sentence.
        let mistake = mistake.and_then(|mistake| Some(mistake.split_once(' ')?.1));
        mistake.is_some_and(|mistake| mistake.starts_with(event) && mistake.ends_with("but your code ignored it"))
    };

    let mistake = lost_promise.mistake.as_deref();
    assert!(reports_ignored(mistake, "restarted with `Promised b"), "{mistake:?}");
    assert!(lost_promise.shown.is_some_and(|shown| shown.script.lines().count() < 40), "the run is short");

    let Verdict { mistake, consequence, .. } = ignored_prepare;
    assert!(reports_ignored(mistake.as_deref(), "received `Prepare b"), "{mistake:?}");
    assert!(consequence.contains("some clients never get a response"), "{consequence}");
}

#[test]
fn alternative_correct_answers_pass() {
    let prepare = unusual_answers::refuses_equal_ballot;
    let accept = unusual_answers::repeats_votes;
    let count = unusual_answers::counts_in_hash_map;

    for (name, rules) in [
        ("promise", Rules { prepare, ..CORRECT }),
        ("vote", Rules { accept, ..CORRECT }),
        ("choose", Rules { choose: earlier_answers::choose_by_sorting, ..CORRECT }),
        ("count", Rules { count, ..CORRECT }),
        ("decide", Rules { step: unusual_answers::retries_until_learned, ..CORRECT }),
        ("decide", Rules { replay: unusual_answers::replays_vote_as_promise, ..CORRECT }),
    ] {
        assert_eq!(grade(name, rules, SHORT_SEARCH).mistake, None, "{name}");
    }
}

#[path = "../../labs/6-catch/solution.rs"]
mod catch_solution;

#[path = "../../labs/6-catch/starter.rs"]
mod catch_starter;

#[test]
fn lab_6_tests_must_catch_every_wrong_version() {
    assert_eq!(judge_tests(catch_solution::TESTS).mistake, None);

    // Pasting in the saved runs from the other labs isn't enough, because they have no expectations.
    let stored_scripts = LABS.iter().flat_map(|lab| lab.wrong).map(|version| Script::parse(version.mistake.script));
    let pasted_tests: Vec<String> = stored_scripts.map(|run| run.expect("a script").texts().1.join("\n")).collect();
    let verdict = judge_tests(&pasted_tests.iter().map(String::as_str).collect::<Vec<_>>());
    let expected = "no test catches P1: an acceptor votes only in the ballot that it has promised";
    assert_eq!(verdict.mistake.as_deref(), Some(expected), "{}", verdict.consequence);

    // A test that triggers the bug but stops before a wrong value is chosen gets a hint.
    let unfinished_test = "request n1 propose a\nrequest n2 propose b\ndeliver n2 n3 Prepare\ndeliver n1 n3 Prepare";
    let hint = judge_tests(&[catch_starter::TESTS[0], unfinished_test]).consequence;
    assert!(hint.contains("With A1, test 2 violates PromisesOnlyGrow, but no wrong value"), "{hint}");

    let starter_verdict = judge_tests(catch_starter::TESTS);
    assert_eq!(
        starter_verdict.mistake.as_deref(),
        Some("no test catches A1: an acceptor promises every ballot, even a lower one")
    );

    let invalid_verdict = judge_tests(&["\nrequest n1 propose a\nsing n1"]);
    assert!(invalid_verdict.mistake.is_some_and(|mistake| mistake.starts_with("test 1 is not a valid script: line 3")));
}

#[test]
fn lab_6_tests_must_pass_with_the_correct_rules() {
    let grade_expecting =
        |expected: &str| judge_tests(&[&format!("\nrequest n1 propose a\nstabilize\nexpect chosen {expected}")]);

    let mistake = grade_expecting("a").mistake.unwrap_or_default();
    assert!(mistake.starts_with("no test catches A1"), "{mistake}");

    let verdict = grade_expecting("nothing");
    let expected = "test 1 expects nothing to be chosen, but with the correct rules `a` is chosen by then";
    assert_eq!(verdict.mistake.as_deref(), Some(expected));
    assert!(verdict.shown.is_some_and(|shown| shown.script.contains("output   n1 learned a")));

    let early_expectation = judge_tests(&["\nexpect chosen a\nrequest n1 propose a"]).mistake.unwrap_or_default();
    assert!(
        early_expectation.starts_with("test 1 is not a valid script: line 2: an expectation must"),
        "{early_expectation}"
    );
}

#[test]
fn impossible_commands_are_reported() {
    let consequence = judge_tests(&["\nrequest n1 propose a\nfire n1 retry\ndeliver n1 n2 Prepare"]).consequence;
    assert!(consequence.ends_with("with any buggy version: `fire n1 retry` in test 1."), "{consequence}");
}
