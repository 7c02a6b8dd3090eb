//! `cargo xtask page`: checks the types, lints and formatting of the `paxos play` page, and tests it in a browser. The
//! checks also cover the essay "Invent Paxos". With `PAXOS_FULL`, they build the book too, and test it when it is
//! served from a subdirectory of a site.
//!
//! The page is plain JavaScript and has no build step. This command installs TypeScript, ESLint and Prettier into
//! `target/tools`. Node.js 26 and Chromium must be on the `PATH`.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{book, ci::cargo, combine_results, execute, with_help};

pub(crate) fn run(root: &Path) -> Result<()> {
    for (program, help) in [("node", NODE_HELP), ("npm", NODE_HELP), ("chromium", CHROMIUM_HELP)] {
        let is_installed = Command::new(program).arg("--version").output().is_ok_and(|output| output.status.success());
        ensure!(is_installed, "cannot run {program}\nhelp: {help}");
    }

    let tools_dir = root.join("target/tools/page");
    std::fs::create_dir_all(&tools_dir).context("cannot create target/tools/page")?;
    let mut npm = Command::new("npm");
    npm.args(["install", "--silent", "--no-audit", "--no-fund", TYPESCRIPT_PACKAGE, ESLINT_PACKAGE, PRETTIER_PACKAGE]);
    execute(npm.arg("--prefix").arg(&tools_dir))?;

    let play_dir = root.join("laboratory/paxos-play");
    let tool_command = |name: &str| Command::new(tools_dir.join("node_modules/.bin").join(name));
    let type_check_result = execute(tool_command("tsc").args(["--project", "tsconfig.json"]).current_dir(&play_dir));

    let config = ["--config", "laboratory/paxos-play/eslint.config.mjs"];
    let lint_result = execute(tool_command("eslint").args(config).args(SCRIPT_DIRS).current_dir(root));
    let format_result = check_formatting(tool_command("prettier").current_dir(root));

    // Building the book can mean compiling mdbook, which takes minutes.
    let book_result = if env::var_os("PAXOS_FULL").is_some() { book::build(root) } else { Ok(None) };
    let bundled_page = book_result.as_ref().ok().and_then(Option::as_deref);
    let browser_result = test_in_browser(root, &play_dir, bundled_page);

    combine_results([type_check_result, lint_result, format_result, book_result.map(drop), browser_result])
}

/// Checks that `prettier` would leave every script unchanged. If not, the error gives the command that formats them.
fn check_formatting(prettier: &mut Command) -> Result<()> {
    let pattern = format!("{{{}}}/**/*.{{js,mjs}}", SCRIPT_DIRS.join(","));

    execute(prettier.args(["--config", PRETTIER_CONFIG, "--check", &pattern])).map_err(|error| {
        let program = prettier.get_program().display();
        let help = format!("format the scripts with `{program} --config {PRETTIER_CONFIG} --write '{pattern}'`");
        with_help(&error, &help)
    })
}

/// Runs the browser tests in `play_dir`. `bundled_page` is the book's single-file version of the page, if it was built.
fn test_in_browser(root: &Path, play_dir: &Path, bundled_page: Option<&Path>) -> Result<()> {
    // Build `paxos-play` with the same features as `cargo test --workspace`, to reuse that build.
    execute(cargo().args(["test", "--workspace", "--no-run", "--test", "board"]).current_dir(root))?;

    // Point the tests at the binary and the bundled page that were just built.
    let mut node = Command::new("node");
    node.arg("--test")
        .args(TEST_FILES.map(|name| format!("tests/{name}.mjs")))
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

const NODE_HELP: &str = "install Node.js 26 or later from https://nodejs.org";
const CHROMIUM_HELP: &str = "install it, for example with `apt-get install chromium`";

/// The tests that don't need the book.
const TEST_FILES: [&str; 7] = ["page", "state", "controls", "narration", "goals", "essay", "essay-verdicts"];

/// The directories whose scripts ESLint and Prettier check.
const SCRIPT_DIRS: [&str; 4] =
    ["laboratory/paxos-play/page", "laboratory/paxos-play/tests", "laboratory/paxos-figures/essay", "docs/theme"];

const PRETTIER_CONFIG: &str = "laboratory/paxos-play/.prettierrc.json";

const TYPESCRIPT_PACKAGE: &str = "typescript@7.1.2";
const ESLINT_PACKAGE: &str = "eslint@10.18.0";
const PRETTIER_PACKAGE: &str = "prettier@3.10.3";
