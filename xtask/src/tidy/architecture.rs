//! Checks that every crate appears in the overviews that readers use to find their way around the workspace.
//!
//! `crates/README.md` and `laboratory/README.md` must have a table row for each crate in their directory.
//! `ARCHITECTURE.md` must mention every crate outside those two directories.

use std::collections::BTreeSet;

use super::Failure;
use super::words::contains_word;
use super::workspace::{Crate, TextFile, find};

/// Checks that `ARCHITECTURE.md` mentions every crate that [`check_readme`] doesn't cover.
pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let architecture = find(files, ARCHITECTURE_PATH).map_or("", |file| file.text.as_str());
    let is_in_a_readme = |krate: &Crate| krate.dir.starts_with("crates/") || krate.dir.starts_with("laboratory/");

    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| !is_in_a_readme(krate)) {
        if !contains_word(architecture, &krate.name) {
            let problem =
                format!("every crate outside crates/ and laboratory/ must be mentioned, but {} is not", krate.name);
            let help = format!("add {} ({}) and say what it is for", krate.name, krate.dir);
            failures.push(Failure::new(ARCHITECTURE_PATH, problem, help));
        }
    }
    failures
}

/// Checks that the tables in the README of `dir` list exactly the crates in that directory, including those that aren't
/// workspace members.
pub(crate) fn check_readme(dir: &str, files: &[TextFile]) -> Vec<Failure> {
    let readme_path = format!("{dir}/README.md");
    let readme = find(files, &readme_path).map_or("", |file| &file.text);
    let rows = readme.lines().filter(|line| line.starts_with("| `"));
    let listed_crates: BTreeSet<&str> = rows.filter_map(|row| row.split('`').nth(1)).collect();

    let crate_dirs = files.iter().filter_map(|file| file.path.strip_suffix("/Cargo.toml")?.split_once('/'));
    let existing_crates: BTreeSet<&str> =
        crate_dirs.filter(|(parent, _)| *parent == dir).map(|(_, name)| name).collect();

    let mut failures = Vec::new();
    for name in existing_crates.difference(&listed_crates) {
        let problem = format!("the tables must list every crate in {dir}/, but {name} is missing");
        let help = format!("add a row for {name}, with its name in backticks in the first column");
        failures.push(Failure::new(&readme_path, problem, help));
    }

    for name in listed_crates.difference(&existing_crates) {
        let problem = format!("a table lists {name}, but there is no crate in {dir}/{name}");
        failures.push(Failure::new(&readme_path, problem, "remove the row or correct the name"));
    }
    failures
}

const ARCHITECTURE_PATH: &str = "ARCHITECTURE.md";
