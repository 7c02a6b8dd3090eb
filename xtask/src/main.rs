//! The maintenance commands of the project: `cargo xtask <chore>`. They are written in Rust so that they run on every
//! platform on which the project builds.
//!
//! - `tidy` checks the rules of `ARCHITECTURE.md` that no compiler checks. They are about the dependencies between
//!   crates and between modules, the content of the pure crates, the length of files, and the excerpts, links,
//!   length and figures of the book.
//! - `excerpts` copies code, scripts and output from their files into the pages of the book.
//! - `book` builds the book in `docs/`, and installs mdbook, the one tool that it needs.
//! - `page` checks the page of `paxos play`: its types, its style, and its behaviour in a browser.
//! - `prove` proves that the source of Basic Paxos, of the small log and of the roles of Multi-Paxos is safe.
//! - `released` checks that programs which use the last release of the libraries still compile.
//! - `systems` checks that the workspace compiles for Windows and macOS.
//! - `ci` runs everything that must pass before a change is merged, in the order that finds mistakes soonest.
//! - `archive` packs the program for a release.

mod tidy;

mod archive;
mod book;
mod ci;
mod compiler;
mod excerpts;
mod files;
mod markdown;
mod one_file;
mod page;
mod prove;
mod released;
mod systems;
mod wasm;
#[allow(unreachable_pub, reason = "it is public in its own crate")]
#[path = "../../crates/paxos-quick/src/workspace.rs"]
mod workspace;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::LazyLock;

use anyhow::{Context as _, Result, ensure};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match arguments.as_slice() {
        ["tidy"] => tidy::run(root()),
        ["excerpts"] => excerpts::run(root()),
        ["book"] => book::run(root()),
        ["page"] => page::run(root()),
        ["prove", options @ ..] => return prove::run(root(), options),
        ["systems"] => systems::run(root()),
        ["ci"] => ci::run(root(), ci::Length::Short),
        ["ci", "--long"] => ci::run(root(), ci::Length::Long),
        ["archive"] => archive::run(root(), None),
        ["archive", "--tag", tag] => archive::run(root(), Some(tag)),
        ["released"] => released::run(root(), released::RELEASE, None),
        ["released", "--only", library] => released::run(root(), released::RELEASE, Some(library)),
        ["released", "--against", revision] => released::run(root(), revision, None),
        ["help" | "--help" | "-h"] | [_, "--help" | "-h"] => {
            print!("{USAGE}");
            Ok(())
        }
        _ => {
            eprint!("{USAGE}");
            return ExitCode::from(2);
        }
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a program to its end. It is an error if the program fails.
fn execute(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("{} did not start", command.get_program().display()))?;
    ensure!(status.success(), "{command:?} failed");
    Ok(())
}

/// The result of several checks that have all run: an error that names each failure.
fn all_of(results: impl IntoIterator<Item = Result<()>>) -> Result<()> {
    let errors: Vec<_> = results.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")).collect();
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

/// Runs a command that must succeed, and returns its stdout.
fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let ended = command.stderr(Stdio::inherit()).output().with_context(|| format!("{program} did not start"))?;
    ensure!(ended.status.success(), "{program} has failed: see its messages above");
    Ok(String::from_utf8(ended.stdout)?)
}

/// The root of the workspace. Every command works on the whole workspace, whatever the current directory is.
fn root() -> &'static Path {
    static ROOT: LazyLock<PathBuf> = LazyLock::new(|| workspace::root().expect("xtask/ is a folder of the workspace"));
    &ROOT
}

const USAGE: &str = include_str!("usage.txt");
