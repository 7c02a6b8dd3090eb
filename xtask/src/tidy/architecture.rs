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
            Failure::new(MAP, format!("name the crate {} ({}) and say what it is for", krate.name, krate.folder))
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
    let missing = present.difference(&listed).map(|name| format!("add a row for {name}"));
    let stale = listed.difference(&present).map(|name| format!("there is no {folder}/{name}"));
    missing.chain(stale).map(|repair| Failure::new(&readme, repair)).collect()
}

const MAP: &str = "ARCHITECTURE.md";
