//! Splits JSON Lines files, which hold one JSON value per line, into their values. The caller parses each value, and
//! can use [`json_problem`] to explain a parse error.

use std::{
    fmt,
    io::{BufRead, Read as _},
    iter,
};

use crate::{LineError, as_utf8};

/// The maximum length of a line in bytes, including its newline: 16 MiB. A longer line is rejected without being read
/// into memory in full.
pub const MAX_LINE: usize = 16 << 20;

/// Iterates over the JSON values in `source`, each with its line number, starting at 1. Empty lines are skipped. The
/// values aren't parsed, so they may be invalid. The iterator ends after the first error.
pub fn json_lines<'a>(source: impl BufRead + 'a) -> impl Iterator<Item = Result<(usize, Vec<u8>), LineError>> {
    // If the start of the input can't be read, keep the error and yield it as the first item.
    let mut source = as_utf8(source).map_err(|error| error.to_string());
    let mut line_number = 0;
    let mut has_failed = false;

    iter::from_fn(move || {
        while !has_failed {
            line_number += 1;
            let mut line = Vec::new();
            let read_result = match &mut source {
                // Read one byte more than the limit, to find out whether the line exceeds it.
                Ok(reader) => {
                    reader.take(MAX_LINE as u64 + 1).read_until(b'\n', &mut line).map_err(|error| error.to_string())
                }
                Err(error) => Err(error.clone()),
            };

            let error_message = match read_result {
                Ok(0) => return None,
                Ok(length) if length > MAX_LINE => format!("the line is longer than {} MiB", MAX_LINE >> 20),
                Ok(_) => {
                    let value = json_value(&line);
                    if value.is_empty() {
                        continue;
                    }

                    // Trim the line down to its value in place. Most lines start with their value, so usually no bytes
                    // have to move.
                    let value_start = value.as_ptr().addr() - line.as_ptr().addr();
                    let value_length = value.len();
                    line.drain(..value_start);
                    line.truncate(value_length);
                    return Some(Ok((line_number, line)));
                }
                Err(message) => message,
            };

            has_failed = true;
            return Some(Err(LineError { line: line_number, what: error_message }));
        }
        None
    })
}

/// Extracts the JSON value from a line by stripping any byte order mark, surrounding whitespace and trailing comma.
#[must_use]
pub fn json_value(line: &[u8]) -> &[u8] {
    let line = line.strip_prefix(b"\xef\xbb\xbf").unwrap_or(line).trim_ascii();
    line.strip_suffix(b",").map_or(line, <[u8]>::trim_ascii_end)
}

/// Builds the error message for a line that `serde_json` rejected with `error`. The real cause may be the layout of the
/// whole file: its lines may end with only a carriage return, or a value may span several lines. The parser can't
/// detect either problem, so this function adds a hint.
#[must_use]
pub fn json_problem(line: &[u8], error: impl fmt::Display) -> String {
    // The parser saw only this line, so its line number is always 1 and would mislead.
    let error = error.to_string().replace(" at line 1 column ", " in column ");
    if line.contains(&b'\r') {
        format!("{error}. If the lines end with only a carriage return, save the file with newlines instead")
    } else if line.starts_with(b"[") || error.starts_with("EOF") {
        format!("{error}: expected one whole JSON object on each line, as in the output of `jq -c`")
    } else {
        error
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_and_separators_do_not_affect_the_values() {
        let expected = [(1, b"{\"a\": 1}".to_vec()), (3, b"{\"b\": \"x,\"}".to_vec())];

        for input in [
            &b"{\"a\": 1}\n\n{\"b\": \"x,\"}"[..],
            b"\xef\xbb\xbf{\"a\": 1}\r\n\r\n{\"b\": \"x,\"}\r\n",
            b"  {\"a\": 1},\n \t\n\t{\"b\": \"x,\"} , \n\n",
            b"\xff\xfe{\0\"\0a\0\"\0:\0 \x001\0}\0\n\0\n\0{\0\"\0b\0\"\0:\0 \0\"\0x\0,\0\"\0}\0",
        ] {
            let values: Result<Vec<_>, _> = json_lines(input).collect();
            assert_eq!(values.unwrap(), expected);
        }
    }

    #[test]
    fn invalid_json_is_passed_through_but_invalid_utf16_is_an_error() {
        let read_all = |bytes: &[u8]| json_lines(bytes).collect::<Vec<_>>();
        assert_eq!(read_all(b"{\"a\"\n[\n"), [Ok((1, b"{\"a\"".to_vec())), Ok((2, b"[".to_vec()))]);

        let [Ok(_), Err(error)] = &read_all(b"\xff\xfe{\0\n\0}")[..] else {
            panic!("the iterator ends after an error")
        };
        assert_eq!(error.to_string(), "line 2: the text is not valid UTF-16. Save it with the UTF-8 encoding");
    }
}
