//! The value that `paxos node basic` nodes agree on: a string of limited length.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// A value for single-decree Paxos: a string of 1 to [`Decree::LIMIT`] bytes. The limit is enforced whether the value
/// comes from an argument, a network frame or the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Decree(String);

impl Decree {
    /// The maximum length in bytes. It is well below the maximum frame size, so any message that contains a decree fits
    /// in one frame.
    pub const LIMIT: usize = 64 * 1024;

    /// Returns the full string, which `Display` may truncate.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Decree {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.len() {
            0 => Err("the value is empty: expected at least one byte".into()),
            length if length > Self::LIMIT => {
                Err(format!("the value is too long: expected at most {} bytes", Self::LIMIT))
            }
            _ => Ok(Self(text)),
        }
    }
}

impl FromStr for Decree {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.to_owned().try_into()
    }
}

impl From<Decree> for String {
    fn from(decree: Decree) -> Self {
        decree.0
    }
}

/// Truncates long values and replaces control characters, which could garble a log line or a terminal.
impl fmt::Display for Decree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut preview: String = self
            .0
            .chars()
            .take(MAX_DISPLAYED_CHARS)
            .map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c })
            .collect();
        if self.0.chars().nth(MAX_DISPLAYED_CHARS).is_some() {
            preview.push('…');
        }
        f.pad(&preview)
    }
}

/// The number of characters after which `Display` truncates a value.
const MAX_DISPLAYED_CHARS: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_and_oversized_decrees_are_rejected() {
        let is_valid_length = |length: usize| "x".repeat(length).parse::<Decree>().is_ok();
        assert_eq!([0, 1, Decree::LIMIT, Decree::LIMIT + 1].map(is_valid_length), [false, true, true, false]);
    }

    #[test]
    fn display_truncates_and_replaces_control_characters() {
        let assert_display =
            |text: &str, expected: &str| assert_eq!(text.parse::<Decree>().unwrap().to_string(), expected);
        assert_display("blue", "blue");
        assert_display("a\nb\x1b[31m", "a\u{fffd}b\u{fffd}[31m");
        assert_display(&"ä".repeat(41), &format!("{}…", "ä".repeat(40)));
    }
}
