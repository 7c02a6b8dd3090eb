//! Estimates the width of text and wraps it into lines. It has to estimate because the reader's font is unknown when a
//! drawing is generated.

/// Estimates the width of `text` in pixels. The estimate is based on DejaVu Sans, one of the widest common fonts, so
/// the real text is usually narrower.
#[must_use]
pub fn width(text: &str, font_size: f64) -> f64 {
    font_size * text.chars().map(width_in_ems).sum::<f64>()
}

/// The factor by which bold text is wider than regular text.
pub const BOLD_FACTOR: f64 = 1.13;

/// Wraps `text` into lines that are at most `max_width` pixels wide. Lines break between words, and a word is split
/// only if it is wider than a whole line.
#[must_use]
pub fn wrap(text: &str, font_size: f64, max_width: f64) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split_whitespace() {
        let line = lines.last_mut().expect("there is at least one line");
        let space = if line.is_empty() { "" } else { " " };
        if width(&format!("{line}{space}{word}"), font_size) <= max_width {
            line.push_str(space);
            line.push_str(word);
            continue;
        }

        // The word doesn't fit, so start a new line, and split the word if it overflows that line too.
        if !line.is_empty() {
            lines.push(String::new());
        }
        for character in word.chars() {
            let line = lines.last_mut().expect("there is at least one line");
            if !line.is_empty() && width(line, font_size) + font_size * width_in_ems(character) > max_width {
                lines.push(String::new());
            }
            lines.last_mut().expect("there is at least one line").push(character);
        }
    }
    lines
}

/// Returns the width of a character as a multiple of the font size.
fn width_in_ems(character: char) -> f64 {
    match character {
        'i' | 'j' | 'l' | '\'' => 0.28,
        ' ' | '.' | ',' | ':' | ';' | '|' | '/' | '\\' | 'I' => 0.34,
        'f' | 't' | 'r' | '(' | ')' | '[' | ']' | '-' | '"' => 0.42,
        's' | 'c' | 'J' | 'z' | 'k' | 'v' | 'x' | 'y' => 0.6,
        'm' | 'w' | 'M' | 'W' | '%' | '@' | '—' | '…' => 1.0,
        'A'..='Z' | '&' => 0.79,
        // From Hangul upwards, which includes the East Asian scripts, a character is assumed to fill a square.
        '\u{1100}'.. => 1.05,
        // Other non-Latin scripts, such as Greek and Cyrillic.
        '\u{250}'.. => 0.84,
        _ => 0.64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapping_respects_the_width_and_loses_no_characters() {
        let text = "Multi-Paxos with Donaudampfschifffahrtsgesellschaftskapitän and 日本語の長い名前 at last";
        for max_width in [20.0, 55.0, 90.0, 300.0, 5000.0] {
            let lines = wrap(text, 12.0, max_width);
            assert!(lines.iter().all(|line| width(line, 12.0) <= max_width), "{max_width}: {lines:?}");
            let without_spaces = |text: &str| text.chars().filter(|character| *character != ' ').collect::<String>();
            assert_eq!(without_spaces(&lines.concat()), without_spaces(text));
        }

        assert_eq!(wrap("", 12.0, 50.0), [""]);
        assert_eq!(wrap("two words", 12.0, 80.0), ["two words"]);
        assert_eq!(wrap("two words", 12.0, 50.0), ["two", "words"]);
    }
}
