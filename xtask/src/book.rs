//! `cargo xtask book`: builds the book with a pinned version of mdbook, then adds the essay, the source files that the
//! book links to, and the interactive `paxos play` page.
//!
//! Cargo can't fetch mdbook as a dependency, because it is a program. This command looks for it in `target/tools` and
//! then on the `PATH`. If mdbook is missing, the command installs it into `target/tools`, from conda-forge if
//! `micromamba` is available and otherwise from source.

use std::collections::BTreeSet;
use std::env::consts::EXE_SUFFIX;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{bundle, execute, files, markdown, wasm, with_help};

pub(crate) fn run(root: &Path) -> Result<()> {
    build(root)?;
    println!("Built the book. Open docs/book/index.html to read it.");
    Ok(())
}

/// Builds the book. Returns the path of its interactive `paxos play` page, or `None` if this machine can't build that
/// page.
pub(crate) fn build(root: &Path) -> Result<Option<PathBuf>> {
    let mdbook = match find_mdbook(root) {
        Some(mdbook) => mdbook,
        None => install_mdbook(root)?,
    };
    execute(Command::new(mdbook).args(["build", "docs"]).current_dir(root))
        .context("cannot build the book (see mdbook's output above)")?;

    add_essay(root)?;
    add_linked_files(root)?;
    add_play_page(root)
}

/// Copies the English and Chinese editions of the essay "Invent Paxos" into the book, and adds the tags that chat apps
/// use for link previews.
///
/// The tags also tell the essay's script that it is part of the built book, where its links work. The preview image
/// needs an absolute URL, so `PAXOS_SITE` gives the site's base URL.
fn add_essay(root: &Path) -> Result<()> {
    let base_url =
        std::env::var("PAXOS_SITE").map(|base_url| format!("{}/", base_url.trim_end_matches('/'))).unwrap_or_default();
    let image_url = format!("{base_url}figures/invent/preview.png").replace('&', "&amp;").replace('"', "&quot;");
    let preview_tags = format!(
        r#"<meta property="og:image" content="{image_url}"><meta name="twitter:card" content="summary_large_image">"#
    );

    for file in [ESSAY_FILE, "invent.zh.html"] {
        let essay =
            fs::read_to_string(root.join("docs").join(file)).with_context(|| format!("cannot read docs/{file}"))?;
        fs::write(root.join("docs/book").join(file), essay.replace("<!-- SITE -->", &preview_tags))?;
    }
    Ok(())
}

/// Copies the files outside `docs/src` that the book links to into the built book, and redirects the links to the
/// copies. This keeps the links working when the book is published without the workspace.
fn add_linked_files(root: &Path) -> Result<()> {
    let files = files::read_all(root)?;
    let book_dir = root.join("docs/book");
    let links = files.iter().filter(|file| file.is_book_page()).flat_map(|page| markdown::links(&page.text));
    let targets: BTreeSet<&str> = links.map(|(target, _)| target).filter(|target| target.starts_with("../")).collect();

    let mut html_pages = files::read_all(&book_dir)?;
    html_pages.retain(|page| page.path.ends_with(".html"));

    for target in targets {
        let path = markdown::resolve("docs/src/", target);
        let file = files::find(&files, &path)
            .with_context(|| format!("the book links to {path}, which doesn't exist or is not a text file"))?;
        let is_essay = path == format!("docs/{ESSAY_FILE}");
        let copy_name = if is_essay { ESSAY_FILE.to_owned() } else { write_source_page(&book_dir, &path, &file.text)? };

        // mdbook has replaced `.md` with `.html` in every link.
        let built_target = target.strip_suffix(".md").map_or(target.to_owned(), |stem| format!("{stem}.html"));
        for page in &mut html_pages {
            page.text = page.text.replace(&format!("href=\"{built_target}"), &format!("href=\"{copy_name}"));
        }
    }

    for page in &html_pages {
        fs::write(book_dir.join(&page.path), &page.text)?;
    }
    Ok(())
}

/// Writes an HTML page that shows `text`, the contents of the file at `path`. Returns the page's file name.
fn write_source_page(book_dir: &Path, path: &str, text: &str) -> Result<String> {
    let escaped_text = text.replace('&', "&amp;").replace('<', "&lt;");
    let page_name = format!("source-{}.html", path.replace('/', "-"));
    let html = format!("{SOURCE_PAGE_HEAD}<title>{path}</title><pre>{escaped_text}</pre>");
    fs::write(book_dir.join(&page_name), html)?;
    Ok(page_name)
}

/// Adds the `paxos play` page to the book as a single HTML file, and returns its path.
///
/// If this machine can't compile to WebAssembly, writes a placeholder and returns `None`. With `PAXOS_TOOLS=required`,
/// as in CI, that case is an error.
fn add_play_page(root: &Path) -> Result<Option<PathBuf>> {
    let page_path = root.join("docs/book/play.html");
    let wasm_path = match wasm::add_target() {
        Ok(()) => wasm::build(root)?,
        Err(error) if std::env::var_os("PAXOS_TOOLS").is_some_and(|tools| tools == "required") => {
            return Err(error.context("cannot build the book's `paxos play` page"));
        }
        Err(error) => {
            println!("warning: building the book without its `paxos play` page: {error:#}");
            fs::write(page_path, PLACEHOLDER_HTML)?;
            return Ok(None);
        }
    };

    let html = bundle::build(&root.join("laboratory/paxos-play/page"), &wasm_path)?;
    ensure!(
        html.len() <= MAX_PAGE_BYTES,
        "the book's `paxos play` page is too large: {} bytes, but the limit is {MAX_PAGE_BYTES}",
        html.len()
    );

    fs::write(&page_path, html)?;
    Ok(Some(page_path))
}

/// Finds an installed mdbook of version [`MDBOOK_VERSION`]. Other versions are ignored, because the book's
/// configuration may not work with them.
fn find_mdbook(root: &Path) -> Option<PathBuf> {
    let local_installs = [TOOLS_DIR, CONDA_DIR].map(|dir| root.join(dir).join(format!("bin/mdbook{EXE_SUFFIX}")));
    local_installs.into_iter().chain([PathBuf::from("mdbook")]).find(|mdbook| {
        let output = Command::new(mdbook).arg("--version").output();
        let stdout = output.ok().and_then(|output| String::from_utf8(output.stdout).ok()).unwrap_or_default();
        stdout.trim().rsplit([' ', 'v']).next() == Some(MDBOOK_VERSION)
    })
}

/// Installs mdbook from conda-forge, or compiles it if that fails. Returns the path of the binary.
fn install_mdbook(root: &Path) -> Result<PathBuf> {
    let mut micromamba = Command::new("micromamba");
    micromamba
        .args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge", "--prefix"])
        .arg(root.join(CONDA_DIR));
    micromamba.arg(format!("mdbook={MDBOOK_VERSION}"));
    if micromamba.output().is_ok()
        && let Some(mdbook) = find_mdbook(root)
    {
        return Ok(mdbook);
    }

    println!("Installing mdbook {MDBOOK_VERSION} into {TOOLS_DIR}. This takes a few minutes and is needed only once.");
    let mut install = crate::ci::cargo();
    install
        .args(["install", "mdbook", "--version", MDBOOK_VERSION, "--locked", "--root", TOOLS_DIR])
        // The book is small, so an unoptimised mdbook is fast enough. Building the book needs only the `search`
        // feature. The other features are for `mdbook serve`.
        .arg("--debug")
        .args(["--no-default-features", "--features", "search"])
        // Use the same target directory and profile as our own tests, to avoid recompiling shared dependencies.
        .args(["--target-dir", "target"])
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .current_dir(root);

    execute(&mut install)
        .with_context(|| format!("cannot install mdbook {MDBOOK_VERSION} from crates.io"))
        .map_err(|error| with_help(&error, "put that version on the PATH yourself, then run this command again"))?;
    find_mdbook(root).with_context(|| format!("cannot find mdbook {MDBOOK_VERSION} in {TOOLS_DIR} after installing it"))
}

/// The maximum size of the single-file `paxos play` page: about 2 MB, so that it loads quickly on a phone.
const MAX_PAGE_BYTES: usize = 2_200_000;

/// Replaces the `paxos play` page in the book if this machine can't compile to WebAssembly.
const PLACEHOLDER_HTML: &str = "<!doctype html><p>This copy of the book doesn't include the interactive page, because \
    it was built without Rust's WebAssembly target. Run <code>cargo paxos play</code> instead.";

/// The file name of the English essay, both in `docs` and in the built book.
const ESSAY_FILE: &str = "invent.html";
/// The start of each HTML page that shows a linked source file.
const SOURCE_PAGE_HEAD: &str =
    r#"<!doctype html><meta charset="utf-8"><meta name="color-scheme" content="light dark">"#;
const MDBOOK_VERSION: &str = "0.5.4";
const TOOLS_DIR: &str = "target/tools";
const CONDA_DIR: &str = "target/tools/conda";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn linked_files_are_copied_into_the_built_book() {
        let root = tempfile::tempdir().unwrap();
        let full_path = |file| root.path().join(file);
        for (file, text) in [
            ("src/a.rs", "&Vec<V>"),
            ("README.md", ""),
            ("docs/src/page.md", "[a](../../src/a.rs) [b](../../README.md)"),
            ("docs/book/page.html", r#"href="../../src/a.rs" href="../../README.html""#),
        ] {
            fs::create_dir_all(full_path(file).parent().unwrap()).unwrap();
            fs::write(full_path(file), text).unwrap();
        }

        add_linked_files(root.path()).unwrap();

        let read = |file| fs::read_to_string(full_path(file)).unwrap();
        assert_eq!(read("docs/book/page.html"), r#"href="source-src-a.rs.html" href="source-README.md.html""#);
        assert!(read("docs/book/source-src-a.rs.html").ends_with("<pre>&amp;Vec&lt;V></pre>"));
    }
}
