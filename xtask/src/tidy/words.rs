//! Simple text functions for the checks: they find whole words and the beginning of a comment.

/// Whether `text` contains `word` as a whole word. Names of crates have hyphens, so a hyphen is part of a word:
/// `paxos-sim` does not contain the word `paxos`.
pub(crate) fn names(text: &str, word: &str) -> bool {
    let part_of_word = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
    text.match_indices(word).any(|(start, _)| {
        let before = text[..start].chars().next_back();
        let after = text[start + word.len()..].chars().next();
        !before.is_some_and(part_of_word) && !after.is_some_and(part_of_word)
    })
}

/// Splits a line of Rust into its code and its comment. A `//` in a string counts as a comment, and the inside of a
/// block comment counts as code. Both are rare here, and the cause is visible in the reported line.
pub(crate) fn code_and_comment(line: &str) -> (&str, &str) {
    let start = ["//", "/*"].iter().filter_map(|mark| line.find(mark)).min();
    line.split_at(start.unwrap_or(line.len()))
}
