//! Formats numbers for people. CSV and JSON files have the full precision and no separators.

/// Adds thousands separators to each word that starts with a number, so that `47300/s` becomes `47,300/s`. A setting
/// such as `rate=2000` stays as the user would type it.
pub(crate) fn group_digits(text: &str) -> String {
    let group_word = |word: &str| {
        let digit_count = word.bytes().take_while(u8::is_ascii_digit).count();
        let mut grouped = word.to_owned();
        for from_end in (3..digit_count).step_by(3) {
            grouped.insert(digit_count - from_end, ',');
        }
        grouped
    };
    text.split(' ').map(group_word).collect::<Vec<_>>().join(" ")
}

/// Rounds a number to three significant digits, or to two if it is below 100.
pub(crate) fn format_rounded(value: f64) -> String {
    match value {
        ..1.0 => format!("{value:.2}"),
        ..10.0 => format!("{value:.1}"),
        ..1_000.0 => format!("{value:.0}"),
        _ => {
            let rounded: f64 = format!("{value:.2e}").parse().expect("a formatted number can be parsed");
            group_digits(&rounded.to_string())
        }
    }
}
