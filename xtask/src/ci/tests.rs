//! Tests the runner behind `cargo xtask ci` on small temporary workspaces that contain deliberate failures.

use std::fs;

use tempfile::TempDir;

use super::*;

/// Creates a temporary workspace. Each entry gives a crate's name, a path within that crate and the file's contents.
fn create_workspace(files: &[(&str, &str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("Cargo.toml"), "[workspace]\nresolver = '3'\nmembers = ['crates/*']").unwrap();

    for (crate_name, path, contents) in files {
        let crate_dir = root.path().join("crates").join(crate_name);
        fs::create_dir_all(crate_dir.join(path).parent().unwrap()).unwrap();
        fs::write(crate_dir.join("Cargo.toml"), format!("[package]\nname = '{crate_name}'\nedition = '2024'")).unwrap();
        fs::write(crate_dir.join(path), contents).unwrap();
    }
    root
}

/// Creates a step that builds inside the temporary workspace, even if the user has configured a shared target
/// directory.
const fn isolated_step(command: &'static str) -> Step {
    Step::new(command).with_env("CARGO_TARGET_DIR", "target")
}

const STEPS: &[Step] = &[
    isolated_step("cargo no-such-command"),
    isolated_step("cargo test --workspace --no-run").essential(),
    isolated_step("cargo test --workspace"),
    isolated_step("cargo test --workspace").select_tests("--test long -- --ignored"),
    isolated_step("cargo --version"),
];

fn run_steps_in(root: &TempDir) -> Vec<StepResult> {
    let stage = Stage { foreground: &[], background: STEPS, background_mode: RunMode::Background };
    run_stages(root.path(), Suite::Short, &[stage])
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn each_failure_gets_a_rerun_command_that_reuses_the_build() {
    let root = create_workspace(&[
        ("one", "src/lib.rs", "#[test] fn a() { panic!(\"\\nfailures:\\n    x\") } #[test] fn a_good() {}"),
        ("one", "tests/crashes.rs", "#[test] fn b() { std::process::abort() }"),
        ("one", "tests/long.rs", "#[test] #[ignore] fn e() { std::process::abort() }"),
        ("two", "src/lib.rs", "//! ```\n//! panic!()\n//! ```\nmod other;"),
        ("two", "src/other.rs", "//! ```compile_fail\n//! ```"),
        ("two", "tests/fails.rs", "#[test] fn c() { panic!() } mod m { #[test] fn d() { panic!() } }"),
    ]);

    let results = run_steps_in(&root);
    let failures_per_step: Vec<_> = results.iter().map(|result| result.failures.len()).collect();
    assert_eq!(failures_per_step, [1, 0, 4, 1, 0]);

    let report = format_summary(&results, Duration::ZERO);
    assert!(report.contains("3 of 5 steps failed") && report.contains("cargo no-such-command\n"), "{report}");
    assert!(report.contains("--doc -- crates/two/src/lib.rs crates/two/src/other.rs\n"), "{report}");

    // Rerun each test failure. The command must fail in the same way without compiling anything.
    let expected_outputs = ["0 passed; 1 failed", "SIGABRT", "2 failed", "1 failed", "SIGABRT"];
    let test_step_results = &results[2..];
    let rerun_commands = test_step_results.iter().flat_map(|result| &result.failures);
    for (command, expected) in rerun_commands.zip(expected_outputs) {
        assert!(report.contains(command) && command.contains("cargo test --workspace --"), "{report}");

        let rerun = Command::new("sh").args(["-c", command]).current_dir(&root).output().unwrap();
        let output = String::from_utf8_lossy(&[rerun.stdout, rerun.stderr].concat()).into_owned();
        assert!(output.contains(expected) && !output.contains("Compiling"), "{command}: {output}");
    }
}

#[test]
fn a_broken_build_aborts_the_run() {
    let results = run_steps_in(&create_workspace(&[("one", "src/lib.rs", "no Rust")]));
    assert_eq!(results.len(), 2);
    assert!(format_summary(&results, Duration::ZERO).contains("The build failed, so the remaining steps were skipped"));
}
