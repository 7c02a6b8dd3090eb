//! Files with one JSON value on each line.

use std::{
    fmt,
    io::{BufRead, Read as _},
    iter,
};

use crate::{LineError, as_utf8};

/// The maximum length of a line in bytes, including its newline. Longer lines are refused without being stored
/// completely.
pub const MAX_LINE: usize = 16 << 20;

/// The JSON values of a file with their line numbers, from 1. Empty lines are skipped. The values are not parsed, so
/// they may be invalid. The iterator ends after an error.
pub fn json_lines<'a>(source: impl BufRead + 'a) -> impl Iterator<Item = Result<(usize, Vec<u8>), LineError>> {
    let (mut source, mut line, mut over) = (as_utf8(source).map_err(|error| error.to_string()), 0, false);
    iter::from_fn(move || {
        while !over {
            line += 1;
            let mut text = Vec::new();
            let read = source.as_mut().map_err(|error| error.clone()).and_then(|source| {
                let read = source.take(MAX_LINE as u64 + 1).read_until(b'\n', &mut text);
                read.map_err(|error| error.to_string())
            });
            let what = match read {
                Ok(0) => return None,
                Ok(length) if MAX_LINE < length => format!("the line is longer than {} MiB", MAX_LINE >> 20),
                Ok(_) => {
                    let value = json_value(&text);
                    if value.is_empty() {
                        continue;
                    }
                    // `text` becomes the value. Most lines begin with their value, so no bytes have to be moved.
                    let (skipped, length) = (value.as_ptr().addr() - text.as_ptr().addr(), value.len());
                    text.drain(..skipped);
                    text.truncate(length);
                    return Some(Ok((line, text)));
                }
                Err(what) => what,
            };
            over = true;
            return Some(Err(LineError { line, what }));
        }
        None
    })
}

/// The JSON value of a line, without a byte order mark, the space around it, and a comma after it.
#[must_use]
pub fn json_value(line: &[u8]) -> &[u8] {
    let line = line.strip_prefix(b"\xef\xbb\xbf").unwrap_or(line).trim_ascii();
    line.strip_suffix(b",").map_or(line, <[u8]>::trim_ascii_end)
}

/// Explains the `error` with which `serde_json` has refused a line. The cause can be the format of the whole file: its
/// lines end with carriage returns only, or a value is longer than one line. The parser cannot detect this, so the
/// explanation adds it.
#[must_use]
pub fn json_problem(line: &[u8], error: impl fmt::Display) -> String {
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
    fn values_are_the_same_in_every_form() {
        let expected = [(1, b"{\"a\": 1}".to_vec()), (3, b"{\"b\": \"x,\"}".to_vec())];
        for form in [
            &b"{\"a\": 1}\n\n{\"b\": \"x,\"}"[..],
            b"\xef\xbb\xbf{\"a\": 1}\r\n\r\n{\"b\": \"x,\"}\r\n",
            b"  {\"a\": 1},\n \t\n\t{\"b\": \"x,\"} , \n\n",
            b"\xff\xfe{\0\"\0a\0\"\0:\0 \x001\0}\0\n\0\n\0{\0\"\0b\0\"\0:\0 \0\"\0x\0,\0\"\0}\0",
        ] {
            let values: Result<Vec<_>, _> = json_lines(form).collect();
            assert_eq!(values.unwrap(), expected);
        }
    }

    #[test]
    fn invalid_values_keep_their_text() {
        let all = |bytes: &[u8]| json_lines(bytes).collect::<Vec<_>>();
        assert_eq!(all(b"{\"a\"\n[\n"), [Ok((1, b"{\"a\"".to_vec())), Ok((2, b"[".to_vec()))]);
        let [Ok(_), Err(damaged)] = &all(b"\xff\xfe{\0\n\0}")[..] else { panic!("the iterator ends after an error") };
        assert_eq!(damaged.to_string(), "line 2: the text is not valid UTF-16. Save it with the UTF-8 encoding");
    }
}
