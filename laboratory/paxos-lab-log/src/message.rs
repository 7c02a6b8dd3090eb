//! A node's messages and outputs. They wrap those of `paxos-small`, and add variants for reads and for the application.

use std::fmt;

use paxos_messages::{Ballot, Slot, multi};

use crate::{Command, Numbered};

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
#[expect(missing_docs, reason = "the sentence of each message explains its fields")]
pub enum Message {
    /// A `paxos-small` message.
    Log(paxos_small::Message<Command>),
    /// A leadership check for a read: "Am I still the leader in this ballot?" `question` is its sequence number.
    Question { ballot: Ballot, question: u64 },
    /// The reply to a `Question`: "When this question arrived, I hadn't promised a higher ballot."
    Confirm { ballot: Ballot, question: u64 },
}

/// What a node reports to its clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
#[expect(missing_docs, reason = "the sentence of each output explains its fields")]
pub enum Output {
    /// A `paxos-small` output.
    Log(multi::Output<Command>),
    /// The leader responds to `command` with `text`.
    Answer { command: Numbered, text: String },
    /// The leader responds to `read` with `text`.
    Read { read: u64, text: String },
    /// The node has taken a snapshot and restored its state from it. `text` is the restored text.
    Restored { text: String },
    /// The node's log now starts at `slot` (see [`Request::BeginAt`](crate::Request::BeginAt)).
    Begins { slot: Slot },
    /// The node has rejected a membership change. `possible` is the only change that the invariant checkers can track,
    /// or `None` if the voters are fixed.
    OtherChange { possible: Option<Command> },
}

/// A record that a node writes to its disk.
pub type Record = paxos_small::Record<Command>;

/// What a node does in response to an event.
pub type Effects = paxos_process::Effects<Message, Record, multi::Timer, Output>;

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(message) => write!(f, "{message}"),
            Self::Question { ballot, question } => write!(f, "Question {ballot} q{question}"),
            Self::Confirm { ballot, question } => write!(f, "Confirm {ballot} q{question}"),
        }
    }
}

/// A recorded run (`paxos-run/1`) stores these texts, and its replay compares them, so the wording must not change.
impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(output) => write!(f, "{output}"),
            Self::Answer { command, text } => write!(f, "answers {command} with {text:?}"),
            Self::Read { read, text } => write!(f, "answers read {read} with {text:?}"),
            Self::Restored { text } => write!(f, "goes on from a snapshot with {text:?}"),
            Self::Begins { slot } => write!(f, "has a snapshot of all slots below {slot}"),
            Self::OtherChange { possible: Some(change) } => write!(f, "refuses all changes except `{change}`"),
            Self::OtherChange { possible: None } => f.write_str("refuses the change: it needs `option members`"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outputs_keep_the_wording_that_recorded_runs_contain() {
        let command = Numbered { client: 'A', number: 1, letter: 'x' };
        let text = || "x".to_owned();
        let possible = "members 1: n2, window 1".parse().ok();

        for (output, recorded_text) in [
            (Output::Answer { command, text: text() }, "answers A1:x with \"x\""),
            (Output::Read { read: 2, text: text() }, "answers read 2 with \"x\""),
            (Output::Restored { text: text() }, "goes on from a snapshot with \"x\""),
            (Output::Begins { slot: Slot(3) }, "has a snapshot of all slots below s3"),
            (Output::OtherChange { possible }, "refuses all changes except `members 1: n2, window 1`"),
            (Output::OtherChange { possible: None }, "refuses the change: it needs `option members`"),
        ] {
            assert_eq!(output.to_string(), recorded_text);
        }
    }
}
