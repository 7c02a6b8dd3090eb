//! Checks that no test is skipped silently. A test that reports "ok" must really have run, so one that can't run or
//! takes too long has to be marked as ignored.

use super::Failure;
use super::words::{contains_word, split_code_and_comment};
use super::workspace::{Crate, TextFile, find};

/// Checks that no test returns early. A closure inside a test may return, so only the test's top-level `if`,
/// `let … else` and `match` statements are examined.
pub(crate) fn check_early_returns(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for file in files.iter().filter(|file| file.is_rust()) {
        let mut test_indentation = None; // `None` outside a test
        let mut in_conditional = false; // whether the test's current top-level statement is a conditional

        for (index, line) in file.text.lines().enumerate() {
            let (code, _) = split_code_and_comment(line);
            let code = code.trim();
            let indentation = line.len() - line.trim_start().len();

            if is_test_attribute(code) {
                test_indentation = Some(indentation);
            } else if code == "}" && test_indentation == Some(indentation) {
                test_indentation = None;
            } else if test_indentation.is_some_and(|outer| indentation == outer + INDENT_WIDTH) {
                // This line is one level inside the test, so it starts or continues a top-level statement.
                let is_continuation = code.starts_with(['{', '}', ')']);
                let is_let_else = (is_continuation || code.starts_with("let ")) && code.contains("else {");
                let starts_conditional = code.starts_with("if ") || code.starts_with("match ") || is_let_else;
                in_conditional = starts_conditional || (is_continuation && in_conditional);
            }

            if test_indentation.is_some() && in_conditional && contains_word(code, "return") {
                let problem = "a test must not return early, because it would count as passed without having run";
                let help = "remove the `return`. Mark the test with `#[needs(\"PROGRAM\")]` if it needs an external \
                            program, or with `#[ignore = \"long\"]` if it is too slow for the short run";
                failures.push(Failure::new(format!("{}:{}", file.path, index + 1), problem, help));
            }
        }
    }
    failures
}

/// Checks that `cargo xtask ci --long` runs every test that is marked `#[ignore = "long"]`.
pub(crate) fn check_long_tests(files: &[TextFile]) -> Vec<Failure> {
    let ci_source = find(files, CI_STEPS_PATH).map_or("", |file| &file.text);

    let is_run_by_ci = |file: &TextFile| {
        let test_binary = file.path.split_once("/tests/").and_then(|(_, rest)| rest.split(['/', '.']).next());
        let mut steps_with_ignored_tests = ci_source.lines().filter(|line| line.contains("-- --ignored"));
        test_binary.is_some_and(|name| steps_with_ignored_tests.any(|line| line.contains(&format!("--test {name} "))))
    };

    let has_long_tests = |file: &TextFile| file.text.lines().any(|line| line.trim() == "#[ignore = \"long\"]");

    let files_not_run = files.iter().filter(|file| file.is_rust() && has_long_tests(file) && !is_run_by_ci(file));
    let problem = "this file contains long tests that `cargo xtask ci --long` never runs";
    let help = format!(
        "put them in a test program under tests/, and add `--test PROGRAM` to a step in {CI_STEPS_PATH} that passes \
         `-- --ignored`"
    );
    files_not_run.map(|file| Failure::new(&file.path, problem, &help)).collect()
}

/// Checks that a crate whose manifest sets `test = false` has no unit tests in `src/`, because `cargo test` would never
/// run them. If the crate has both a library and a program, only the library's setting counts.
pub(crate) fn check_unit_tests(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let has_tests = |file: &TextFile| file.text.lines().any(|line| is_test_attribute(line.trim()));

    let mut failures = Vec::new();
    for krate in crates.iter().filter(|krate| krate.skips_unit_tests) {
        let source_dir = format!("{}/src/", krate.dir);
        let source_files = files.iter().filter(|file| file.is_rust() && file.path.starts_with(&source_dir));
        for file in source_files.filter(|file| has_tests(file)) {
            let problem = "this file contains unit tests that `cargo test` never runs";
            let help = format!("remove `test = false` from {}, or move the tests to tests/", krate.manifest_path());
            failures.push(Failure::new(&file.path, problem, help));
        }
    }
    failures
}

fn is_test_attribute(code: &str) -> bool {
    code == "#[test]" || code.starts_with("#[tokio::test")
}

const INDENT_WIDTH: usize = 4;
const CI_STEPS_PATH: &str = "xtask/src/ci.rs";
