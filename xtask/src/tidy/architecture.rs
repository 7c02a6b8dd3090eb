//! Readers use tables to find the crate that they need. So each crate must be in them.
//!
//! `crates/README.md` and `laboratory/README.md` have a row for each folder beside them. `ARCHITECTURE.md` names all
//! crates outside the laboratory.

use std::collections::BTreeSet;

use super::Failure;
use super::words::names;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let map = find(files, MAP).map_or("", |file| file.text.as_str());
    crates
        .iter()
        .filter(|krate| !krate.folder.starts_with("laboratory/") && !names(map, &krate.name))
        .map(|krate| {
            let problem = format!("every crate outside laboratory/ must be mentioned, but {} is not", krate.name);
            Failure::new(MAP, problem, format!("add {} ({}) and say what it is for", krate.name, krate.folder))
        })
        .collect()
}

/// Checks that the tables of the README in `folder` have all its crates, and no row for another crate. The crates need
/// not be members of the workspace.
pub(crate) fn readme(folder: &str, files: &[TextFile]) -> Vec<Failure> {
    let readme = format!("{folder}/README.md");
    let rows = find(files, &readme).map_or("", |file| &file.text).lines().filter(|line| line.starts_with("| `"));
    let listed: BTreeSet<&str> = rows.filter_map(|row| row.split('`').nth(1)).collect();
    let manifests = files.iter().filter_map(|file| file.path.strip_suffix("/Cargo.toml")?.split_once('/'));
    let present: BTreeSet<&str> = manifests.filter(|(parent, _)| *parent == folder).map(|(_, name)| name).collect();
    let missing = present.difference(&listed).map(|name| {
        let problem = format!("the tables must list every crate in {folder}/, but {name} is missing");
        Failure::new(&readme, problem, format!("add a row for {name}, with its name in backticks in the first column"))
    });
    let stale = listed.difference(&present).map(|name| {
        let problem = format!("a table lists {name}, but there is no crate in {folder}/{name}");
        Failure::new(&readme, problem, "remove the row or correct the name")
    });
    missing.chain(stale).collect()
}

const MAP: &str = "ARCHITECTURE.md";
