//! Tests as text. A transcript in `tests/transcripts` has commands as a user types them, each with its expected result:
//!
//! ```text
//! # A comment.
//! $ paxos check basic --max-states 400
//!   exit 3
//!   out not exhaustive
//! ```
//!
//! Each command runs in a shell of its own, in a directory that all commands of the transcript share. A line with `>`
//! continues a command. Such lines before the first command run before every command. `$ROOT` is the workspace.
//!
//! | line | what is expected |
//! |---|---|
//! | `exit N` | This exit code. Without this line, it must be 0. |
//! | `out TEXT`, `err TEXT` | stdout or stderr contains the text. Without a line `err`, stderr must be empty. |
//! | `begins TEXT`, `is TEXT` | stdout begins with the text, or is the text. |
//! | `never TEXT` | Neither stdout nor stderr contains the text. |
//! | `/PATH VALUE`, `/PATH > N` | stdout is JSON, and has this value at the path, or a higher number. |
//!
//! In a text, `\n` is a newline and `\t` is a tab.

use std::{fs, path::Path, process::Command};

use serde_json::Value;

use crate::support::{nothing_is_left, run};

/// Runs the commands of a transcript in a new directory.
pub(crate) fn follow(name: &str) {
    follow_in(tempfile::tempdir().unwrap().path(), name, &[]);
}

/// Runs the commands of a transcript in `place`, with these variables in their environment. Their temporary directories
/// are in `place/tmp`. At the end, no process and no file may be left there.
pub(crate) fn follow_in(place: &Path, name: &str, variables: &[(&str, &str)]) {
    let text = fs::read_to_string(format!("tests/transcripts/{name}.txt")).unwrap();
    let (head, steps) = text.split_once("\n$ ").expect("a command");
    let continued = |text: &str| text.lines().filter_map(|line| line.strip_prefix('>')).collect::<Vec<_>>().join("\n");
    let temporary = place.join("tmp");
    fs::create_dir_all(&temporary).unwrap();
    for step in steps.split("\n$ ") {
        let (first, rest) = step.split_once('\n').unwrap_or((step, ""));
        let script = format!("alias paxos='\"$PROGRAM\"'\n{}\n{first}\n{}", continued(head), continued(rest));
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(place).env("TMPDIR", &temporary).env_remove("RUST_LOG");
        // As in `support::paxos`, a test never builds the laboratory.
        shell.env("CARGO", "no-cargo-in-tests").env("PROGRAM", crate::PROGRAM).env("ROOT", ROOT);
        let (code, out, err) = run(shell.envs(variables.iter().copied()));
        let result = format!("in {name}.txt\n$ {first}\nexit {code}\n{out}{err}");
        let lines = rest.lines().filter_map(|line| line.strip_prefix("  "));
        let expected: Vec<_> = lines.map(|line| line.split_once(' ').unwrap_or((line, ""))).collect();
        let has = |kind| expected.iter().any(|(other, _)| *other == kind);
        assert!((code == 0 || has("exit")) && (err.is_empty() || has("err")), "expected a success {result}");
        for (kind, text) in expected {
            assert!(holds(kind, text, code, &out, &err), "expected `{kind} {text}` {result}");
        }
    }
    nothing_is_left(&temporary);
}

/// Whether the result of a command is as one line of a transcript expects it.
fn holds(kind: &str, text: &str, code: i32, out: &str, err: &str) -> bool {
    let words = &text.replace("\\n", "\n").replace("\\t", "\t");
    let field = || serde_json::from_str::<Value>(out).ok()?.pointer(kind).cloned();
    match (kind, text.strip_prefix("> ")) {
        ("exit", _) => text == code.to_string(),
        ("out", _) => out.contains(words),
        ("err", _) => err.contains(words),
        ("begins", _) => out.starts_with(words),
        ("is", _) => out == words,
        ("never", _) => !out.contains(words) && !err.contains(words),
        (_, Some(less)) => Some(less.parse().expect("a number")) < field().and_then(|number| number.as_u64()),
        (_, None) => field() == Some(serde_json::from_str(text).expect("a JSON value")),
    }
}

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
