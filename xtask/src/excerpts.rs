//! `cargo xtask excerpts`: copies code, scripts and output from their files into the pages of the book.
//!
//! A git host shows a page as it is stored, so the page itself must contain these texts. An author writes two lines:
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
//! A script records the effects of each command in indented lines. `PATH without effects` leaves those lines out, for
//! pages that show the run in a figure instead.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

use crate::files::{self, TextFile, find};

pub(crate) fn run(root: &Path) -> Result<()> {
    let files = files::read(root)?;
    let mut errors = Vec::new();
    for page in files.iter().filter(|file| file.is_page()) {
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

/// The page with the current text of all its excerpts.
pub(crate) fn refresh(page: &str, files: &[TextFile]) -> Result<String> {
    ensure!(
        !["{{#include", "{{#rustdoc_include", "{{#playground"].iter().any(|include| page.contains(include)),
        "mdbook includes are not allowed, because git hosts don't render them. Use the lines \
         `{BEGIN}PATH:ANCHOR -->` and `{END}` instead"
    );
    // Without this check, a misspelt first line would turn an excerpt into a copy that is never compared.
    ensure!(
        page.matches(END).count() <= page.matches(BEGIN).count(),
        "a line `{END}` has no matching `{BEGIN}PATH:ANCHOR -->` line"
    );
    let mut parts = page.split(BEGIN);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let source = part.lines().next().and_then(|line| line.strip_suffix(" -->"));
        let source = source.context("the first line of an excerpt must end with ` -->`")?;
        let (_, rest) =
            part.split_once(END).with_context(|| format!("`{END}` is missing after the excerpt of {source}"))?;
        text += &format!("{BEGIN}{source} -->\n\n{}\n\n{END}{rest}", excerpt(source, files)?);
    }
    Ok(text)
}

/// The text that the author of a page has written.
pub(crate) fn without_excerpts(page: &str) -> String {
    page.split(BEGIN).map(|part| part.split_once(END).map_or(part, |(_, rest)| rest)).collect()
}

/// The Markdown for `PATH`, `PATH:ANCHOR` or `PATH without effects`.
fn excerpt(source: &str, files: &[TextFile]) -> Result<String> {
    let hides_effects = source.ends_with(WITHOUT_EFFECTS);
    let source = source.trim_end_matches(WITHOUT_EFFECTS);
    let (path, anchor) = source.split_once(':').map_or((source, None), |(path, anchor)| (path, Some(anchor)));
    let file = find(files, path)
        .with_context(|| format!("cannot find {path}. An excerpt's path is relative to the workspace root"))?;

    let mut passage = passage(file, anchor)?;
    if hides_effects {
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

/// The lines of an anchor or of the whole file, without the comments that mark other anchors.
fn passage(file: &TextFile, anchor: Option<&str>) -> Result<String> {
    let mut lines: Vec<&str> = file.text.lines().collect();
    if let Some(anchor) = anchor {
        match MARKS.map(|mark| lines.iter().position(|line| anchor_after(mark, line) == Some(anchor))) {
            [Some(first), Some(last)] if first < last => lines = lines[first..last].to_vec(),
            _ => bail!("cannot find `ANCHOR: {anchor}` followed by `ANCHOR_END: {anchor}` in {}", file.path),
        }
    }
    lines.retain(|line| !MARKS.iter().any(|mark| line.contains(mark)));
    Ok(lines.join("\n"))
}

fn anchor_after<'a>(mark: &str, line: &'a str) -> Option<&'a str> {
    line.split_once(mark)?.1.split_whitespace().next()
}

const BEGIN: &str = "<!-- excerpt: ";
const END: &str = "<!-- end of excerpt -->";
const WITHOUT_EFFECTS: &str = " without effects";
const MARKS: [&str; 2] = ["ANCHOR:", "ANCHOR_END:"];
