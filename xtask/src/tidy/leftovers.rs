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
                let problem = format!("`{word}` marks unfinished or debugging code, which must not be committed");
                let repair = format!("finish the code if necessary, and remove `{word}`");
                failures.push(Failure::new(format!("{}:{}", file.path, index + 1), problem, repair));
            }
        }
    }
    failures
}

/// A golden script also passes with the short spelling `chosen s0`, which misleads readers. So no script here may have
/// it.
pub(crate) fn short_spelling(files: &[TextFile]) -> Vec<Failure> {
    let short = files.iter().filter(|file| file.path.ends_with(".script") && file.text.contains(", chosen s"));
    let problem = "scripts must not use the short spelling `chosen sN`, which wrongly suggests that slot sN is chosen";
    short.map(|file| Failure::new(&file.path, problem, "write `chosen below sN` instead")).collect()
}

const MACROS: &[&str] = &["todo!", "dbg!", "unimplemented!"];
const NOTES: &[&str] = &["TODO", "FIXME", "XXX"];
