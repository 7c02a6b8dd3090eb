//! Generates the source code of a Rust test that replays a *script*, the text form of a run. The test's template is in
//! `test.txt`.

use std::fmt::Write as _;

/// Generates a test that replays `script` and expects the same events. `script` must already include its events, in the
/// form that a replay writes them. `description` becomes the comment at the top of the file.
///
/// - `imports`: the paths that `process_type` and `constructor` need.
/// - `process_type`: the type of the processes.
/// - `constructor`: an expression that creates a process from `id` and `quorums`.
/// - `invariants`: an expression for the invariants that the test checks.
#[must_use]
pub fn rust_test(
    description: &str,
    script: &str,
    imports: &[&str],
    process_type: &str,
    constructor: &str,
    invariants: &str,
) -> String {
    let mut source = String::new();
    for line in description.lines() {
        _ = writeln!(source, "//! {line}");
    }
    source += "#![cfg_attr(rustfmt, rustfmt_skip)]\n\n";
    for path in imports {
        _ = writeln!(source, "use {path};");
    }

    let test_function = format!(
        include_str!("test.txt"),
        script = raw_string_literal(script),
        process = process_type,
        make = constructor,
        judged = invariants
    );
    source + &test_function
}

fn raw_string_literal(script: &str) -> String {
    // A raw string ends at the first quote that is followed by as many `#` as it started with, so the delimiter
    // needs more of them than follow any quote in the script.
    let count_leading_hashes = |text: &str| text.len() - text.trim_start_matches('#').len();
    let max_hashes = script.split('"').skip(1).map(count_leading_hashes).max().unwrap_or(0);
    let hashes = "#".repeat(1 + max_hashes);
    format!("r{hashes}\"{script}\"{hashes}")
}
