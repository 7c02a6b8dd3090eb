//! Records the clients' requests and responses in `paxos lab cluster`, and checks them for signs of a bug.
//!
//! The replicated state is a single string. A write appends one letter, and both reads and writes return the whole
//! string.

use std::{error::Error, fmt};

use anyhow::bail;
use paxos_judge::{Action, Before, Call, End, Verdict, judge};

/// A bug in the student's log, described in a sentence without a full stop. Any other error type means that the command
/// itself failed.
#[derive(Debug)]
pub(super) struct StudentBug(pub(super) String);

impl fmt::Display for StudentBug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for StudentBug {}

/// A client request, including all its retries. Times are in nanoseconds.
pub(super) struct Request {
    pub(super) client: char,
    /// The letter to append, which is unique to this write. `None` for a read.
    pub(super) letter: Option<char>,
    pub(super) sent_at: u64,
    /// When the response arrived, and its text.
    pub(super) response: Option<(u64, String)>,
}

/// The requests that have completed or been abandoned.
#[derive(Default)]
pub(super) struct History {
    pub(super) requests: Vec<Request>,
}

impl History {
    pub(super) fn acknowledged_write_count(&self) -> usize {
        self.acknowledged_writes().count()
    }

    /// Returns the letter of each acknowledged write and the time of its response.
    fn acknowledged_writes(&self) -> impl Iterator<Item = (char, u64)> {
        self.requests.iter().filter_map(|request| {
            let (acknowledged_at, _) = request.response.as_ref()?;
            Some((request.letter?, *acknowledged_at))
        })
    }

    /// Fails with a [`StudentBug`] unless the history is linearizable. Call this only while no request is in progress.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        if let Some(bug) = self.requests.iter().find_map(|request| self.find_obvious_bug(request)) {
            bail!(StudentBug(bug));
        }

        match judge(&self.to_calls())? {
            Verdict::Linearizable { .. } => Ok(()),
            Verdict::NotLinearizable(_) => {
                bail!(StudentBug(
                    "the history is not linearizable: no order of the requests explains the responses".into()
                ))
            }
            undecided @ Verdict::Undecided { .. } => bail!("cannot check the history for linearizability: {undecided}"),
        }
    }

    /// Describes a bug that is evident from this request's response, without a linearizability search.
    fn find_obvious_bug(&self, Request { client, letter, sent_at, response }: &Request) -> Option<String> {
        let (_, text) = response.as_ref()?;
        let mut written_letters = self.requests.iter().filter_map(|request| request.letter);
        let duplicate_letter = written_letters.find(|letter| text.matches(*letter).count() > 1);
        let lost_write = self
            .acknowledged_writes()
            .find(|(letter, acknowledged_at)| acknowledged_at < sent_at && !text.contains(*letter));

        let description = if let Some(duplicate) = duplicate_letter {
            format!("the write of `{duplicate}` was executed more than once")
        } else if let Some((lost, _)) = lost_write {
            format!("the acknowledged write of `{lost}` is missing from a later response")
        } else {
            let letter = letter.filter(|letter| !text.ends_with(*letter))?;
            format!("the response to the write of `{letter}` does not end with that letter")
        };
        Some(format!("{description}: client {client} received {}", quote_truncated(text)))
    }

    /// Converts the history for the linearizability checker, `paxos-judge`. The text becomes the value of a single key,
    /// and an empty text means that the key is absent.
    pub(super) fn to_calls(&self) -> Vec<Call> {
        let to_value = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let to_call = |Request { client, letter, sent_at, response }: &Request| {
            let text = response.as_ref().map(|(_, text)| text.as_str());
            let action = match *letter {
                None => Action::Get { result: text.and_then(to_value) },
                Some(letter) => {
                    // The checker expects the value from before the append.
                    let value = text.map(|text| to_value(text.strip_suffix(letter).unwrap_or(text)));
                    Action::Append { suffix: letter.to_string(), before: Before { existed: None, value } }
                }
            };

            let end = response.as_ref().map_or(End::Unknown, |(time, _)| End::Returned(*time));
            let client_number = u64::from(*client) - u64::from('A') + 1;
            Call { client: client_number, key: "text".to_owned(), action, invoke: *sent_at, end }
        };

        self.requests.iter().map(to_call).collect()
    }
}

/// Quotes a text for a message. An incorrect rule can make the text very long, so only its start is shown.
pub(super) fn quote_truncated(text: &str) -> String {
    const MAX_QUOTED_BYTES: usize = 70;

    let (prefix, rest) = text.split_at(text.floor_char_boundary(MAX_QUOTED_BYTES));
    format!("{prefix:?}{}", if rest.is_empty() { "" } else { "…" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_incorrect_response_is_diagnosed() {
        // A client writes `a`, writes `b`, and reads.
        let assert_diagnosis = |responses: [&str; 3], expected: &str| {
            let requests = [(1, Some('a')), (3, Some('b')), (5, None)].into_iter().zip(responses);
            let requests = requests.map(|((sent_at, letter), text)| Request {
                client: 'A',
                letter,
                sent_at,
                response: Some((sent_at + 1, text.into())),
            });
            let history = History { requests: requests.collect() };
            let diagnosis = history.check().map_or_else(|error| error.to_string(), |()| "right".into());
            assert!(diagnosis.starts_with(expected), "{responses:?}: {diagnosis}");
        };

        assert_diagnosis(["a", "ab", "ab"], "right");
        assert_diagnosis(["a", "ab", "aba"], "the write of `a` was executed more than once");
        assert_diagnosis(["a", "ab", "a"], "the acknowledged write of `b` is missing");
        assert_diagnosis(["", "a", "ab"], "the response to the write of `a` does not end");
        assert_diagnosis(["a", "ab", "ba"], "the history is not linearizable");
    }
}
