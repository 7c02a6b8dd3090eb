//! Formats the CASPaxos types as text for scripts, traces and diagrams, and parses requests from that text.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use paxos_messages::Vote;
use paxos_process::{NodeId, NodeSet};

use super::{Message, Output, Record, Request, Timer};
use crate::Register;

/// Formats the register's value, or `nothing` if it has none.
impl<S: fmt::Display, H> fmt::Display for Register<S, H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_value(self.value.as_ref(), f)
    }
}

/// Writes a register's value, or `nothing` if it has none.
fn write_value<S: fmt::Display>(value: Option<&S>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match value {
        Some(value) => value.fmt(f),
        None => f.write_str("nothing"),
    }
}

/// Formats a message as, for example, `Prepare x b1.1`, `Promise x b1.2 voted red in b1.1` or
/// `Accept x b1.1 red, next b2.1`.
impl<K: fmt::Display, R: fmt::Display> fmt::Display for Message<K, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prepare { key, ballot } => write!(f, "Prepare {key} {ballot}"),
            Self::Promise { key, ballot, accepted, forgotten } => {
                write!(f, "Promise {key} {ballot}")?;
                if let Some(Vote { ballot, value }) = accepted {
                    write!(f, " voted {value} in {ballot}")?;
                }
                if let Some(forgotten) = forgotten {
                    write!(f, " forgotten to {forgotten}")?;
                }
                Ok(())
            }
            Self::Accept { key, ballot, register, next: next_ballot } => {
                write!(f, "Accept {key} {ballot} {register}")?;
                if let Some(next_ballot) = next_ballot {
                    write!(f, ", next {next_ballot}")?;
                }
                Ok(())
            }
            Self::Accepted { key, ballot } => write!(f, "Accepted {key} {ballot}"),
            Self::Refused { key, ballot, promised, .. } => write!(f, "Refused {key} {ballot} for {promised}"),
            Self::Forget { key, ballot } => write!(f, "Forget {key} {ballot}"),
            Self::Settled { members } => write!(f, "Settled {members}"),
            Self::AcceptEmpty { key, ballot, register, members } => {
                write!(f, "AcceptEmpty {key} {ballot} {register}, if the acceptors are {members}")
            }
        }
    }
}

impl<K: fmt::Display, R: fmt::Display> fmt::Display for Record<K, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Of(key, record) => write!(f, "{key} {record}"),
            Self::Forgotten(ballot) => write!(f, "Forgotten {ballot}"),
            Self::Removed(key) => write!(f, "{key} Removed"),
            Self::Members(members) => write!(f, "Members {members}"),
        }
    }
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Retry => f.write_str("Retry"),
        }
    }
}

/// Formats an output as, for example, `x put red: red, was nothing` or `x is collected`.
impl<K: fmt::Display, C: fmt::Display, S: fmt::Display, R: fmt::Display> fmt::Display for Output<K, C, S, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Changed { key, change, before, register } => {
                write!(f, "{key} {change}: {register}, was ")?;
                write_value(before.as_ref(), f)
            }
            Self::Unknown { key, change } => write!(f, "{key} {change}: unknown"),
            Self::Collected(key) => write!(f, "{key} is collected"),
            Self::Kept(key) => write!(f, "{key} is kept"),
            Self::Members(members) => write!(f, "the acceptors are {members}"),
            Self::Refused(members) => write!(f, "the acceptors do not become {members}"),
        }
    }
}

/// Formats a request as, for example, `x put red`, `collect x` or `members n1 n2 n3`.
impl<K: fmt::Display, C: fmt::Display> fmt::Display for Request<K, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Change(key, change) => write!(f, "{key} {change}"),
            Self::Collect(key) => write!(f, "collect {key}"),
            Self::Members(members) => {
                f.write_str("members")?;
                members.iter().try_for_each(|node| write!(f, " {node}"))
            }
        }
    }
}

/// Parses the format that `Display` produces. A key can be any single word except `collect` and `members`.
impl<K: FromStr, C: FromStr<Err: fmt::Display>> FromStr for Request<K, C> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (first_word, rest) = text.trim().split_once(' ').unwrap_or((text.trim(), ""));
        let parse_key =
            |word: &str| word.trim().parse().map_err(|_| format!("invalid key {word:?} in the request {text:?}"));

        match first_word {
            "collect" => parse_key(rest).map(Self::Collect),
            "members" => {
                let parse_node = |word: &str| NodeId::try_from(word.trim_start_matches('n').parse::<u8>().ok()?).ok();
                let members: Option<NodeSet> = rest.split_whitespace().map(parse_node).collect();
                let members = members.filter(|members| !members.is_empty());
                members.map(Self::Members).ok_or_else(|| {
                    format!("invalid request {text:?}: expected a list of nodes, such as `members n1 n2`")
                })
            }
            _ => Ok(Self::Change(
                parse_key(first_word)?,
                rest.parse().map_err(|error| format!("invalid request {text:?}: {error}"))?,
            )),
        }
    }
}
