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

mod wide;

mod words;

use std::{
    error::Error,
    fmt,
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};

pub use json::{MAX_LINE, json_lines, json_problem, json_value};
pub use wide::as_utf8;
pub use words::{Word, duration, first_word, without_comment};

/// The maximum length of a text that people write, in bytes. Use it as the limit of [`read_file`].
pub const MAX_TEXT: u64 = 16 << 20;

/// Reads a file as text, without its byte order mark.
///
/// # Errors
///
/// If the file cannot be read, is longer than `longest` bytes in UTF-8, or is not text. The error gives the reason, but
/// does not name the file.
pub fn read_file(file: impl AsRef<Path>, longest: u64) -> io::Result<String> {
    read(File::open(file)?, longest)
}

/// Reads text to its end, without its byte order mark.
///
/// # Errors
///
/// As for [`read_file`].
pub fn read(source: impl Read, longest: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    let read = as_utf8(BufReader::new(source))?.take(longest.saturating_add(1)).read_to_end(&mut bytes);
    read.map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => invalid(LineError { line: line_after(&bytes), what: error.to_string() }),
        _ => error,
    })?;
    if longest < bytes.len() as u64 {
        let what = format!("the text is longer than {longest} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, what));
    }
    let text = utf8(&bytes).map_err(invalid)?;
    Ok(text.strip_prefix(MARK).unwrap_or(text).to_owned())
}

fn invalid(error: LineError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// The lines of a text with their numbers, from 1, and without the space around them. Empty lines are included.
pub fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_space = |letter: char| letter.is_whitespace() || letter == MARK;
    // Some programs save each newline of Windows with a second carriage return: that is still one newline.
    let lines = text.lines().flat_map(|line| line.trim_end_matches('\r').split('\r'));
    (1..).zip(lines.map(move |line| line.trim_matches(is_space)))
}

/// Returns these bytes as text.
///
/// # Errors
///
/// If the bytes are not UTF-8.
pub fn utf8(bytes: &[u8]) -> Result<&str, LineError> {
    std::str::from_utf8(bytes).map_err(|error| {
        let line = line_after(&bytes[..error.valid_up_to()]);
        LineError { line, what: "the text is not valid UTF-8. Save it with the UTF-8 encoding".to_owned() }
    })
}

/// The number of the line in which the text after these bytes begins.
fn line_after(bytes: &[u8]) -> usize {
    1 + bytes.iter().filter(|byte| **byte == b'\n').count()
}

/// The byte order mark. In UTF-8 it has no meaning, but Windows writes it.
const MARK: char = '\u{feff}';

/// Why a text cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// The line number, from 1. It is 0 if the error concerns the whole text.
    pub line: usize,
    /// The reason.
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

/// A file that cannot be read. The error concerns the whole text.
impl From<io::Error> for LineError {
    fn from(error: io::Error) -> Self {
        Self { line: 0, what: error.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_in_every_form() {
        let expected = [(1, "one two"), (2, ""), (3, "three")];
        for form in [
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
            let text = read(form, 100).unwrap();
            assert_eq!(lines(&text).collect::<Vec<_>>(), expected, "{text:?}");
        }
    }

    #[test]
    fn other_bytes_are_refused_with_the_reason() {
        let refused = |bytes: &[u8]| read(bytes, 20).unwrap_err().to_string();
        let damaged = "line 2: the text is not valid UTF-16. Save it with the UTF-8 encoding";
        assert_eq!(refused(b"\xff\xfep\0\n\0u\0t"), damaged);
        assert_eq!(
            refused(b"get k\nput k caf\xe9\n"),
            "line 2: the text is not valid UTF-8. Save it with the UTF-8 encoding"
        );
        assert_eq!(refused(&[b'#'; 21]), "the text is longer than 20 bytes");
        assert_eq!(read(&[b'#'; 20][..], 20).unwrap().len(), 20);
    }
}
