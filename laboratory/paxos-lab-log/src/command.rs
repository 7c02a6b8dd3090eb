//! The commands that the log stores, and their syntax in scripts.

use std::{fmt, str::FromStr};

use paxos_members::Members;
use paxos_process::NodeSet;

/// The value in a slot: `Entry::Noop` or `Entry::Command(command)`.
pub type Entry = paxos_messages::multi::Entry<Command>;

/// A vote in one slot. Its fields are `ballot` and `value`.
pub type Vote = paxos_messages::Vote<Entry>;

/// A command for the replicated state machine, whose state is a piece of text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Command {
    /// `x`: appends this letter to the text every time the command is delivered.
    Letter(char),
    /// `A1:x`: appends a letter only once, even if the log contains duplicates of the command.
    Numbered(Numbered),
    /// `members 1: n3 n4 n5, window 2` or `voters n3 n4 n5`: changes the voters.
    Members {
        /// The new voters.
        voters: NodeSet,
        /// The cluster's α, the number of slots before the change takes effect. The invariant checkers parse it from
        /// the command's text. It is 0 for a `voters` command, which they don't track.
        window: u64,
    },
}

/// A command that carries its client's name and a sequence number, so that duplicates can be detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Numbered {
    /// The client, such as `A`.
    pub client: char,
    /// The sequence number. Each client starts at 1.
    pub number: u64,
    /// The letter to append.
    pub letter: char,
}

impl fmt::Display for Numbered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}:{}", self.client, self.number, self.letter)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Letter(letter) => write!(f, "{letter}"),
            Self::Numbered(command) => write!(f, "{command}"),
            Self::Members { voters, window: 0 } => write!(f, "voters{}", space_prefixed(*voters)),
            Self::Members { voters, window } => write!(f, "members 1:{}, window {window}", space_prefixed(*voters)),
        }
    }
}

/// Formats `nodes` with a space before each one, as in `" n1 n2"`.
pub(crate) fn space_prefixed(nodes: NodeSet) -> String {
    nodes.iter().map(|node| format!(" {node}")).collect()
}

impl FromStr for Command {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let parse_numbered = || {
            let (command_id, letter) = text.split_once(':')?;
            let client = command_id.chars().next().filter(char::is_ascii_uppercase)?;
            Some(Self::Numbered(Numbered {
                client,
                number: command_id[1..].parse().ok()?,
                letter: letter.parse().ok()?,
            }))
        };

        let parse_members = || {
            let members: Members = text.parse().ok()?;
            let command = Self::Members { voters: members.voters(), window: members.window };
            // The round trip rejects what this log doesn't support: learners, other quorums, and any change but the
            // first, which is the only one that the checkers track.
            (command.to_string().parse().ok() == Some(members)).then_some(command)
        };

        let parse_voters = || {
            let nodes = text.strip_prefix("voters ").filter(|nodes| !nodes.contains(','))?;
            let configuration: Members = format!("members 1: {nodes}").parse().ok()?;
            Some(Self::Members { voters: configuration.voters(), window: 0 })
        };

        let single_letter = text.parse().ok().map(Self::Letter);
        single_letter.or_else(parse_numbered).or_else(parse_members).or_else(parse_voters).ok_or(
            "expected one letter such as `x`, a numbered command such as `A1:x`, or a membership change such as \
             `members 1: n3 n4 n5, window 2`",
        )
    }
}
