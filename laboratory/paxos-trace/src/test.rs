//! Creates a Rust test from a run.

use std::fmt::Write as _;

/// Creates a test that replays `script` and expects the same events. `script` must contain its events, as a replay
/// writes them. `about` becomes the comment at the beginning of the file.
///
/// - `uses`: the imports that `process` and `make` need.
/// - `process`: the type of the processes.
/// - `make`: an expression that creates a process from `id` and `quorums`.
/// - `judged`: an expression for the invariants that the test checks.
#[must_use]
pub fn rust_test(about: &str, script: &str, uses: &[&str], process: &str, make: &str, judged: &str) -> String {
    let mut text = String::new();
    about.lines().for_each(|line| _ = writeln!(text, "//! {line}"));
    text += "#![cfg_attr(rustfmt, rustfmt_skip)]\n\n";
    uses.iter().for_each(|line| _ = writeln!(text, "use {line};"));
    // A raw string ends at the first quote that is followed by as many `#` as there are at its beginning. So the test
    // needs more of them than follow any quote in the script.
    let most = script.split('"').skip(1).map(|rest| rest.len() - rest.trim_start_matches('#').len()).max();
    let marks = "#".repeat(1 + most.unwrap_or(0));
    let script = format!("r{marks}\"{script}\"{marks}");
    text + &format!(include_str!("test.txt"), script = script, process = process, make = make, judged = judged)
}
