//! Reads text files in the forms that editors, Windows programs and spreadsheets produce.
//!
//! **This crate is internal and makes no guarantees to programs that import it.**
//!
//! Every program and crate in this project reads its text through this crate, including scripts, commands, histories,
//! traces, runs, results, fault schedules, keys and configuration. The same rules therefore apply to all of them:
//!
//! - Text is encoded in UTF-8 or UTF-16. UTF-16 must start with a byte order mark, which is optional in UTF-8.
//! - A line ends with a newline, a carriage return, or both. Leading and trailing whitespace is ignored.
//! - In a file with one JSON value per line, a lone carriage return doesn't end a line, and a comma after the value is
//!   ignored.
//!
//! # Which functions to use
//!
//! - [`read_file`] and [`read`] return the whole text, and [`lines`] splits it into lines.
//! - [`read_lossy`] is for files in which other encodings are harmless, such as source code with Latin-1 comments.
//! - [`json_lines`] reads a file with one JSON value per line. The file doesn't have to fit in memory.
//! - [`as_utf8`] is for programs that read part of such a file themselves.
//! - [`without_comment`] and [`first_word`] split up a command that a user has typed, and [`duration`] parses a
//!   duration in it.
//!
//! ```toml
//! [dependencies]
//! paxos-text = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! let text = paxos_text::read(&b"\xef\xbb\xbfput colour \"light blue\"   # a comment\r\n"[..], 1 << 20)?;
//! let (number, line) = paxos_text::lines(&text).next().unwrap();
//! assert_eq!((number, paxos_text::without_comment(line)), (1, "put colour \"light blue\""));
//! # Ok::<(), std::io::Error>(())
//! ```

#[cfg(feature = "durations")]
mod durations;
#[cfg(feature = "decoding")]
mod files;
#[cfg(feature = "decoding")]
mod json;
#[cfg(feature = "decoding")]
mod utf16;
mod words;

use std::{error::Error, fmt, io};

#[cfg(feature = "durations")]
pub use durations::duration;
pub use words::{Word, first_word, without_comment};
#[cfg(feature = "decoding")]
pub use {
    files::{read, read_file, read_lossy},
    json::{MAX_LINE, json_lines, json_problem, json_value},
    utf16::as_utf8,
};

/// The maximum length of a hand-written text file in bytes: 16 MiB. Pass it to [`read_file`] as the limit.
pub const MAX_TEXT: u64 = 16 << 20;

/// Splits `text` into trimmed lines, numbered from 1. Empty lines are included.
pub fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_space = |character: char| character.is_whitespace() || character == BYTE_ORDER_MARK;
    // Some programs add a second carriage return to every Windows line ending. That still counts as one line break.
    let lines = text.lines().flat_map(|line| line.trim_end_matches('\r').split('\r'));
    (1..).zip(lines.map(move |line| line.trim_matches(is_space)))
}

/// Interprets `bytes` as UTF-8 text.
///
/// # Errors
///
/// If the bytes aren't valid UTF-8. The error gives the line of the first invalid byte.
pub fn utf8(bytes: &[u8]) -> Result<&str, LineError> {
    std::str::from_utf8(bytes).map_err(|error| {
        let line = line_number_after(&bytes[..error.valid_up_to()]);
        LineError { line, what: "the text is not valid UTF-8. Save it with the UTF-8 encoding".to_owned() }
    })
}

/// Returns the number of the line that contains the first byte after `prefix`.
fn line_number_after(prefix: &[u8]) -> usize {
    1 + prefix.iter().filter(|byte| **byte == b'\n').count()
}

/// The character that marks the byte order of UTF-16 text. Windows programs also write it at the start of UTF-8 files,
/// where it has no meaning.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// An error in reading a text, with the line on which it occurred.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// The line number, starting at 1, or 0 if the error applies to the whole text.
    pub line: usize,
    /// The error message.
    pub what: String,
}

impl fmt::Display for LineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.what),
            line => write!(f, "line {line}: {}", self.what),
        }
    }
}

impl Error for LineError {}

/// Converts an I/O error into an error that applies to the whole text.
impl From<io::Error> for LineError {
    fn from(error: io::Error) -> Self {
        Self { line: 0, what: error.to_string() }
    }
}
