//! Commands as people type them in a shell.

use std::time::Duration;

/// A word of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Word<'a> {
    /// The word, without the quotes around it.
    pub text: &'a str,
    /// Whether the word has quotes around it.
    pub is_quoted: bool,
    /// The text after the word, without the space around it.
    pub rest: &'a str,
}

/// The first word of a command, or `None` if the command is empty. A word ends at a space, unless it has quotes around
/// it. Quotes inside a word are a part of it, as in `don't` and `5"`.
#[must_use]
pub fn first_word(command: &str) -> Option<Word<'_>> {
    let command = command.trim();
    let quoted = || {
        let open = command.chars().next()?;
        let (close, inside) = (closing(open)?, &command[open.len_utf8()..]);
        let mut ends = inside.match_indices(close).map(|(end, _)| (&inside[..end], &inside[end + close.len_utf8()..]));
        let (text, rest) = ends.find(|(_, rest)| rest.chars().next().is_none_or(char::is_whitespace))?;
        Some(Word { text, is_quoted: true, rest: rest.trim_start() })
    };
    quoted().or_else(|| {
        let (text, rest) = command.split_once(char::is_whitespace).unwrap_or((command, ""));
        (!text.is_empty()).then_some(Word { text, is_quoted: false, rest: rest.trim_start() })
    })
}

/// Returns a command without the comment after it. A comment begins with the word `#` without quotes, and has text
/// after it. So `#ff0000` is a value, and so is a `#` at the end.
#[must_use]
pub fn without_comment(command: &str) -> &str {
    let command = command.trim();
    // Few commands have a comment. Without a `#`, there is no need to find the end of each quote, which is slow in a
    // long value.
    let mut rest = if command.split_whitespace().any(|word| word == "#") { command } else { "" };
    while let Some(word) = first_word(rest) {
        if word.text == "#" && !word.is_quoted && !word.rest.is_empty() {
            return command[..command.len() - rest.len()].trim_end();
        }
        rest = word.rest;
    }
    command
}

/// Parses a duration with its unit: `300ms`, `5s`, `1.5s`, `2m`. The output of `Debug` can be parsed too.
///
/// # Errors
///
/// If the number or the unit is not valid. The error is for the user.
pub fn duration(text: &str) -> Result<Duration, String> {
    let digits = text.len() - text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.').len();
    let (number, unit) = text.split_at(digits);
    let seconds = match unit {
        "ns" => 1e-9,
        "us" | "µs" => 1e-6,
        "ms" => 1e-3,
        "s" => 1.0,
        "m" => 60.0,
        _ => return Err("expected a number followed by a unit (ms, s or m), such as 300ms or 5s".into()),
    };
    let number = number.parse::<f64>().ok().filter(|number| *number <= f64::from(u32::MAX));
    let number = number.ok_or_else(|| {
        format!("invalid duration {text:?}: expected a number from 0 to {} before the unit", u32::MAX)
    })?;
    Ok(Duration::from_secs_f64(number * seconds))
}

/// The closing quote for this opening quote. Word processors replace straight quotes by curly ones.
const fn closing(quote: char) -> Option<char> {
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
    fn quotes_count_around_a_whole_word() {
        let check = |command, text, is_quoted, rest| {
            assert_eq!(first_word(command), Some(Word { text, is_quoted, rest }), "{command}");
        };
        check("put colour blue", "put", false, "colour blue");
        check("put\t colour", "put", false, "colour");
        check("\"light blue\"  sky ", "light blue", true, "sky");
        check("'light blue'", "light blue", true, "");
        check("“light blue”", "light blue", true, "");
        check("\"\" x", "", true, "x");
        check("\"say \"hi\" twice\" x", "say \"hi", true, "twice\" x");
        check("don't stop", "don't", false, "stop");
        check("\" wide", "\"", false, "wide");
        check("\"never closed", "\"never", false, "closed");
        check("\"{\"a\":1}\"", "{\"a\":1}", true, "");
        check("{\"a\": 1}", "{\"a\":", false, "1}");
        assert_eq!(first_word(" \t"), None);
    }

    #[test]
    fn a_comment_stands_between_spaces_and_outside_of_quotes() {
        let check = |command, expected| assert_eq!(without_comment(command), expected, "{command}");
        check("put size 5   # in metres", "put size 5");
        check("put size 5\t#\tin metres", "put size 5");
        check("put colour #ff0000", "put colour #ff0000");
        check("put k \"a # b\" # c # d", "put k \"a # b\"");
        check("put k c#", "put k c#");
        check(" get k ", "get k");
        check("# all of it", "");
    }
}
