//! The input of the checks: the crates as cargo reports them, and the text of every file.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::files::{self, relative};
pub(crate) use crate::files::{TextFile, find};

#[derive(Debug)]
pub(crate) struct Workspace {
    pub(crate) crates: Vec<Crate>,
    pub(crate) files: Vec<TextFile>,
    /// The tags of git that do not have the current commit. Empty if the sources are no checkout.
    pub(crate) earlier_tags: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Crate {
    pub(crate) name: String,
    pub(crate) version: String,
    /// The path from the root of the workspace, with `/` on every platform.
    pub(crate) folder: String,
    /// Whether plain `cargo build` and `cargo test` include this crate.
    pub(crate) is_default: bool,
    pub(crate) dependencies: Vec<Dependency>,
}

#[derive(Debug)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    pub(crate) in_workspace: bool,
    pub(crate) optional: bool,
    /// Whether this is a dev-dependency, which only tests, examples and benches use.
    pub(crate) for_tests: bool,
}

impl Workspace {
    pub(crate) fn read(root: &Path) -> Result<Self> {
        let tags = Command::new("git").args(["tag", "--no-contains", "HEAD"]).current_dir(root).output();
        let tags = tags.map(|tags| tags.stdout).unwrap_or_default();
        let earlier_tags = String::from_utf8_lossy(&tags).lines().map(str::to_owned).collect();
        Ok(Self { crates: read_crates(root)?, files: files::read(root)?, earlier_tags })
    }
}

impl Crate {
    pub(crate) fn manifest(&self) -> String {
        format!("{}/Cargo.toml", self.folder)
    }
}

fn read_crates(root: &Path) -> Result<Vec<Crate>> {
    let output = crate::ci::cargo()
        .args(["metadata", "--no-deps", "--format-version", "1"])
        .current_dir(root)
        .output()
        .context("cannot start cargo")?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cannot list the workspace's crates: `cargo metadata` failed\n{}",
        said.trim_end()
    );
    let metadata: Value =
        serde_json::from_slice(&output.stdout).context("cannot parse the output of `cargo metadata`")?;
    let packages = list(&metadata["packages"]);
    let names: BTreeSet<&str> = packages.iter().map(|package| text(&package["name"])).collect();
    let default = list(&metadata["workspace_default_members"]);
    Ok(packages.iter().map(|package| read_crate(root, package, &names, default.contains(&package["id"]))).collect())
}

fn read_crate(root: &Path, package: &Value, workspace: &BTreeSet<&str>, is_default: bool) -> Crate {
    let folder = Path::new(text(&package["manifest_path"])).parent().expect("a manifest should be in a directory");
    let dependencies = list(&package["dependencies"]).iter().map(|dependency| Dependency {
        name: text(&dependency["name"]).to_owned(),
        in_workspace: !dependency["path"].is_null() && workspace.contains(text(&dependency["name"])),
        optional: dependency["optional"] == true,
        for_tests: dependency["kind"] == "dev",
    });
    Crate {
        name: text(&package["name"]).to_owned(),
        version: text(&package["version"]).to_owned(),
        folder: relative(root, folder),
        is_default,
        dependencies: dependencies.collect(),
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Made-up workspaces for the tests of the checks.
#[cfg(test)]
pub(crate) mod made_up {
    use super::*;

    /// A crate that depends on the named crates of the workspace.
    pub(crate) fn a_crate(name: &str, dependencies: &[&str]) -> Crate {
        let dependencies = dependencies
            .iter()
            .map(|name| Dependency { name: (*name).to_owned(), in_workspace: true, optional: false, for_tests: false })
            .collect();
        Crate {
            name: name.to_owned(),
            version: "0.1.0".to_owned(),
            folder: format!("crates/{name}"),
            is_default: true,
            dependencies,
        }
    }

    pub(crate) fn file(path: &str, text: &str) -> TextFile {
        TextFile { path: path.to_owned(), text: text.to_owned() }
    }
}
