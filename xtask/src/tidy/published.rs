//! A published crate needs categories, so that users find it. docs.rs must build all its features, or pages would be
//! missing.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for manifest in crates.iter().filter_map(|krate| find(files, &krate.manifest())) {
        if ["\npublish = false", "\npublish.workspace"].iter().any(|line| manifest.text.contains(line)) {
            continue;
        }
        for lines in SETTINGS.iter().filter(|lines| !manifest.text.contains(**lines)) {
            failures.push(Failure::new(&manifest.path, format!("a published crate needs {lines:?}")));
        }
    }
    failures
}

const SETTINGS: [&str; 2] = ["categories = [\"", "[package.metadata.docs.rs]\nall-features = true"];
