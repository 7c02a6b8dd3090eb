//! Reads a whole text into memory, up to a size limit.

use std::{
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};

use crate::{BYTE_ORDER_MARK, LineError, as_utf8, line_number_after, utf8};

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
    let bytes = read_bytes(source, max_bytes)?;
    Ok(without_mark(utf8(&bytes).map_err(invalid_data_error)?))
}

/// Like [`read`], but replaces invalid UTF-8 with the replacement character, U+FFFD. Don't use it for text whose exact
/// bytes matter.
///
/// # Errors
///
/// If `source` can't be read, is invalid UTF-16, or is longer than `max_bytes` when encoded as UTF-8.
pub fn read_lossy(source: impl Read, max_bytes: u64) -> io::Result<String> {
    Ok(without_mark(&String::from_utf8_lossy(&read_bytes(source, max_bytes)?)))
}

/// Reads all of `source`, converting UTF-16 to UTF-8. Other input isn't validated.
fn read_bytes(source: impl Read, max_bytes: u64) -> io::Result<Vec<u8>> {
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
    Ok(bytes)
}

fn without_mark(text: &str) -> String {
    text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text).to_owned()
}

fn invalid_data_error(error: LineError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lines;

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

    #[test]
    fn lossy_reading_replaces_invalid_utf8_but_not_invalid_utf16() {
        assert_eq!(read_lossy(&b"\xef\xbb\xbfcaf\xe9\n"[..], 20).unwrap(), "caf\u{fffd}\n");
        assert_eq!(read_lossy(&b"\xff\xfea\0\0\xdc"[..], 20).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
