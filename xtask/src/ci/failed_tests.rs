//! Finds the failed tests in the output of `cargo test`. This output never decides whether a step has passed.

/// For each test program that has failed, the options of `cargo test` that select it and its failed tests. `filter` has
/// the options with which the programs have run, such as `--ignored`.
pub(super) fn failed_tests(output: &str, filter: &str) -> Vec<String> {
    let (mut selections, mut names, mut list) = (Vec::new(), Vec::new(), Vec::new());
    for line in output.lines() {
        // The names stand in a list directly above a result. The doc tests of a crate can have two results.
        if let Some(name) = line.strip_prefix("    ") {
            list.push(name);
        } else if line.starts_with("test result: FAILED") {
            names.append(&mut list);
        } else if !line.is_empty() {
            list.clear();
        }
        if let Some(target) = target_in(line) {
            let selection = selection(target, filter, &names);
            if !selections.contains(&selection) {
                selections.push(selection);
            }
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

/// A program that has crashed names no test, so all of its tests run again.
fn selection(target: &str, filter: &str, names: &[&str]) -> String {
    let mut options: Vec<&str> = filter.split_whitespace().collect();
    if target == "--doc" {
        // Such a name is `FILE - ITEM (line N)`, and rustdoc would split it at its spaces.
        options.extend(names.iter().filter_map(|name| name.split(' ').next()));
        options.dedup();
    } else if !names.is_empty() {
        options.push("--exact");
        options.extend(names);
    }
    if options.is_empty() { target.to_owned() } else { format!("{target} -- {}", options.join(" ")) }
}
