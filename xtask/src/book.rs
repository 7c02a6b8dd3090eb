//! `cargo xtask book`: builds the book with the one version of mdbook that it was written for.
//!
//! mdbook is a program and not a library, so cargo does not fetch it as a dependency. This command looks for it in
//! `target/tools` and then on the `PATH`. If it is in neither place, the command installs it into `target/tools`.
//! With `micromamba`, it takes the build of conda-forge, and otherwise it compiles mdbook.

use std::collections::BTreeSet;
use std::env::consts::EXE_SUFFIX;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{execute, files, markdown, one_file, wasm, with_help};

pub(crate) fn run(root: &Path) -> Result<()> {
    build(root)?;
    println!("Built the book. Open docs/book/index.html to read it.");
    Ok(())
}

/// Builds the book. Returns the path of its page of `paxos play`, if this machine can build that.
pub(crate) fn build(root: &Path) -> Result<Option<PathBuf>> {
    let mdbook = find(root).map_or_else(|| install(root), Ok)?;
    execute(Command::new(mdbook).args(["build", "docs"]).current_dir(root))
        .context("cannot build the book (see mdbook's output above)")?;
    add_essay(root)?;
    add_sources(root)?;
    add_page(root)
}

/// Copies both editions of the essay into the book, with a preview for chat programs. The script of the essay knows by
/// this preview that its links work. Chat programs need the whole address of the picture, so `PAXOS_SITE` names that of
/// the site.
fn add_essay(root: &Path) -> Result<()> {
    let site = std::env::var("PAXOS_SITE").map(|site| format!("{}/", site.trim_end_matches('/'))).unwrap_or_default();
    let picture = format!("{site}figures/invent/preview.png").replace('&', "&amp;").replace('"', "&quot;");
    let preview = format!(
        r#"<meta property="og:image" content="{picture}"><meta name="twitter:card" content="summary_large_image">"#
    );
    for file in [ESSAY, "invent.zh.html"] {
        let essay =
            fs::read_to_string(root.join("docs").join(file)).with_context(|| format!("cannot read docs/{file}"))?;
        fs::write(root.join("docs/book").join(file), essay.replace("<!-- SITE -->", &preview))?;
    }
    Ok(())
}

/// Copies the files outside `docs/src` to which pages link into the book, and points the links to these copies. So the
/// links also work when the book is published without the workspace.
fn add_sources(root: &Path) -> Result<()> {
    let (files, book) = (files::read(root)?, root.join("docs/book"));
    let links = files.iter().filter(|file| file.is_page()).flat_map(|page| markdown::links(&page.text));
    let targets: BTreeSet<&str> = links.map(|(target, _)| target).filter(|target| target.starts_with("../")).collect();
    let mut pages = files::read(&book)?;
    pages.retain(|page| page.path.ends_with(".html"));
    for target in targets {
        let path = markdown::resolve("docs/src/", target);
        let file = files::find(&files, &path)
            .with_context(|| format!("the book links to {path}, which doesn't exist or is not a text file"))?;
        let copy = if path == format!("docs/{ESSAY}") {
            ESSAY.to_owned()
        } else {
            let text = file.text.replace('&', "&amp;").replace('<', "&lt;");
            let copy = format!("source-{}.html", path.replace('/', "-"));
            fs::write(book.join(&copy), format!("{SOURCE_HEAD}<title>{path}</title><pre>{text}</pre>"))?;
            copy
        };
        // mdbook has changed the ending of each link to a Markdown file.
        let built = target.strip_suffix(".md").map_or(target.to_owned(), |stem| format!("{stem}.html"));
        for page in &mut pages {
            page.text = page.text.replace(&format!("href=\"{built}"), &format!("href=\"{copy}"));
        }
    }
    Ok(pages.iter().try_for_each(|page| fs::write(book.join(&page.path), &page.text))?)
}

/// Puts the page of `paxos play` into the book as one file. Returns its path, or `None` if this machine cannot compile
/// to WebAssembly. With `PAXOS_TOOLS=required`, as in CI, this is an error.
fn add_page(root: &Path) -> Result<Option<PathBuf>> {
    let file = root.join("docs/book/play.html");
    let engine = match wasm::compiler(root) {
        Ok(rustc) => wasm::build(root, &rustc)?,
        Err(error) if std::env::var_os("PAXOS_TOOLS").is_some_and(|tools| tools == "required") => {
            return Err(error.context("cannot build the book's `paxos play` page"));
        }
        Err(error) => {
            println!("warning: building the book without its `paxos play` page: {error:#}");
            fs::write(file, PLACEHOLDER)?;
            return Ok(None);
        }
    };
    let page = one_file::join(&root.join("laboratory/paxos-play/page"), &engine)?;
    ensure!(
        page.len() <= MOST_BYTES,
        "the book's `paxos play` page is too large: {} bytes, but the limit is {MOST_BYTES}",
        page.len()
    );
    fs::write(&file, page)?;
    Ok(Some(file))
}

/// Finds an installed mdbook of version [`VERSION`]. The configuration of the book may not work with other versions, so
/// an mdbook of another version on the `PATH` is ignored.
fn find(root: &Path) -> Option<PathBuf> {
    let installed = [TOOLS, CONDA].map(|tools| root.join(tools).join(format!("bin/mdbook{EXE_SUFFIX}")));
    installed.into_iter().chain([PathBuf::from("mdbook")]).find(|mdbook| {
        let answer = Command::new(mdbook).arg("--version").output();
        let answer = answer.ok().and_then(|answer| String::from_utf8(answer.stdout).ok()).unwrap_or_default();
        answer.trim().rsplit([' ', 'v']).next() == Some(VERSION)
    })
}

fn install(root: &Path) -> Result<PathBuf> {
    let mut fetch = Command::new("micromamba");
    fetch
        .args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge", "--prefix"])
        .arg(root.join(CONDA));
    if let Some(mdbook) = fetch.arg(format!("mdbook={VERSION}")).output().ok().and_then(|_| find(root)) {
        return Ok(mdbook);
    }
    println!("Installing mdbook {VERSION} into {TOOLS}. This takes a few minutes and is needed only once.");
    let mut install = crate::ci::cargo();
    install
        .args(["install", "mdbook", "--version", VERSION, "--locked", "--root", TOOLS])
        // The book is small, so a program without optimisation is fast enough. A build of the book needs only the
        // feature `search`. The other features are for `mdbook serve`.
        .arg("--debug")
        .args(["--no-default-features", "--features", "search"])
        // This is the target folder of our own tests, with the same profile, so shared dependencies are not compiled
        // again.
        .args(["--target-dir", "target"])
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .current_dir(root);
    execute(&mut install)
        .with_context(|| format!("cannot install mdbook {VERSION} from crates.io"))
        .map_err(|error| with_help(&error, "put that version on the PATH yourself, then run this command again"))?;
    find(root).with_context(|| format!("cannot find mdbook {VERSION} in {TOOLS} after installing it"))
}

/// The maximum size of the page as one file: about 2 MB, so that it loads quickly on a phone.
const MOST_BYTES: usize = 2_200_000;

/// Takes the page's place in the book if this machine can't compile to WebAssembly.
const PLACEHOLDER: &str = "<!doctype html><p>This copy of the book doesn't include the interactive page, because it \
    was built without Rust's WebAssembly target. Run <code>cargo paxos play</code> instead.";

/// The essay, in `docs` and in the built book.
const ESSAY: &str = "invent.html";
const SOURCE_HEAD: &str = r#"<!doctype html><meta charset="utf-8"><meta name="color-scheme" content="light dark">"#;
const VERSION: &str = "0.5.2";
const TOOLS: &str = "target/tools";
const CONDA: &str = "target/tools/conda";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_built_book_contains_the_files_to_which_it_links() {
        let root = tempfile::tempdir().unwrap();
        let path = |path| root.path().join(path);
        for (file, text) in [
            ("src/a.rs", "&Vec<V>"),
            ("README.md", ""),
            ("docs/src/page.md", "[a](../../src/a.rs) [b](../../README.md)"),
            ("docs/book/page.html", r#"href="../../src/a.rs" href="../../README.html""#),
        ] {
            fs::create_dir_all(path(file).parent().unwrap()).unwrap();
            fs::write(path(file), text).unwrap();
        }
        add_sources(root.path()).unwrap();
        let read = |file| fs::read_to_string(path(file)).unwrap();
        assert_eq!(read("docs/book/page.html"), r#"href="source-src-a.rs.html" href="source-README.md.html""#);
        assert!(read("docs/book/source-src-a.rs.html").ends_with("<pre>&amp;Vec&lt;V></pre>"));
    }
}
