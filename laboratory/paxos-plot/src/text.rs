//! Estimates the width of text without a font. The font of the reader is not known when a drawing is made.

/// The width of a text in pixels, measured for DejaVu Sans. This is one of the widest fonts in use, so most texts are
/// narrower.
#[must_use]
pub fn width(text: &str, size: f64) -> f64 {
    size * text.chars().map(em).sum::<f64>()
}

/// The factor by which bold letters are wider.
pub const BOLD: f64 = 1.13;

/// Breaks a text into lines that are not wider than `room`. Lines are broken between words. Only a word that is wider
/// than a line is itself broken.
#[must_use]
pub fn wrap(text: &str, size: f64, room: f64) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split_whitespace() {
        let line = lines.last_mut().expect("there is at least one line");
        let space = if line.is_empty() { "" } else { " " };
        if width(&format!("{line}{space}{word}"), size) <= room {
            line.push_str(space);
            line.push_str(word);
            continue;
        }
        if !line.is_empty() {
            lines.push(String::new());
        }
        for letter in word.chars() {
            let line = lines.last_mut().expect("there is at least one line");
            if !line.is_empty() && width(line, size) + size * em(letter) > room {
                lines.push(String::new());
            }
            lines.last_mut().expect("there is at least one line").push(letter);
        }
    }
    lines
}

/// The width of a letter, as a multiple of the font size.
fn em(letter: char) -> f64 {
    match letter {
        'i' | 'j' | 'l' | '\'' => 0.28,
        ' ' | '.' | ',' | ':' | ';' | '|' | '/' | '\\' | 'I' => 0.34,
        'f' | 't' | 'r' | '(' | ')' | '[' | ']' | '-' | '"' => 0.42,
        's' | 'c' | 'J' | 'z' | 'k' | 'v' | 'x' | 'y' => 0.6,
        'm' | 'w' | 'M' | 'W' | '%' | '@' | '—' | '…' => 1.0,
        'A'..='Z' | '&' => 0.79,
        // Scripts in which each character fills a square.
        '\u{1100}'.. => 1.05,
        '\u{250}'.. => 0.84,
        _ => 0.64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_is_wider_than_its_room_and_no_letter_is_lost() {
        let text = "Multi-Paxos with Donaudampfschifffahrtsgesellschaftskapitän and 日本語の長い名前 at last";
        for room in [20.0, 55.0, 90.0, 300.0, 5000.0] {
            let lines = wrap(text, 12.0, room);
            assert!(lines.iter().all(|line| width(line, 12.0) <= room), "{room}: {lines:?}");
            let letters = |text: &str| text.chars().filter(|letter| *letter != ' ').collect::<String>();
            assert_eq!(letters(&lines.concat()), letters(text));
        }
        assert_eq!(wrap("", 12.0, 50.0), [""]);
        assert_eq!(wrap("two words", 12.0, 80.0), ["two words"]);
        assert_eq!(wrap("two words", 12.0, 50.0), ["two", "words"]);
    }
}
