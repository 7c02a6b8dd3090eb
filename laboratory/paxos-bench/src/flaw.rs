//! Describes message loss and extra delay on the links between nodes. Client connections aren't affected.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{SECOND, Time, units};

/// Message loss or extra delay, either on one link (in both directions) or on all links. Its text form is the one that
/// `--set` accepts, such as `loss=5` or `delay=1-2:20ms`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Flaw {
    /// The nodes at the two ends of the link, lower number first, or `None` for all links.
    pub(crate) link: Option<(u8, u8)>,
    pub(crate) harm: Harm,
}

/// The effect of a flawed link on its messages.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Harm {
    /// Drops this percentage of messages, each independently. Unlike with TCP, a lost message is resent only if the
    /// protocol retransmits it.
    Loss(f64),
    /// Adds this much time to the network delay.
    Delay(Time),
}

impl Flaw {
    /// Parses a flaw from its kind (`loss` or `delay`), the nodes at the ends of its link, and its amount.
    pub(crate) fn parse(kind: &str, link: Option<(&str, &str)>, amount: &str) -> Result<Self, String> {
        let harm = match kind {
            "loss" => Harm::Loss(units::parse_percent(amount)?),
            "delay" if amount == "0" => Harm::Delay(0),
            "delay" => {
                let delay = units::parse_time(amount).filter(|delay| *delay <= MAX_DELAY);
                Harm::Delay(delay.ok_or("expected a time of at most 60s, such as 20ms")?)
            }
            _ => return Err("expected loss or delay".into()),
        };

        let Some((first, second)) = link else { return Ok(Self { link: None, harm }) };
        match [first, second].map(units::parse_node) {
            [Some(first), Some(second)] if first != second => {
                Ok(Self { link: Some((first.min(second), first.max(second))), harm })
            }
            _ => Err("expected the numbers of two different nodes".into()),
        }
    }

    /// Returns whether two lists of values for the setting `key` have no link in common.
    pub(crate) fn have_disjoint_links(key: &str, left_values: &[String], right_values: &[String]) -> bool {
        let link_of = |value| format!("{key}={value}").parse::<Self>().ok().map(|flaw| flaw.link);
        left_values.iter().all(|left| right_values.iter().all(|right| link_of(left) != link_of(right)))
    }

    /// Returns whether this flaw applies to the link between the two nodes.
    pub(crate) fn covers(&self, first: u8, second: u8) -> bool {
        self.link.is_none_or(|link| link == (first.min(second), first.max(second)))
    }

    /// Returns whether both flaws set the same property (loss or delay) of the same links.
    pub(crate) fn sets_same_property(&self, other: &Self) -> bool {
        self.link == other.link && std::mem::discriminant(&self.harm) == std::mem::discriminant(&other.harm)
    }

    /// Returns the probability that a message is lost.
    pub(crate) const fn loss(&self) -> f64 {
        if let Harm::Loss(percent) = self.harm { percent / 100.0 } else { 0.0 }
    }

    /// Returns the extra delay of each message.
    pub(crate) const fn delay(&self) -> Time {
        if let Harm::Delay(time) = self.harm { time } else { 0 }
    }

    /// Swaps the two nodes wherever they appear in the link.
    pub(crate) fn swap_nodes(&mut self, first_node: u8, second_node: u8) {
        let swap = |node| match node {
            _ if node == first_node => second_node,
            _ if node == second_node => first_node,
            _ => node,
        };
        let ends = self.link.map(|(first, second)| (swap(first), swap(second)));
        self.link = ends.map(|(first, second)| (first.min(second), first.max(second)));
    }
}

impl FromStr for Flaw {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (kind, value) = text.split_once('=').ok_or("expected a setting such as loss=5 or delay=1-2:20ms")?;
        let Some((link, amount)) = value.split_once(':') else { return Self::parse(kind, None, value) };
        let ends = link.split_once('-').ok_or("expected a link such as 1-2 before the colon")?;
        Self::parse(kind, Some(ends), amount)
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let link = self.link.map(|(first, second)| format!("{first}-{second}:")).unwrap_or_default();
        match self.harm {
            Harm::Loss(percent) => write!(f, "loss={link}{percent}"),
            Harm::Delay(time) => write!(f, "delay={link}{}ms", time as f64 / 1e6),
        }
    }
}

impl TryFrom<String> for Flaw {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Flaw> for String {
    fn from(flaw: Flaw) -> Self {
        flaw.to_string()
    }
}

/// The maximum extra delay. No connection would survive a longer one.
const MAX_DELAY: Time = 60 * SECOND;
