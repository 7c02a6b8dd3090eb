//! Gathers the input for the tidy checks: the crates that cargo reports, the contents of every file and the git tags.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::files::{self, relative_path};
pub(crate) use crate::files::{TextFile, find};

#[derive(Debug)]
pub(crate) struct Workspace {
    pub(crate) crates: Vec<Crate>,
    pub(crate) files: Vec<TextFile>,
    /// The git tags that don't contain the current commit. Empty outside a git checkout.
    pub(crate) earlier_tags: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Crate {
    pub(crate) name: String,
    pub(crate) version: String,
    /// The crate's directory relative to the workspace root, with `/` as the separator on every platform.
    pub(crate) dir: String,
    /// Whether a plain `cargo build` or `cargo test` includes this crate.
    pub(crate) is_default_member: bool,
    /// Whether the manifest sets `test = false` for `src/lib.rs`, or for `src/main.rs` if there is no library.
    pub(crate) skips_unit_tests: bool,
    pub(crate) dependencies: Vec<Dependency>,
}

#[derive(Debug)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    pub(crate) in_workspace: bool,
    pub(crate) optional: bool,
    /// Whether this is a dev-dependency, which only tests, examples and benchmarks use.
    pub(crate) is_dev: bool,
}

impl Workspace {
    pub(crate) fn read(root: &Path) -> Result<Self> {
        let git_output = Command::new("git").args(["tag", "--no-contains", "HEAD"]).current_dir(root).output();
        let git_stdout = git_output.map(|output| output.stdout).unwrap_or_default();
        let earlier_tags = String::from_utf8_lossy(&git_stdout).lines().map(str::to_owned).collect();

        Ok(Self { crates: read_crates(root)?, files: files::read_all(root)?, earlier_tags })
    }
}

impl Crate {
    pub(crate) fn manifest_path(&self) -> String {
        format!("{}/Cargo.toml", self.dir)
    }
}

fn read_crates(root: &Path) -> Result<Vec<Crate>> {
    let output = crate::ci::cargo()
        .args(["metadata", "--no-deps", "--format-version", "1"])
        .current_dir(root)
        .output()
        .context("cannot start cargo")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cannot list the workspace's crates: `cargo metadata` failed\n{}",
        stderr.trim_end()
    );

    let metadata: Value =
        serde_json::from_slice(&output.stdout).context("cannot parse the output of `cargo metadata`")?;
    let packages = array_or_empty(&metadata["packages"]);
    let member_names: BTreeSet<&str> = packages.iter().map(|package| str_or_empty(&package["name"])).collect();
    let default_members = array_or_empty(&metadata["workspace_default_members"]);

    let to_crate = |package: &Value| {
        let is_default_member = default_members.contains(&package["id"]);
        parse_crate(root, package, &member_names, is_default_member)
    };
    Ok(packages.iter().map(to_crate).collect())
}

/// Converts a package from `cargo metadata`. `member_names` contains the names of all the workspace's crates.
fn parse_crate(root: &Path, package: &Value, member_names: &BTreeSet<&str>, is_default_member: bool) -> Crate {
    let dir = Path::new(str_or_empty(&package["manifest_path"])).parent().expect("a manifest should be in a directory");
    let dependencies = array_or_empty(&package["dependencies"]).iter().map(|dependency| Dependency {
        name: str_or_empty(&dependency["name"]).to_owned(),
        in_workspace: !dependency["path"].is_null() && member_names.contains(str_or_empty(&dependency["name"])),
        optional: dependency["optional"] == true,
        is_dev: dependency["kind"] == "dev",
    });

    let targets = array_or_empty(&package["targets"]);
    let find_target =
        |path| targets.iter().find(|target| Path::new(str_or_empty(&target["src_path"])) == dir.join(path));
    let main_target = find_target("src/lib.rs").or_else(|| find_target("src/main.rs"));

    Crate {
        name: str_or_empty(&package["name"]).to_owned(),
        version: str_or_empty(&package["version"]).to_owned(),
        dir: relative_path(root, dir),
        is_default_member,
        skips_unit_tests: main_target.is_some_and(|target| target["test"] == false),
        dependencies: dependencies.collect(),
    }
}

fn array_or_empty(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn str_or_empty(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Builds fake crates and files for testing the checks.
#[cfg(test)]
pub(crate) mod fixtures {
    use super::*;

    /// Returns a crate in `crates/` that depends on the given workspace crates.
    pub(crate) fn fake_crate(name: &str, dependencies: &[&str]) -> Crate {
        let dependencies = dependencies
            .iter()
            .map(|name| Dependency { name: (*name).to_owned(), in_workspace: true, optional: false, is_dev: false })
            .collect();
        Crate {
            name: name.to_owned(),
            version: "0.1.0".to_owned(),
            dir: format!("crates/{name}"),
            is_default_member: true,
            skips_unit_tests: false,
            dependencies,
        }
    }

    pub(crate) fn file(path: &str, text: &str) -> TextFile {
        TextFile { path: path.to_owned(), text: text.to_owned() }
    }
}
