//! Tests that in each lab, the starter code and every known wrong version fail with the stored message, while the
//! solution passes.

#![expect(unreachable_pub, reason = "students write `pub` too, because the program of a student needs their function")]

use std::{collections::BTreeSet, env, fmt::Write as _, fs};

use paxos_labs::{LABS, Lab, Rules, Verdict, judge, judge_tests};
use paxos_sim::Script;

use common::only;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

mod common;
mod earlier;
mod made_up;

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

/// The states of a search, as for a student.
const ENOUGH: usize = Lab::STATES;
/// Enough states for mistakes that need no search, or only a short one.
const SHORT: usize = 10_000;

fn judged(name: &str, rules: Rules, states: usize) -> Verdict {
    judge(LABS.iter().find(|lab| lab.name == name).expect("the lab exists"), Box::leak(Box::new(rules)), states)
}

fn line(text: &mut String, name: &str, verdict: &Verdict) {
    let mistake = verdict.mistake.as_ref().unwrap_or_else(|| panic!("{name} has passed"));
    assert!(verdict.text().lines().count() <= 48, "{name}: {}", verdict.text());
    let shown = verdict.shown.as_ref();
    let same = shown.map_or("no run", |shown| shown.same_as.map_or("no mutant", |version| version.mistake.name));
    let stored = if shown.is_some_and(|shown| shown.is_stored) { ", its own script" } else { "" };
    let chapter = verdict.chapter.map(|chapter| format!(" Read {}.", chapter.trim())).unwrap_or_default();
    _ = writeln!(text, "{name}: {mistake}. {}{chapter} [{same}{stored}]", verdict.consequence);
}

/// Compares `text` with a stored file.
fn golden(file: &str, text: &str) {
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(file, text).expect("the file can be written");
    }
    let stored = fs::read_to_string(file).unwrap_or_default();
    assert_eq!(text, stored, "{file}: to update the file, set UPDATE_GOLDEN=1");
}

#[test]
fn every_wrong_version_fails_with_its_own_sentence() {
    let (mut text, mut mistakes) = (String::new(), BTreeSet::new());
    for lab in LABS {
        let (_, starter) = STARTERS.iter().find(|(name, _)| *name == lab.name).expect("every lab has a starter");
        line(&mut text, &format!("{} starter", lab.name), &judge(lab, starter, ENOUGH));
        for version in lab.wrong {
            let verdict = judge(lab, &version.rules, ENOUGH);
            line(&mut text, &format!("{} {}", lab.name, version.mistake.name), &verdict);
            assert!(mistakes.insert(verdict.mistake), "{} has the sentence of another version", version.mistake.name);
        }
    }
    golden("tests/verdicts.txt", &text);
}

/// Mistakes that students make, but no mutant. If an answer has two mistakes, the sentence must name the one that the
/// run shows, and the chapter must explain this mistake.
#[test]
fn a_common_mistake_gets_its_reason() {
    let prepare = |prepare| ("promise", Rules { prepare, ..CORRECT });
    let accept = |accept| ("vote", Rules { accept, ..CORRECT });
    let choose = |choose| ("choose", Rules { choose, ..CORRECT });
    let count = |count| ("count", Rules { count, ..CORRECT });
    let step = |step| ("decide", Rules { step, ..CORRECT });
    let mistakes = [
        ("reports no vote, and does not remember", ENOUGH, prepare(common::forgets)),
        ("promises lower ballots too, and keeps the highest", SHORT, prepare(common::keeps)),
        ("votes before the sync, and does not raise the promise", ENOUGH, accept(only::<true, false, true, false>)),
        ("votes before the sync, and in every ballot", ENOUGH, accept(only::<false, true, true, false>)),
        ("votes in every ballot, and does not raise the promise", ENOUGH, accept(only::<false, false, true, true>)),
        ("writes nothing, and does not raise the promise", ENOUGH, accept(only::<true, false, false, true>)),
        ("writes before it refuses", SHORT, accept(common::writes_first)),
        ("votes only if the ballots are equal", SHORT, accept(common::equal_only)),
        ("takes its promise back", ENOUGH, accept(common::takes_back)),
        ("counts in a hash map", SHORT, choose(common::most_frequent)),
        ("ignores votes for its own value", SHORT, choose(common::others_only)),
        ("prefers its own value", SHORT, choose(common::own_first)),
        ("takes the most frequent value, and then the highest ballot", SHORT, choose(common::most_then_highest)),
        (
            "reads only three reports",
            SHORT,
            choose(|reports, own| (CORRECT.choose)(&reports[..reports.len().min(3)], own)),
        ),
        ("takes four votes as enough", SHORT, count(|arrived, nodes| (CORRECT.count)(arrived, nodes.min(7)))),
        ("compares ballots as texts", SHORT, prepare(common::compares_texts)),
        ("packs a ballot into one number", SHORT, prepare(common::packs)),
        ("keeps an old vote for the same value in later rounds", SHORT, accept(common::keeps_old_vote)),
        ("never votes after round 200", SHORT, accept(common::tires)),
        ("keeps 32 bits of a round", SHORT, choose(common::narrow)),
        ("compares only rounds", SHORT, count(made_up::rounds)),
        ("restores only its first rounds", SHORT, ("decide", Rules { replay: common::early_rounds, ..CORRECT })),
        ("waits for all nodes", SHORT, count(common::all_nodes)),
        ("keeps only the last vote of each node", SHORT, count(common::last_votes)),
        ("ignores refusals, and learns nothing from others", SHORT, step(common::deaf)),
        ("swaps the ballots of a refusal", SHORT, step(common::swapped)),
        ("proposes after it has learned a value", SHORT, step(made_up::propose_again)),
        ("restores no vote", SHORT, ("decide", Rules { replay: made_up::no_vote, ..CORRECT })),
        ("opens a ballot after each refusal", SHORT, step(common::impatient)),
    ];
    let mut text = String::new();
    for (mistake, states, (name, rules)) in mistakes {
        line(&mut text, &format!("{name} that {mistake}"), &judged(name, rules, states));
    }
    golden("tests/common_mistakes.txt", &text);
}

#[test]
fn the_first_verdict_of_a_student_has_room_for_a_drawing() {
    let text = judge(&LABS[0], &STARTERS[0].1, SHORT).text();
    assert!(text.contains("    violates Agreement") && text.contains("\n n1      n2      n3\n"), "{text}");
}

/// The cases of lab 2 also contain an `Accept` that arrives twice.
#[test]
#[should_panic(expected = "this cannot happen")]
fn the_judge_repeats_an_accept() {
    judged("vote", Rules { accept: common::no_repeated_accept, ..CORRECT }, 0);
}

#[test]
fn every_solution_passes() {
    for lab in LABS {
        let verdict = judge(lab, &lab.solution, ENOUGH);
        assert_eq!(verdict.mistake, None, "{}", lab.name);
        assert!(1_000 < verdict.states, "{}: only {} states", lab.name, verdict.states);
    }
}

#[test]
fn answers_that_are_made_for_examples_fail() {
    static MADE_UP: [(&str, &str, Rules); 11] = [
        ("refuse", "promise", Rules { prepare: made_up::refuse, ..CORRECT }),
        ("promise twice", "promise", Rules { prepare: made_up::promise_twice, ..CORRECT }),
        ("promise after vote", "promise", Rules { prepare: made_up::promise_after_vote, ..CORRECT }),
        ("promise sometimes", "promise", Rules { prepare: made_up::promise_sometimes, ..CORRECT }),
        ("no retry", "decide", Rules { step: made_up::no_retry, ..CORRECT }),
        ("no stop", "decide", Rules { step: made_up::no_stop, ..CORRECT }),
        ("stop early", "decide", Rules { step: made_up::stop_early, ..CORRECT }),
        ("only learn", "decide", Rules { step: made_up::only_learn, ..CORRECT }),
        ("no refusal", "decide", Rules { step: made_up::no_refusal, ..CORRECT }),
        ("two votes", "count", Rules { count: made_up::two_votes, ..CORRECT }),
        ("rounds", "count", Rules { count: made_up::rounds, ..CORRECT }),
    ];
    for (name, of, rules) in MADE_UP {
        // The cases alone must find most of them.
        let verdict = judged(of, rules, SHORT);
        assert!(verdict.mistake.is_some(), "{name} has passed");
        assert!(verdict.shown.is_some() || name == "promise sometimes", "no run shows {name}");
    }
}

#[test]
fn a_node_that_votes_only_once_prevents_progress() {
    let verdict = judged("vote", Rules { accept: made_up::vote_once, ..CORRECT }, SHORT);
    assert!(verdict.shown.is_some() && verdict.consequence.contains("no value is ever chosen"), "{verdict:?}");
}

/// These mistakes need long runs, so only the conformance suite finds them.
#[test]
fn the_suite_judges_a_whole_node() {
    let forgets = judged("decide", Rules { replay: made_up::first_promises, ..CORRECT }, SHORT);
    let stops = judged("decide", Rules { step: made_up::first_rounds, ..CORRECT }, SHORT);
    let is_ignored = |mistake: Option<&str>, what: &str| {
        // The sentence starts with the node.
        let mistake = mistake.and_then(|mistake| Some(mistake.split_once(' ')?.1));
        mistake.is_some_and(|mistake| mistake.starts_with(what) && mistake.ends_with("but your code ignored it"))
    };
    assert!(is_ignored(forgets.mistake.as_deref(), "restarted with `Promised b"), "{:?}", forgets.mistake);
    assert!(forgets.shown.is_some_and(|shown| shown.script.lines().count() < 40), "the run is short");
    assert!(is_ignored(stops.mistake.as_deref(), "received `Prepare b"), "{:?}", stops.mistake);
    assert!(stops.consequence.contains("some clients never get a response"), "{}", stops.consequence);
}

#[test]
fn other_correct_answers_pass() {
    let (prepare, accept, count) = (made_up::promise_once, made_up::vote_again, made_up::hashed);
    for (name, rules) in [
        ("promise", Rules { prepare, ..CORRECT }),
        ("vote", Rules { accept, ..CORRECT }),
        ("choose", Rules { choose: earlier::sorted, ..CORRECT }),
        ("count", Rules { count, ..CORRECT }),
        ("decide", Rules { step: made_up::retry_if_needed, ..CORRECT }),
        ("decide", Rules { replay: made_up::vote_is_promise, ..CORRECT }),
    ] {
        assert_eq!(judged(name, rules, SHORT).mistake, None, "{name}");
    }
}

#[path = "../../labs/6-catch/solution.rs"]
mod all_caught;

#[path = "../../labs/6-catch/starter.rs"]
mod few_caught;

#[test]
fn the_tests_of_lab_6_catch_every_wrong_version() {
    assert_eq!(judge_tests(all_caught::TESTS).mistake, None);
    // The runs that the other labs save are no tests: nothing in them says what must be chosen.
    let stored = LABS.iter().flat_map(|lab| lab.wrong).map(|version| Script::parse(version.mistake.script));
    let pasted: Vec<String> = stored.map(|run| run.expect("a script").texts().1.join("\n")).collect();
    let pasted = judge_tests(&pasted.iter().map(String::as_str).collect::<Vec<_>>());
    let missed = "no test catches P1: an acceptor votes only in the ballot that it has promised";
    assert_eq!(pasted.mistake.as_deref(), Some(missed), "{}", pasted.consequence);
    // A test that shows the mistake, but not its consequence, is not finished.
    let promise = "request n1 propose a\nrequest n2 propose b\ndeliver n2 n3 Prepare\ndeliver n1 n3 Prepare";
    let begun = judge_tests(&[few_caught::TESTS[0], promise]).consequence;
    assert!(begun.contains("With A1, test 2 violates PromisesOnlyGrow, but no wrong value"), "{begun}");
    let few = judge_tests(few_caught::TESTS);
    assert_eq!(few.mistake.as_deref(), Some("no test catches A1: an acceptor promises every ballot, even a lower one"));
    let wrong = judge_tests(&["\nrequest n1 propose a\nsing n1"]);
    assert!(wrong.mistake.is_some_and(|mistake| mistake.starts_with("test 1 is not a valid script: line 3")));
}

#[test]
fn a_test_of_lab_6_must_pass_with_the_correct_rules() {
    let chosen =
        |expected: &str| judge_tests(&[&format!("\nrequest n1 propose a\nstabilize\nexpect chosen {expected}")]);
    let right = chosen("a").mistake.unwrap_or_default();
    assert!(right.starts_with("no test catches A1"), "{right}");
    let wrong = chosen("nothing");
    let expected = "test 1 expects nothing to be chosen, but with the correct rules `a` is chosen by then";
    assert_eq!(wrong.mistake.as_deref(), Some(expected));
    assert!(wrong.shown.is_some_and(|shown| shown.script.contains("output   n1 learned a")));
    let too_early = judge_tests(&["\nexpect chosen a\nrequest n1 propose a"]).mistake.unwrap_or_default();
    assert!(too_early.starts_with("test 1 is not a valid script: line 2: an expectation must"), "{too_early}");
}

#[test]
fn a_command_that_is_never_possible_is_named() {
    let consequence = judge_tests(&["\nrequest n1 propose a\nfire n1 retry\ndeliver n1 n2 Prepare"]).consequence;
    assert!(consequence.ends_with("with any buggy version: `fire n1 retry` in test 1."), "{consequence}");
}
