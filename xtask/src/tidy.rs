//! `cargo xtask tidy`: checks the rules in `ARCHITECTURE.md` that the compiler can't enforce. It also runs as a test.
//!
//! Each check is a function from plain data (the crates and the files' contents) to a list of failures, so a unit test
//! can show that it fails on a fake workspace. Only [`workspace`] reads the disk and calls cargo and git, once per run.

mod cycles;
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
mod skipped_tests;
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

pub(crate) fn run(root: &Path) -> Result<()> {
    let workspace = Workspace::read(root)?;

    println!("The longest source files, not counting tests, comments and blank lines:");
    for (line_count, path) in length::longest(&workspace.files, 10) {
        println!("{line_count:>6}  {path}");
    }

    let failures = run_checks(&workspace);
    for failure in &failures {
        println!("\n{failure}");
    }

    let noun = if failures.len() == 1 { "problem" } else { "problems" };
    ensure!(failures.is_empty(), "tidy found {} {noun}, listed above", failures.len());
    println!("No problems found in {} crates and {} files.", workspace.crates.len(), workspace.files.len());
    Ok(())
}

fn run_checks(Workspace { crates, files, earlier_tags }: &Workspace) -> Vec<Failure> {
    [
        direction::check(crates),
        direction::check_stale_rows(crates),
        cycles::check(crates, files),
        default_members::check_dependencies(crates),
        default_members::check_members(crates),
        purity::check_dependencies(crates),
        purity::check_re_exports(files),
        purity::check_lints(crates, files),
        architecture::check(crates, files),
        architecture::check_readme("crates", files),
        architecture::check_readme("laboratory", files),
        assertions::check(crates, files),
        book_links::check_excerpts(files),
        book_links::check_links(files),
        book_links::check_next_links(files),
        byte_format::check(files),
        figures::check(files),
        leftovers::check(files),
        leftovers::check_script_spelling(files),
        length::check(files),
        published::check(crates, files),
        skipped_tests::check_early_returns(files),
        skipped_tests::check_long_tests(files),
        skipped_tests::check_unit_tests(crates, files),
        version::check(crates, files, earlier_tags),
        width::check(files),
    ]
    .concat()
}

/// A violation of a rule: where it is, what is wrong and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Failure {
    location: String,
    problem: String,
    help: String,
}

impl Failure {
    fn new(location: impl Into<String>, problem: impl Into<String>, help: impl Into<String>) -> Self {
        Self { location: location.into(), problem: problem.into(), help: help.into() }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}\nhelp: {}", self.location, self.problem, self.help)
    }
}
