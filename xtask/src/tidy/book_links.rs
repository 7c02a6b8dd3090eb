//! Each page must be complete on a git host and in the built book: its excerpts are current, and its links work.

use super::Failure;
use super::workspace::{TextFile, find};
use crate::excerpts::refresh;
use crate::markdown::{self, resolve};

/// Checks that `cargo xtask excerpts` would succeed, and would change no page.
pub(crate) fn excerpts(files: &[TextFile]) -> Vec<Failure> {
    let check = |page: &TextFile| match refresh(&page.text, files) {
        Ok(text) if text.lines().eq(page.text.lines()) => None,
        Ok(_) => {
            Some(Failure::new(&page.path, "an excerpt no longer matches its source file", "run `cargo xtask excerpts`"))
        }
        Err(error) => Some(Failure::new(&page.path, format!("{error:#}"), "fix this, then run `cargo xtask excerpts`")),
    };
    files.iter().filter(|file| file.is_page()).filter_map(check).collect()
}

/// Checks that each link of the book and of the READMEs leads to a stored file, and to a heading of this file. So a
/// link to a file that exists only in the built book fails.
pub(crate) fn links(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for page in files.iter().filter(|file| file.is_page() || file.name() == "README.md") {
        for (target, heading) in markdown::links(&page.text) {
            let path = if target.is_empty() { page.path.clone() } else { resolve(&page.path, target) };
            let is_folder = || files.iter().any(|file| file.path.starts_with(&format!("{path}/")));
            let (problem, repair) = match find(files, &path) {
                // A git host shows folders, but the built book does not.
                None if !page.is_page() && is_folder() => continue,
                None => (
                    format!("links to {target}, which is not a text file or an image in the workspace"),
                    "correct the path. The book's pages can't link to directories or to files in the built book",
                ),
                Some(file) if heading.is_empty() || markdown::headings(&file.text).any(|it| it == heading) => continue,
                Some(_) => (
                    format!("links to #{heading}, but {path} has no such heading"),
                    "use the heading's current text, in lower case, with hyphens for spaces and no other punctuation",
                ),
            };
            failures.push(Failure::new(&page.path, problem, repair));
        }
    }
    failures
}

/// Checks that each page of the path leads to the following one, and that no other page has a line "Next".
pub(crate) fn next(files: &[TextFile]) -> Vec<Failure> {
    let check = |page: &TextFile| {
        let following = pages_of_path(files).skip_while(|it| it.path != page.path).nth(1).map(TextFile::name);
        let lines = markdown::prose(&page.text).filter(|line| line.starts_with("**Next:"));
        let targets = lines.map(|line| markdown::links(line).next().unwrap_or_default().0);
        let (problem, repair) = match following {
            Some(name) => (
                format!("a page in \"{PART_OF_PATH}\" must have one `**Next:**` line that links to the following page"),
                format!("add or correct that line so that it links to {name}"),
            ),
            None => (
                format!("only pages in \"{PART_OF_PATH}\", except the last, may have a `**Next:**` line"),
                "remove that line".to_owned(),
            ),
        };
        targets.ne(following).then(|| Failure::new(&page.path, problem, repair))
    };
    files.iter().filter(|file| file.is_page()).filter_map(check).collect()
}

/// The pages of all parts of the summary whose headings begin with [`PART_OF_PATH`].
fn pages_of_path(files: &[TextFile]) -> impl Iterator<Item = &TextFile> {
    let summary = find(files, SUMMARY).map_or("", |summary| &summary.text);
    let parts = summary.split("\n# ").filter(|part| part.starts_with(PART_OF_PATH));
    parts.flat_map(markdown::links).filter_map(|(page, _)| find(files, &resolve(SUMMARY, page)))
}

const PART_OF_PATH: &str = "Learning Paxos";

const SUMMARY: &str = "docs/src/SUMMARY.md";
