//! Checks that comments and Markdown are wrapped at the same width as the code, which rustfmt doesn't enforce. Tables,
//! headings, code blocks, URLs, generated pages and the essay's sources are exempt.

use super::Failure;
use super::figures::GENERATED_PAGES;
use super::workspace::TextFile;
use crate::excerpts::without_excerpts;

pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for file in files {
        for line in find_long_lines(file) {
            let preview: String = line.trim_start().chars().take(PREVIEW_CHARS).collect();
            let problem = format!("comments and Markdown must be wrapped at {MAX_COLUMNS} columns");
            failures.push(Failure::new(&file.path, problem, format!("wrap the line \"{preview}…\"")));
        }
    }
    failures
}

/// Returns the lines of prose in `file` that are too wide and could be wrapped.
fn find_long_lines(file: &TextFile) -> Vec<String> {
    let is_checked_markdown =
        file.path.ends_with(".md") && !GENERATED_PAGES.contains(&file.name()) && !EXEMPT_FILES.contains(&file.name());
    if !is_checked_markdown && !file.is_rust() {
        return Vec::new();
    }

    let authored_text = if is_checked_markdown { without_excerpts(&file.text) } else { file.text.clone() };
    let mut long_lines = Vec::new();
    let mut in_code_block = false;
    for line in authored_text.lines() {
        let text = if is_checked_markdown { Some(line) } else { comment_text(line) };
        let Some(text) = text.map(str::trim_start) else {
            // A line of Rust code ends the comment, and any code block in it.
            in_code_block = false;
            continue;
        };

        if text.starts_with("```") {
            in_code_block = !in_code_block;
        } else if !in_code_block && line.chars().count() > MAX_COLUMNS && can_be_wrapped(text) {
            long_lines.push(line.to_owned());
        }
    }
    long_lines
}

/// Returns the comment's text if `line` contains only a comment.
fn comment_text(line: &str) -> Option<&str> {
    Some(line.trim_start().strip_prefix("//")?.trim_start_matches(['/', '!']))
}

fn can_be_wrapped(text: &str) -> bool {
    // A table row, a heading, HTML or an image has to stay on one line.
    let must_stay_on_one_line = text.starts_with(['|', '#', '<']) || text.starts_with("![");
    // `paxos-problems` generates these lines for the exercises page.
    let is_generated = text.starts_with("**Problem ");
    !must_stay_on_one_line && !is_generated && !text.contains("://") && text.contains(' ')
}

const MAX_COLUMNS: usize = 120;
const PREVIEW_CHARS: usize = 40;
/// The sources of the essay "Invent Paxos", and the labs' hints, which are printed verbatim and wrapped by the
/// terminal.
const EXEMPT_FILES: [&str; 3] = ["invent-paxos.md", "invent.zh.md", "hints.md"];
