//! [`Edit`], a change type for registers that hold strings. The examples, scripts and checkers use it.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use crate::Change;

/// A change to a register that holds a string.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Edit {
    /// Reads the value, using the identity function x → x. A read is a change like any other, so the value that it
    /// returns has been chosen.
    Get,
    /// Replaces the value.
    Put(String),
    /// Compare-and-swap: writes the second value if the register holds the first.
    Swap(String, String),
    /// Appends this string to the value.
    Append(String),
    /// Deletes the value.
    Delete,
}

impl Change for Edit {
    type State = String;

    fn apply(&self, current: Option<&String>) -> Option<String> {
        match self {
            Self::Put(new_value) => Some(new_value.clone()),
            Self::Swap(expected, new_value) if current == Some(expected) => Some(new_value.clone()),
            Self::Append(suffix) => Some(current.cloned().unwrap_or_default() + suffix),
            Self::Delete => None,
            Self::Get | Self::Swap(..) => current.cloned(),
        }
    }
}

/// Formats an edit as `get`, `put red`, `swap red blue`, `append x` or `delete`. An argument that isn't a single word
/// is quoted.
impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get => f.write_str("get"),
            Self::Put(new_value) => write!(f, "put {}", Word(new_value)),
            Self::Swap(expected, new_value) => write!(f, "swap {} {}", Word(expected), Word(new_value)),
            Self::Append(suffix) => write!(f, "append {}", Word(suffix)),
            Self::Delete => f.write_str("delete"),
        }
    }
}

/// Formats a string as a single word, quoting it if necessary.
struct Word<'a>(&'a str);

impl fmt::Display for Word<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(text) = self;
        let needs_quotes = text.is_empty() || text.starts_with('"') || text.contains(char::is_whitespace);
        if !needs_quotes {
            return f.write_str(text);
        }

        let escape = |character| match character {
            '"' | '\\' => format!("\\{character}"),
            '\n' => "\\n".into(),
            '\r' => "\\r".into(),
            '\t' => "\\t".into(),
            _ => character.into(),
        };
        write!(f, "\"{}\"", text.chars().map(escape).collect::<String>())
    }
}

/// Parses the first word of `line`, which may be quoted. Returns the unescaped word and the rest of the line, or `None`
/// if the line is blank or a quote isn't closed.
fn parse_word(line: &str) -> Option<(String, &str)> {
    let line = line.trim_start();
    let Some(quoted) = line.strip_prefix('"') else {
        let (word, rest) = line.split_at(line.find(char::is_whitespace).unwrap_or(line.len()));
        return (!word.is_empty()).then(|| (word.into(), rest));
    };

    // Read up to the closing quote. If there is none, the result is `None`.
    let mut text = String::new();
    let mut characters = quoted.chars();
    loop {
        match characters.next()? {
            '"' => return Some((text, characters.as_str())),
            '\\' => match characters.next()? {
                'n' => text.push('\n'),
                'r' => text.push('\r'),
                't' => text.push('\t'),
                other => text.push(other),
            },
            other => text.push(other),
        }
    }
}

/// Parses the format that `Display` produces.
impl FromStr for Edit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // An edit has at most three words. Reading a fourth shows whether there are too many.
        let mut rest = text;
        let words = [(); 4].map(|()| {
            let (word, remainder) = parse_word(rest)?;
            rest = remainder;
            Some(word)
        });

        Ok(match words.each_ref().map(Option::as_deref) {
            // The input has too many words or an unclosed quote.
            _ if !rest.trim().is_empty() => return Err(format!("invalid change {text:?}: expected {SYNTAX_HELP}")),
            [Some("get"), None, ..] => Self::Get,
            [Some("put"), Some(new_value), None, _] => Self::Put(new_value.into()),
            [Some("swap"), Some(expected), Some(new_value), None] => Self::Swap(expected.into(), new_value.into()),
            [Some("append"), Some(suffix), None, _] => Self::Append(suffix.into()),
            [Some("delete"), None, ..] => Self::Delete,
            _ => return Err(format!("invalid change {text:?}: expected {SYNTAX_HELP}")),
        })
    }
}

const SYNTAX_HELP: &str = "`get`, `put VALUE`, `swap OLD NEW`, `append VALUE` or `delete`";

#[cfg(test)]
mod tests {
    use alloc::{string::ToString, vec::Vec};

    use super::*;

    /// Recorded simulation runs are saved as scripts, so the parser must accept every edit that `Display` can produce,
    /// whatever strings it contains.
    #[test]
    fn edits_round_trip_through_text() {
        let fragments = ["", "a", " ", "\"", "\\", "\n", "\r", "\t"];
        let combinations: Vec<String> =
            fragments.iter().flat_map(|outer| fragments.map(|inner| format!("{outer}{inner}b{outer}"))).collect();
        let texts = || fragments.iter().map(ToString::to_string).chain(combinations.iter().cloned());
        let edits = texts().flat_map(|text| {
            let swap = Edit::Swap(text.clone(), "c".into());
            [Edit::Put(text.clone()), Edit::Append(text.clone()), swap, Edit::Swap("c".into(), text)]
        });

        for edit in edits.chain([Edit::Get, Edit::Delete]) {
            assert_eq!(edit.to_string().parse(), Ok(edit));
        }

        for invalid_text in
            ["", "put", "put \"a", "put a \"b", "delete \"x", "put a b", "swap a", "swap a b c", "get a", "swap \"\""]
        {
            assert!(invalid_text.parse::<Edit>().is_err(), "{invalid_text}");
        }
    }
}
