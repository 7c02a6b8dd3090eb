//! `paxos kv range`: prints keys with their values.
//!
//! The nodes return a range in pages, and each page is printed before the next one is read. So this command needs the
//! same memory for a small store as for a large one.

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

use super::{Purpose, Target, bytes, client, insert, stale};
use crate::{knowledge, load::runtime, output::on_stderr};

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
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (config, knows) = self.stale.then(|| stale::one_node(&self.target)).transpose()?.unzip();
        let (client, runtime) = (client(config.map_or_else(|| self.target.config(), Ok)?).stay(), runtime()?);
        // A store has fewer keys than `u32::MAX`: see `MAX_STORE`.
        let (mut next, mut left, mut is_first) = (Some(bytes(&self.start)), self.limit.unwrap_or(u32::MAX), true);
        let purpose = if self.stale { Purpose::Other } else { Purpose::Read };
        while let Some(start) = next {
            let page = runtime.block_on(self.page(&client, start, left));
            let page = page.map_err(|error| self.target.unanswered_for(purpose, &error, client.mismatch()))?;
            let text = if self.target.json() { json_text(&page, is_first) } else { text(&page) };
            (left, is_first) = (left.saturating_sub(page.entries.len() as u32), false);
            next = page.next.filter(|_| 0 < left);
            let end = if self.target.json() && next.is_none() { "]\n" } else { "" };
            match io::stdout().lock().write_all((text + end).as_bytes()) {
                // The reader has closed the pipe, as `| head` does. So it does not need the other pages.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => break,
                written => written.context("cannot write to standard output")?,
            }
        }
        if let Some(knows) = knows
            && let Some(warning) = stale::warning(&knows, &self.target)
        {
            on_stderr(warning);
            if self.target.json() {
                on_stderr(json!({ "knows": knowledge::to_json(&knows) })); // the list on stdout has no place for it
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Reads the first page from `start` on, with at most `limit` keys.
    async fn page(&self, client: &Client, start: Bytes, limit: u32) -> Result<Page, Error> {
        let end = self.end.as_deref().map(bytes);
        if !self.stale {
            return client.range(start, end, limit).await;
        }
        match client.read_stale(Query::Range { start, end, limit }).await? {
            Found::Page(page) => Ok(page),
            Found::Value(_) => Err(Error::Unknown("the node sent an unexpected response".into())),
        }
    }
}

/// A line for each key.
fn text(page: &Page) -> String {
    let line = |(key, value): &(Bytes, Bytes)| format!("{}\t{}\n", escaped(key.as_slice()), escaped(value.as_slice()));
    page.entries.iter().map(line).collect()
}

/// A part of a JSON list, without its end. `is_first` is whether the list begins with this page.
fn json_text(page: &Page, is_first: bool) -> String {
    let mut text = String::from(if is_first { "[" } else { "" });
    for (number, (key, value)) in page.entries.iter().enumerate() {
        let mut entry = json!({});
        insert(&mut entry, "key", key);
        insert(&mut entry, "value", value);
        text += if is_first && number == 0 { "" } else { "," };
        text += &entry.to_string();
    }
    text
}

/// Text without tabs, line breaks and other control characters. A backslash begins an escape sequence, as in the text
/// format of PostgreSQL's `COPY` and in the batch mode of MySQL.
fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character == '\\' || character.is_control() {
                text.extend(character.encode_utf8(&mut [0; 4]).as_bytes().escape_ascii().map(char::from));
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
    fn only_bytes_that_would_be_misread_are_escaped() {
        let check = |bytes: &[u8], expected: &str| assert_eq!(escaped(bytes), expected);
        for ordinary in ["", "light blue", "\"it's\", 5 € 😀", "a,b;c=#1", " x "] {
            check(ordinary.as_bytes(), ordinary);
        }
        check(b"two\nlines\r\n", r"two\nlines\r\n");
        check(b"a\tb", r"a\tb");
        check(br"C:\temp", r"C:\\temp");
        check(b"\x1b[1m\0\x7f", r"\x1b[1m\x00\x7f");
        check(b"caf\xe9 \xe2\x82", r"caf\xe9 \xe2\x82");
        check("\u{85}".as_bytes(), r"\xc2\x85");
    }

    #[test]
    fn the_pages_are_one_json_list_and_no_byte_is_lost() {
        let page = |entries: &[(&[u8], &[u8])]| {
            let entries = entries.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
            Page { entries, next: None }
        };
        let check = |pages: &[Page], expected: serde_json::Value| {
            let pages = pages.iter().enumerate().map(|(number, page)| json_text(page, number == 0));
            let whole = pages.collect::<String>() + "]";
            assert_eq!(serde_json::from_str::<serde_json::Value>(&whole).expect("valid JSON"), expected);
        };
        let (a, b) =
            (json!({ "key": "a", "value": "\t" }), json!({ "key": "b", "value": "\u{fffd}x", "value_hex": "ff78" }));
        check(&[page(&[])], json!([]));
        check(&[page(&[(b"a", b"\t"), (b"b", b"\xffx")])], json!([a, b]));
        check(&[page(&[(b"a", b"\t")]), page(&[(b"b", b"\xffx")])], json!([a, b]));
        // All keys after the first page can be deleted before the second one is read.
        check(&[page(&[(b"a", b"\t")]), page(&[])], json!([a]));
    }
}
