//! Checks that the book's pages work both on a git host and in the built book. Their excerpts (text copied from other
//! files) must be up to date, their links must resolve, and each tutorial page must link to the next.

use super::Failure;
use super::workspace::{TextFile, find};
use crate::excerpts::refresh;
use crate::markdown::{self, resolve};

/// Checks that `cargo xtask excerpts` would succeed without changing any page.
pub(crate) fn check_excerpts(files: &[TextFile]) -> Vec<Failure> {
    let check_page = |page: &TextFile| match refresh(&page.text, files) {
        Ok(text) if text.lines().eq(page.text.lines()) => None,
        Ok(_) => {
            Some(Failure::new(&page.path, "an excerpt no longer matches its source file", "run `cargo xtask excerpts`"))
        }
        Err(error) => Some(Failure::new(&page.path, format!("{error:#}"), "fix this, then run `cargo xtask excerpts`")),
    };
    files.iter().filter(|file| file.is_book_page()).filter_map(check_page).collect()
}

/// Checks that every link in the book and the READMEs points to a file in the workspace and, if it has a fragment, to a
/// heading in that file. A link to a file that exists only in the built book fails.
pub(crate) fn check_links(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for page in files.iter().filter(|file| file.is_book_page() || file.name() == "README.md") {
        for (target, heading) in markdown::links(&page.text) {
            let path = if target.is_empty() { page.path.clone() } else { resolve(&page.path, target) };
            let is_directory = || files.iter().any(|file| file.path.starts_with(&format!("{path}/")));

            let (problem, help) = match find(files, &path) {
                // A git host can show a directory, but the built book can't.
                None if !page.is_book_page() && is_directory() => continue,
                None => (
                    format!("links to {target}, which is not a text file or an image in the workspace"),
                    "correct the path. The book's pages can't link to directories or to files in the built book",
                ),
                Some(file) if heading.is_empty() || markdown::heading_ids(&file.text).any(|id| id == heading) => {
                    continue;
                }
                Some(_) => (
                    format!("links to #{heading}, but {path} has no such heading"),
                    "use the heading's current text, in lower case, with hyphens for spaces and no other punctuation",
                ),
            };

            failures.push(Failure::new(&page.path, problem, help));
        }
    }
    failures
}

/// Checks that each page of the tutorial, except the last, has a `**Next:**` line that links to the following page, and
/// that no other page has such a line.
pub(crate) fn check_next_links(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for page in files.iter().filter(|file| file.is_book_page()) {
        let next_page = tutorial_pages(files).skip_while(|other| other.path != page.path).nth(1).map(TextFile::name);
        let next_lines = markdown::prose_lines(&page.text).filter(|line| line.starts_with("**Next:"));
        let link_targets = next_lines.map(|line| markdown::links(line).next().map_or("", |(file, _)| file));
        // Expect exactly one link if there is a next page, and none otherwise.
        if link_targets.eq(next_page) {
            continue;
        }

        let (problem, help) = match next_page {
            Some(name) => (
                format!(
                    "a page in \"{TUTORIAL_TITLE}\" must have one `**Next:**` line that links to the following page"
                ),
                format!("add or correct that line so that it links to {name}"),
            ),
            None => (
                format!("only pages in \"{TUTORIAL_TITLE}\", except the last, may have a `**Next:**` line"),
                "remove that line".to_owned(),
            ),
        };
        failures.push(Failure::new(&page.path, problem, help));
    }
    failures
}

/// Returns the tutorial's pages in reading order. The tutorial consists of the parts of the book whose titles start
/// with [`TUTORIAL_TITLE`].
fn tutorial_pages(files: &[TextFile]) -> impl Iterator<Item = &TextFile> {
    let summary = find(files, SUMMARY_PATH).map_or("", |summary| &summary.text);
    let parts = summary.split("\n# ").filter(|part| part.starts_with(TUTORIAL_TITLE));
    parts.flat_map(markdown::links).filter_map(|(page, _)| find(files, &resolve(SUMMARY_PATH, page)))
}

const TUTORIAL_TITLE: &str = "Learning Paxos";

const SUMMARY_PATH: &str = "docs/src/SUMMARY.md";
