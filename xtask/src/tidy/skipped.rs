//! A test that says "ok" has run. One that cannot run, or takes too long, must count as ignored.

use super::Failure;
use super::words::{code_and_comment, names};
use super::workspace::{TextFile, find};

/// No test returns early. A closure inside of it may, so the check reads only the outermost `if`, `let … else` and
/// `match`.
pub(crate) fn early_returns(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for file in files.iter().filter(|file| file.is_rust()) {
        // The indentation of the current test, and whether its current statement is a condition.
        let (mut test, mut is_condition) = (None, false);
        for (index, line) in file.text.lines().enumerate() {
            let code = code_and_comment(line).0.trim();
            let indentation = line.len() - line.trim_start().len();
            if code == "#[test]" || code.starts_with("#[tokio::test") {
                test = Some(indentation);
            } else if code == "}" && test == Some(indentation) {
                test = None;
            } else if test.is_some_and(|test| test + 4 == indentation) {
                let goes_on = code.starts_with(['{', '}', ')']);
                let is_let_else = (goes_on || code.starts_with("let ")) && code.contains("else {");
                is_condition =
                    code.starts_with("if ") || code.starts_with("match ") || is_let_else || goes_on && is_condition;
            }
            if test.is_some() && is_condition && names(code, "return") {
                let problem = "a test must not return early, because it would count as passed without having run";
                let repair = "remove the `return`. Mark the test with `#[needs(\"PROGRAM\")]` if it needs an external \
                              program, or with `#[ignore = \"long\"]` if it is too slow for the short run";
                failures.push(Failure::new(format!("{}:{}", file.path, index + 1), problem, repair));
            }
        }
    }
    failures
}

/// The long checks run each test with `#[ignore = "long"]`.
pub(crate) fn long_tests(files: &[TextFile]) -> Vec<Failure> {
    let steps = find(files, STEPS).map_or("", |file| &file.text);
    let is_run = |file: &TextFile| {
        let program = file.path.split_once("/tests/").and_then(|(_, rest)| rest.split(['/', '.']).next());
        let mut selections = steps.lines().filter(|line| line.contains("-- --ignored"));
        program.is_some_and(|program| selections.any(|line| line.contains(&format!("--test {program} "))))
    };
    let is_long = |file: &TextFile| file.text.lines().any(|line| line.trim() == "#[ignore = \"long\"]");
    let forgotten = files.iter().filter(|file| file.is_rust() && is_long(file) && !is_run(file));
    let problem = "this file contains long tests that `cargo xtask ci --long` never runs";
    let repair = format!(
        "put them in a test program under tests/, and add `--test PROGRAM` to a step in {STEPS} that passes \
         `-- --ignored`"
    );
    forgotten.map(|file| Failure::new(&file.path, problem, &repair)).collect()
}

const STEPS: &str = "xtask/src/ci.rs";
