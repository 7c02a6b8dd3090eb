//! Tests that this workspace passes `cargo xtask tidy`, that `cargo xtask` prints its usage for `--help` and for
//! invalid arguments, and that the CI workflows and the README use the workspace's Rust version.
//!
//! The unit tests in `src/tidy/tests.rs` use fake workspaces to show that each tidy check can fail.

use std::process::{Command, Output};

/// Runs xtask and returns its exit code, stdout and stderr.
fn run_xtask(arguments: &[&str]) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = Command::new(env!("CARGO_BIN_EXE_xtask")).args(arguments).output().unwrap();
    (status.code(), String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

#[test]
fn the_workspace_is_tidy() {
    let (exit_code, stdout, stderr) = run_xtask(&["tidy"]);
    assert_eq!(exit_code, Some(0), "{stdout}{stderr}");
}

#[test]
fn the_usage_is_printed_for_help_and_for_an_unknown_command() {
    let usage = include_str!("../src/usage.txt");
    assert_eq!(run_xtask(&["--help"]), (Some(0), usage.into(), String::new()));
    assert_eq!(run_xtask(&[]), (Some(2), String::new(), usage.into()));

    for arguments in [&["sweep"][..], &["tidy", "now"]] {
        let error = format!("error: invalid arguments `{}`\n\n{usage}", arguments.join(" "));
        assert_eq!(run_xtask(arguments), (Some(2), String::new(), error));
    }
}

/// The project is tested only with this compiler version, and a newer clippy would add warnings.
#[test]
fn the_workflows_use_the_workspace_rust_version() {
    for workflow in std::fs::read_dir("../.github/workflows").unwrap() {
        let text = std::fs::read_to_string(workflow.unwrap().path()).unwrap();
        // Each mention is the rest of the file after a prefix, so it starts with the version.
        let version_mentions: Vec<&str> =
            ["rust:", "rustup default "].iter().flat_map(|prefix| text.split(prefix).skip(1)).collect();

        let matches_workspace = |version: &&str| version.starts_with(env!("CARGO_PKG_RUST_VERSION"));
        assert!(!version_mentions.is_empty() && version_mentions.iter().all(matches_workspace), "{text}");
    }
}

#[test]
fn the_readme_gives_the_workspace_rust_version() {
    let requirement = concat!("Rust ", env!("CARGO_PKG_RUST_VERSION"), " or newer");
    assert!(include_str!("../../README.md").contains(requirement), "README.md must say \"{requirement}\"");
}
