//! Checks the manifests of the published crates. Each must list its categories, so that users can find the crate, and
//! tell docs.rs to enable all features, so that no documentation is missing.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for manifest in crates.iter().filter_map(|krate| find(files, &krate.manifest_path())) {
        let is_unpublished =
            ["\npublish = false", "\npublish.workspace"].iter().any(|setting| manifest.text.contains(setting));
        if is_unpublished {
            continue;
        }

        for RequiredSetting { text, problem, help } in REQUIRED_SETTINGS {
            if !manifest.text.contains(text) {
                failures.push(Failure::new(&manifest.path, problem, help));
            }
        }
    }
    failures
}

/// Text that a manifest must contain, with the problem and advice to report if it is missing.
struct RequiredSetting {
    text: &'static str,
    problem: &'static str,
    help: &'static str,
}

const REQUIRED_SETTINGS: [RequiredSetting; 2] = [
    RequiredSetting {
        text: "categories = [\"",
        problem: "a published crate must list its categories, so that users can find it",
        help: "add `categories = [\"...\"]` to [package], on one line",
    },
    RequiredSetting {
        text: "[package.metadata.docs.rs]\nall-features = true",
        problem: "a published crate must tell docs.rs to document all its features",
        help: "add a `[package.metadata.docs.rs]` table whose first line is `all-features = true`",
    },
];
