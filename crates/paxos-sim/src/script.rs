//! Scripts: runs as plain text, which a person can write and a checker can print.
//!
//! A script has a header, and then one command in each line. The results of a command are in the lines below it,
//! indented. A script with these lines is an example to read and also a test, because a replay must give the same
//! lines. Results are recognised by their words, so a command can be indented too.
//!
//! A line that begins with `#` is a comment, and so is the text after ` # `. After a value, two spaces are needed
//! before the `#`, because a value can contain this character.
//!
//! ```text
//! # Two nodes out of three are enough.
//! protocol basic
//! nodes 3
//!
//! request n1 propose a
//!     disk     n1 writes Round b1.1
//! crash n3
//!     crash    n3 forgets 0 unsynced records
//! stabilize
//!     disk     n1 synced
//!     elect    n1 → n1 n2 n3  Prepare b1.1
//! ```
//!
//! The header contains `protocol NAME` and `nodes N`, and can also contain:
//!
//! - `quorums` with a rule, such as `majority`, `flexible P1 P2` or `grid COLUMNS`
//! - `disk at-once`: every write is stable at once
//! - `loopback at-once`: a message from a node to itself arrives at once
//! - `option NAME NUMBER`: a setting of the protocol
//! - `mutant NAME`: a wrong version of the protocol
//! - `expect INVARIANT`: the run must violate this invariant
//!
//! These are the commands:
//!
//! - `request n1 …`: the application of n1 sends a request
//! - `hold n1 …`: the same, but n1 handles the request together with its next event, so it can join their messages
//! - `deliver`, `duplicate` or `drop` with a message: its sender, its receiver and the beginning of its text, such as
//!   `n1 n2 Prepare b1.1`, or its number
//! - `deliver` alone: every message that is in flight now, once
//! - `sync n1`, or `sync` for all nodes
//! - `begin sync n1`: the next `sync n1` covers only the records so far, so n1 can write more meanwhile
//! - `fire n1 Retry`
//! - `crash n1`, or `crash n1 keeping 2` if the first two of its unsynced records are on disk
//! - `restart n1`
//! - `lose n1`: n1 loses its disk while it is down
//! - `copy n1`, and later `restore n1` while n1 is down: n1 gets an old copy of its disk, and does not notice this
//! - `checkpoint n1`: n1 replaces its log on disk by a checkpoint
//! - `cut n1 n2` for the link from n1 to n2 in this direction, or `cut n1` for all its links in both directions
//! - `heal` with the same nodes as `cut`, or `heal` alone for all links
//! - `stabilize`: sync and deliver until nothing more happens
//!
//! In a message of a log, `chosen below s3` means that s0, s1 and s2 are chosen. The short spelling `chosen s3` selects
//! the same message. Likewise, `has 0 bytes of the snapshot to s2` selects a `Fetch` that `has the value of s2`.

mod missing;
mod parse;
mod replay;
mod write;

use paxos_process::NodeId;
use paxos_text::LineError;

pub use replay::Replayed;
pub use write::{write_path, write_steps};

use crate::Invariant;

/// The description of the world in a script.
pub type Header = paxos_run::Header<Invariant>;

/// A script: its header and its commands, in order.
#[derive(Clone, Debug)]
pub struct Script {
    /// The lines before the first command.
    pub header: Header,
    pub(crate) lines: Vec<Line>,
}

impl Script {
    /// Returns the lines of the header, and the commands. Comments and empty lines are left out.
    #[must_use]
    pub fn texts(&self) -> (Vec<&str>, Vec<&str>) {
        let written = self.lines.iter().filter(|line| !line.text.is_empty() && !line.text.starts_with('#'));
        let (mut head, mut commands) = (Vec::new(), Vec::new());
        for line in written {
            (if line.command.is_some() { &mut commands } else { &mut head }).push(line.text.as_str());
        }
        (head, commands)
    }
}

/// One line of a script that is not an expected result.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) number: usize,
    pub(crate) text: String,
    pub(crate) command: Option<Order>,
}

/// A [`Command`], or the command for a [`Step`](crate::Step) that is no choice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    Command(Command),
    Hold(NodeId, String),
    Copy(NodeId),
    Restore(NodeId),
    Checkpoint(NodeId),
    BeginSync(NodeId),
}

/// One command of a script. Its text is not yet converted to the types of a protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Messages arrive.
    Deliver(Which),
    /// A message arrives, and a copy stays in flight.
    Duplicate(Which),
    /// A message is lost.
    Drop(Which),
    /// The application of a node sends a request.
    Request(NodeId, String),
    /// A timer fires.
    Fire(NodeId, String),
    /// The disk of one node syncs, or the disks of all nodes.
    Sync(Option<NodeId>),
    /// A node stops. This many of its unsynced records are on disk.
    Crash(NodeId, usize),
    /// A node restarts.
    Restart(NodeId),
    /// The disk of a crashed node is lost.
    Lose(NodeId),
    /// Links are cut.
    Cut(Links),
    /// Links work again.
    Heal(Links),
    /// Sync all disks and deliver all messages until nothing more happens.
    Stabilize,
}

/// The messages that a command refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Which {
    /// All messages that are in flight when the command starts.
    All,
    /// The message at this position of the sorted network.
    Number(usize),
    /// The first message between two nodes with this text. If there is none, the first one whose text begins like this.
    Like {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The beginning of the text. It can be empty.
        text: String,
    },
}

/// The links that a command refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Links {
    /// All links.
    All,
    /// All links to and from a node.
    Of(NodeId),
    /// The link from the first node to the second one.
    One(NodeId, NodeId),
}

impl Links {
    /// Whether these links include the link from `from` to `to`.
    pub(crate) fn mean(self, from: NodeId, to: NodeId) -> bool {
        match self {
            Self::All => true,
            Self::Of(node) => node == from || node == to,
            Self::One(one, other) => (one, other) == (from, to),
        }
    }
}

/// The position of the message with this text, in any spelling. A message with exactly this text is preferred to one
/// that only begins with it.
fn select(text: &str, messages: &[String]) -> Option<usize> {
    let first = |fits: &dyn Fn(&str) -> bool| {
        messages
            .iter()
            .position(|message| fits(message) || fits(&short_spelling(message)) || fits(&snapshot_spelling(message)))
    };
    first(&|message| message == text).or_else(|| first(&|message| message.starts_with(text)))
}

/// A line with the short spelling of its message: `chosen s3` for `chosen below s3`. Scripts that users have saved
/// contain it. This field follows the value, which can contain the same words.
pub(crate) fn short_spelling(line: &str) -> String {
    line.rsplit_once(", chosen below s")
        .map_or_else(|| line.to_owned(), |(start, end)| format!("{start}, chosen s{end}"))
}

/// A line with the other spelling of a `Fetch` that `has the value of s2`: `has 0 bytes of the snapshot to s2`. Scripts
/// that users have saved contain it.
pub(crate) fn snapshot_spelling(line: &str) -> String {
    match line.rsplit_once(", has the value of s") {
        Some((start, end)) if start.contains("Fetch from s") => {
            format!("{start}, has 0 bytes of the snapshot to s{end}")
        }
        _ => line.to_owned(),
    }
}

/// Why a script cannot be read or replayed. The line is 0 if the error concerns the whole script.
pub type ScriptError = LineError;

#[cfg(test)]
mod tests;
