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
        for (_, problem, repair) in SETTINGS.into_iter().filter(|(text, ..)| !manifest.text.contains(*text)) {
            failures.push(Failure::new(&manifest.path, problem, repair));
        }
    }
    failures
}

/// Each text that a manifest must contain, followed by the problem and the advice to report if it is missing.
const SETTINGS: [(&str, &str, &str); 2] = [
    (
        "categories = [\"",
        "a published crate must list its categories, so that users can find it",
        "add `categories = [\"...\"]` to [package], on one line",
    ),
    (
        "[package.metadata.docs.rs]\nall-features = true",
        "a published crate must tell docs.rs to document all its features",
        "add a `[package.metadata.docs.rs]` table whose first line is `all-features = true`",
    ),
];
