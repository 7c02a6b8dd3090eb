//! Checks for leftovers that must not be committed: unfinished code, debugging code and a misleading spelling in
//! `.script` files, which describe simulated runs. Deliberate omissions are listed in `ARCHITECTURE.md` instead.

use super::Failure;
use super::words::{contains_word, split_code_and_comment};
use super::workspace::TextFile;

/// Reports macros and comments that mark unfinished or debugging code. The macros are also rejected in comments, which
/// may be doc tests. xtask is exempt, because it has to contain these words.
pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let mut failures = Vec::new();
    for file in files.iter().filter(|file| file.is_rust() && !file.path.starts_with("xtask/")) {
        for (index, line) in file.text.lines().enumerate() {
            let (_, comment) = split_code_and_comment(line);
            let macros = FORBIDDEN_MACROS.iter().filter(|word| contains_word(line, word));
            let markers = FORBIDDEN_MARKERS.iter().filter(|word| contains_word(comment, word));

            for word in macros.chain(markers) {
                let problem = format!("`{word}` marks unfinished or debugging code, which must not be committed");
                let help = format!("finish the code if necessary, and remove `{word}`");
                failures.push(Failure::new(format!("{}:{}", file.path, index + 1), problem, help));
            }
        }
    }
    failures
}

/// Checks that no script abbreviates `chosen below s0` (all slots below slot 0 are chosen) to `chosen s0`. The golden
/// tests accept both spellings, but the short one misleads readers.
pub(crate) fn check_script_spelling(files: &[TextFile]) -> Vec<Failure> {
    let offending_scripts =
        files.iter().filter(|file| file.path.ends_with(".script") && file.text.contains(", chosen s"));
    let problem = "scripts must not use the short spelling `chosen sN`, which wrongly suggests that slot sN is chosen";
    offending_scripts.map(|file| Failure::new(&file.path, problem, "write `chosen below sN` instead")).collect()
}

const FORBIDDEN_MACROS: &[&str] = &["todo!", "dbg!", "unimplemented!"];
const FORBIDDEN_MARKERS: &[&str] = &["TODO", "FIXME", "XXX"];
