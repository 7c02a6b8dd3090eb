//! Finds the failed tests in the output of `cargo test`. This output never decides whether a step has passed.

/// For each test program that has failed, the options of `cargo test` that select it and its failed tests.
pub(super) fn failed_tests(output: &str) -> Vec<String> {
    let (mut selections, mut names, mut is_list) = (Vec::new(), Vec::new(), false);
    for line in output.lines() {
        // The last list of a program has the names. An earlier one can be the output of a test.
        if line == "failures:" {
            (names, is_list) = (Vec::new(), true);
        } else if let Some(name) = line.strip_prefix("    ").filter(|_| is_list) {
            names.push(name);
        } else {
            is_list = false;
        }
        if let Some(target) = target_in(line) {
            selections.push(selection(target, &names));
            names.clear();
        }
    }
    selections
}

/// The target in cargo's advice after a failed program, such as `--test board`, without the package.
fn target_in(line: &str) -> Option<&str> {
    let (_, advice) = line.split_once("test failed, to rerun pass `")?;
    let (options, _) = advice.split_once('`')?;
    match options.strip_prefix("-p ") {
        Some(rest) => rest.split_once(' ').map(|(_, target)| target),
        None => Some(options),
    }
}

/// A program that has crashed names no test, so all of its tests are selected.
fn selection(target: &str, names: &[&str]) -> String {
    if names.is_empty() {
        return target.to_owned();
    }
    if target == "--doc" {
        // Such a name is `FILE - ITEM (line N)`, and rustdoc would split it at its spaces.
        let mut files: Vec<_> = names.iter().filter_map(|name| name.split(' ').next()).collect();
        files.dedup();
        return format!("{target} -- {}", files.join(" "));
    }
    format!("{target} -- --include-ignored --exact {}", names.join(" "))
}
