//! Extracts the failed tests from the output of `cargo test`, so that the CI summary can show how to rerun them.
//! Whether a step passed depends only on its exit status, never on this output.

/// Returns, for each test binary that failed, the `cargo test` options that rerun its failed tests. `harness_options`
/// are the options that the binaries were run with, such as `--ignored`.
pub(super) fn rerun_options(output: &str, harness_options: &str) -> Vec<String> {
    let mut selections = Vec::new();
    let mut failed_names = Vec::new();
    let mut indented_lines = Vec::new();

    for line in output.lines() {
        // The names of the failed tests are the indented lines just above a result line. They accumulate, because a
        // crate's doc tests can have two result lines.
        if let Some(name) = line.strip_prefix("    ") {
            indented_lines.push(name);
        } else if line.starts_with("test result: FAILED") {
            failed_names.append(&mut indented_lines);
        } else if !line.is_empty() {
            indented_lines.clear();
        }

        if let Some(target) = parse_failed_target(line) {
            let selection = format_selection(target, harness_options, &failed_names);
            if !selections.contains(&selection) {
                selections.push(selection);
            }
            failed_names.clear();
        }
    }
    selections
}

/// Extracts the target, such as `--test board`, from the hint that cargo prints after a test binary fails. The package
/// option is dropped.
fn parse_failed_target(line: &str) -> Option<&str> {
    let (_, hint) = line.split_once("test failed, to rerun pass `")?;
    let (options, _) = hint.split_once('`')?;
    match options.strip_prefix("-p ") {
        Some(rest) => rest.split_once(' ').map(|(_, target)| target),
        None => Some(options),
    }
}

/// Formats the options that select `failed_names` in `target`. A binary that crashed lists no failed tests, so all of
/// its tests are rerun.
fn format_selection(target: &str, harness_options: &str, failed_names: &[&str]) -> String {
    let mut options: Vec<&str> = harness_options.split_whitespace().collect();
    if target == "--doc" {
        // A doc test is named `FILE - ITEM (line N)`. rustdoc would split that at the spaces, so pass only the file.
        options.extend(failed_names.iter().filter_map(|name| name.split(' ').next()));
        options.dedup();
    } else if !failed_names.is_empty() {
        options.push("--exact");
        options.extend(failed_names);
    }

    if options.is_empty() { target.to_owned() } else { format!("{target} -- {}", options.join(" ")) }
}
