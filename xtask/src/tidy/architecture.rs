//! `ARCHITECTURE.md` must name every crate, because readers use it to find the crate that they need.
//! `crates/README.md` is the same map for users, and must name every crate of its folder.

use super::Failure;
use super::words::names;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let map = find(files, MAP).map_or("", |file| file.text.as_str());
    crates
        .iter()
        .filter(|krate| !names(map, &krate.name))
        .map(|krate| {
            Failure::new(MAP, format!("name the crate {} ({}) and say what it is for", krate.name, krate.folder))
        })
        .collect()
}

/// Checks that the tables of `crates/README.md` have all crates of this folder, and no row for another crate.
pub(crate) fn readme(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let rows = find(files, README).map_or("", |file| file.text.as_str()).lines().filter(|line| line.starts_with("| `"));
    let folders: Vec<&str> = crates.iter().filter_map(|krate| krate.folder.strip_prefix("crates/")).collect();
    let listed: Vec<&str> = rows.filter_map(|row| row.split('`').nth(1)).collect();
    let missing = folders.iter().filter(|name| !listed.contains(name)).map(|name| format!("add a row for {name}"));
    let stale = listed.iter().filter(|name| !folders.contains(name)).map(|name| format!("there is no crates/{name}"));
    missing.chain(stale).map(|repair| Failure::new(README, repair)).collect()
}

const README: &str = "crates/README.md";
const MAP: &str = "ARCHITECTURE.md";
