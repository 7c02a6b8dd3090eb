//! Prints the nodes' logs when a test fails.

use std::{fs, path::PathBuf, thread};

const MAX_PRINTED_LINES: usize = 12;

/// A guard that prints the end of each `*.log` file in a directory if it is dropped during a panic.
///
/// Drop it before the directory is removed.
pub struct Logs(pub PathBuf);

impl Drop for Logs {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }

        // Don't unwrap here: a second panic would abort the whole test program.
        let Self(directory) = self;
        let Ok(entries) = fs::read_dir(directory) else { return };
        let mut files: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
        files.sort();

        for file in files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "log")) {
            let text = fs::read_to_string(file).unwrap_or_else(|error| error.to_string());
            eprintln!("{}:{}", file.display(), last_lines(&text));
        }
    }
}

/// Formats the last 12 lines of `text` for a failure message. Each line is indented and preceded by a newline.
#[must_use]
pub fn last_lines(text: &str) -> String {
    let skipped_lines = text.lines().count().saturating_sub(MAX_PRINTED_LINES);
    text.lines().skip(skipped_lines).map(|line| format!("\n           | {line}")).collect()
}
