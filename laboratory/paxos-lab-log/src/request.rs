//! The requests of the small log, and two that take a run to large numbers in one step.

use std::{fmt, str::FromStr};

use paxos_messages::{Slot, multi};

use crate::Command;

/// What a client or a script asks of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Request {
    /// A request of the small log. With `Compact`, a node goes on from a snapshot of its state, but keeps its log.
    Log(multi::Request<Command>),
    /// `campaign in round 256`: the node skips all lower rounds, as if it had campaigned in them without an answer.
    CampaignIn(u64),
    /// `begin at s70000`: a new node skips all lower slots, as if it had installed a snapshot of no-ops. Each node
    /// needs this request before its first message, and no record keeps it.
    BeginAt(Slot),
}

/// A leader that has not skipped these slots fills each with a no-op, and the page lists them all.
const LATEST_BEGIN: u64 = 100_000;

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(request) => write!(f, "{request}"),
            Self::CampaignIn(round) => write!(f, "campaign in round {round}"),
            Self::BeginAt(slot) => write!(f, "begin at {slot}"),
        }
    }
}

impl FromStr for Request {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(round) = text.strip_prefix("campaign in round ") {
            return round
                .parse()
                .map(Self::CampaignIn)
                .map_err(|_| format!("invalid round {round:?}: expected a number"));
        }
        if let Some(slot) = text.strip_prefix("begin at ") {
            let number = slot.strip_prefix('s').and_then(|number| number.parse().ok());
            let request = number.filter(|number| *number <= LATEST_BEGIN).map(|number| Self::BeginAt(Slot(number)));
            return request.ok_or_else(|| format!("invalid slot {slot:?}: expected s0 to s{LATEST_BEGIN}"));
        }
        text.parse::<multi::Request<Command>>().map(Self::Log).map_err(|error| error.to_string())
    }
}
