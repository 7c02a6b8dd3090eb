//! Changes of a text, for examples, scripts and checkers.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use crate::Change;

/// A change of a register that contains a text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Edit {
    /// Reads the value: the function x → x. This is a change like any other, so the value is chosen when the answer is
    /// sent.
    Get,
    /// Writes this value.
    Put(String),
    /// Writes the second value if the register contains the first one (compare-and-set).
    Swap(String, String),
    /// Appends this text to the value.
    Append(String),
    /// Deletes the value.
    Delete,
}

impl Change for Edit {
    type State = String;

    fn apply(&self, text: Option<&String>) -> Option<String> {
        match self {
            Self::Put(new) => Some(new.clone()),
            Self::Swap(old, new) if text == Some(old) => Some(new.clone()),
            Self::Append(more) => Some(text.cloned().unwrap_or_default() + more),
            Self::Delete => None,
            Self::Get | Self::Swap(..) => text.cloned(),
        }
    }
}

/// Shown as `get`, `put red`, `swap red blue`, `append x`, `delete`. A text that is not one word is in quotes.
impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get => f.write_str("get"),
            Self::Put(new) => write!(f, "put {}", Word(new)),
            Self::Swap(old, new) => write!(f, "swap {} {}", Word(old), Word(new)),
            Self::Append(more) => write!(f, "append {}", Word(more)),
            Self::Delete => f.write_str("delete"),
        }
    }
}

/// Shows a text as one word of a line, in quotes if necessary.
struct Word<'a>(&'a str);

impl fmt::Display for Word<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(text) = self;
        if !(text.is_empty() || text.starts_with('"') || text.contains(char::is_whitespace)) {
            return f.write_str(text);
        }
        let escaped = |character| match character {
            '"' | '\\' => format!("\\{character}"),
            '\n' => "\\n".into(),
            '\r' => "\\r".into(),
            '\t' => "\\t".into(),
            _ => character.into(),
        };
        write!(f, "\"{}\"", text.chars().map(escaped).collect::<String>())
    }
}

/// Parses the first word of a line. Returns its text, and the rest of the line.
fn word(line: &str) -> Option<(String, &str)> {
    let line = line.trim_start();
    let Some(quoted) = line.strip_prefix('"') else {
        let (word, rest) = line.split_at(line.find(char::is_whitespace).unwrap_or(line.len()));
        return (!word.is_empty()).then(|| (word.into(), rest));
    };
    let (mut text, mut characters) = (String::new(), quoted.chars());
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

/// Parses the text that `Display` shows.
impl FromStr for Edit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut rest = text;
        let all = [(); 4].map(|()| {
            let (word, after) = word(rest)?;
            rest = after;
            Some(word)
        });
        Ok(match all.each_ref().map(Option::as_deref) {
            // There are more words, or a quotation mark is missing.
            _ if !rest.trim().is_empty() => return Err(format!("invalid change {text:?}: expected {CHANGES}")),
            [Some("get"), None, ..] => Self::Get,
            [Some("put"), Some(new), None, _] => Self::Put(new.into()),
            [Some("swap"), Some(old), Some(new), None] => Self::Swap(old.into(), new.into()),
            [Some("append"), Some(more), None, _] => Self::Append(more.into()),
            [Some("delete"), None, ..] => Self::Delete,
            _ => return Err(format!("invalid change {text:?}: expected {CHANGES}")),
        })
    }
}

const CHANGES: &str = "`get`, `put VALUE`, `swap OLD NEW`, `append VALUE` or `delete`";

#[cfg(test)]
mod tests {
    use alloc::{string::ToString, vec::Vec};

    use super::*;

    /// The parser must accept every change as it is shown, with any text, because recorded runs of a simulation are
    /// saved as scripts.
    #[test]
    fn every_change_can_be_parsed_from_its_text() {
        let few = ["", "a", " ", "\"", "\\", "\n", "\r", "\t"];
        let texts: Vec<String> = few.iter().flat_map(|one| few.map(|other| format!("{one}{other}b{one}"))).collect();
        let texts = || few.iter().map(ToString::to_string).chain(texts.iter().cloned());
        let edits = texts().flat_map(|text| {
            let swap = Edit::Swap(text.clone(), "c".into());
            [Edit::Put(text.clone()), Edit::Append(text.clone()), swap, Edit::Swap("c".into(), text)]
        });
        for edit in edits.chain([Edit::Get, Edit::Delete]) {
            assert_eq!(edit.to_string().parse(), Ok(edit));
        }
        for wrong in
            ["", "put", "put \"a", "put a \"b", "delete \"x", "put a b", "swap a", "swap a b c", "get a", "swap \"\""]
        {
            assert!(wrong.parse::<Edit>().is_err(), "{wrong}");
        }
    }
}
