//! Text matching that the tidy checks share: finding whole words and separating code from comments.

/// Whether `text` contains `word` as a whole word. Crate names contain hyphens, so a hyphen counts as part of a word:
/// `paxos-sim` doesn't contain the word `paxos`.
pub(crate) fn contains_word(text: &str, word: &str) -> bool {
    let is_word_char = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
    text.match_indices(word).any(|(start, _)| {
        let before = text[..start].chars().next_back();
        let after = text[start + word.len()..].chars().next();
        !before.is_some_and(is_word_char) && !after.is_some_and(is_word_char)
    })
}

/// Splits a line of Rust into its code and its comment.
///
/// This is an approximation: `//` in a string starts a comment, and the inner lines of a block comment count as code.
/// Both cases are rare in this project, and easy to recognise in a reported line.
pub(crate) fn split_code_and_comment(line: &str) -> (&str, &str) {
    let comment_start = ["//", "/*"].iter().filter_map(|opener| line.find(opener)).min();
    line.split_at(comment_start.unwrap_or(line.len()))
}
