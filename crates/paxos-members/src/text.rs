//! The text format of membership changes and configurations. Logs, snapshots and messages store this text, so it must
//! always remain parsable.
//!
//! ```text
//! members 1: n1 n2 n4                                   the number of the change, and the voters
//! members 2: n1 n2 n4, learners n5, quorums flexible 3 1, window 64, n5 at host:7005
//! settled below s70
//! members 1: n1 n2 n4; since s6; removed n3; old n1 n2 n3 by majority          a configuration
//! ```
//!
//! Omitted parts default to no learners, majority quorums and a window of 1.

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
        let Some(old_quorums) = self.old else { return Ok(()) };
        write_nodes("; old", old_quorums.members(), f)?;
        write!(f, " by {}", old_quorums.rule())
    }
}

/// Writes `label` followed by `nodes`, or nothing if `nodes` is empty.
fn write_nodes(label: &str, nodes: NodeSet, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str(if nodes.is_empty() { "" } else { label })?;
    nodes.iter().try_for_each(|node| write!(f, " {node}"))
}

impl FromStr for Members {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let example = "`members 1: n1 n2 n4, learners n5, quorums majority, window 64, n5 at host:7005`";
        parse_members(text).ok_or_else(|| format!("invalid members {text:?}: expected something like {example}"))
    }
}

impl FromStr for Change {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.strip_prefix("settled below ").and_then(parse_slot) {
            Some(slot) => Ok(Self::Settle(slot)),
            None => text.parse().map(Self::To),
        }
    }
}

impl FromStr for Configuration {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_configuration(text).ok_or_else(|| format!("invalid configuration {text:?}"))
    }
}

/// Parses `members N: VOTERS`, followed by any of the optional comma-separated parts.
fn parse_members(text: &str) -> Option<Members> {
    let (number, rest) = text.strip_prefix("members ")?.split_once(':')?;
    let mut parts = rest.split(", ");
    let voters = parse_nodes(parts.next()?)?;

    let mut learners = NodeSet::EMPTY;
    let mut rule = Rule::Majority;
    let mut window = 1;
    let mut addresses = BTreeMap::new();
    for part in parts {
        match part.trim().split_once(' ')? {
            // A learner can't also be a voter.
            ("learners", list) => learners = parse_nodes(list).filter(|nodes| nodes.intersection(voters).is_empty())?,
            ("quorums", text) => rule = text.parse().ok()?,
            ("window", slots) => window = slots.parse().ok().filter(|slots| *slots > 0)?,
            // Any other part is an address, as in `n5 at host:7005`.
            (id, rest) => {
                let id = parse_node(id)?;
                let address = rest.strip_prefix("at ").filter(|address| is_valid_address(address))?;
                addresses.insert(id, address.into());
            }
        }
    }

    Some(Members { number: number.parse().ok()?, quorums: rule.of(voters).ok()?, learners, window, addresses })
}

/// Parses `MEMBERS; since SLOT`, followed by the optional `removed` and `old` parts.
fn parse_configuration(text: &str) -> Option<Configuration> {
    let mut parts = text.split("; ");
    let members = parse_members(parts.next()?)?;
    let since = parse_slot(parts.next()?.strip_prefix("since ")?)?;
    let mut configuration = Configuration { members, since, old: None, removed: NodeSet::EMPTY };

    for part in parts {
        match part.split_once(' ')? {
            ("removed", list) => configuration.removed = parse_nodes(list)?,
            ("old", voters) => configuration.old = Some(parse_quorums(voters)?),
            _ => return None,
        }
    }
    Some(configuration)
}

/// Parses `VOTERS by RULE`, as in `n1 n2 n3 by majority`.
fn parse_quorums(text: &str) -> Option<Quorums> {
    let (voters, rule) = text.split_once(" by ")?;
    let rule: Rule = rule.parse().ok()?;
    rule.of(parse_nodes(voters)?).ok()
}

fn parse_nodes(list: &str) -> Option<NodeSet> {
    list.split_whitespace().map(parse_node).collect()
}

fn parse_node(word: &str) -> Option<NodeId> {
    NodeId::try_from(word.strip_prefix('n')?.parse::<u8>().ok()?).ok()
}

fn parse_slot(word: &str) -> Option<Slot> {
    word.strip_prefix('s')?.parse().ok().map(Slot)
}

/// Whether `text` can be stored as an address: 1 to 255 visible ASCII characters, without the commas and semicolons
/// that separate the parts of the text format.
pub(crate) fn is_valid_address(text: &str) -> bool {
    (1..=255).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic() && !b",;".contains(&byte))
}

/// Implements `Serialize` and `Deserialize` through the text format, because only the parser checks that the quorums
/// intersect.
#[cfg(feature = "serde")]
macro_rules! impl_serde_as_text {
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
impl_serde_as_text!(Members, Change, Configuration);
