//! No unfinished code may be checked in. `ARCHITECTURE.md` lists what is left out on purpose.

use super::Failure;
use super::words::{code_and_comment, names};
use super::workspace::TextFile;

/// The check also looks for the macros in comments, because a doc test is a comment. It skips xtask, which must contain
/// these words.
pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for file in files.iter().filter(|file| file.is_rust() && !file.path.starts_with("xtask/")) {
        for (index, line) in file.text.lines().enumerate() {
            let (_, comment) = code_and_comment(line);
            let macros = MACROS.iter().filter(|word| names(line, word));
            let notes = NOTES.iter().filter(|word| names(comment, word));
            for word in macros.chain(notes) {
                let repair = format!("`{word}` is left over: finish it, or take it out");
                failures.push(Failure::new(format!("{}:{}", file.path, index + 1), repair));
            }
        }
    }
    failures
}

const MACROS: &[&str] = &["todo!", "dbg!", "unimplemented!"];
const NOTES: &[&str] = &["TODO", "FIXME", "XXX"];
