//! Wraps a diagram's labels into lines, because SVG doesn't wrap text by itself.

/// Splits `text` into lines that are at most `max_width` pixels wide. It prefers to break after a comma or semicolon,
/// so that a field such as `chosen below s1` stays together. Failing that, it breaks after a word, or inside a word
/// that is too long.
pub(super) fn wrap(mut text: &str, max_width: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    while let Some(overflow_offset) = first_overflow(text, max_width) {
        let fitting_text = &text[..overflow_offset];
        let after_field = fitting_text.rfind(", ").max(fitting_text.rfind("; ")).map(|index| index + 2);
        let after_word = fitting_text.rfind(' ').map(|index| index + 1);
        let break_offset = after_field.or(after_word).unwrap_or(overflow_offset);

        let (line, rest) = text.split_at(break_offset);
        lines.push(line);
        text = rest;
    }
    lines.push(text);
    lines
}

/// Returns the byte offset of the first character that doesn't fit. Spaces and a line's first character always fit.
fn first_overflow(text: &str, max_width: usize) -> Option<usize> {
    let mut line_width = 0;
    for (offset, character) in text.char_indices() {
        line_width += char_width(character);
        if line_width > max_width && offset > 0 && character != ' ' {
            return Some(offset);
        }
    }
    None
}

/// Returns a character's width in pixels, rounded up. The widths are those of DejaVu Sans, the widest font in the style
/// sheet.
const fn char_width(character: char) -> usize {
    match character {
        ' ' | '.' | ',' | ':' | ';' | '-' | 'f' | 'i' | 'j' | 'l' => 4,
        'r' | 't' => 5,
        's' => 6,
        'm' | 'w' | 'M' | 'W' => 11,
        'a'..='z' | '0'..='9' => 7,
        'A'..='Z' => 9,
        '!'..='~' => 11,
        _ => 14,
    }
}
