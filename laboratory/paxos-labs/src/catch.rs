//! Lab 6: the student writes tests, and each wrong version must fail in one of them.

use std::collections::BTreeSet;

use paxos_mistakes::Mistake;
use paxos_sim::{Invariant, Script, ScriptError};

use crate::{LABS, Rules, Shown, Verdict, Version, answers, notes::listed, run::chosen, search::Place};

/// The wrong versions of earlier labs that the tests must catch. The first ones are easy to catch.
const KNOWN: [&str; 6] = ["M7", "A1", "A2", "M3b", "M2", "M9"];

/// Wrong versions that only prevent progress. No run of an earlier lab catches them, because only an expectation does.
static OWN: [Version; 2] = [
    refuses(
        "P1",
        "# P1: an acceptor votes only in the ballot that it has promised.\n#\n# Its vote is needed too.",
        Rules { accept: answers::catch_p1::accept, ..Rules::CORRECT },
    ),
    refuses(
        "P2",
        "# P2: an acceptor that has voted never promises another ballot.\n#\n# Its vote may be the only one.",
        Rules { prepare: answers::catch_p2::prepare, ..Rules::CORRECT },
    ),
];

const fn refuses(name: &'static str, script: &'static str, rules: Rules) -> Version {
    Version { mistake: Mistake { name, script }, rules, is_same: false, does: "" }
}

/// Judges the tests of a student. Each is the commands of a script, and can end with `expect chosen VALUE` or
/// `expect chosen nothing`. A test must pass with the correct rules.
#[must_use]
pub fn judge_tests(tests: &[&str]) -> Verdict {
    let mut read = Vec::new();
    for (number, test) in (1..).zip(tests) {
        let test = match Test::parse(number, test) {
            Ok(test) => test,
            Err(error) => return Verdict::without_run(&format!("test {number} is not a valid script: {error}"), ""),
        };
        let found = test.chosen(&Rules::CORRECT);
        if let Some(expected) = test.expected.as_ref().filter(|expected| **expected != found) {
            let names = |values: &BTreeSet<char>| listed(values.iter().map(|it| format!("`{it}`")), " and ", "nothing");
            let [expected, found] = [expected, &found].map(names);
            let mistake = format!(
                "test {number} expects {expected} to be chosen, but with the correct rules {found} is chosen by then"
            );
            return Verdict { shown: Some(test.shown(None)), ..Verdict::without_run(&mistake, &skipped(&[test])) };
        }
        read.push(test);
    }
    let (caught, missed): (Vec<&Version>, Vec<&Version>) =
        wanted().partition(|version| read.iter().any(|test| test.fails(&version.rules)));
    let names = listed(caught.iter().map(|version| version.mistake.name), ", ", "none");
    let found = format!("Your tests catch {} of {} buggy versions: {names}.", caught.len(), wanted().count());
    let Some(missed) = missed.first() else { return Verdict { consequence: found, ..Verdict::default() } };
    let (rule, _) = missed.mistake.explanation();
    let mistake = format!("no test catches {}: {rule}", missed.mistake.name);
    let near = read.iter().find_map(|test| Some((test, *test.violated(&missed.rules, &Invariant::ALL).first()?)));
    let begun = near.map_or_else(String::new, |(Test { number, .. }, invariant)| {
        format!(" With {}, test {number} violates {}, {UNFINISHED}", missed.mistake.name, invariant.name())
    });
    let shown = near.map(|(test, _)| test).or(read.last()).map(|test| test.shown(Some(missed)));
    Verdict { shown, ..Verdict::without_run(&mistake, format!("{found}{begun}\n{}", skipped(&read)).trim_end()) }
}

/// Names the commands that are never possible, in a sentence. Empty if there are none.
fn skipped(tests: &[Test]) -> String {
    let never: Vec<String> = tests.iter().flat_map(Test::never_possible).collect();
    if never.is_empty() { String::new() } else { format!("{NEVER}{}.", never.join(", ")) }
}

/// The wrong versions that the tests must catch.
fn wanted() -> impl Iterator<Item = &'static Version> {
    let version = |name: &&str| LABS.iter().flat_map(|lab| lab.wrong).find(|version| version.mistake.name == *name);
    KNOWN.iter().filter_map(version).chain(&OWN)
}

/// A test of a student.
struct Test {
    number: usize,
    script: Script,
    /// The number of lines in the script.
    lines: usize,
    /// The values that must be chosen after the last command. `None` if only the invariants must hold.
    expected: Option<BTreeSet<char>>,
}

impl Test {
    /// Reads a test. Errors count its lines from 1, and the first line is empty if the text begins with a line break.
    fn parse(number: usize, test: &str) -> Result<Self, ScriptError> {
        let mut lines: Vec<&str> = test.trim_end().lines().collect();
        let expected = lines.last().and_then(|line| expectation(line));
        if expected.is_some() {
            lines.pop();
        }
        if let Some(wrong) = lines.iter().position(|line| line.trim_start().starts_with("expect")) {
            let what = "an expectation must be the last line, in the form `expect chosen a` or `expect chosen nothing`"
                .to_owned();
            return Err(ScriptError { line: wrong + 1, what });
        }
        let head = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\n";
        let above = head.lines().count();
        let text = format!("{head}{}\n# the end\n", lines.join("\n"));
        let script = Script::parse(&text)
            .map_err(|error| ScriptError { line: error.line.saturating_sub(above), what: error.what })?;
        Ok(Self { number, script, lines: text.lines().count(), expected })
    }

    /// The commands that are possible with these rules, and `stabilize` at the end.
    fn possible(&self, rules: &'static Rules) -> Script {
        self.script.corrected(Place::TWO.world(rules))
    }

    /// The same commands without `stabilize`. The student expects something at this moment.
    fn until_expectation(&self, rules: &'static Rules) -> Script {
        self.possible(rules).before(self.lines + 1)
    }

    /// Whether an invariant fails with these rules, or the expectation of the student is false.
    fn fails(&self, rules: &'static Rules) -> bool {
        !self.violated(rules, &Invariant::CONSENSUS).is_empty()
            || self.expected.as_ref().is_some_and(|expected| *expected != self.chosen(rules))
    }

    /// Those of `invariants` that fail with these rules.
    fn violated(&self, rules: &'static Rules, invariants: &[Invariant]) -> Vec<Invariant> {
        let replayed = self.possible(rules).replay_judged(Place::TWO.world(rules), invariants, &mut ());
        replayed.map_or_else(|_| Vec::new(), |replayed| replayed.violated.into_iter().map(|(it, _)| it).collect())
    }

    /// The values that are chosen after the last command, before all messages arrive.
    fn chosen(&self, rules: &'static Rules) -> BTreeSet<char> {
        let replayed = self.until_expectation(rules).replay(Place::TWO.world(rules), &mut ());
        replayed.map(|replayed| chosen(&replayed.world).iter().map(|vote| vote.value).collect()).unwrap_or_default()
    }

    /// The commands that are possible neither with the correct rules nor with a wrong version.
    fn never_possible(&self) -> Vec<String> {
        let all = std::iter::once(&Rules::CORRECT).chain(wanted().map(|version| &version.rules));
        let possible: Vec<Script> = all.map(|rules| self.possible(rules)).collect();
        let is_never = |command: &&str| possible.iter().all(|script| !script.texts().1.contains(command));
        let never = self.script.texts().1.into_iter().filter(is_never);
        never.map(|command| format!("`{command}` in test {}", self.number)).collect()
    }

    /// The run of this test with a wrong version, or until its expectation with the correct rules.
    fn shown(&self, version: Option<&'static Version>) -> Shown {
        let script =
            version.map_or_else(|| self.until_expectation(&Rules::CORRECT), |version| self.possible(&version.rules));
        let commands = script.texts().1.join("\n") + "\n";
        Shown::test(self.number, Place::TWO, &commands, version)
    }
}

/// The values that the last line of a test expects. `None` if this line is another command.
fn expectation(line: &str) -> Option<BTreeSet<char>> {
    match *line.split_whitespace().collect::<Vec<_>>().as_slice() {
        ["expect", "chosen", "nothing"] => Some(BTreeSet::new()),
        ["expect", "chosen", value] => value.parse().ok().map(|value| BTreeSet::from([value])),
        _ => None,
    }
}

const UNFINISHED: &str = "but no wrong value has been chosen or learned yet. Extend that test until one is.";
const NEVER: &str = "These commands were skipped, because they can't be carried out with the correct rules or with any \
                     buggy version: ";
