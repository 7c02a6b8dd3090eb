//! The value that the nodes of `paxos node basic` decide: a text of limited size.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// A text of 1 to [`Decree::LIMIT`] bytes. The limit is checked for values from arguments, frames and logs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Decree(String);

impl Decree {
    /// Maximum length of the text, in bytes. It is well below the maximum size of a frame, so every message that
    /// contains the text fits into one frame.
    pub const LIMIT: usize = 64 * 1024;

    /// Returns the whole text. `Display` can show less.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Decree {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.len() {
            0 => Err("the value is empty: expected at least one byte".into()),
            length if Self::LIMIT < length => {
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

/// Shows only the beginning, without characters that could break a line of a log or a terminal.
impl fmt::Display for Decree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown: String =
            self.0.chars().take(SHOWN).map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c }).collect();
        if self.0.chars().nth(SHOWN).is_some() {
            shown.push('…');
        }
        f.pad(&shown)
    }
}

/// The number of characters that are shown.
const SHOWN: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decree_has_limits() {
        let fits = |length: usize| "x".repeat(length).parse::<Decree>().is_ok();
        assert_eq!([0, 1, Decree::LIMIT, Decree::LIMIT + 1].map(fits), [false, true, true, false]);
    }

    #[test]
    fn a_decree_takes_one_line() {
        let check = |text: &str, shown: &str| assert_eq!(text.parse::<Decree>().unwrap().to_string(), shown);
        check("blue", "blue");
        check("a\nb\x1b[31m", "a\u{fffd}b\u{fffd}[31m");
        check(&"ä".repeat(41), &format!("{}…", "ä".repeat(40)));
    }
}
