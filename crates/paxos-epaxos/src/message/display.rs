//! Formats the protocol's types as text for scripts, traces and diagrams, and parses requests from text.

use alloc::{format, string::String, vec::Vec};
use core::{fmt, str::FromStr};

use paxos_messages::{CommandId, Vote};

use super::{Message, Output, Record, Report, Request, Timer};
use crate::{Command, Content, Deps, Page};

/// Formats the set as in `{c2.1 c1.3}`.
impl fmt::Display for Deps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_ids(self.iter()))
    }
}

/// Formats command IDs as a space-separated list in braces.
fn format_ids(ids: impl Iterator<Item = CommandId>) -> String {
    format!("{{{}}}", ids.map(|id| format!("{id}")).collect::<Vec<_>>().join(" "))
}

/// Formats the content as in `x append a after {c1.2}`.
impl<C: fmt::Display> fmt::Display for Content<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Noop => f.write_str("no-op"),
            Self::Command(command, deps) => write!(f, "{command} after {deps}"),
        }
    }
}

impl<K, S> fmt::Display for Page<K, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Page {} of the snapshot with {} commands", self.index, self.snapshot)
    }
}

/// Formats a message as in `PreAccept c1.2 x append a after {c1.1}`, where `after` introduces the dependencies.
impl<C: Command + fmt::Display> fmt::Display for Message<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PreAccept { id, command, deps } => write!(f, "PreAccept {id} {command} after {deps}"),
            Self::PreAcceptOk { id, deps } => write!(f, "PreAcceptOk {id} after {deps}"),
            Self::Accept { id, ballot, content } => write!(f, "Accept {id} {ballot} {content}"),
            Self::AcceptOk { id, ballot } => write!(f, "AcceptOk {id} {ballot}"),
            Self::Commit { id, content } => write!(f, "Commit {id} {content}"),
            Self::Recover { id, ballot } => write!(f, "Recover {id} {ballot}"),
            Self::RecoverOk { id, ballot, report } => {
                write!(f, "RecoverOk {id} {ballot}")?;
                match report {
                    Report::Nothing => Ok(()),
                    Report::Matching(command, deps) => write!(f, " pre-accepted {command} after {deps}"),
                    Report::Voted(Vote { ballot, value }) => write!(f, " voted {value} in {ballot}"),
                }
            }
            Self::Validate { id, ballot, command, deps } => write!(f, "Validate {id} {ballot} {command} after {deps}"),
            Self::ValidateOk { id, ballot, is_refuted: true, .. } => write!(f, "ValidateOk {id} {ballot} refuted"),
            Self::ValidateOk { id, ballot, doubts, .. } => {
                write!(f, "ValidateOk {id} {ballot} doubts {}", format_ids(doubts.iter().copied()))
            }
            Self::Waiting { id, matching } => write!(f, "Waiting {id} with {matching} matching"),
            Self::Refused { id, promised } => write!(f, "Refused {id} for {promised}"),
            Self::Heartbeat { known, committed } => write!(f, "Heartbeat known {known}, committed {committed}"),
            Self::Fetch { ids } => write!(f, "Fetch {}", format_ids(ids.iter().copied())),
            Self::Commits { contents } => write!(f, "Commits {}", format_ids(contents.iter().map(|(id, _)| *id))),
            Self::Gone { id } => write!(f, "Gone {id}"),
            Self::FetchPage { id, index, .. } => write!(f, "FetchPage {index} for {id}"),
            Self::Page(page) => page.fmt(f),
        }
    }
}

/// Formats a record. `Seen` is named after the request that carried the command: `PreAccepted` or `Validated`.
impl<C: Command + fmt::Display> fmt::Display for Record<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seen { id, command, answered: Some(deps), .. } => {
                write!(f, "PreAccepted {id} {command} after {deps}")
            }
            Self::Seen { id, command, first: initial_deps, .. } => {
                write!(f, "Validated {id} {command} after {initial_deps}")
            }
            Self::Of(id, record) => write!(f, "{id} {record}"),
            Self::Committed(id, content) => write!(f, "Committed {id} {content}"),
            Self::Page(page) => page.fmt(f),
        }
    }
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl<C: Command + fmt::Display> fmt::Display for Output<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Committed(id, content) => write!(f, "committed {id} {content}"),
            Self::Executed { id, command, answer, .. } => write!(f, "executed {id} {command}: {answer:?}"),
            Self::Installed => f.write_str("installed a snapshot"),
            Self::Unknown(command) => write!(f, "does not know the outcome of {command}"),
        }
    }
}

impl<C: fmt::Display> fmt::Display for Request<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Propose(command) => command.fmt(f),
            Self::Recover(id) => write!(f, "recover {id}"),
            Self::Compact => f.write_str("compact"),
        }
    }
}

/// Parses a command to propose, a recovery request such as `recover c1.2`, or `compact`.
impl<C: FromStr<Err: fmt::Display>> FromStr for Request<C> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let first_word_and_rest = text.trim().split_once(' ').unwrap_or((text.trim(), ""));
        match first_word_and_rest {
            ("recover", id) => id.trim().parse().map(Self::Recover),
            ("compact", "") => Ok(Self::Compact),
            _ => text.parse().map(Self::Propose).map_err(|error| {
                format!("{error}. A request can also be `recover ID` (as in `recover c1.2`) or `compact`")
            }),
        }
    }
}
