//! Links between nodes that lose or delay messages. The connections of clients are not affected.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{SECOND, Time, units};

/// The loss or the delay of one link in both directions, or of all links. Its text is that of `--set`, such as `loss=5`
/// or `delay=1-2:20ms`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Flaw {
    /// The nodes at the ends of the link, with the lower number first. `None` for all links.
    pub(crate) link: Option<(u8, u8)>,
    pub(crate) harm: Harm,
}

/// What a link does to messages.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Harm {
    /// It loses this percentage, each message independently. Unlike with TCP, only the protocol can repeat it.
    Loss(f64),
    /// It adds this time to the delay of the network.
    Delay(Time),
}

impl Flaw {
    /// Parses a name, the nodes of a link, and an amount.
    pub(crate) fn parse(name: &str, link: Option<(&str, &str)>, amount: &str) -> Result<Self, String> {
        let harm = match name {
            "loss" => Harm::Loss(units::percent(amount)?),
            "delay" if amount == "0" => Harm::Delay(0),
            "delay" => {
                let time = units::time(amount).filter(|time| *time <= LONGEST);
                Harm::Delay(time.ok_or("expected a time of at most 60s, such as 20ms")?)
            }
            _ => return Err("expected loss or delay".into()),
        };
        let Some((one, other)) = link else { return Ok(Self { link: None, harm }) };
        match [one, other].map(units::node) {
            [Some(one), Some(other)] if one != other => Ok(Self { link: Some((one.min(other), one.max(other))), harm }),
            _ => Err("expected the numbers of two different nodes".into()),
        }
    }

    /// Whether two lists with values of the setting `key` concern different links.
    pub(crate) fn are_apart(key: &str, ones: &[String], others: &[String]) -> bool {
        let link = |value| format!("{key}={value}").parse::<Self>().ok().map(|flaw| flaw.link);
        ones.iter().all(|one| others.iter().all(|other| link(one) != link(other)))
    }

    /// Whether it concerns the link between these nodes.
    pub(crate) fn covers(&self, one: u8, other: u8) -> bool {
        self.link.is_none_or(|link| link == (one.min(other), one.max(other)))
    }

    /// Whether both set the same property of the same links.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.link == other.link && std::mem::discriminant(&self.harm) == std::mem::discriminant(&other.harm)
    }

    /// The probability that a message is lost.
    pub(crate) const fn loss(&self) -> f64 {
        if let Harm::Loss(percent) = self.harm { percent / 100.0 } else { 0.0 }
    }

    pub(crate) const fn delay(&self) -> Time {
        if let Harm::Delay(time) = self.harm { time } else { 0 }
    }

    /// Puts each of these two nodes in the place of the other one.
    pub(crate) fn exchange(&mut self, one: u8, other: u8) {
        let moved = |node| if node == one || node == other { one + other - node } else { node };
        let ends = self.link.map(|(first, second)| (moved(first), moved(second)));
        self.link = ends.map(|(first, second)| (first.min(second), first.max(second)));
    }
}

impl FromStr for Flaw {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, value) = text.split_once('=').ok_or("expected a setting such as loss=5 or delay=1-2:20ms")?;
        let Some((link, amount)) = value.split_once(':') else { return Self::parse(name, None, value) };
        Self::parse(name, Some(link.split_once('-').ok_or("expected a link such as 1-2 before the colon")?), amount)
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let link = self.link.map(|(one, other)| format!("{one}-{other}:")).unwrap_or_default();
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

/// The longest delay. No connection would survive a longer one.
const LONGEST: Time = 60 * SECOND;
