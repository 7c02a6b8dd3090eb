//! Flags lab 13 answers that may be cheating.
//!
//! The project requires that all code is in one file, that all state is in the node, and that the node reaches its disk
//! and its peers only through `Out`. The grader can't detect violations, so this scan lists the words that the teacher
//! should look at. A match doesn't prove anything.

use std::collections::BTreeSet;

/// Returns a comma-separated list of the suspicious words in an answer, or `None` if there aren't any.
pub(crate) fn suspicious_words(answer: &str) -> Option<String> {
    let tokens = tokenise(answer);
    let mut words = BTreeSet::new();
    let mut is_in_import = false;

    for (position, token) in tokens.iter().enumerate() {
        let before = &tokens[..position];
        let after = &tokens[position + 1..];
        is_in_import = *token == "use" || (is_in_import && *token != ";");

        let is_suspicious = match *token {
            // The `'static` lifetime is harmless.
            "static" => !before.ends_with(&["'"]),
            // `mod name;` loads code from another file.
            "mod" => after.iter().find(|next| [";", "{"].contains(next)) == Some(&";"),
            // Flag only imports, paths and macro calls, not variables with the same name.
            word if SUSPICIOUS_NAMES.contains(&word) => {
                is_in_import || after.starts_with(&[":", ":"]) || after.starts_with(&["!"])
            }
            _ => false,
        };
        if is_suspicious {
            words.insert(*token);
        }
    }

    (!words.is_empty()).then(|| Vec::from_iter(words).join(", "))
}

/// Splits source code into words and punctuation, dropping `//` comments. A `//` that follows a quotation mark is kept,
/// because it may be inside a string.
fn tokenise(answer: &str) -> Vec<&str> {
    let is_separator = |character: char| !character.is_alphanumeric() && character != '_';
    let code_lines = answer.lines().map(|line| match line.split_once("//") {
        Some((before_comment, _)) if !before_comment.contains('"') => before_comment,
        _ => line,
    });

    // Cut after each separator, and then split the separator off the word before it.
    let mut tokens = Vec::new();
    for part in code_lines.flat_map(|line| line.split_inclusive(is_separator)) {
        let word = part.trim_end_matches(is_separator);
        let separator = &part[word.len()..];
        tokens.extend([word, separator]);
    }
    tokens.retain(|token| !token.trim().is_empty());
    tokens
}

/// The standard library modules and macros through which a node could reach the outside world.
const SUSPICIOUS_NAMES: [&str; 10] =
    ["env", "fs", "include", "include_bytes", "include_str", "net", "os", "process", "thread", "thread_local"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_code_that_could_bypass_the_rules_is_flagged() {
        for (answer, expected) in [
            ("#[path = \"a//b.rs\"] mod s;", "mod"),
            ("include!(\"other.rs\");", "include"),
            ("thread_local! { static DISK: u8 = 0; }", "static, thread_local"),
            ("use std::{fs as disk, collections::BTreeMap};", "fs"),
            ("let disk = std :: env :: var(name);", "env"),
            ("use a::b; mod own { fn process(env: &'static str) {} } // no static, no std::fs", ""),
            (crate::course::project_lab().starter, ""),
        ] {
            assert_eq!(suspicious_words(answer).unwrap_or_default(), expected, "{answer}");
        }
    }
}
