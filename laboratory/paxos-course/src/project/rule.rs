//! The rule of lab 13: all code is in one file, all state is in the node, and it reaches the disk and other nodes only
//! through `Out`. The judge cannot see a node that breaks it, so the teacher gets the words that are worth a look. They
//! prove nothing.

use std::collections::BTreeSet;

/// The words with which an answer may break the rule, separated by commas. `None` if it has none.
pub(crate) fn suspicious(answer: &str) -> Option<String> {
    let (tokens, mut found, mut is_import) = (tokens(answer), BTreeSet::new(), false);
    for (position, token) in tokens.iter().enumerate() {
        let (before, after) = (&tokens[..position], &tokens[position + 1..]);
        is_import = *token == "use" || is_import && *token != ";";
        let is_suspicious = match *token {
            // Not the lifetime.
            "static" => !before.ends_with(&["'"]),
            // A module in another file.
            "mod" => after.iter().find(|next| [";", "{"].contains(next)) == Some(&";"),
            // Not a variable with such a name.
            word if OUTSIDE.contains(&word) => is_import || after.starts_with(&[":", ":"]) || after.starts_with(&["!"]),
            _ => false,
        };
        found.extend(is_suspicious.then_some(*token));
    }
    (!found.is_empty()).then(|| Vec::from_iter(found).join(", "))
}

/// The words and signs of a file, without the comments at the ends of its lines. In a string, `//` begins no comment.
fn tokens(answer: &str) -> Vec<&str> {
    let is_sign = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let code =
        answer.lines().map(|line| line.split_once("//").filter(|it| !it.0.contains('"')).map_or(line, |it| it.0));
    let parts = code.flat_map(|line| line.split_inclusive(is_sign));
    let tokens = parts.flat_map(|part| <[&str; 2]>::from(part.split_at(part.trim_end_matches(is_sign).len())));
    tokens.filter(|token| !token.trim().is_empty()).collect()
}

/// The modules and macros of the standard library that reach beyond a node.
const OUTSIDE: [&str; 10] =
    ["env", "fs", "include", "include_bytes", "include_str", "net", "os", "process", "thread", "thread_local"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_way_around_the_node_is_marked() {
        for (answer, words) in [
            ("#[path = \"a//b.rs\"] mod s;", "mod"),
            ("include!(\"other.rs\");", "include"),
            ("thread_local! { static DISK: u8 = 0; }", "static, thread_local"),
            ("use std::{fs as disk, collections::BTreeMap};", "fs"),
            ("let disk = std :: env :: var(name);", "env"),
            ("use a::b; mod own { fn process(env: &'static str) {} } // no static, no std::fs", ""),
            (crate::course::project().starter, ""),
        ] {
            assert_eq!(suspicious(answer).unwrap_or_default(), words, "{answer}");
        }
    }
}
