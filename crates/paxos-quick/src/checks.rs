//! Collects the results of the checks at the end of a run on real nodes, and turns them into a verdict. Also provides
//! [`counted`], which formats counts in messages.

use std::fmt::Display;

use paxos_judge::{Call, judge};
use serde_json::{Value, json};

use crate::output::UNDECIDED;

/// Formats a count with the singular or plural form of `noun`, such as `1 run`, `2 crashes` or `0 retries`.
#[must_use]
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    match noun.strip_suffix("ry") {
        _ if count == "1" => format!("1 {noun}"),
        Some(stem) => format!("{count} {stem}ries"),
        None if noun.ends_with("sh") => format!("{count} {noun}es"),
        None => format!("{count} {noun}s"),
    }
}

/// The result of one check.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Passed,
    Failed,
    /// The run shows neither, for example because its client history was too hard to check.
    Undecided,
}

/// The results of all the checks on one run.
#[derive(Default)]
pub struct Checks {
    /// Each check's outcome and description.
    results: Vec<(Outcome, String)>,
    /// Explanations of the checks that didn't pass. Each one can span several lines.
    pub reasons: Vec<String>,
}

impl Checks {
    /// Records the result of a check.
    pub fn add(&mut self, passed: bool, description: impl Into<String>) {
        let outcome = if passed { Outcome::Passed } else { Outcome::Failed };
        self.results.push((outcome, description.into()));
    }

    /// Records something that the run should have tested but didn't, which prevents it from passing.
    pub fn add_untested(&mut self, description: impl Into<String>) {
        self.results.push((Outcome::Undecided, description.into()));
    }

    /// Checks that a client history is linearizable and records the result. A malformed history counts as a failure.
    pub fn check_history(&mut self, history: &[Call]) {
        use paxos_judge::Verdict::{Linearizable, Undecided};

        let result = judge(history).map_err(|error| error.to_string());
        let (outcome, details) = match &result {
            Ok(Linearizable { calls, keys }) => {
                (Outcome::Passed, format!(" ({} on {})", counted(calls, "operation"), counted(keys, "key")))
            }
            Ok(Undecided { .. }) => (Outcome::Undecided, " (undecided: too hard to check)".to_owned()),
            _ => (Outcome::Failed, String::new()),
        };

        if outcome != Outcome::Passed {
            self.reasons.push(result.map_or_else(|error| error, |verdict| verdict.to_string()));
        }
        self.results.push((outcome, format!("the client history is linearizable{details}")));
    }

    /// Returns the exit code: 0 if all checks passed, 1 if any failed, or otherwise 3.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        let any_failed = self.results.iter().any(|(outcome, _)| *outcome == Outcome::Failed);
        let any_undecided = self.results.iter().any(|(outcome, _)| *outcome == Outcome::Undecided);
        match (any_failed, any_undecided) {
            (true, _) => 1,
            (false, true) => UNDECIDED,
            (false, false) => 0,
        }
    }

    /// Returns the overall verdict as a single word: `held` if all checks passed, `undecided` or `VIOLATED`.
    #[must_use]
    pub fn verdict(&self) -> &'static str {
        match self.exit_code() {
            0 => "held",
            UNDECIDED => "undecided",
            _ => "VIOLATED",
        }
    }

    /// Formats each check as a line of text.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let label = |outcome: Outcome| match outcome {
            Outcome::Passed => "yes",
            Outcome::Failed => "NO",
            Outcome::Undecided => "?",
        };
        self.results.iter().map(move |(outcome, description)| format!("  {:<3}  {description}", label(*outcome)))
    }

    /// Formats each check as a JSON object.
    #[must_use]
    pub fn to_json(&self) -> Vec<Value> {
        self.results
            .iter()
            .map(|(outcome, description)| json!({ "check": description, "held": *outcome == Outcome::Passed }))
            .collect()
    }

    /// Asserts that exactly the expected checks didn't pass. Each item of `expected` is part of one check's
    /// description, in the order in which the checks were added. Used by tests.
    ///
    /// # Panics
    ///
    /// If another check didn't pass, if one of the expected checks did, or if the overall verdict is undecided.
    #[track_caller]
    pub fn assert_failures(&self, expected: &[&str]) {
        let failed = self
            .results
            .iter()
            .filter(|(outcome, _)| *outcome != Outcome::Passed)
            .map(|(_, description)| description.as_str());
        let failed: Vec<&str> = failed.collect();
        let all_match = failed.iter().zip(expected).all(|(description, fragment)| description.contains(fragment));

        assert!(failed.len() == expected.len() && all_match, "the failed checks are {failed:?}, not {expected:?}");
        assert_eq!(self.exit_code(), u8::from(!expected.is_empty()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nouns_agree_with_their_numbers() {
        let texts = [(1, "crash"), (2, "crash"), (0, "retry"), (11, "key")].map(|(count, noun)| counted(count, noun));
        assert_eq!(texts, ["1 crash", "2 crashes", "0 retries", "11 keys"]);
    }

    #[test]
    fn an_undecided_check_is_not_shown_as_failed() {
        let outcomes = [Outcome::Passed, Outcome::Failed, Outcome::Undecided];
        let results = outcomes.map(|outcome| (outcome, "check".to_owned())).to_vec();
        let lines: Vec<String> = Checks { results, reasons: Vec::new() }.lines().collect();
        assert_eq!(lines, ["  yes  check", "  NO   check", "  ?    check"]);
    }
}
