//! `cargo xtask tidy`: checks the rules of `ARCHITECTURE.md` that no compiler checks. It is also one of the tests.
//!
//! Every check is a function from plain data (the crates and the text of the files) to a list of failures. So a unit
//! test can pass a made-up workspace to a check and show that the check can fail. Only [`workspace`] reads the disk and
//! calls cargo and git, once per run.

mod circles;
mod default_members;
mod direction;
mod purity;

mod architecture;
mod assertions;
mod book_links;
mod byte_format;
mod figures;
mod leftovers;
mod length;
mod published;
mod skipped;
mod version;
mod width;

mod words;
mod workspace;

#[cfg(test)]
mod tests;

use std::fmt;
use std::path::Path;

use anyhow::{Result, ensure};

use self::workspace::Workspace;
use crate::counted;

pub(crate) fn run(root: &Path) -> Result<()> {
    let workspace = Workspace::read(root)?;

    println!("The longest source files, not counting tests, comments and blank lines:");
    for (lines, path) in length::longest(&workspace.files, 10) {
        println!("{lines:>6}  {path}");
    }

    let failures = check(&workspace);
    for failure in &failures {
        println!("\n{failure}");
    }
    ensure!(failures.is_empty(), "tidy found {}, listed above", counted(failures.len(), "problem", "problems"));
    println!("No problems found in {} crates and {} files.", workspace.crates.len(), workspace.files.len());
    Ok(())
}

fn check(Workspace { crates, files, earlier_tags }: &Workspace) -> Vec<Failure> {
    [
        direction::check(crates),
        direction::stale_rows(crates),
        circles::check(crates, files),
        default_members::arrows(crates),
        default_members::defaults(crates),
        purity::dependencies(crates),
        purity::built_without_std(files),
        purity::lints(crates, files),
        architecture::check(crates, files),
        architecture::readme("crates", files),
        architecture::readme("laboratory", files),
        assertions::check(crates, files),
        book_links::excerpts(files),
        book_links::links(files),
        book_links::next(files),
        byte_format::check(files),
        figures::check(files),
        leftovers::check(files),
        leftovers::short_spelling(files),
        length::check(files),
        published::check(crates, files),
        skipped::early_returns(files),
        skipped::long_tests(files),
        version::check(crates, files, earlier_tags),
        width::check(files),
    ]
    .concat()
}

/// A broken rule: where it is broken, what is wrong and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Failure {
    file: String,
    problem: String,
    repair: String,
}

impl Failure {
    fn new(file: impl Into<String>, problem: impl Into<String>, repair: impl Into<String>) -> Self {
        Self { file: file.into(), problem: problem.into(), repair: repair.into() }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}\nhelp: {}", self.file, self.problem, self.repair)
    }
}
