//! `paxos kv range`, which prints a range of keys and their values.
//!
//! The nodes return a range one page at a time. Each page is printed before the next one is requested, so the command's
//! memory use doesn't depend on the size of the store.

use std::{
    io::{self, Write as _},
    process::ExitCode,
};

use anyhow::Context as _;
use paxos_kv::{
    Found, Page, Query,
    client::{Client, Error},
};
use paxos_messages::Bytes;
use serde_json::json;

use super::{Purpose, Target, client, insert_bytes, stale, to_bytes};
use crate::{knowledge, load::client_runtime, output::on_stderr};

/// Print keys and their values in key order
///
/// Without --limit, this prints every key in the range. Each line contains a key, a tab and the value. Within keys and
/// values, \t stands for a tab, \n for a newline, \r for a carriage return, \\ for a backslash, and \xHH for any other
/// byte that isn't printable text, so each line contains exactly one tab. In bash, `printf %b` decodes a value.
///
/// With --json, bytes that aren't valid text are replaced in `key` and `value`. In that case, `key_hex` and `value_hex`
/// give the exact bytes in hexadecimal.
///
/// The command reads the store one page at a time, and the store can change between pages. A key that is written or
/// deleted meanwhile may be missing or show either its old or its new value, even if a later change to another key is
/// already visible. All other keys are printed exactly once.
#[derive(clap::Args)]
#[command(after_help = include_str!("range.txt"))]
pub(super) struct RangeCommand {
    /// Start of the range (inclusive)
    #[arg(default_value = "")]
    start: String,
    /// End of the range (exclusive) [default: after the last key]
    end: Option<String>,
    /// Maximum number of keys [default: all]
    #[arg(long)]
    limit: Option<u32>,
    /// Read from a single node, even if there is no leader. The values may be stale; a warning on stderr reports their
    /// age
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    target: Target,
}

impl RangeCommand {
    /// Reads and prints the range page by page. With `--stale`, it then warns if the node may be out of date.
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        // A stale read uses a single node, whose readiness report says how out of date it may be.
        let (config, readiness) = if self.stale {
            let (config, readiness) = stale::pick_node(&self.target)?;
            (config, Some(readiness))
        } else {
            (self.target.config()?, None)
        };
        let client = client(config).pin_cluster(); // all pages must come from the same cluster
        let runtime = client_runtime()?;
        let purpose = if self.stale { Purpose::Other } else { Purpose::Read };

        let mut next_start = Some(to_bytes(&self.start));
        let mut remaining_keys = self.limit.unwrap_or(u32::MAX); // `MAX_STORE` keeps the number of keys below this
        let mut is_first_page = true;
        while let Some(start) = next_start {
            let result = runtime.block_on(self.read_page(&client, start, remaining_keys));
            let page = result.map_err(|error| self.target.unanswered_for(purpose, &error, client.mismatch()))?;

            let text = if self.target.json() { format_json(&page, is_first_page) } else { format_lines(&page) };
            is_first_page = false;
            remaining_keys = remaining_keys.saturating_sub(page.entries.len() as u32);
            next_start = if remaining_keys > 0 { page.next } else { None };

            let terminator = if self.target.json() && next_start.is_none() { "]\n" } else { "" };
            match io::stdout().lock().write_all((text + terminator).as_bytes()) {
                // The reader has closed the pipe, as `| head` does, and doesn't need the remaining pages.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => break,
                result => result.context("cannot write to standard output")?,
            }
        }

        if let Some(readiness) = readiness
            && let Some(warning) = stale::staleness_warning(&readiness, &self.target)
        {
            on_stderr(warning);
            if self.target.json() {
                // The array on stdout has no place for the readiness report.
                on_stderr(json!({ "knows": knowledge::to_json(&readiness) }));
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Reads one page of at most `limit` keys, beginning at `start`.
    async fn read_page(&self, client: &Client, start: Bytes, limit: u32) -> Result<Page, Error> {
        let end = self.end.as_deref().map(to_bytes);
        if !self.stale {
            return client.range(start, end, limit).await;
        }

        match client.read_stale(Query::Range { start, end, limit }).await? {
            Found::Page(page) => Ok(page),
            Found::Value(_) => Err(Error::Unknown("the node sent an unexpected response".into())),
        }
    }
}

/// Formats a page as one line per key, with a tab between the key and its value.
fn format_lines(page: &Page) -> String {
    let format_entry =
        |(key, value): &(Bytes, Bytes)| format!("{}\t{}\n", escape(key.as_slice()), escape(value.as_slice()));
    page.entries.iter().map(format_entry).collect()
}

/// Formats a page as part of a JSON array. The first page includes the opening bracket, and the caller adds the closing
/// one.
fn format_json(page: &Page, is_first_page: bool) -> String {
    let mut text = String::from(if is_first_page { "[" } else { "" });
    for (index, (key, value)) in page.entries.iter().enumerate() {
        let mut entry = json!({});
        insert_bytes(&mut entry, "key", key);
        insert_bytes(&mut entry, "value", value);
        text += if is_first_page && index == 0 { "" } else { "," };
        text += &entry.to_string();
    }
    text
}

/// Escapes backslashes, control characters such as tabs and line breaks, and invalid UTF-8. Escape sequences start with
/// a backslash, as in the text format of PostgreSQL's `COPY` and in MySQL's batch mode.
fn escape(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character == '\\' || character.is_control() {
                let mut buffer = [0; 4];
                let utf8_bytes = character.encode_utf8(&mut buffer).as_bytes();
                text.extend(utf8_bytes.escape_ascii().map(char::from));
            } else {
                text.push(character);
            }
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ambiguous_bytes_are_escaped() {
        let assert_escapes_to = |bytes: &[u8], expected: &str| assert_eq!(escape(bytes), expected);

        for plain_text in ["", "light blue", "\"it's\", 5 € 😀", "a,b;c=#1", " x "] {
            assert_escapes_to(plain_text.as_bytes(), plain_text);
        }

        assert_escapes_to(b"two\nlines\r\n", r"two\nlines\r\n");
        assert_escapes_to(b"a\tb", r"a\tb");
        assert_escapes_to(br"C:\temp", r"C:\\temp");
        assert_escapes_to(b"\x1b[1m\0\x7f", r"\x1b[1m\x00\x7f");
        assert_escapes_to(b"caf\xe9 \xe2\x82", r"caf\xe9 \xe2\x82");
        assert_escapes_to("\u{85}".as_bytes(), r"\xc2\x85");
    }

    #[test]
    fn pages_form_one_json_array_without_losing_bytes() {
        let page = |entries: &[(&[u8], &[u8])]| {
            let entries = entries.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
            Page { entries, next: None }
        };
        let assert_json = |pages: &[Page], expected: serde_json::Value| {
            let fragments = pages.iter().enumerate().map(|(index, page)| format_json(page, index == 0));
            let array = fragments.collect::<String>() + "]";
            assert_eq!(serde_json::from_str::<serde_json::Value>(&array).expect("valid JSON"), expected);
        };

        let entry_a = json!({ "key": "a", "value": "\t" });
        let entry_b = json!({ "key": "b", "value": "\u{fffd}x", "value_hex": "ff78" });

        assert_json(&[page(&[])], json!([]));
        assert_json(&[page(&[(b"a", b"\t"), (b"b", b"\xffx")])], json!([entry_a, entry_b]));
        assert_json(&[page(&[(b"a", b"\t")]), page(&[(b"b", b"\xffx")])], json!([entry_a, entry_b]));

        // A later page can be empty if the remaining keys were deleted after the first page was read.
        assert_json(&[page(&[(b"a", b"\t")]), page(&[])], json!([entry_a]));
    }
}
