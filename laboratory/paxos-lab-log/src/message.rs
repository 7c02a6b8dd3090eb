//! The messages and outputs of the small log, and those that reads and the application add.

use std::fmt;

use paxos_messages::{Ballot, Slot, multi};

use crate::{Command, Numbered};

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
#[expect(missing_docs, reason = "the sentence of each message explains its fields")]
pub enum Message {
    /// A message of the small log.
    Log(paxos_small::Message<Command>),
    /// "Do I still lead in this ballot?" The leader numbers its questions.
    Question { ballot: Ballot, question: u64 },
    /// "When this question arrived, I had promised no higher ballot."
    Confirm { ballot: Ballot, question: u64 },
}

/// What a node tells its clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
#[expect(missing_docs, reason = "the sentence of each output explains its fields")]
pub enum Output {
    /// An output of the small log.
    Log(multi::Output<Command>),
    /// The leader answers this command with this text.
    Answer { command: Numbered, text: String },
    /// The leader answers this read with this text.
    Read { read: u64, text: String },
    /// The node has replaced its state with a snapshot of it, which has this text.
    Restored { text: String },
    /// The log of the node begins at this slot.
    Begins { slot: Slot },
    /// The node refuses a change of voters, because only this one is possible.
    OtherChange { possible: Option<Command> },
}

/// What a node writes to its disk.
pub type Record = paxos_small::Record<Command>;

/// What a node does in answer to an event.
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
        let (command, text) = (Numbered { client: 'A', number: 1, letter: 'x' }, || "x".to_owned());
        let possible = "members 1: n2, window 1".parse().ok();
        for (output, recorded) in [
            (Output::Answer { command, text: text() }, "answers A1:x with \"x\""),
            (Output::Read { read: 2, text: text() }, "answers read 2 with \"x\""),
            (Output::Restored { text: text() }, "goes on from a snapshot with \"x\""),
            (Output::Begins { slot: Slot(3) }, "has a snapshot of all slots below s3"),
            (Output::OtherChange { possible }, "refuses all changes except `members 1: n2, window 1`"),
            (Output::OtherChange { possible: None }, "refuses the change: it needs `option members`"),
        ] {
            assert_eq!(output.to_string(), recorded);
        }
    }
}
