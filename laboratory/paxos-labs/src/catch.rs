//! Grades lab 6, in which the student writes test scripts. Each wrong version of Paxos must fail at least one of them.

use std::collections::BTreeSet;

use paxos_mistakes::Mistake;
use paxos_sim::{Invariant, Script, ScriptError};

use crate::{
    LABS, Rules, Shown, Verdict, Version, answers, diagnostics::join_or, render::chosen_votes, search::ClusterSpec,
};

/// The wrong versions from earlier labs that the tests must catch, with the easy ones first. Each code names a bug in
/// `paxos-mistakes`.
const EARLIER_LAB_BUGS: [&str; 6] = ["M7", "A1", "A2", "M3b", "M2", "M9"];

/// Wrong versions that are safe but prevent progress. Only an `expect chosen` line can catch them, and the saved runs
/// from earlier labs don't have one.
static LIVENESS_BUGS: [Version; 2] = [
    liveness_bug(
        "P1",
        "# P1: an acceptor votes only in the ballot that it has promised.\n#\n# Its vote is needed too.",
        Rules { accept: answers::catch_p1::accept, ..Rules::CORRECT },
    ),
    liveness_bug(
        "P2",
        "# P2: an acceptor that has voted never promises another ballot.\n#\n# Its vote may be the only one.",
        Rules { prepare: answers::catch_p2::prepare, ..Rules::CORRECT },
    ),
];

const fn liveness_bug(name: &'static str, script: &'static str, rules: Rules) -> Version {
    Version { mistake: Mistake { name, script }, rules, is_same: false, does: "" }
}

/// Grades a student's tests for lab 6.
///
/// Each test is a list of script commands, optionally ending with `expect chosen VALUE` or `expect chosen nothing`.
/// Every test must pass with the correct rules.
#[must_use]
pub fn judge_tests(tests: &[&str]) -> Verdict {
    let mut parsed_tests = Vec::new();
    for (number, text) in (1..).zip(tests) {
        let test = match Test::parse(number, text) {
            Ok(test) => test,
            Err(error) => return Verdict::without_run(&format!("test {number} is not a valid script: {error}"), ""),
        };

        let actual = test.chosen_values(&Rules::CORRECT);
        if let Some(expected) = &test.expected
            && *expected != actual
        {
            let expected = format_values(expected);
            let actual = format_values(&actual);
            let mistake = format!(
                "test {number} expects {expected} to be chosen, but with the correct rules {actual} is chosen by then"
            );
            let shown = Some(test.render(None));
            return Verdict { shown, ..Verdict::without_run(&mistake, &describe_skipped_commands(&[test])) };
        }

        parsed_tests.push(test);
    }

    let (caught, missed): (Vec<&Version>, Vec<&Version>) =
        versions_to_catch().partition(|version| parsed_tests.iter().any(|test| test.fails(&version.rules)));
    let caught_names = join_or(caught.iter().map(|version| version.mistake.name), ", ", "none");
    let summary =
        format!("Your tests catch {} of {} buggy versions: {caught_names}.", caught.len(), versions_to_catch().count());

    let Some(first_missed) = missed.first() else { return Verdict { consequence: summary, ..Verdict::default() } };

    // Explain the first missed version. A test that makes it violate any invariant has almost caught it.
    let (broken_rule, _) = first_missed.mistake.explanation();
    let mistake = format!("no test catches {}: {broken_rule}", first_missed.mistake.name);
    let near_miss = parsed_tests
        .iter()
        .find_map(|test| Some((test, *test.violated_invariants(&first_missed.rules, &Invariant::ALL).first()?)));
    let hint = near_miss.map_or_else(String::new, |(Test { number, .. }, invariant)| {
        format!(" With {}, test {number} violates {}, {EXTEND_TEST_HINT}", first_missed.mistake.name, invariant.name())
    });

    let shown = near_miss.map(|(test, _)| test).or(parsed_tests.last()).map(|test| test.render(Some(first_missed)));
    let consequence = format!("{summary}{hint}\n{}", describe_skipped_commands(&parsed_tests));
    Verdict { shown, ..Verdict::without_run(&mistake, consequence.trim_end()) }
}

/// Formats a set of values for use in a sentence.
fn format_values(values: &BTreeSet<char>) -> String {
    join_or(values.iter().map(|value| format!("`{value}`")), " and ", "nothing")
}

/// Returns a sentence that lists the commands that can never be executed, or an empty string if there are none.
fn describe_skipped_commands(tests: &[Test]) -> String {
    let commands: Vec<String> = tests.iter().flat_map(Test::impossible_commands).collect();
    if commands.is_empty() { String::new() } else { format!("{SKIPPED_MESSAGE}{}.", commands.join(", ")) }
}

fn versions_to_catch() -> impl Iterator<Item = &'static Version> {
    let find_version =
        |name: &&str| LABS.iter().flat_map(|lab| lab.wrong).find(|version| version.mistake.name == *name);
    EARLIER_LAB_BUGS.iter().filter_map(find_version).chain(&LIVENESS_BUGS)
}

/// One of the student's tests.
struct Test {
    number: usize,
    script: Script,
    /// The number of lines in `script`, including its header.
    line_count: usize,
    /// The values that must be chosen after the last command. `None` if the test only checks the invariants.
    expected: Option<BTreeSet<char>>,
}

impl Test {
    /// Parses a test. Errors number its lines from 1, so if the text starts with a line break, line 1 is empty.
    fn parse(number: usize, source: &str) -> Result<Self, ScriptError> {
        let mut lines: Vec<&str> = source.trim_end().lines().collect();
        let expected = lines.last().and_then(|line| parse_expectation(line));
        if expected.is_some() {
            lines.pop();
        }

        if let Some(position) = lines.iter().position(|line| line.trim_start().starts_with("expect")) {
            let message =
                "an expectation must be the last line, in the form `expect chosen a` or `expect chosen nothing`"
                    .to_owned();
            return Err(ScriptError { line: position + 1, what: message });
        }

        let header = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\n";
        let header_lines = header.lines().count();
        let text = format!("{header}{}\n# the end\n", lines.join("\n"));
        let script = Script::parse(&text)
            .map_err(|error| ScriptError { line: error.line.saturating_sub(header_lines), what: error.what })?;

        Ok(Self { number, script, line_count: text.lines().count(), expected })
    }

    /// Returns the script without the commands that are impossible with `rules`, and with a final `stabilize`.
    fn runnable_script(&self, rules: &'static Rules) -> Script {
        self.script.corrected(ClusterSpec::TWO_PROPOSERS.world(rules))
    }

    /// Like [`runnable_script`](Self::runnable_script), but stops before the final `stabilize`, at the point where the
    /// expectation is checked.
    fn script_until_expectation(&self, rules: &'static Rules) -> Script {
        self.runnable_script(rules).before(self.line_count + 1)
    }

    /// Whether the test fails with `rules`, because a consensus invariant is violated or the expectation is false.
    fn fails(&self, rules: &'static Rules) -> bool {
        !self.violated_invariants(rules, &Invariant::CONSENSUS).is_empty()
            || self.expected.as_ref().is_some_and(|expected| *expected != self.chosen_values(rules))
    }

    /// Returns the members of `invariants` that the test violates with `rules`.
    fn violated_invariants(&self, rules: &'static Rules, invariants: &[Invariant]) -> Vec<Invariant> {
        let replayed =
            self.runnable_script(rules).replay_judged(ClusterSpec::TWO_PROPOSERS.world(rules), invariants, &mut ());
        let Ok(replayed) = replayed else { return Vec::new() };
        replayed.violated.into_iter().map(|(invariant, _)| invariant).collect()
    }

    /// Returns the values that are chosen after the last command, before the remaining messages are delivered.
    fn chosen_values(&self, rules: &'static Rules) -> BTreeSet<char> {
        let replayed = self.script_until_expectation(rules).replay(ClusterSpec::TWO_PROPOSERS.world(rules), &mut ());
        let Ok(replayed) = replayed else { return BTreeSet::new() };
        chosen_votes(&replayed.world).iter().map(|vote| vote.value).collect()
    }

    /// Lists the commands that can't be executed with the correct rules or with any wrong version.
    fn impossible_commands(&self) -> Vec<String> {
        let all_rules = std::iter::once(&Rules::CORRECT).chain(versions_to_catch().map(|version| &version.rules));
        let scripts: Vec<Script> = all_rules.map(|rules| self.runnable_script(rules)).collect();

        let possible_commands: Vec<&str> = scripts.iter().map(Script::texts).flat_map(|(_, lines)| lines).collect();
        let is_impossible = |command: &&str| !possible_commands.contains(command);

        let (_, commands) = self.script.texts();
        commands
            .into_iter()
            .filter(is_impossible)
            .map(|command| format!("`{command}` in test {}", self.number))
            .collect()
    }

    /// Renders the test's run with a wrong version. If `version` is `None`, the run uses the correct rules and stops at
    /// the expectation.
    fn render(&self, version: Option<&'static Version>) -> Shown {
        let script = match version {
            Some(version) => self.runnable_script(&version.rules),
            None => self.script_until_expectation(&Rules::CORRECT),
        };

        let (_, command_lines) = script.texts();
        let commands = command_lines.join("\n") + "\n";
        Shown::for_test(self.number, ClusterSpec::TWO_PROPOSERS, &commands, version)
    }
}

/// Parses an `expect chosen` line into the set of expected values. Returns `None` for any other line.
fn parse_expectation(line: &str) -> Option<BTreeSet<char>> {
    match *line.split_whitespace().collect::<Vec<_>>().as_slice() {
        ["expect", "chosen", "nothing"] => Some(BTreeSet::new()),
        ["expect", "chosen", value] => value.parse().ok().map(|value| BTreeSet::from([value])),
        _ => None,
    }
}

const EXTEND_TEST_HINT: &str = "but no wrong value has been chosen or learned yet. Extend that test until one is.";
const SKIPPED_MESSAGE: &str = "These commands were skipped, because they can't be carried out with the correct rules \
                               or with any buggy version: ";
