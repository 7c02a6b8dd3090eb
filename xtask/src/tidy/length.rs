//! Limits the length of source files, so that each can be read in one sitting. Tests, comments and blank lines don't
//! count, so a good explanation or a clear layout never forces a split.

use super::Failure;
use super::workspace::TextFile;

pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for (line_count, path) in longest(files, usize::MAX) {
        if line_count > MAX_CODE_LINES {
            let problem =
                format!("the file has {line_count} lines of code outside its tests. The limit is {MAX_CODE_LINES}");
            failures.push(Failure::new(path, problem, "split it into modules by topic"));
        }
    }
    failures
}

/// Returns the line counts and paths of the `count` longest source files, longest first.
pub(crate) fn longest(files: &[TextFile], count: usize) -> Vec<(usize, &str)> {
    let sources = files.iter().filter(|file| file.is_rust() && !file.is_test());
    let count_code_lines = |text| lines_without_tests(text).filter(|line| is_code(line)).count();
    let mut lengths: Vec<(usize, &str)> =
        sources.map(|file| (count_code_lines(&file.text), file.path.as_str())).collect();

    lengths.sort_by(|left, right| right.cmp(left));
    lengths.truncate(count);
    lengths
}

fn is_code(line: &str) -> bool {
    let line = line.trim_start();
    !line.is_empty() && !line.starts_with("//")
}

/// Returns the lines outside inline test modules. Such a module starts with an unindented `#[cfg(test)]` and ends with
/// the next unindented `}`, because rustfmt indents everything in between. A `mod tests;` declaration counts as source.
pub(crate) fn lines_without_tests(text: &str) -> impl Iterator<Item = &str> {
    let mut lines = text.lines().peekable();
    std::iter::from_fn(move || {
        let starts_inline_module = |line: &&str| line.contains("mod ") && line.ends_with('{');
        while lines.peek() == Some(&"#[cfg(test)]") {
            let attribute = lines.next();
            if !lines.peek().is_some_and(starts_inline_module) {
                return attribute;
            }

            // Skip to the end of the module.
            lines.by_ref().find(|line| *line == "}");
        }
        lines.next()
    })
}

const MAX_CODE_LINES: usize = 400;
