//! The text formats of Raft's messages and records, as used in test scripts, traces and diagrams.
//!
//! `t2` is term 2 and `s3` is slot 3. `behind t1 s3` means that the message's entries start in slot 3, after an entry
//! from term 1.

use core::fmt;

use super::{Message, Position, Record, Term};

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}", self.0)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.term, self.end)
    }
}

/// Formats a message on one line, such as `RequestVote t2, log t1 s3` or
/// `AppendEntries t2 behind t1 s3: a of t2, chosen below s3`.
impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PreVote { round, last } => write!(f, "PreVote {round}, log {last}"),
            Self::Willing { round, .. } => write!(f, "Willing {round}"),
            Self::RequestVote { term, last } => write!(f, "RequestVote {term}, log {last}"),
            Self::Vote { term } => write!(f, "Vote {term}"),
            Self::Refused { term, .. } => write!(f, "Refused for {term}"),
            Self::AppendEntries { term, before, entry: Some((entry_term, entry)), chosen, .. } => {
                write!(f, "AppendEntries {term} behind {before}: {entry} of {entry_term}, chosen below {chosen}")
            }
            Self::AppendEntries { term, before, entry: None, chosen, everywhere, round } => {
                write!(
                    f,
                    "AppendEntries {term} behind {before}: nothing, chosen below {chosen}, everywhere {everywhere}, round {round}"
                )
            }
            // A batch is shown as an `AppendEntries` with several entries.
            Self::AppendAll { term, before, entries, chosen, .. } => {
                write!(f, "AppendEntries {term} behind {before}:")?;
                for (entry_term, entry) in entries.iter() {
                    write!(f, " {entry} of {entry_term},")?;
                }
                write!(f, " chosen below {chosen}")
            }
            Self::Appended { term, matched, round } => write!(f, "Appended {term} to {matched}, round {round}"),
            Self::Behind { term, refused, hint, .. } => write!(f, "Behind {term} at {refused}, perhaps {hint}"),
            Self::InstallSnapshot { term, last, part } => write!(f, "InstallSnapshot {term} of {last} {part}"),
            Self::InstallSnapshotAndMembers { term, last, part, members } => {
                write!(f, "InstallSnapshot {term} of {last} {part}, {}", members.as_slice().escape_ascii())
            }
            Self::Received { term, upto, bytes } => {
                write!(f, "Received {term} {bytes} bytes of the snapshot to {upto}")
            }
            Self::TimeoutNow { term } => write!(f, "TimeoutNow {term}"),
            Self::Hello(hello) => hello.fmt(f),
        }
    }
}

/// Formats a record on one line, such as `Voted t2 for n1` or `Appended s3 a of t2`.
impl<V: fmt::Display> fmt::Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Term(term) => write!(f, "Term {term}"),
            Self::Voted(term, node) => write!(f, "Voted {term} for {node}"),
            Self::Appended(slot, term, entry) => write!(f, "Appended {slot} {entry} of {term}"),
            Self::Snapshot(last_term, part) => write!(f, "Snapshot of {last_term} {part}"),
            Self::SnapshotAndMembers(last_term, part, members) => {
                write!(f, "Snapshot of {last_term} {part}, {}", members.as_slice().escape_ascii())
            }
            Self::Identity(identity) => write!(f, "Identity {identity}"),
            Self::AppendedAll(slot, entries) => {
                write!(f, "Appended {slot}")?;
                entries.iter().try_for_each(|(term, entry)| write!(f, " {entry} of {term}"))
            }
        }
    }
}
