//! Collects the licences of the third-party code in the `paxos` binary. Most of these licences require their text to be
//! distributed with the binary.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::{capture_stdout, ci::cargo, files::relative_path};

/// Returns a document that lists each third-party package in this platform's `paxos` binary, with its licence texts.
pub(super) fn collect(root: &Path) -> Result<String> {
    let run_cargo =
        |arguments: &str| capture_stdout(cargo().args(arguments.split_whitespace()).arg("--locked").current_dir(root));
    let dependency_tree = run_cargo("tree --package paxos-cli --edges normal,no-proc-macro --prefix none")?;
    let host_tuple = capture_stdout(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let metadata = run_cargo(&format!("metadata --format-version 1 --filter-platform {host_tuple}"))?;
    let metadata: Value = serde_json::from_str(&metadata)?;

    let mut text = INTRODUCTION.to_owned() + &mit_licence(root, "The Rust Project Contributors")?;
    for package in metadata["packages"].as_array().context("`cargo metadata` didn't list any packages")? {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name_and_version = format!("{} v{}", field("name"), field("version"));
        let is_workspace_member = package["source"].is_null();
        // `cargo tree` appends `(*)` to a package that it has already shown.
        let is_in_binary = dependency_tree.lines().any(|line| line.trim_end_matches(" (*)") == name_and_version);
        if is_workspace_member || !is_in_binary {
            continue;
        }

        let licence_name = field("license");
        write!(text, "\n\n{SEPARATOR}\n{name_and_version}: {}\n{}\n{SEPARATOR}\n", licence_name, field("repository"))?;

        let package_dir =
            Path::new(field("manifest_path")).parent().context("a package's manifest path has no parent directory")?;
        let licence_files = find_licence_files(package_dir)?;
        if licence_files.is_empty() {
            ensure!(
                licence_name.contains("MIT"),
                "cannot include the licence of {name_and_version}: it has no licence file and is not MIT-licensed"
            );
            let authors = package["authors"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let authors: Vec<&str> = authors.chain(["the other authors of this package"]).collect();
            text += &mit_licence(root, &authors.join(", "))?;
        }

        for file in licence_files {
            let contents = fs::read(&file)?;
            write!(text, "\n--- {}\n\n{}", relative_path(package_dir, &file), String::from_utf8_lossy(&contents))?;
        }
    }

    Ok(text)
}

/// Returns this project's MIT licence with `authors` as the copyright holders.
fn mit_licence(root: &Path, authors: &str) -> Result<String> {
    let project_licence = fs::read_to_string(root.join("LICENSE-MIT"))?;
    let terms_start = project_licence
        .find("Permission is hereby")
        .context("cannot find the words \"Permission is hereby\" in LICENSE-MIT")?;
    Ok(format!("\nCopyright (c) {authors}\n\n{}", &project_licence[terms_start..]))
}

/// Finds the licence files in `dir` and its subdirectories. A package may bundle third-party code that has its own
/// licence.
fn find_licence_files(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = relative_path(dir, &path).to_uppercase();
        if path.is_dir() {
            files.extend(find_licence_files(&path)?);
        } else if LICENCE_FILE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            files.push(path);
        }
    }

    files.sort();
    Ok(files)
}

const LICENCE_FILE_PREFIXES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"];
const INTRODUCTION: &str =
    "The `paxos` program contains the packages listed below and the Rust standard library, whose licence follows:\n";
const SEPARATOR: &str = "================================================================================";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_only_the_third_party_packages_in_the_binary() {
        let text = collect(crate::root()).unwrap();
        let licence_of = |package| {
            let (_, after_name) = text.split_once(&format!("\n{package} v")).unwrap();
            after_name.split(SEPARATOR).nth(1).unwrap()
        };

        assert!(licence_of("tokio").contains("Tokio Contributors"));
        assert!(licence_of("httlib-hpack").contains("Permission is hereby granted"), "this package has no file");
        assert!(!text.contains("\ncriterion v") && !text.contains("\npaxos-kv v"));
    }
}
