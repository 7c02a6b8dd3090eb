//! Writes JSON Lines files, which hold one JSON value per line.

use std::io::{self, Write};

use serde_json::Value as Json;

/// A writer for JSON Lines. It stops at the first write error and stores that error for the caller.
#[derive(Debug)]
pub struct JsonLines<W> {
    out: W,
    /// The first write error, if any. Nothing is written while this is set.
    pub error: Option<io::Error>,
}

impl<W> JsonLines<W> {
    /// Creates a writer that writes to `out`.
    pub const fn new(out: W) -> Self {
        Self { out, error: None }
    }
}

impl<W: Write> JsonLines<W> {
    /// Writes `line` and its newline in a single call, so `out` doesn't need to be buffered.
    pub fn write(&mut self, line: &Json) {
        if self.error.is_none() {
            self.error = self.out.write_all(format!("{line}\n").as_bytes()).err();
        }
    }

    /// Flushes the underlying writer and returns it.
    ///
    /// # Errors
    ///
    /// If an earlier write failed, or if the flush fails.
    pub fn finish(mut self) -> io::Result<W> {
        match self.error.take() {
            Some(error) => Err(error),
            None => self.out.flush().map(|()| self.out),
        }
    }
}
