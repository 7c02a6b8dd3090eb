//! Parses commands that users type, handling shell-style quotes and comments.

/// One word of a command, together with the text that follows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Word<'a> {
    /// The word without its enclosing quotes.
    pub text: &'a str,
    /// Whether the word was enclosed in quotes.
    pub is_quoted: bool,
    /// The rest of the command, trimmed of whitespace.
    pub rest: &'a str,
}

/// Splits off the first word of a command, or returns `None` if the command is empty. A word ends at whitespace unless
/// it is enclosed in quotes. A quote that is never closed is an ordinary character, and so is one inside a word, as in
/// `don't` and `5"`.
#[must_use]
pub fn first_word(command: &str) -> Option<Word<'_>> {
    let command = command.trim();

    let parse_quoted = || {
        let opening_char = command.chars().next()?;
        let closing_char = closing_quote(opening_char)?;
        let after_opening = &command[opening_char.len_utf8()..];

        // A quote closes the word only if whitespace or the end of the command follows it.
        let mut splits_at_quotes = after_opening
            .match_indices(closing_char)
            .map(|(end, _)| (&after_opening[..end], &after_opening[end + closing_char.len_utf8()..]));
        let (text, rest) = splits_at_quotes.find(|(_, rest)| rest.chars().next().is_none_or(char::is_whitespace))?;
        Some(Word { text, is_quoted: true, rest: rest.trim_start() })
    };

    parse_quoted().or_else(|| {
        let (text, rest) = command.split_once(char::is_whitespace).unwrap_or((command, ""));
        (!text.is_empty()).then_some(Word { text, is_quoted: false, rest: rest.trim_start() })
    })
}

/// Strips a trailing comment from a command. A comment starts with an unquoted `#` that is a word by itself and is
/// followed by more text. This means that `#ff0000` is a value, and so is a `#` at the very end.
#[must_use]
pub fn without_comment(command: &str) -> &str {
    let command = command.trim();

    // Most commands have no comment. If no word is `#`, skip the search for closing quotes, which is slow in a long
    // value.
    let may_have_comment = command.split_whitespace().any(|word| word == "#");
    if !may_have_comment {
        return command;
    }

    let mut rest = command;
    while let Some(word) = first_word(rest) {
        if word.text == "#" && !word.is_quoted && !word.rest.is_empty() {
            return command[..command.len() - rest.len()].trim_end();
        }
        rest = word.rest;
    }

    command
}

/// Returns the closing quote that matches `quote`, or `None` if `quote` isn't an opening quote. Curly quotes are
/// included because word processors substitute them for straight ones.
const fn closing_quote(quote: char) -> Option<char> {
    match quote {
        '"' | '\'' => Some(quote),
        '“' => Some('”'),
        '‘' => Some('’'),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_quotes_around_a_whole_word_are_stripped() {
        let assert_first_word = |command, text, is_quoted, rest| {
            assert_eq!(first_word(command), Some(Word { text, is_quoted, rest }), "{command}");
        };

        assert_first_word("put colour blue", "put", false, "colour blue");
        assert_first_word("put\t colour", "put", false, "colour");
        assert_first_word("\"light blue\"  sky ", "light blue", true, "sky");
        assert_first_word("'light blue'", "light blue", true, "");
        assert_first_word("“light blue”", "light blue", true, "");
        assert_first_word("\"\" x", "", true, "x");
        assert_first_word("\"say \"hi\" twice\" x", "say \"hi", true, "twice\" x");
        assert_first_word("don't stop", "don't", false, "stop");
        assert_first_word("\" wide", "\"", false, "wide");
        assert_first_word("\"never closed", "\"never", false, "closed");
        assert_first_word("\"{\"a\":1}\"", "{\"a\":1}", true, "");
        assert_first_word("{\"a\": 1}", "{\"a\":", false, "1}");
        assert_eq!(first_word(" \t"), None);
    }

    #[test]
    fn only_a_separate_unquoted_hash_starts_a_comment() {
        let assert_stripped = |command, expected| assert_eq!(without_comment(command), expected, "{command}");
        assert_stripped("put size 5   # in metres", "put size 5");
        assert_stripped("put size 5\t#\tin metres", "put size 5");
        assert_stripped("put colour #ff0000", "put colour #ff0000");
        assert_stripped("put k \"a # b\" # c # d", "put k \"a # b\"");
        assert_stripped("put k c#", "put k c#");
        assert_stripped(" get k ", "get k");
        assert_stripped("# all of it", "");
    }
}
