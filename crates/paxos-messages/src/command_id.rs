//! Command IDs for protocols that have no log, such as Egalitarian Paxos, in which each node numbers its own commands.

use alloc::{format, string::String};
use core::{fmt, ops::RangeInclusive, str::FromStr};

use paxos_process::NodeId;

use crate::Slot;

/// Identifies a command in Egalitarian Paxos. It is displayed like a ballot: `c3.1` is command 3 of node 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct CommandId {
    /// The node that proposed the command.
    pub owner: NodeId,
    /// The command's position among its owner's commands, counting from 1.
    pub number: u64,
}

impl CommandId {
    /// Encodes this ID as a slot number, `number * NodeId::LIMIT + owner`. The safety checkers identify every decision
    /// by its slot, including the decision about this command.
    #[must_use]
    pub const fn slot(self) -> Slot {
        Slot(self.number.wrapping_mul(NodeId::LIMIT as u64).wrapping_add(self.owner.0 as u64))
    }

    /// Decodes a slot number into a command ID. This is the inverse of [`slot`](Self::slot).
    #[must_use]
    pub const fn of(slot: Slot) -> Self {
        let owner = NodeId((slot.0 % NodeId::LIMIT as u64) as u8);
        let number = slot.0 / NodeId::LIMIT as u64;
        Self { owner, number }
    }

    /// The range of `owner`'s command IDs up to and including `number`.
    #[must_use]
    pub const fn upto(owner: NodeId, number: u64) -> RangeInclusive<Self> {
        Self { owner, number: 0 }..=Self { owner, number }
    }
}

impl fmt::Display for CommandId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}.{}", self.number, self.owner.0)
    }
}

/// Parsed from the displayed form, such as `c3.1`. The number must be at least 1 and fit in a `u32`.
impl FromStr for CommandId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse_fields = |(number, owner): (&str, &str)| {
            let number = number.parse::<u32>().ok().filter(|number| *number > 0)?.into();
            let owner = NodeId::try_from(owner.parse::<u8>().ok()?).ok()?;
            Some(Self { owner, number })
        };

        let id = text.strip_prefix('c').and_then(|rest| rest.split_once('.')).and_then(parse_fields);
        id.ok_or_else(|| format!("invalid command ID {text:?}: expected an ID such as c3.1 (n1's command 3)"))
    }
}
