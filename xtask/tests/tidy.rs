//! `cargo xtask tidy` must succeed for this workspace. `cargo xtask` must print its usage for `--help`, and also when
//! the arguments are wrong.
//!
//! The unit tests show on made-up workspaces that each check can fail.

use std::process::{Command, Output};

/// The exit code, stdout and stderr.
fn xtask(arguments: &[&str]) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = Command::new(env!("CARGO_BIN_EXE_xtask")).args(arguments).output().unwrap();
    (status.code(), String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

#[test]
fn the_workspace_is_tidy() {
    let (code, said, complained) = xtask(&["tidy"]);
    assert_eq!(code, Some(0), "{said}{complained}");
}

#[test]
fn the_usage_is_printed_for_help_and_for_an_unknown_command() {
    let usage = include_str!("../src/usage.txt");
    assert_eq!(xtask(&["--help"]), (Some(0), usage.into(), String::new()));
    assert_eq!(xtask(&[]), (Some(2), String::new(), usage.into()));
    for arguments in [&["sweep"][..], &["tidy", "now"]] {
        let error = format!("error: invalid arguments `{}`\n\n{usage}", arguments.join(" "));
        assert_eq!(xtask(arguments), (Some(2), String::new(), error));
    }
}

/// Only this compiler is tested, and a newer clippy would have new warnings.
#[test]
fn the_workflows_use_the_rust_version_of_the_workspace() {
    for workflow in std::fs::read_dir("../.github/workflows").unwrap() {
        let text = std::fs::read_to_string(workflow.unwrap().path()).unwrap();
        let versions: Vec<&str> = ["rust:", "rustup default "].iter().flat_map(|it| text.split(it).skip(1)).collect();
        let is_right = |version: &&str| version.starts_with(env!("CARGO_PKG_RUST_VERSION"));
        assert!(!versions.is_empty() && versions.iter().all(is_right), "{text}");
    }
}

#[test]
fn the_readme_gives_the_rust_version_of_the_workspace() {
    let words = concat!("Rust ", env!("CARGO_PKG_RUST_VERSION"), " or newer");
    assert!(include_str!("../../README.md").contains(words), "README.md must say \"{words}\"");
}
