//! `cargo xtask page`: type-checks and lints the `paxos play` page, and tests it in a browser. The browser tests also
//! cover the essay "Invent Paxos", and the book when it is served from a subdirectory of a site.
//!
//! The page is plain JavaScript and has no build step. This command installs TypeScript and ESLint into `target/tools`.
//! Node and Chromium must be on the `PATH`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{book, ci::cargo, combine_results, execute};

pub(crate) fn run(root: &Path) -> Result<()> {
    for (program, package) in [("node", "nodejs"), ("npm", "npm"), ("chromium", "chromium")] {
        let is_installed = Command::new(program).arg("--version").output().is_ok_and(|output| output.status.success());
        ensure!(is_installed, "cannot run {program}\nhelp: install it, for example with `apt-get install {package}`");
    }

    let tools_dir = root.join("target/tools/page");
    std::fs::create_dir_all(&tools_dir).context("cannot create target/tools/page")?;
    let mut npm = Command::new("npm");
    npm.args(["install", "--silent", "--no-audit", "--no-fund", TYPESCRIPT_PACKAGE, ESLINT_PACKAGE, "--prefix"]);
    execute(npm.arg(&tools_dir))?;

    let play_dir = root.join("laboratory/paxos-play");
    let tool_command = |name: &str| Command::new(tools_dir.join("node_modules/.bin").join(name));
    let type_check_result = execute(tool_command("tsc").args(["--project", "tsconfig.json"]).current_dir(&play_dir));

    let lint_dirs =
        ["laboratory/paxos-play/page", "laboratory/paxos-play/tests", "laboratory/paxos-figures/essay", "docs/theme"];
    let config = ["--config", "laboratory/paxos-play/eslint.config.mjs"];
    let lint_result = execute(tool_command("eslint").args(config).args(lint_dirs).current_dir(root));

    let book_result = book::build(root);
    let bundled_page = book_result.as_ref().ok().and_then(Option::as_deref);
    let browser_result = test_in_browser(root, &play_dir, bundled_page);

    combine_results([type_check_result, lint_result, book_result.map(drop), browser_result])
}

/// Runs the browser tests in `play_dir`. `bundled_page` is the book's single-file version of the page, if it was built.
fn test_in_browser(root: &Path, play_dir: &Path, bundled_page: Option<&Path>) -> Result<()> {
    // Build `paxos-play` with the same features as `cargo test --workspace`, to reuse that build.
    execute(cargo().args(["test", "--workspace", "--no-run", "--test", "board"]).current_dir(root))?;

    // Point the tests at the binary and the bundled page that were just built.
    let mut node = Command::new("node");
    node.args(["--test", "tests/page.mjs", "tests/essay.mjs"])
        .env("PLAY", root.join("target/debug/paxos-play"))
        .current_dir(play_dir);
    match bundled_page {
        Some(path) => {
            node.env("PAGE", path).arg("tests/site.mjs");
        }
        None => println!("Skipping the tests of the book and its `paxos play` page, because that page was not built."),
    }

    execute(&mut node).context("the browser tests failed (see their output above)")
}

const TYPESCRIPT_PACKAGE: &str = "typescript@5.9.3";
const ESLINT_PACKAGE: &str = "eslint@9.39.1";
