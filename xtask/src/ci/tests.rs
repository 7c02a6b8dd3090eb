//! Runs steps in a small workspace with failing tests.

use std::fs;

use tempfile::TempDir;

use super::*;

/// A workspace whose crates have these files.
fn workspace(files: &[(&str, &str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("Cargo.toml"), "[workspace]\nresolver = '3'\nmembers = ['crates/*']").unwrap();
    for (name, file, text) in files {
        let folder = root.path().join("crates").join(name);
        fs::create_dir_all(folder.join(file).parent().unwrap()).unwrap();
        fs::write(folder.join("Cargo.toml"), format!("[package]\nname = '{name}'\nedition = '2024'")).unwrap();
        fs::write(folder.join(file), text).unwrap();
    }
    root
}

/// The builds stay in the small workspace, also if the user has one folder for all builds.
const fn step(command: &'static str) -> Step {
    Step::new(command).with("CARGO_TARGET_DIR", "target")
}

const STEPS: &[Step] = &[
    step("cargo no-such-command"),
    step("cargo test --workspace --no-run").essential(),
    step("cargo test --workspace"),
    step("cargo test --workspace").selecting("--test long -- --ignored"),
    step("cargo --version"),
];

fn run_in(root: &TempDir) -> Vec<Ended> {
    run_stages(root.path(), Length::Short, &[Stage { front: &[], others: STEPS, lane: Lane::Beside }])
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn one_run_names_each_failure_with_a_command_that_reuses_the_build() {
    let root = workspace(&[
        ("one", "src/lib.rs", "#[test] fn a() { panic!(\"\\nfailures:\\n    x\") } #[test] fn a_good() {}"),
        ("one", "tests/crashes.rs", "#[test] fn b() { std::process::abort() }"),
        ("one", "tests/long.rs", "#[test] #[ignore] fn e() { std::process::abort() }"),
        ("two", "src/lib.rs", "//! ```\n//! panic!()\n//! ```\nmod other;"),
        ("two", "src/other.rs", "//! ```compile_fail\n//! ```"),
        ("two", "tests/fails.rs", "#[test] fn c() { panic!() } mod m { #[test] fn d() { panic!() } }"),
    ]);
    let ended = run_in(&root);
    assert_eq!(ended.iter().map(|it| it.failures.len()).collect::<Vec<_>>(), [1, 0, 4, 1, 0]);
    let report = summary(&ended, Duration::ZERO);
    assert!(report.contains("3 of 5 steps failed") && report.contains("cargo no-such-command\n"), "{report}");
    assert!(report.contains("--doc -- crates/two/src/lib.rs crates/two/src/other.rs\n"), "{report}");
    let results = ["0 passed; 1 failed", "SIGABRT", "2 failed", "1 failed", "SIGABRT"];
    for (command, result) in ended[2..].iter().flat_map(|it| &it.failures).zip(results) {
        assert!(report.contains(command) && command.contains("cargo test --workspace --"), "{report}");
        let again = Command::new("sh").args(["-c", command]).current_dir(&root).output().unwrap();
        let said = String::from_utf8_lossy(&[again.stdout, again.stderr].concat()).into_owned();
        assert!(said.contains(result) && !said.contains("Compiling"), "{command}: {said}");
    }
}

#[test]
fn a_broken_build_ends_the_run() {
    let ended = run_in(&workspace(&[("one", "src/lib.rs", "no Rust")]));
    assert_eq!(ended.len(), 2);
    assert!(summary(&ended, Duration::ZERO).contains("The build failed, so the remaining steps were skipped"));
}
