//! The checks at the end of a run with real nodes, and their verdict.

use std::fmt::Display;

use paxos_judge::{Call, judge};
use serde_json::{Value, json};

use crate::output::UNDECIDED;

/// A number followed by its noun, such as `1 run`, `2 crashes` or `0 retries`.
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

/// The results of all checks of a run.
#[derive(Default)]
pub struct Checks {
    /// Whether each check has passed, and its text. `None` if the history was too hard to check.
    answers: Vec<(Option<bool>, String)>,
    /// The reasons why checks failed. A reason can have several lines.
    pub why: Vec<String>,
}

impl Checks {
    /// Adds the result of a check.
    pub fn add(&mut self, held: bool, text: impl Into<String>) {
        self.answers.push((Some(held), text.into()));
    }

    /// Checks that a client history is linearizable.
    pub fn check_history(&mut self, history: &[Call]) {
        use paxos_judge::Verdict::{Linearizable, Undecided};
        let judged = judge(history).map_err(|error| error.to_string());
        let (held, checked) = match &judged {
            Ok(Linearizable { calls, keys }) => {
                (Some(true), format!(" ({} on {})", counted(calls, "operation"), counted(keys, "key")))
            }
            Ok(Undecided { .. }) => (None, " (undecided: too hard to check)".to_owned()),
            _ => (Some(false), String::new()),
        };
        if held != Some(true) {
            self.why.push(judged.map_or_else(|error| error, |verdict| verdict.to_string()));
        }
        self.answers.push((held, format!("the client history is linearizable{checked}")));
    }

    /// The exit code: 0 if all checks have passed, 1 if one has failed, or 3 if the history was too hard to check.
    #[must_use]
    pub fn code(&self) -> u8 {
        let some = |held| self.answers.iter().any(|answer| answer.0 == held);
        match (some(Some(false)), some(None)) {
            (true, _) => 1,
            (false, true) => UNDECIDED,
            (false, false) => 0,
        }
    }

    /// The verdict as a word.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self.code() {
            0 => "held",
            UNDECIDED => "undecided",
            _ => "VIOLATED",
        }
    }

    /// Each check as a line of text.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let word = |held: Option<bool>| match held {
            Some(true) => "yes",
            Some(false) => "NO",
            None => "?",
        };
        self.answers.iter().map(move |(held, text)| format!("  {:<3}  {text}", word(*held)))
    }

    /// Each check as a JSON object.
    #[must_use]
    pub fn to_json(&self) -> Vec<Value> {
        self.answers.iter().map(|(held, text)| json!({ "check": text, "held": *held == Some(true) })).collect()
    }

    /// Tests a verdict: exactly the checks with these words in their texts must not have passed.
    ///
    /// # Panics
    ///
    /// If other checks have failed, or one of these has passed.
    #[track_caller]
    pub fn must_fail(&self, words: &[&str]) {
        let failed = self.answers.iter().filter(|(held, _)| *held != Some(true)).map(|(_, text)| text.as_str());
        let failed: Vec<&str> = failed.collect();
        let are_expected = failed.iter().zip(words).all(|(text, words)| text.contains(words));
        assert!(failed.len() == words.len() && are_expected, "the failed checks are {failed:?}, not {words:?}");
        assert_eq!(self.code(), u8::from(!words.is_empty()));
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
        let answers = [Some(true), Some(false), None].map(|held| (held, "check".to_owned())).to_vec();
        let lines: Vec<String> = Checks { answers, why: Vec::new() }.lines().collect();
        assert_eq!(lines, ["  yes  check", "  NO   check", "  ?    check"]);
    }
}
