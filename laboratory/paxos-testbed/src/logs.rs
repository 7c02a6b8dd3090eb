//! Shows the logs of the nodes when a test fails.

use std::{fs, path::PathBuf, thread};

/// A directory with files `*.log`. If a failing test drops this value, it prints their last lines. So it must be
/// dropped before the directory is removed.
pub struct Logs(pub PathBuf);

impl Drop for Logs {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }
        // No error may cause a second panic, which would end all tests.
        let mut files: Vec<_> = fs::read_dir(&self.0).into_iter().flatten().flatten().map(|file| file.path()).collect();
        files.sort();
        for file in files.iter().filter(|file| file.extension().is_some_and(|it| it == "log")) {
            let text = fs::read_to_string(file).unwrap_or_else(|error| error.to_string());
            eprintln!("{}:{}", file.display(), last_lines(&text));
        }
    }
}

/// The end of a text. Each line is indented, and has a newline in front of it.
#[must_use]
pub fn last_lines(text: &str) -> String {
    text.lines().skip(text.lines().count().saturating_sub(12)).map(|line| format!("\n           | {line}")).collect()
}
