//! `cargo xtask excerpts`: copies code, scripts and output from their source files into the book's pages.
//!
//! A git host shows a page exactly as it is stored, so the page itself must contain the quoted text. To quote a file,
//! an author writes two marker lines:
//!
//! ```text
//! <!-- excerpt: crates/paxos-basic/src/replica.rs:routing -->
//! <!-- end of excerpt -->
//! ```
//!
//! This command replaces everything between them with the passage and a link to its file. The passage is between the
//! comments `ANCHOR: routing` and `ANCHOR_END: routing`. Without `:routing`, it is the whole file. `cargo xtask tidy`
//! fails if this command would change a page.
//!
//! A `.script` file describes a simulated run, and lists the effects of each command in indented lines.
//! `PATH without effects` leaves those lines out, for pages that show the run in a figure instead.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

use crate::files::{self, TextFile, find};

pub(crate) fn run(root: &Path) -> Result<()> {
    let files = files::read_all(root)?;
    let mut errors = Vec::new();
    for page in files.iter().filter(|file| file.is_book_page()) {
        match refresh(&page.text, &files) {
            Ok(text) if text == page.text => {}
            Ok(text) => {
                fs::write(root.join(&page.path), text).with_context(|| format!("cannot write {}", page.path))?;
                println!("Refreshed {}.", page.path);
            }
            Err(error) => errors.push(format!("{}: {error:#}", page.path)),
        }
    }

    ensure!(errors.is_empty(), "cannot refresh the excerpts in these pages:\n{}", errors.join("\n"));
    Ok(())
}

/// Returns `page` with every excerpt updated from its source file.
pub(crate) fn refresh(page: &str, files: &[TextFile]) -> Result<String> {
    let mdbook_includes = ["{{#include", "{{#rustdoc_include", "{{#playground"];
    ensure!(
        !mdbook_includes.iter().any(|include| page.contains(include)),
        "mdbook includes are not allowed, because git hosts don't render them. Use the lines \
         `{START_MARKER}PATH:ANCHOR -->` and `{END_MARKER}` instead"
    );

    // Without this check, a misspelt start marker would turn an excerpt into a copy that is never updated.
    ensure!(
        page.matches(END_MARKER).count() <= page.matches(START_MARKER).count(),
        "a line `{END_MARKER}` has no matching `{START_MARKER}PATH:ANCHOR -->` line"
    );

    let mut parts = page.split(START_MARKER);
    let mut refreshed = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let source = part.lines().next().and_then(|line| line.strip_suffix(" -->"));
        let source = source.context("the first line of an excerpt must end with ` -->`")?;
        let (_, text_after_excerpt) = part
            .split_once(END_MARKER)
            .with_context(|| format!("`{END_MARKER}` is missing after the excerpt of {source}"))?;

        let excerpt = render_excerpt(source, files)?;
        refreshed += &format!("{START_MARKER}{source} -->\n\n{excerpt}\n\n{END_MARKER}{text_after_excerpt}");
    }
    Ok(refreshed)
}

/// Returns `page` without its excerpts, leaving only the text that its author wrote.
pub(crate) fn without_excerpts(page: &str) -> String {
    page.split(START_MARKER).map(|part| part.split_once(END_MARKER).map_or(part, |(_, rest)| rest)).collect()
}

/// Renders an excerpt as Markdown. `source` is `PATH`, `PATH:ANCHOR` or `PATH without effects`.
fn render_excerpt(source: &str, files: &[TextFile]) -> Result<String> {
    let hide_effects = source.ends_with(WITHOUT_EFFECTS_SUFFIX);
    let source = source.trim_end_matches(WITHOUT_EFFECTS_SUFFIX);
    let (path, anchor) = match source.split_once(':') {
        Some((path, anchor)) => (path, Some(anchor)),
        None => (source, None),
    };
    let file = find(files, path)
        .with_context(|| format!("cannot find {path}. An excerpt's path is relative to the workspace root"))?;

    let mut passage = extract_passage(file, anchor)?;
    if hide_effects {
        ensure!(path.ends_with(".script"), "{path} is not a script, so it has no effects to leave out");
        let commands: Vec<&str> = passage.lines().filter(|line| !line.starts_with("    ")).collect();
        passage = commands.join("\n");
    }

    let link = format!("<sub>From [{path}](../../{path})</sub>");
    let language = match path.rsplit('.').next() {
        Some("md") => return Ok(format!("{}\n\n{link}", passage.trim())),
        Some("rs") => "rust,ignore",
        Some("sh" | "slurm") => "sh",
        _ => "text",
    };
    Ok(format!("```{language}\n{passage}\n```\n\n{link}"))
}

/// Returns the lines within `anchor`, or the whole file if it is `None`. Lines that mark any anchor are left out.
fn extract_passage(file: &TextFile, anchor: Option<&str>) -> Result<String> {
    let mut lines: Vec<&str> = file.text.lines().collect();
    if let Some(anchor) = anchor {
        let find_marker = |marker| lines.iter().position(|line| anchor_name(marker, line) == Some(anchor));
        match ANCHOR_MARKERS.map(find_marker) {
            [Some(start), Some(end)] if start < end => lines = lines[start..end].to_vec(),
            _ => bail!("cannot find `ANCHOR: {anchor}` followed by `ANCHOR_END: {anchor}` in {}", file.path),
        }
    }

    lines.retain(|line| !ANCHOR_MARKERS.iter().any(|marker| line.contains(marker)));
    Ok(lines.join("\n"))
}

/// Returns the anchor name that follows `marker`, if `line` contains that marker.
fn anchor_name<'a>(marker: &str, line: &'a str) -> Option<&'a str> {
    let (_, rest) = line.split_once(marker)?;
    rest.split_whitespace().next()
}

const START_MARKER: &str = "<!-- excerpt: ";
const END_MARKER: &str = "<!-- end of excerpt -->";
const WITHOUT_EFFECTS_SUFFIX: &str = " without effects";
const ANCHOR_MARKERS: [&str; 2] = ["ANCHOR:", "ANCHOR_END:"];
