//! The text form of a replicated log's messages, records, timers, requests and outputs, as used in scripts, traces and
//! diagrams. Requests can also be parsed from text.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use paxos_process::NodeId;

use super::{Entry, Message, Output, Record, Refusal, Request, SnapshotPart, Timer, Until};
use crate::{Bytes, Slot, Vote};

impl<V: fmt::Display> fmt::Display for Entry<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Noop => f.pad("no-op"),
            Self::Command(value) => value.fmt(f),
        }
    }
}

/// Displayed as `Prepare b1.1 from s0`, `Promise b1.2 s0..s1 voted a in b1.1, chosen below s0` or
/// `Accept b1.1 s0 a, chosen below s0`.
impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Probe { round } => write!(f, "Probe {round}"),
            Self::Willing { round, .. } => write!(f, "Willing {round}"),
            Self::Campaign => f.write_str("Campaign"),
            Self::Prepare { ballot, from } => write!(f, "Prepare {ballot} from {from}"),
            Self::Promise { ballot, from, until, chosen, accepted } => {
                write!(f, "Promise {ballot} {from}..{until}")?;
                if let Some(Vote { ballot, value }) = accepted {
                    write!(f, " voted {value} in {ballot}")?;
                }
                write!(f, ", chosen below {chosen}")
            }
            Self::Accept { ballot, slot, value, chosen } => {
                write!(f, "Accept {ballot} {slot} {value}, chosen below {chosen}")
            }
            Self::Accepted { ballot, slot } => write!(f, "Accepted {ballot} {slot}"),
            Self::Refused { ballot, promised, .. } => write!(f, "Refused {ballot} for {promised}"),
            Self::Heartbeat { ballot, round, chosen, everywhere } => {
                write!(f, "Heartbeat {ballot} round {round}, chosen below {chosen}, everywhere {everywhere}")
            }
            Self::Alive { ballot, round, learned } => write!(f, "Alive {ballot} round {round}, learned {learned}"),
            Self::Fetch { from, partial: None } => write!(f, "Fetch from {from}"),
            Self::Fetch { from, partial: Some((slot, 0)) } => write!(f, "Fetch from {from}, has the value of {slot}"),
            Self::Fetch { from, partial: Some((upto, bytes)) } => {
                write!(f, "Fetch from {from}, has {bytes} bytes of the snapshot to {upto}")
            }
            Self::Learn { slot, value } => write!(f, "Learn {slot} {value}"),
            Self::Snapshot(part) => write!(f, "Snapshot {part}"),
            Self::Recall { .. } => f.write_str("Recall"),
            Self::Remind { highest: Some(ballot), .. } => write!(f, "Remind {ballot}"),
            Self::Remind { highest: None, .. } => f.write_str("Remind no ballot"),
            Self::Hello(hello) => hello.fmt(f),
            Self::AcceptAll { proposals, chosen } => write!(f, "Accept {proposals}, chosen below {chosen}"),
            Self::AcceptedAll { ballot, from, until } => write!(f, "Accepted {ballot} {from}..{until}"),
            Self::SnapshotAndMembers(part, members) => write!(f, "Snapshot {part}, {}", members_text(members)),
        }
    }
}

/// Displayed as the end of a range of slots. `s3..s7` means that another page follows, `s3..s7?` that the proposer must
/// ask for the next page, and `s3..` that this is the last page.
impl fmt::Display for Until {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Next(slot) => write!(f, "{slot}"),
            Self::Ask(slot) => write!(f, "{slot}?"),
            Self::End => Ok(()),
        }
    }
}

/// Displayed as `to s4, bytes 0..3 of 7: abc`.
impl fmt::Display for SnapshotPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { upto, total, offset, part } = self;
        write!(f, "to {upto}, bytes {offset}..{} of {total}: {part}", offset.saturating_add(part.len() as u64))
    }
}

impl<V: fmt::Display> fmt::Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Round(ballot) => write!(f, "Round {ballot}"),
            Self::Promised(ballot) => write!(f, "Promised {ballot}"),
            Self::Accepted(slot, Vote { ballot, value }) => write!(f, "Accepted {ballot} {slot} {value}"),
            Self::Chosen(ballot, upto) => write!(f, "Chosen to {upto} by {ballot}"),
            Self::Learned(slot, value) => write!(f, "Learned {slot} {value}"),
            Self::Snapshot(part) => write!(f, "Snapshot {part}"),
            Self::Forgotten(_) => f.write_str("Forgotten"),
            Self::Recalled(Some(promised), from) => write!(f, "Recalled {promised} from {from}"),
            Self::Recalled(None, from) => write!(f, "Recalled nothing from {from}"),
            Self::AcceptedAll(proposals) => write!(f, "Accepted {proposals}"),
            Self::SnapshotAndMembers(part, members) => write!(f, "Snapshot {part}, {}", members_text(members)),
            Self::Settled(upto) => write!(f, "Settled below {upto}"),
            Self::Identity(identity) => write!(f, "Identity {identity}"),
        }
    }
}

/// Formats a snapshot's membership, which is stored as text.
fn members_text(members: &Bytes) -> impl fmt::Display {
    members.as_slice().escape_ascii()
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Heartbeat => f.pad("Heartbeat"),
            Self::Election => f.pad("Election"),
            Self::Suspicion => f.pad("Suspicion"),
            Self::Lease(number) => f.pad(&format!("Lease{number}")),
        }
    }
}

impl<V: fmt::Display> fmt::Display for Request<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Propose(value) => write!(f, "propose {value}"),
            Self::Read(read) => write!(f, "read {read}"),
            Self::Compact { upto, state } => write!(f, "compact {upto} {state}"),
            Self::Campaign => f.write_str("campaign"),
            Self::Transfer(node) => write!(f, "transfer {node}"),
        }
    }
}

impl<V: fmt::Display> fmt::Display for Output<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Chosen { slot, value } => write!(f, "{slot} is {value}"),
            Self::Installed { upto, state } => write!(f, "state to {upto} is {state}"),
            Self::Leads { ballot } => write!(f, "leads in {ballot}"),
            Self::Follows { leader: Some(leader) } => write!(f, "follows {leader}"),
            Self::Follows { leader: None } => f.write_str("knows no leader"),
            Self::Refused { value, why } => write!(f, "refuses {value}: {why}"),
            Self::Readable(read) => write!(f, "may answer read {read}"),
            Self::Unreadable { read, why } => write!(f, "may not answer read {read}: {why}"),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader(Some(leader)) => write!(f, "{leader} leads"),
            Self::NotLeader(None) => f.write_str("no leader is known"),
            Self::Busy => f.write_str("busy, try again"),
        }
    }
}

impl core::error::Error for Refusal {}

/// Parsed from `propose VALUE`, `read NUMBER`, `compact SLOT STATE`, `campaign` or `transfer NODE`.
impl<V: FromStr<Err: fmt::Display>> FromStr for Request<V> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (verb, arguments) = text.trim().split_once(' ').unwrap_or((text.trim(), ""));
        let arguments = arguments.trim();
        let invalid_request = |reason: &str| format!("invalid request {text:?}: {reason}");

        match verb {
            "propose" if !arguments.is_empty() => {
                arguments.parse().map(Self::Propose).map_err(|error| invalid_request(&format!("{error}")))
            }
            "read" => {
                arguments.parse().map(Self::Read).map_err(|_| invalid_request("expected a number, such as `read 7`"))
            }
            "compact" => {
                let (upto, state) = arguments.split_once(' ').unwrap_or((arguments, ""));
                // The `s` before a slot number is optional, as is the `n` before a node ID below.
                let upto = upto.trim_start_matches('s').parse().map(Slot);
                let upto = upto.map_err(|_| invalid_request("expected a slot, such as `compact s3 STATE`"))?;
                Ok(Self::Compact { upto, state: state.trim().as_bytes().into() })
            }
            "campaign" if arguments.is_empty() => Ok(Self::Campaign),
            "transfer" => {
                let node =
                    arguments.trim_start_matches('n').parse::<u8>().ok().and_then(|id| NodeId::try_from(id).ok());
                node.map(Self::Transfer).ok_or_else(|| invalid_request("expected a node, such as `transfer n2`"))
            }
            _ => Err(invalid_request(
                "expected `propose VALUE`, `read NUMBER`, `compact SLOT STATE`, `campaign` or `transfer NODE`",
            )),
        }
    }
}
