//! Describes the libraries of one version of the workspace: their items with rustdoc, and their features with cargo.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::{INTERNAL, moved};
use crate::{ci::cargo, output};

pub(super) struct Version {
    sources: PathBuf,
    target: PathBuf,
}

impl Version {
    /// The files in `root` as they are now.
    pub(super) fn current(root: &Path) -> Self {
        Self { sources: root.to_owned(), target: root.join("target/released/current") }
    }

    /// A commit of the repository in `root`.
    pub(super) fn of_commit(root: &Path, revision: &str) -> Result<Self> {
        let git = |folder: &Path, words: &[&str]| output(Command::new("git").args(words).current_dir(folder));
        let commit = git(root, &["rev-parse", "--verify", "--end-of-options", revision])?;
        let sources = root.join("target/released/sources");
        fs::create_dir_all(&sources)?;
        if !sources.join(".git").exists() {
            git(&sources, &["clone", "--quiet", "--shared", "--no-checkout", &root.to_string_lossy(), "."])?;
        }
        git(&sources, &["checkout", "--quiet", "--force", "--detach", commit.trim()])?;
        Ok(Self { sources, target: root.join("target/released/baseline") })
    }

    /// Writes the [`description`](Self::description) of each library.
    pub(super) fn describe(&self, libraries: &[String]) -> Result<()> {
        let internal = self.sources.join("crates").join(INTERNAL).is_dir().then_some(INTERNAL);
        let mut doc = cargo();
        doc.args(["doc", "--lib", "--no-deps", "--all-features"]).current_dir(&self.sources);
        doc.args(libraries.iter().map(String::as_str).chain(internal).flat_map(|name| ["--package", name]));
        doc.envs(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, &self.target)));
        output(doc.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", AS_JSON))?;

        let internal = internal.map(|name| self.read(name)).transpose()?;
        for library in libraries {
            let mut items = self.read(library)?;
            if let Some(internal) = &internal {
                moved::copy_items(internal, &mut items);
            }
            fs::write(self.description(library), items.to_string())?;
        }
        Ok(())
    }

    /// The file with the items of a library, for cargo-semver-checks.
    pub(super) fn description(&self, library: &str) -> PathBuf {
        self.target.join(format!("{library}.json"))
    }

    /// One entry for each feature of the libraries, and for each feature of the same library that it enables. An entry
    /// is the message to print if a later version lacks it.
    pub(super) fn features(&self, libraries: &[String]) -> Result<BTreeSet<String>> {
        let metadata =
            output(cargo().args(["metadata", "--no-deps", "--format-version=1"]).current_dir(&self.sources))?;
        let metadata: Value = serde_json::from_str(&metadata)?;
        let mut sentences = BTreeSet::new();
        for package in metadata["packages"].as_array().context("`cargo metadata` didn't list any packages")? {
            let Some(library) = libraries.iter().find(|library| package["name"] == **library) else { continue };
            let features = package["features"].as_object().context("`cargo metadata` didn't list the features")?;
            for (feature, others) in features {
                sentences.insert(format!("{library}: the `{feature}` feature was removed"));
                let others = others.as_array().into_iter().flatten().filter_map(Value::as_str);
                let own = others.filter(|other| features.contains_key(*other));
                sentences
                    .extend(own.map(|other| format!("{library}: the `{feature}` feature no longer enables `{other}`")));
            }
        }
        Ok(sentences)
    }

    fn read(&self, library: &str) -> Result<Value> {
        let file = self.target.join(format!("doc/{}.json", library.replace('-', "_")));
        let text = fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
        Ok(serde_json::from_str(&text)?)
    }
}

/// The options of rustdoc that cargo-semver-checks needs. JSON is not a stable output, so they need `RUSTC_BOOTSTRAP`.
const AS_JSON: &str =
    "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow";
