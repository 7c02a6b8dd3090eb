//! [`Note`], a small command type for scripts and examples. Its writes append to a string, so the final string reveals
//! the order in which they were executed.

use alloc::{borrow::ToOwned as _, format, string::String, vec::Vec};
use core::{fmt, str::FromStr};

use crate::{Access, Command, Keys};

/// A command on a map from single-character keys to strings. Its result is the text after the command has executed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Note {
    /// Appends to a key's string, written as `x append a`.
    Append(char, String),
    /// Reads a key's string, written as `x get`.
    Get(char),
    /// Reads all the strings atomically, written as `all get`.
    GetAll,
}

impl Command for Note {
    type Key = char;
    type State = String;
    type Answer = String;

    fn access(&self) -> Access<char> {
        match *self {
            Self::Append(key, _) => Access::Writes(key),
            Self::Get(key) => Access::Reads(key),
            Self::GetAll => Access::ReadsAll,
        }
    }

    fn write(&self, text: &mut String) -> String {
        if let Self::Append(_, suffix) = self {
            text.push_str(suffix);
        }
        text.clone()
    }

    fn read(&self, keys: &Keys<Self>) -> String {
        if let Self::Get(key) = self {
            return keys.get(key).cloned().unwrap_or_default();
        }

        // `GetAll` lists every key with its string, as in `x=ab y=c`.
        keys.range(..).map(|(key, text)| format!("{key}={text}")).collect::<Vec<_>>().join(" ")
    }

    fn bytes(&self) -> usize {
        if let Self::Append(_, suffix) = self { suffix.len() } else { 0 }
    }

    fn bytes_of(_: &char, text: &String) -> usize {
        text.len()
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Append(key, suffix) => write!(f, "{key} append {suffix}"),
            Self::Get(key) => write!(f, "{key} get"),
            Self::GetAll => f.write_str("all get"),
        }
    }
}

/// Parses the format that `Display` produces.
impl FromStr for Note {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (key, rest) = text.trim().split_once(' ').unwrap_or_default();
        let operation_and_argument = rest.trim_start().split_once(' ').unwrap_or((rest.trim(), ""));

        match (key.parse(), operation_and_argument) {
            (Ok(key), ("append", suffix)) if !suffix.is_empty() => Ok(Self::Append(key, suffix.trim().to_owned())),
            (Ok(key), ("get", "")) => Ok(Self::Get(key)),
            // `all` is longer than one character, so it doesn't parse as a key.
            (Err(_), ("get", "")) if key == "all" => Ok(Self::GetAll),
            _ => Err(format!(
                "invalid command {text:?}: expected `KEY append TEXT`, `KEY get` or `all get`, where KEY is one \
                 character"
            )),
        }
    }
}
