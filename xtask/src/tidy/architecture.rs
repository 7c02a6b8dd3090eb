//! `ARCHITECTURE.md` must name every crate, because readers use it to find the crate that they need.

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

const MAP: &str = "ARCHITECTURE.md";
