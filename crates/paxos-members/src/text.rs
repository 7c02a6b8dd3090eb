//! Changes and configurations as text. Logs, snapshots and messages store this text, so its form must stay readable.
//!
//! ```text
//! members 1: n1 n2 n4                                   the number of the change, and the voters
//! members 2: n1 n2 n4, learners n5, quorums flexible 3 1, window 64, n5 at host:7005
//! settled below s70
//! members 1: n1 n2 n4; since s6; removed n3; old n1 n2 n3 by majority          a configuration
//! ```
//!
//! Without their parts, there are no learners, the quorums are majorities, and the window is 1.

use alloc::{collections::BTreeMap, format, string::String};
use core::{fmt, str::FromStr};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};

use crate::{Change, Configuration, Members};

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "members {}", self.number)?;
        write_nodes(":", self.voters(), f)?;
        write_nodes(", learners", self.learners, f)?;
        if self.quorums.rule() != Rule::Majority {
            write!(f, ", quorums {}", self.quorums.rule())?;
        }
        if self.window != 1 {
            write!(f, ", window {}", self.window)?;
        }
        self.addresses.iter().try_for_each(|(node, address)| write!(f, ", {node} at {address}"))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::To(members) => members.fmt(f),
            Self::Settle(slot) => write!(f, "settled below {slot}"),
        }
    }
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; since {}", self.members, self.since)?;
        write_nodes("; removed", self.removed, f)?;
        let Some(old) = self.old else { return Ok(()) };
        write_nodes("; old", old.members(), f)?;
        write!(f, " by {}", old.rule())
    }
}

/// Writes nothing if there are no nodes.
fn write_nodes(label: &str, nodes: NodeSet, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str(if nodes.is_empty() { "" } else { label })?;
    nodes.iter().try_for_each(|node| write!(f, " {node}"))
}

impl FromStr for Members {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = "`members 1: n1 n2 n4, learners n5, quorums majority, window 64, n5 at host:7005`";
        members(text).ok_or_else(|| format!("invalid members {text:?}: expected something like {expected}"))
    }
}

impl FromStr for Change {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.strip_prefix("settled below ").and_then(slot) {
            Some(slot) => Ok(Self::Settle(slot)),
            None => text.parse().map(Self::To),
        }
    }
}

impl FromStr for Configuration {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        configuration(text).ok_or_else(|| format!("invalid configuration {text:?}"))
    }
}

fn members(text: &str) -> Option<Members> {
    let (number, rest) = text.strip_prefix("members ")?.split_once(':')?;
    let mut parts = rest.split(", ");
    let voters = nodes(parts.next()?)?;
    let (mut learners, mut rule, mut window, mut addresses) = (NodeSet::EMPTY, Rule::Majority, 1, BTreeMap::new());
    for part in parts {
        match part.trim().split_once(' ')? {
            ("learners", list) => learners = nodes(list).filter(|nodes| nodes.intersection(voters).is_empty())?,
            ("quorums", text) => rule = text.parse().ok()?,
            ("window", slots) => window = slots.parse().ok().filter(|slots| 0 < *slots)?,
            (id, at) => _ = addresses.insert(node(id)?, at.strip_prefix("at ").filter(|at| is_address(at))?.into()),
        }
    }
    Some(Members { number: number.parse().ok()?, quorums: rule.of(voters).ok()?, learners, window, addresses })
}

fn configuration(text: &str) -> Option<Configuration> {
    let mut parts = text.split("; ");
    let (members, since) = (members(parts.next()?)?, slot(parts.next()?.strip_prefix("since ")?)?);
    let mut configuration = Configuration { members, since, old: None, removed: NodeSet::EMPTY };
    for part in parts {
        match part.split_once(' ')? {
            ("removed", list) => configuration.removed = nodes(list)?,
            ("old", voters) => configuration.old = Some(quorums(voters)?),
            _ => return None,
        }
    }
    Some(configuration)
}

fn quorums(text: &str) -> Option<Quorums> {
    let (voters, rule) = text.split_once(" by ")?;
    rule.parse::<Rule>().ok()?.of(nodes(voters)?).ok()
}

fn nodes(list: &str) -> Option<NodeSet> {
    list.split_whitespace().map(node).collect()
}

fn node(word: &str) -> Option<NodeId> {
    NodeId::try_from(word.strip_prefix('n')?.parse::<u8>().ok()?).ok()
}

fn slot(word: &str) -> Option<Slot> {
    word.strip_prefix('s')?.parse().ok().map(Slot)
}

/// Whether `text` can be stored as an address. It must not look like a further part of the members.
pub(crate) fn is_address(text: &str) -> bool {
    (1..=255).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic() && !b",;".contains(&byte))
}

/// Serde uses the text too, because only parsing checks that the quorums overlap.
#[cfg(feature = "serde")]
macro_rules! as_text {
    ($($name:ident),*) => {$(
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&format!("{self}"))
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                <String as serde::Deserialize>::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
            }
        }
    )*};
}

#[cfg(feature = "serde")]
as_text!(Members, Change, Configuration);
