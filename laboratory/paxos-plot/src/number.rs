//! Formats numbers for readers. The results are the same on every machine, because no function here uses the
//! mathematics library of the system.

/// Whether a value can be drawn. Extremely large and small values would overflow the arithmetic of an axis, so they are
/// not drawn, like infinite values.
pub(crate) fn drawable(value: f64) -> bool {
    value == 0.0 || (1e-100..1e100).contains(&value.abs())
}

/// A whole number times a power of ten. It is parsed, because a computed value would not be exact: 3 times 0.1 is
/// not 0.3.
pub(crate) fn scientific(times: i64, power: i32) -> f64 {
    format!("{times}e{power}").parse().expect("a formatted number can be parsed")
}

/// The exponent of the largest power of ten that is not above a value. The sign of the value is ignored.
pub(crate) fn decade(value: f64) -> i32 {
    let digits = format!("{:e}", value.abs());
    digits.split_once('e').map_or(0, |(_, power)| power.parse().expect("the exponent is an integer"))
}

/// Formats a number for a table, with up to six significant digits. Programs can read it back.
pub(crate) fn plain(value: f64) -> String {
    let value = rounded(value, 6);
    if value != 0.0 && !(1e-5..1e15).contains(&value.abs()) { format!("{value:e}") } else { format!("{value}") }
}

/// Formats an interval, with a space before it. Empty if it has no length.
pub(crate) fn interval(low: f64, high: f64) -> String {
    if low == high { String::new() } else { format!(" [{} to {}]", plain(low), plain(high)) }
}

/// Formats a number for a small space: a few digits and a letter, such as `12.3k`.
pub(crate) fn short(value: f64, digits: usize) -> String {
    let value = rounded(value, digits);
    let (unit, letter) = LETTERS.iter().find(|(unit, _)| value.abs() >= *unit).copied().unwrap_or((1.0, ""));
    if value == 0.0 || (1e-3..1e15).contains(&value.abs()) {
        format!("{}{letter}", rounded(value / unit, digits))
    } else {
        format!("{value:e}")
    }
}

/// The labels of an axis with equal steps. All have the same letter and the same number of decimals.
pub(crate) fn labels(ticks: &[f64], step: f64) -> Vec<String> {
    let top = ticks.iter().fold(0.0, |top: f64, tick| top.max(tick.abs()));
    if top > 0.0 && !(1e-3..1e15).contains(&top) {
        return ticks.iter().map(|tick| format!("{:e}", rounded(*tick, 4)).replace("0e0", "0")).collect();
    }
    // Use a letter only if it saves digits, and if the steps between the labels remain visible.
    let fits = |unit: f64| top >= 10.0 * unit.min(1e3) && top >= unit && decimals(step / unit) <= 1;
    let (unit, letter) = LETTERS.iter().find(|(unit, _)| fits(*unit)).copied().unwrap_or((1.0, ""));
    let decimals = decimals(step / unit);
    let label = |tick: &f64| match *tick {
        0.0 => "0".to_owned(),
        tick => format!("{:.decimals$}{letter}", tick / unit),
    };
    ticks.iter().map(label).collect()
}

/// The number of decimals that are necessary to distinguish one step from the next.
fn decimals(step: f64) -> usize {
    let step = rounded(step, 3);
    (0..12).find(|digits| rounded(step * scientific(1, *digits), 6).fract() == 0.0).unwrap_or(12) as usize
}

fn rounded(value: f64, digits: usize) -> f64 {
    format!("{value:.*e}", digits - 1).parse().expect("a formatted number can be parsed")
}

const LETTERS: [(f64, &str); 4] = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];

#[cfg(test)]
mod tests {
    use super::*;

    /// Programs can read the numbers of a table back. A small space has only three digits and a letter.
    #[test]
    fn a_number_has_one_form_for_a_table_and_one_for_a_small_space() {
        for (value, in_table, in_small_space) in [
            (0.0, "0", "0"),
            (1.0 / 3.0, "0.333333", "0.333"),
            (0.9994, "0.9994", "0.999"),
            (0.9999, "0.9999", "1"),
            (999.6, "999.6", "1k"),
            (12345.0, "12345", "12.3k"),
            (1234567.8, "1234570", "1.23M"),
            (-0.25, "-0.25", "-0.25"),
            (2.5e-9, "2.5e-9", "2.5e-9"),
            (1e20, "1e20", "1e20"),
        ] {
            assert_eq!((plain(value).as_str(), short(value, 3).as_str()), (in_table, in_small_space));
        }
    }

    #[test]
    fn the_labels_of_an_axis_agree_on_letter_and_decimals() {
        assert_eq!(labels(&[0.0, 0.5, 1.0], 0.5), ["0", "0.5", "1.0"]);
        assert_eq!(labels(&[0.0, 5000.0, 10000.0], 5000.0), ["0", "5k", "10k"]);
        assert_eq!(labels(&[0.0, 500.0, 1000.0], 500.0), ["0", "500", "1000"]);
        assert_eq!(labels(&[1_000_000.0, 1_000_002.0], 2.0), ["1000000", "1000002"]);
        assert_eq!(labels(&[0.0, 2e-7, 4e-7], 2e-7), ["0", "2e-7", "4e-7"]);
    }

    #[test]
    fn decades_are_exact_at_their_ends() {
        for power in -99..100 {
            assert_eq!(decade(scientific(1, power)), power);
        }
        assert_eq!(decade(999.999), 2);
        assert_eq!(decade(-0.02), -2);
    }
}
