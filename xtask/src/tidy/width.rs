//! Comments and Markdown are wrapped at the same width as the code. rustfmt doesn't enforce that for comments, so this
//! check does. Tables, headings, code blocks, URLs, generated pages and the essay's sources are exempt.

use super::Failure;
use super::figures::GENERATED;
use super::workspace::TextFile;
use crate::excerpts::without_excerpts;

pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for file in files {
        for line in long_lines(file) {
            let start: String = line.trim_start().chars().take(40).collect();
            let problem = format!("comments and Markdown must be wrapped at {LIMIT} columns");
            failures.push(Failure::new(&file.path, problem, format!("wrap the line \"{start}…\"")));
        }
    }
    failures
}

fn long_lines(file: &TextFile) -> Vec<String> {
    let is_markdown = file.path.ends_with(".md") && !GENERATED.contains(&file.name()) && !EXEMPT.contains(&file.name());
    if !is_markdown && !file.is_rust() {
        return Vec::new();
    }
    let written = if is_markdown { without_excerpts(&file.text) } else { file.text.clone() };
    let mut long = Vec::new();
    let mut in_code = false;
    for line in written.lines() {
        let text = if is_markdown { Some(line) } else { comment(line) };
        let Some(text) = text.map(str::trim_start) else {
            in_code = false;
            continue;
        };
        if text.starts_with("```") {
            in_code = !in_code;
        } else if !in_code && LIMIT < line.chars().count() && can_be_wrapped(text) {
            long.push(line.to_owned());
        }
    }
    long
}

/// The text of a line that holds only a comment.
fn comment(line: &str) -> Option<&str> {
    Some(line.trim_start().strip_prefix("//")?.trim_start_matches(['/', '!']))
}

fn can_be_wrapped(text: &str) -> bool {
    // A table row, a heading, HTML or an image has to stay on one line.
    let is_one_line = text.starts_with(['|', '#', '<']) || text.starts_with("![");
    // `paxos-problems` writes these lines into the page of exercises.
    let is_generated = text.starts_with("**Problem ");
    !is_one_line && !is_generated && !text.contains("://") && text.contains(' ')
}

const LIMIT: usize = 120;
/// The essay's sources, and the labs' hints, which are printed as they are and wrapped by the terminal.
const EXEMPT: [&str; 3] = ["invent-paxos.md", "invent.zh.md", "hints.md"];
