//! Checks the manifests of the published crates. Each must list its categories, so that users can find the crate, and
//! tell docs.rs to enable all features, so that no documentation is missing.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for manifest in crates.iter().filter_map(|krate| find(files, &krate.manifest_path())) {
        if ["\npublish = false", "\npublish.workspace"].iter().any(|setting| manifest.text.contains(setting)) {
            continue;
        }

        for (_, problem, help) in
            REQUIRED_SETTINGS.into_iter().filter(|(required_text, ..)| !manifest.text.contains(*required_text))
        {
            failures.push(Failure::new(&manifest.path, problem, help));
        }
    }
    failures
}

/// Each entry gives the text that a manifest must contain, and the problem and advice to report if it is missing.
const REQUIRED_SETTINGS: [(&str, &str, &str); 2] = [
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
