//! One point of a curve: a protocol with all its settings.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{
    Contender, MILLISECOND, Setting, contender,
    units::{self, time},
};

/// A protocol with its settings, and the place of its results in the figures.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cell {
    /// The protocol. Files contain only its name.
    #[serde(rename = "protocol", serialize_with = "write_name", deserialize_with = "read_name")]
    pub contender: &'static Contender,
    /// The part of the scenario that this point belongs to. Empty if the scenario has only one part.
    pub panel: String,
    /// The name of the curve. It consists of the protocol, and of the settings that differ from other curves of this
    /// protocol.
    pub series: String,
    /// The number of the curve's colour in the palette of `paxos-plot`.
    pub hue: u8,
    /// Its position on the horizontal axis.
    pub x: f64,
    /// The name of this position, if it is not a number. It is a setting such as `pipeline=4` if a user has given
    /// several values for a setting, or has changed a setting that differs between the points of the scenario.
    pub label: String,
    /// The settings of its runs.
    pub setting: Setting,
}

impl Cell {
    /// The same point for another protocol. If the scenario has several curves for one protocol, their names stay
    /// different.
    pub(crate) fn by(&self, contender: &'static Contender) -> Self {
        let series = if self.series.contains(self.contender.title) {
            self.series.replace(self.contender.title, contender.title)
        } else {
            format!("{}, {}", contender.title, self.series)
        };
        Self { contender, series, hue: contender.hue, ..self.clone() }
    }

    /// Whether the label is a setting such as `pipeline=4`, and not a name from the scenario.
    pub(crate) fn is_own(&self) -> bool {
        self.label.contains('=')
    }

    /// Whether both points have the same protocol and the same settings. Their names may differ.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.contender.name == other.contender.name && self.setting == other.setting
    }

    /// The panel, the curve and the position. No other point of a scenario has the same ones.
    pub(crate) fn name(&self) -> (&str, &str, u64) {
        (&self.panel, &self.series, self.x.to_bits())
    }

    /// What the name of its curve says besides the protocol, such as `batch=16`.
    pub(crate) fn variation(&self) -> &str {
        self.series.strip_prefix(self.contender.title).unwrap_or(&self.series).trim_start_matches(", ")
    }

    /// The label, or the position if there is no label.
    pub(crate) fn place(&self) -> String {
        if self.label.is_empty() { self.x.to_string() } else { self.label.clone() }
    }
}

fn write_name<S: Serializer>(contender: &Contender, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(contender.name)
}

fn read_name<'de, D: Deserializer<'de>>(from: D) -> Result<&'static Contender, D::Error> {
    let name = String::deserialize(from)?;
    contender(&name).ok_or_else(|| D::Error::custom(format!("unknown protocol {name:?}")))
}

/// The number in a name such as `pipeline=4`, and its unit.
pub(crate) fn number(name: &str) -> Option<(f64, &'static str)> {
    let (_, value) = name.split_once('=')?;
    if let Some(time) = time(value) {
        return Some((time as f64 / MILLISECOND as f64, "ms"));
    }
    // `poisson:5000` is a rate. `2:10` is a node and a factor, and has no position on an axis of numbers.
    let value = ["poisson:", "constant:", "counted:"].iter().find_map(|name| value.strip_prefix(name)).unwrap_or(value);
    let number = units::rate(value).or_else(|_| units::percent(value));
    Some((number.or_else(|_| units::bytes(value).map(|bytes| bytes as f64)).ok()?, ""))
}
