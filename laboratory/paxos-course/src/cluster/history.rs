//! The requests of the clients with their answers, and the mistakes that they show.

use std::{error::Error, fmt};

use anyhow::bail;
use paxos_judge::{Action, Before, Call, End, Verdict, judge};

/// A mistake of the student's log, in a sentence without its full stop. Any other error is a failure of the command.
#[derive(Debug)]
pub(super) struct Mistake(pub(super) String);

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for Mistake {}

/// A request with all its copies. Times are in nanoseconds.
pub(super) struct Request {
    pub(super) client: char,
    /// The letter of a write. No other write has the same one. `None` for a read.
    pub(super) letter: Option<char>,
    pub(super) sent: u64,
    /// The time and the text of the answer.
    pub(super) answer: Option<(u64, String)>,
}

/// The requests that have ended.
#[derive(Default)]
pub(super) struct History(pub(super) Vec<Request>);

impl History {
    /// The number of writes with an answer.
    pub(super) fn acknowledged(&self) -> usize {
        self.writes().count()
    }

    /// The letter of each acknowledged write, and the time of its answer.
    fn writes(&self) -> impl Iterator<Item = (char, u64)> {
        self.0.iter().filter_map(|request| Some((request.letter?, request.answer.as_ref()?.0)))
    }

    /// Fails with a [`Mistake`] unless a single text could have given all answers. No request may be in progress.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        if let Some(mistake) = self.0.iter().find_map(|request| self.plain_mistake(request)) {
            bail!(Mistake(mistake));
        }
        match judge(&self.calls())? {
            Verdict::Linearizable { .. } => Ok(()),
            Verdict::NotLinearizable(_) => {
                bail!(Mistake(
                    "the history is not linearizable: no order of the requests explains the responses".into()
                ))
            }
            undecided @ Verdict::Undecided { .. } => bail!("cannot check the history for linearizability: {undecided}"),
        }
    }

    /// A mistake in an answer that a student can see without a search.
    fn plain_mistake(&self, Request { client, letter, sent, answer }: &Request) -> Option<String> {
        let (_, text) = answer.as_ref()?;
        let mut letters = self.0.iter().filter_map(|request| request.letter);
        let what = if let Some(twice) = letters.find(|letter| 1 < text.matches(*letter).count()) {
            format!("the write of `{twice}` was executed more than once")
        } else if let Some((lost, _)) = self.writes().find(|(letter, at)| at < sent && !text.contains(*letter)) {
            format!("the acknowledged write of `{lost}` is missing from a later response")
        } else {
            let letter = letter.filter(|letter| !text.ends_with(*letter))?;
            format!("the response to the write of `{letter}` does not end with that letter")
        };
        Some(format!("{what}: client {client} received {}", shown(text)))
    }

    /// The history for `paxos-judge`, in which the text is the value of one key. An empty text is no value.
    pub(super) fn calls(&self) -> Vec<Call> {
        let value = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let call = |Request { client, letter, sent, answer }: &Request| {
            let text = answer.as_ref().map(|(_, text)| text.as_str());
            let action = match *letter {
                None => Action::Get { result: text.and_then(value) },
                Some(letter) => {
                    let value = text.map(|text| value(text.strip_suffix(letter).unwrap_or(text)));
                    Action::Append { suffix: letter.to_string(), before: Before { existed: None, value } }
                }
            };
            let end = answer.as_ref().map_or(End::Unknown, |(at, _)| End::Returned(*at));
            Call { client: u64::from(*client) - u64::from('A') + 1, key: "text".to_owned(), action, invoke: *sent, end }
        };
        self.0.iter().map(call).collect()
    }
}

/// A text in quotes. A wrong rule can make it very long, so only its beginning is shown.
pub(super) fn shown(text: &str) -> String {
    let (first, rest) = text.split_at(text.floor_char_boundary(70));
    format!("{first:?}{}", if rest.is_empty() { "" } else { "…" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_wrong_answer_is_named() {
        // A client writes `a`, writes `b`, and reads.
        let check = |answers: [&str; 3], expected: &str| {
            let requests = [(1, Some('a')), (3, Some('b')), (5, None)].into_iter().zip(answers);
            let requests = requests.map(|((sent, letter), text)| Request {
                client: 'A',
                letter,
                sent,
                answer: Some((sent + 1, text.into())),
            });
            let found = History(requests.collect()).check().map_or_else(|error| error.to_string(), |()| "right".into());
            assert!(found.starts_with(expected), "{answers:?}: {found}");
        };
        check(["a", "ab", "ab"], "right");
        check(["a", "ab", "aba"], "the write of `a` was executed more than once");
        check(["a", "ab", "a"], "the acknowledged write of `b` is missing");
        check(["", "a", "ab"], "the response to the write of `a` does not end");
        check(["a", "ab", "ba"], "the history is not linearizable");
    }
}
