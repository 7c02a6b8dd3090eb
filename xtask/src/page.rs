//! `cargo xtask page`: checks the page of `paxos play`: its types, its style, and its behaviour in a browser. It also
//! opens the essay there, and the book as a site below a path.
//!
//! The page is plain JavaScript, so it needs no build. The tools that check it are installed into `target/tools`. Node
//! and Chromium must be on the `PATH`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{all_of, book, ci::cargo, execute};

pub(crate) fn run(root: &Path) -> Result<()> {
    for (program, package) in [("node", "nodejs"), ("npm", "npm"), ("chromium", "chromium")] {
        let found = Command::new(program).arg("--version").output().is_ok_and(|output| output.status.success());
        ensure!(found, "cannot run {program}\nhelp: install it, for example with `apt-get install {package}`");
    }
    let tools = root.join("target/tools/page");
    std::fs::create_dir_all(&tools).context("cannot create target/tools/page")?;
    let mut npm = Command::new("npm");
    execute(npm.args(["install", "--silent", "--no-audit", "--no-fund", TYPESCRIPT, ESLINT, "--prefix"]).arg(&tools))?;

    let page = root.join("laboratory/paxos-play");
    let tool = |name: &str| Command::new(tools.join("node_modules/.bin").join(name));
    let types = execute(tool("tsc").args(["--project", "tsconfig.json"]).current_dir(&page));
    let sources =
        ["laboratory/paxos-play/page", "laboratory/paxos-play/tests", "laboratory/paxos-figures/essay", "docs/theme"];
    let config = ["--config", "laboratory/paxos-play/eslint.config.mjs"];
    let style = execute(tool("eslint").args(config).args(sources).current_dir(root));
    let book = book::build(root);
    let behaviour = test_in_browser(root, &page, book.as_ref().ok().and_then(Option::as_deref));
    all_of([types, style, book.map(drop), behaviour])
}

/// Runs the tests in the folder `page`. `file` is the page as one file, if the book has it.
fn test_in_browser(root: &Path, page: &Path, file: Option<&Path>) -> Result<()> {
    // This builds the program with the features of `cargo test --workspace`, and so it reuses that build.
    execute(cargo().args(["test", "--workspace", "--no-run", "--test", "board"]).current_dir(root))?;
    // The tests use the program and the file that were just built.
    let mut tests = Command::new("node");
    tests
        .args(["--test", "tests/page.mjs", "tests/essay.mjs"])
        .env("PLAY", root.join("target/debug/paxos-play"))
        .current_dir(page);
    match file {
        Some(file) => _ = tests.env("PAGE", file).arg("tests/site.mjs"),
        None => println!("Skipping the tests of the book and its `paxos play` page, because that page was not built."),
    }
    execute(&mut tests).context("the browser tests failed (see their output above)")
}

const TYPESCRIPT: &str = "typescript@5.9.3";
const ESLINT: &str = "eslint@9.39.1";
