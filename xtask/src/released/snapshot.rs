//! Extracts the public API of the libraries in one version of the workspace, so that `cargo xtask released` can compare
//! two versions. The items come from rustdoc's JSON, and the features from `cargo metadata`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::{INTERNAL_CRATE, moved};
use crate::{capture_stdout, ci::cargo};

/// One version of the workspace's source code, with its own build directory.
pub(super) struct Snapshot {
    source_dir: PathBuf,
    target_dir: PathBuf,
}

impl Snapshot {
    /// Uses the working tree in `root`.
    pub(super) fn current(root: &Path) -> Self {
        Self { source_dir: root.to_owned(), target_dir: root.join("target/released/current") }
    }

    /// Checks out `revision` of the repository in `root` into a separate clone under `target/released`.
    pub(super) fn check_out(root: &Path, revision: &str) -> Result<Self> {
        let git = |dir: &Path, arguments: &[&str]| capture_stdout(Command::new("git").args(arguments).current_dir(dir));
        let commit = git(root, &["rev-parse", "--verify", "--end-of-options", revision])?;

        let source_dir = root.join("target/released/sources");
        fs::create_dir_all(&source_dir)?;
        if !source_dir.join(".git").exists() {
            git(&source_dir, &["clone", "--quiet", "--shared", "--no-checkout", &root.to_string_lossy(), "."])?;
        }

        git(&source_dir, &["checkout", "--quiet", "--force", "--detach", commit.trim()])?;
        Ok(Self { source_dir, target_dir: root.join("target/released/baseline") })
    }

    /// Generates rustdoc's JSON for each library, adds the internal crate's items, and writes the result to
    /// [`json_path`](Self::json_path).
    pub(super) fn write_rustdoc_json(&self, libraries: &[String]) -> Result<()> {
        let internal_crate = self.source_dir.join("crates").join(INTERNAL_CRATE).is_dir().then_some(INTERNAL_CRATE);

        let mut cargo_doc = cargo();
        cargo_doc.args(["doc", "--lib", "--no-deps", "--all-features"]).current_dir(&self.source_dir);
        for name in libraries.iter().map(String::as_str).chain(internal_crate) {
            cargo_doc.args(["--package", name]);
        }
        cargo_doc.envs(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, &self.target_dir)));
        capture_stdout(cargo_doc.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", RUSTDOC_JSON_FLAGS))?;

        let internal_json = internal_crate.map(|name| self.read_rustdoc_json(name)).transpose()?;
        for library in libraries {
            let mut library_json = self.read_rustdoc_json(library)?;
            if let Some(internal_json) = &internal_json {
                moved::copy_items(internal_json, &mut library_json);
            }
            fs::write(self.json_path(library), library_json.to_string())?;
        }
        Ok(())
    }

    /// Returns the path of the JSON file that cargo-semver-checks reads for `library`.
    pub(super) fn json_path(&self, library: &str) -> PathBuf {
        self.target_dir.join(format!("{library}.json"))
    }

    /// Describes the libraries' features, with one entry for each feature and one for each feature of the same library
    /// that it enables.
    ///
    /// An entry is the message to print if a later version lacks it, so the difference between two versions' sets lists
    /// the breaking changes.
    pub(super) fn feature_removal_messages(&self, libraries: &[String]) -> Result<BTreeSet<String>> {
        let mut cargo_metadata = cargo();
        cargo_metadata.args(["metadata", "--no-deps", "--format-version=1"]).current_dir(&self.source_dir);
        let metadata: Value = serde_json::from_str(&capture_stdout(&mut cargo_metadata)?)?;

        let mut messages = BTreeSet::new();
        for package in metadata["packages"].as_array().context("`cargo metadata` didn't list any packages")? {
            let Some(library) = libraries.iter().find(|library| package["name"] == **library) else { continue };
            let features = package["features"].as_object().context("`cargo metadata` didn't list the features")?;

            for (feature, feature_definition) in features {
                messages.insert(format!("{library}: the `{feature}` feature was removed"));

                let enabled_names = feature_definition.as_array().into_iter().flatten().filter_map(Value::as_str);
                for enabled_feature in enabled_names.filter(|name| features.contains_key(*name)) {
                    messages
                        .insert(format!("{library}: the `{feature}` feature no longer enables `{enabled_feature}`"));
                }
            }
        }
        Ok(messages)
    }

    fn read_rustdoc_json(&self, library: &str) -> Result<Value> {
        let path = self.target_dir.join(format!("doc/{}.json", library.replace('-', "_")));
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        Ok(serde_json::from_str(&text)?)
    }
}

/// The rustdoc options that cargo-semver-checks needs. JSON output is unstable, so they require `RUSTC_BOOTSTRAP`.
const RUSTDOC_JSON_FLAGS: &str =
    "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow";
