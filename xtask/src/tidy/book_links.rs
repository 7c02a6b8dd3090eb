//! The book includes code from the source files instead of copying it. If an anchor does not exist, mdbook prints an
//! empty block and reports no error. So the checks in this file make sure that every chapter and every included passage
//! exists.

use super::Failure;
use super::workspace::{TextFile, find};

/// Checks that every chapter exists that the summary links to.
pub(crate) fn chapters(files: &[TextFile]) -> Vec<Failure> {
    let Some(summary) = find(files, SUMMARY) else {
        return vec![Failure::new(SUMMARY, "the book has no summary: write it")];
    };
    link_targets(&summary.text)
        .filter(|target| find(files, &resolve(SUMMARY, target)).is_none())
        .map(|target| Failure::new(SUMMARY, format!("links to {target}, which does not exist: write it or unlink it")))
        .collect()
}

/// Checks that the student's path, the first part of the summary, is short enough to be read from top to bottom.
pub(crate) fn path(files: &[TextFile]) -> Vec<Failure> {
    let summary = find(files, SUMMARY).map_or("", |file| file.text.as_str());
    let pages = link_targets(summary.split("\n# ").nth(1).unwrap_or_default());
    let pages = pages.filter_map(|page| find(files, &resolve(SUMMARY, page)));
    let words: usize = pages.map(|page| page.text.split_whitespace().count()).sum();
    let repair = || Failure::new(SUMMARY, format!("the student's path has {words} words: shorten it to {PATH}"));
    (PATH < words).then(repair).into_iter().collect()
}

/// The maximum number of words of the student's path, as `wc -w` counts them.
const PATH: usize = 25_000;

/// Checks that every passage exists that a chapter includes, from its `ANCHOR` to its `ANCHOR_END`.
pub(crate) fn includes(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for chapter in files.iter().filter(|file| file.path.starts_with("docs/src/") && file.path.ends_with(".md")) {
        for (line, Include { path, passage }) in includes_of(&chapter.text) {
            let place = format!("{}:{line}", chapter.path);
            let target = resolve(&chapter.path, path);
            let Some(included) = find(files, &target) else {
                failures.push(Failure::new(place, format!("includes {path}, but there is no {target}")));
                continue;
            };
            let Some(anchor) = passage.filter(|passage| !is_line_range(passage)) else { continue };
            for mark in ["ANCHOR:", "ANCHOR_END:"] {
                if !has_mark(&included.text, mark, anchor) {
                    failures.push(Failure::new(
                        &place,
                        format!("includes {path}:{anchor}; add `// {mark} {anchor}` to {target}"),
                    ));
                }
            }
        }
    }
    failures
}

/// An include in a chapter: `{{#include path}}` or `{{#include path:passage}}`.
struct Include<'a> {
    path: &'a str,
    passage: Option<&'a str>,
}

/// The includes of a chapter, each with its line number. `\{{#include` is mdbook's syntax for an include that is shown
/// as text.
fn includes_of(chapter: &str) -> impl Iterator<Item = (usize, Include<'_>)> {
    chapter.lines().enumerate().flat_map(|(index, line)| {
        line.match_indices("{{#").filter_map(move |(start, opening)| {
            if line[..start].ends_with('\\') {
                return None;
            }
            let (inside, _) = line[start + opening.len()..].split_once("}}")?;
            let (command, target) = inside.trim().split_once(char::is_whitespace)?;
            if !matches!(command, "include" | "rustdoc_include") {
                return None;
            }
            let target = target.trim();
            let (path, passage) = target.split_once(':').map_or((target, None), |(path, rest)| (path, Some(rest)));
            Some((index + 1, Include { path, passage }))
        })
    })
}

/// `12`, `:20` and `12:20` are lines, not an anchor.
fn is_line_range(passage: &str) -> bool {
    passage.chars().all(|c| c.is_ascii_digit() || c == ':')
}

fn has_mark(text: &str, mark: &str, anchor: &str) -> bool {
    text.lines().any(|line| {
        let Some((_, after)) = line.split_once(mark) else { return false };
        let rest = after.trim_start().strip_prefix(anchor);
        // The name must end here: the anchor `vote` must not match `vote-again`.
        rest.is_some_and(|rest| !rest.starts_with(|c: char| c.is_alphanumeric() || c == '_' || c == '-'))
    })
}

/// The `target` of every `[text](target)`. A chapter that is only announced, `[text]()`, has no target.
fn link_targets(summary: &str) -> impl Iterator<Item = &str> {
    let after_brackets = summary.split("](").skip(1);
    after_brackets.filter_map(|rest| rest.split_once(')')).map(|(target, _)| target).filter(|target| !target.is_empty())
}

/// The path of `target` from the root of the workspace. `target` is relative to the file `from`.
fn resolve(from: &str, target: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "." | "" => {}
            ".." => {
                parts.pop();
            }
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

const SUMMARY: &str = "docs/src/SUMMARY.md";
