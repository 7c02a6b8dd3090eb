//! Reads text files in the forms that editors, Windows programs and spreadsheets produce.
//!
//! Every program and crate in this project reads its text through this crate, including scripts, commands, histories,
//! traces, runs, results, fault schedules, keys and configuration. The same rules therefore apply to all of them:
//!
//! - Text is encoded in UTF-8 or UTF-16. A leading byte order mark is ignored.
//! - A line ends with a newline, a carriage return, or both. Leading and trailing whitespace is ignored.
//! - In a file with one JSON value per line, a lone carriage return doesn't end a line, and a comma after the value is
//!   ignored.
//!
//! # Which functions to use
//!
//! - [`read_file`] and [`read`] return the whole text, and [`lines`] splits it into lines.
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

mod json;

mod utf16;

mod words;

use std::{
    error::Error,
    fmt,
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};

pub use json::{MAX_LINE, json_lines, json_problem, json_value};
pub use utf16::as_utf8;
pub use words::{Word, duration, first_word, without_comment};

/// The maximum length of a hand-written text file in bytes: 16 MiB. Pass it to [`read_file`] as the limit.
pub const MAX_TEXT: u64 = 16 << 20;

/// Reads a whole file as text and strips its byte order mark.
///
/// # Errors
///
/// If the file can't be read, isn't valid text, or is longer than `max_bytes` when encoded as UTF-8. The error gives
/// the reason but not the file's name.
pub fn read_file(file: impl AsRef<Path>, max_bytes: u64) -> io::Result<String> {
    read(File::open(file)?, max_bytes)
}

/// Reads all of `source` as text and strips its byte order mark.
///
/// # Errors
///
/// Fails in the same cases as [`read_file`].
pub fn read(source: impl Read, max_bytes: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    // Read one byte more than the limit, to find out whether the text exceeds it.
    let read_result = as_utf8(BufReader::new(source))?.take(max_bytes.saturating_add(1)).read_to_end(&mut bytes);
    read_result.map_err(|error| match error.kind() {
        // Malformed UTF-16. The bytes before the error have been read, so they give its line.
        io::ErrorKind::InvalidData => {
            invalid_data_error(LineError { line: line_number_after(&bytes), what: error.to_string() })
        }
        _ => error,
    })?;

    if bytes.len() as u64 > max_bytes {
        let message = format!("the text is longer than {max_bytes} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }

    let text = utf8(&bytes).map_err(invalid_data_error)?;
    Ok(text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text).to_owned())
}

fn invalid_data_error(error: LineError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_and_line_endings_do_not_affect_the_lines() {
        let expected = [(1, "one two"), (2, ""), (3, "three")];

        for input in [
            &b"one two\n\nthree"[..],
            b"one two\n\nthree\n",
            b"\xef\xbb\xbfone two\r\n\r\nthree\r\n",
            b"one two\r\r\n\r\r\nthree\r\r\n",
            b"one two\r\rthree",
            b"  one two \n\t\n\tthree\t\n",
            "\u{a0}one two\n\n\u{feff}three".as_bytes(),
            b"\xff\xfeo\0n\0e\0 \0t\0w\0o\0\r\0\n\0\r\0\n\0t\0h\0r\0e\0e\0",
            b"\xfe\xff\0o\0n\0e\0 \0t\0w\0o\0\n\0\n\0t\0h\0r\0e\0e",
        ] {
            let text = read(input, 100).unwrap();
            assert_eq!(lines(&text).collect::<Vec<_>>(), expected, "{text:?}");
        }
    }

    #[test]
    fn invalid_or_oversized_text_is_rejected_with_the_reason() {
        let error_message = |bytes: &[u8]| read(bytes, 20).unwrap_err().to_string();

        let invalid_utf16_message = "line 2: the text is not valid UTF-16. Save it with the UTF-8 encoding";
        assert_eq!(error_message(b"\xff\xfep\0\n\0u\0t"), invalid_utf16_message);
        assert_eq!(
            error_message(b"get k\nput k caf\xe9\n"),
            "line 2: the text is not valid UTF-8. Save it with the UTF-8 encoding"
        );

        assert_eq!(error_message(&[b'#'; 21]), "the text is longer than 20 bytes");
        assert_eq!(read(&[b'#'; 20][..], 20).unwrap().len(), 20);
    }
}
