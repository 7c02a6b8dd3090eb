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
                let repair = "this test can say \"ok\" without running: give it `#[needs]` or `#[ignore = \"long\"]`";
                failures.push(Failure::new(format!("{}:{}", file.path, index + 1), repair));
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
    let repair = format!("no step runs its long tests: they belong below tests/, and {STEPS} must name their program");
    forgotten.map(|file| Failure::new(&file.path, &repair)).collect()
}

const STEPS: &str = "xtask/src/ci.rs";
