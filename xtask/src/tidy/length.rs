//! A source file should be readable in one sitting, so its length is limited. Tests don't count, and neither do
//! comments or blank lines, so that a good explanation or a clear layout never forces a split.

use super::Failure;
use super::workspace::TextFile;

pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for (lines, path) in longest(files, usize::MAX) {
        if lines > LIMIT {
            let problem = format!("the file has {lines} lines of code outside its tests. The limit is {LIMIT}");
            failures.push(Failure::new(path, problem, "split it into modules by topic"));
        }
    }
    failures
}

/// Returns the line counts and paths of the `count` longest source files, longest first.
pub(crate) fn longest(files: &[TextFile], count: usize) -> Vec<(usize, &str)> {
    let sources = files.iter().filter(|file| file.is_rust() && !file.is_test());
    let length = |text| lines_without_tests(text).filter(|line| is_code(line)).count();
    let mut lengths: Vec<(usize, &str)> = sources.map(|file| (length(&file.text), file.path.as_str())).collect();
    lengths.sort_by(|a, b| b.cmp(a));
    lengths.truncate(count);
    lengths
}

fn is_code(line: &str) -> bool {
    let line = line.trim_start();
    !line.is_empty() && !line.starts_with("//")
}

/// The lines outside inline test modules. Such a module begins with `#[cfg(test)]` at the left edge and ends
/// with the next `}` at the left edge, because rustfmt indents everything in between. A `mod tests;` whose code is in
/// another file counts as source.
pub(crate) fn lines_without_tests(text: &str) -> impl Iterator<Item = &str> {
    let mut lines = text.lines().peekable();
    std::iter::from_fn(move || {
        let starts_inline_module = |line: &&str| line.contains("mod ") && line.ends_with('{');
        while lines.peek() == Some(&"#[cfg(test)]") {
            let attribute = lines.next();
            if !lines.peek().is_some_and(starts_inline_module) {
                return attribute;
            }
            lines.by_ref().find(|line| *line == "}");
        }
        lines.next()
    })
}

/// The maximum number of lines of code in a source file.
const LIMIT: usize = 400;
