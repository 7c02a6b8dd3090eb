//! Runs *transcripts*, which are tests written as text files in `tests/transcripts`. A transcript lists commands as a
//! user would type them, each followed by its expected result:
//!
//! ```text
//! # A comment.
//! $ paxos check basic --max-states 400
//!   exit 3
//!   out not exhaustive
//! ```
//!
//! Each command runs in its own shell, but all the commands of a transcript share a working directory. A line that
//! starts with `>` continues the command above it. Any `>` lines before the first command form a prelude that runs
//! before every command. `$ROOT` is the root of the workspace.
//!
//! | line | expectation |
//! |---|---|
//! | `exit N` | The exit code is N. Without this line, it must be 0. |
//! | `out TEXT`, `err TEXT` | stdout or stderr contains the text. Without an `err` line, stderr must be empty. |
//! | `begins TEXT`, `is TEXT` | stdout starts with the text, or equals it. |
//! | `never TEXT` | Neither stdout nor stderr contains the text. |
//! | `/PATH VALUE`, `/PATH > N` | stdout is JSON, and the value at the path equals VALUE or is greater than N. |
//!
//! In `TEXT`, `\n` stands for a newline and `\t` for a tab.

use std::{fs, path::Path, process::Command};

use serde_json::Value;

use crate::support::{assert_no_leftovers, run};

/// Runs the transcript `name` in a new temporary directory.
pub(crate) fn run_transcript(name: &str) {
    run_transcript_in(tempfile::tempdir().unwrap().path(), name, &[]);
}

/// Runs the transcript `name` in `work_dir`, with `variables` added to the environment.
///
/// The commands create their temporary files in `work_dir/tmp`, and must not leave any files or processes there.
pub(crate) fn run_transcript_in(work_dir: &Path, name: &str, variables: &[(&str, &str)]) {
    let text = fs::read_to_string(format!("tests/transcripts/{name}.txt")).unwrap();
    let (prelude, steps) = text.split_once("\n$ ").expect("a command");
    let continuation_lines =
        |text: &str| text.lines().filter_map(|line| line.strip_prefix('>')).collect::<Vec<_>>().join("\n");

    let temp_dir = work_dir.join("tmp");
    fs::create_dir_all(&temp_dir).unwrap();

    for step in steps.split("\n$ ") {
        let (first_line, rest) = step.split_once('\n').unwrap_or((step, ""));
        let script = format!(
            "alias paxos='\"$PROGRAM\"'\n{}\n{first_line}\n{}",
            continuation_lines(prelude),
            continuation_lines(rest)
        );

        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(work_dir).env("TMPDIR", &temp_dir).env_remove("RUST_LOG");
        // As in `support::paxos`, the invalid `CARGO` keeps a test from building the laboratory.
        shell.env("CARGO", "no-cargo-in-tests").env("PROGRAM", crate::PROGRAM).env("ROOT", ROOT);

        let (code, stdout, stderr) = run(shell.envs(variables.iter().copied()));
        let context = format!("in {name}.txt\n$ {first_line}\nexit {code}\n{stdout}{stderr}");

        // The indented lines are the expectations, each of the form `KIND TEXT`.
        let indented_lines = rest.lines().filter_map(|line| line.strip_prefix("  "));
        let expectations: Vec<_> = indented_lines.map(|line| line.split_once(' ').unwrap_or((line, ""))).collect();
        let has_expectation = |kind| expectations.iter().any(|(other_kind, _)| *other_kind == kind);
        let is_code_expected = code == 0 || has_expectation("exit");
        let is_stderr_expected = stderr.is_empty() || has_expectation("err");
        assert!(is_code_expected && is_stderr_expected, "expected a success {context}");

        for (kind, text) in expectations {
            assert!(meets_expectation(kind, text, code, &stdout, &stderr), "expected `{kind} {text}` {context}");
        }
    }

    assert_no_leftovers(&temp_dir);
}

/// Whether a command's exit code and output meet the expectation `KIND TEXT`. A `kind` that isn't a keyword is a path
/// into the JSON on stdout.
fn meets_expectation(kind: &str, text: &str, code: i32, stdout: &str, stderr: &str) -> bool {
    let unescaped = &text.replace("\\n", "\n").replace("\\t", "\t");
    let json_field = || serde_json::from_str::<Value>(stdout).ok()?.pointer(kind).cloned();

    match (kind, text.strip_prefix("> ")) {
        ("exit", _) => text == code.to_string(),
        ("out", _) => stdout.contains(unescaped),
        ("err", _) => stderr.contains(unescaped),
        ("begins", _) => stdout.starts_with(unescaped),
        ("is", _) => stdout == unescaped,
        ("never", _) => !stdout.contains(unescaped) && !stderr.contains(unescaped),
        (_, Some(bound)) => {
            let bound: u64 = bound.parse().expect("a number");
            json_field().and_then(|value| value.as_u64()).is_some_and(|number| number > bound)
        }
        (_, None) => json_field() == Some(serde_json::from_str(text).expect("a JSON value")),
    }
}

/// The root of the workspace.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
