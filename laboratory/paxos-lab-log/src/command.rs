//! The commands of the log, and their text in scripts.

use std::{fmt, str::FromStr};

use paxos_members::Members;
use paxos_process::NodeSet;

/// What a slot contains: `Entry::Noop` or `Entry::Command(command)`.
pub type Entry = paxos_messages::multi::Entry<Command>;

/// A vote in one slot. Its fields are `ballot` and `value`.
pub type Vote = paxos_messages::Vote<Entry>;

/// A command of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Command {
    /// `x`: appends this letter to the text, each time that it is delivered.
    Letter(char),
    /// `A1:x`: appends a letter once, even if the log contains copies of the command.
    Numbered(Numbered),
    /// `members 1: n3 n4 n5, window 2` or `voters n3 n4 n5`: changes the voters.
    Members {
        /// The new voters.
        voters: NodeSet,
        /// The α of the cluster. The checkers read it from the text of the change. 0 if they do not follow this change.
        window: u64,
    },
}

/// A command with its client and its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Numbered {
    /// The client, such as `A`.
    pub client: char,
    /// Each client numbers its commands from 1 on.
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
            Self::Members { voters, window: 0 } => write!(f, "voters{}", spaced(*voters)),
            Self::Members { voters, window } => write!(f, "members 1:{}, window {window}", spaced(*voters)),
        }
    }
}

/// The nodes, with a space before each.
pub(crate) fn spaced(nodes: NodeSet) -> String {
    nodes.iter().map(|node| format!(" {node}")).collect()
}

impl FromStr for Command {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let numbered = || {
            let (name, letter) = text.split_once(':')?;
            let client = name.chars().next().filter(char::is_ascii_uppercase)?;
            Some(Self::Numbered(Numbered { client, number: name[1..].parse().ok()?, letter: letter.parse().ok()? }))
        };
        let members = || {
            let members: Members = text.parse().ok()?;
            let command = Self::Members { voters: members.voters(), window: members.window };
            // This log has no learners and no other quorums, and the checkers follow only its first change.
            (command.to_string().parse().ok() == Some(members)).then_some(command)
        };
        let voters = || {
            let nodes = text.strip_prefix("voters ").filter(|nodes| !nodes.contains(','))?;
            Some(Self::Members { voters: format!("members 1: {nodes}").parse::<Members>().ok()?.voters(), window: 0 })
        };
        text.parse().ok().map(Self::Letter).or_else(numbered).or_else(members).or_else(voters).ok_or(
            "expected one letter such as `x`, a numbered command such as `A1:x`, or a membership change such as \
             `members 1: n3 n4 n5, window 2`",
        )
    }
}
