//! The requests that a node accepts: those of `paxos-small`, and two that let a short run skip to large round and slot
//! numbers.

use std::{fmt, str::FromStr};

use paxos_messages::{Slot, multi};

use crate::Command;

/// A request from a client or a script.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Request {
    /// A `paxos-small` request. `Compact` makes the node resume from a snapshot of its state, but the node keeps its
    /// log.
    Log(multi::Request<Command>),
    /// `campaign in round 256`: the node skips all lower rounds, as if it had campaigned in them and received no
    /// replies.
    CampaignIn(u64),
    /// `begin at s70000`: a new node skips all lower slots, as if it had installed a snapshot containing only no-ops.
    /// Every node must get this request before its first message. The request isn't recorded on disk.
    BeginAt(Slot),
}

/// The highest slot that `begin at` accepts. The limit exists because a leader that hasn't skipped the same slots fills
/// each of them with a no-op, and the page lists them all.
const MAX_START_SLOT: u64 = 100_000;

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
            let number = round.parse().map_err(|_| format!("invalid round {round:?}: expected a number"))?;
            return Ok(Self::CampaignIn(number));
        }

        if let Some(slot) = text.strip_prefix("begin at ") {
            let number = slot.strip_prefix('s').and_then(|number| number.parse().ok());
            return match number {
                Some(number) if number <= MAX_START_SLOT => Ok(Self::BeginAt(Slot(number))),
                _ => Err(format!("invalid slot {slot:?}: expected s0 to s{MAX_START_SLOT}")),
            };
        }

        text.parse::<multi::Request<Command>>().map(Self::Log).map_err(|error| error.to_string())
    }
}
