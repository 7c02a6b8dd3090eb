//! Breaks a label into lines, because SVG does not do this.

/// The lines of `text`, each at most `room` pixels wide. If possible, a line ends after a comma or a semicolon, so that
/// a field such as `chosen below s1` stays together. Otherwise it ends after a word, or within a word that is too long.
pub(super) fn lines(mut text: &str, room: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    while let Some(end) = overflow(text, room) {
        let start = &text[..end];
        let field = start.rfind(", ").max(start.rfind("; ")).map(|at| at + 2);
        let (line, rest) = text.split_at(field.or_else(|| start.rfind(' ').map(|at| at + 1)).unwrap_or(end));
        lines.push(line);
        text = rest;
    }
    lines.push(text);
    lines
}

/// The position of the first letter that does not fit. The first letter of a line and spaces always fit.
fn overflow(text: &str, room: usize) -> Option<usize> {
    let mut used = 0;
    text.char_indices().find_map(|(at, letter)| {
        used += width(letter);
        (room < used && 0 < at && letter != ' ').then_some(at)
    })
}

/// The width of a letter in pixels, rounded up. The widths are for DejaVu Sans, which is the widest font of the style
/// sheet.
const fn width(letter: char) -> usize {
    match letter {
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
