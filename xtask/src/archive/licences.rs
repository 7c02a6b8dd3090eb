//! The licences of other projects' code in the program. Most of them demand that a copy of the program carries their
//! text.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::{ci::cargo, files::relative, output};

/// A text with each package that `paxos` contains on this system, and with the licences that this package has.
pub(super) fn of_dependencies(root: &Path) -> Result<String> {
    let cargo = |arguments: &str| output(cargo().args(arguments.split_whitespace()).arg("--locked").current_dir(root));
    let tree = cargo("tree --package paxos-cli --edges normal,no-proc-macro --prefix none")?;
    let system = output(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let metadata = cargo(&format!("metadata --format-version 1 --filter-platform {system}"))?;
    let metadata: Value = serde_json::from_str(&metadata)?;

    let mut text = HEAD.to_owned() + &mit(root, "The Rust Project Contributors")?;
    for package in metadata["packages"].as_array().context("`cargo metadata` didn't list any packages")? {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{} v{}", field("name"), field("version"));
        let is_ours = package["source"].is_null();
        if is_ours || !tree.lines().any(|line| line.trim_end_matches(" (*)") == name) {
            continue;
        }
        write!(text, "\n\n{RULE}\n{name}: {}\n{}\n{RULE}\n", field("license"), field("repository"))?;
        let folder =
            Path::new(field("manifest_path")).parent().context("a package's manifest path has no parent directory")?;
        let files = licence_files(folder)?;
        if files.is_empty() {
            ensure!(
                field("license").contains("MIT"),
                "cannot include the licence of {name}: it has no licence file and is not MIT-licensed"
            );
            let authors = package["authors"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let authors: Vec<&str> = authors.chain(["the other authors of this package"]).collect();
            text += &mit(root, &authors.join(", "))?;
        }
        for file in files {
            write!(text, "\n--- {}\n\n{}", relative(folder, &file), String::from_utf8_lossy(&fs::read(&file)?))?;
        }
    }
    Ok(text)
}

/// The MIT licence of this project, for other authors.
fn mit(root: &Path, authors: &str) -> Result<String> {
    let own = fs::read_to_string(root.join("LICENSE-MIT"))?;
    let terms =
        own.find("Permission is hereby").context("cannot find the words \"Permission is hereby\" in LICENSE-MIT")?;
    Ok(format!("\nCopyright (c) {authors}\n\n{}", &own[terms..]))
}

/// The files with licences in `folder` and below. A package can contain code of others, with a licence of its own.
fn licence_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = relative(folder, &path).to_uppercase();
        if path.is_dir() {
            files.extend(licence_files(&path)?);
        } else if ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"].iter().any(|start| name.starts_with(start)) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

const HEAD: &str =
    "The `paxos` program contains the packages listed below and the Rust standard library, whose licence follows:\n";
const RULE: &str = "================================================================================";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_has_the_packages_of_the_program_and_no_others() {
        let text = of_dependencies(crate::root()).unwrap();
        let of = |package| text.split_once(&format!("\n{package} v")).unwrap().1.split(RULE).nth(1).unwrap();
        assert!(of("tokio").contains("Tokio Contributors"));
        assert!(of("httlib-hpack").contains("Permission is hereby granted"), "this package has no file");
        assert!(!text.contains("\ncriterion v") && !text.contains("\npaxos-kv v"));
    }
}
