//! Formats numbers for tables, tooltips and axis labels.
//!
//! The results are the same on every machine, because nothing here calls the system's maths library. Powers of ten and
//! rounding go through Rust's own formatting and parsing instead.

use std::ops::Range;

/// Returns whether a value can be drawn. This excludes NaN and infinity, and also values so large or small that they
/// would overflow an axis's arithmetic.
pub(crate) fn is_drawable(value: f64) -> bool {
    value == 0.0 || (1e-100..1e100).contains(&value.abs())
}

/// Returns `mantissa` times ten to the power of `exponent`. It parses the number because multiplying would add rounding
/// errors: `3.0 * 0.1` isn't equal to `0.3`.
pub(crate) fn from_scientific(mantissa: i64, exponent: i32) -> f64 {
    format!("{mantissa}e{exponent}").parse().expect("a formatted number can be parsed")
}

/// Returns the exponent that `value` has in scientific notation, such as 2 for 999.
pub(crate) fn decimal_exponent(value: f64) -> i32 {
    let text = format!("{:e}", value.abs());
    text.split_once('e').map_or(0, |(_, exponent)| exponent.parse().expect("the exponent is an integer"))
}

/// Formats a number with up to six significant digits, in a form that other programs can parse.
pub(crate) fn format_plain(value: f64) -> String {
    let value = round_significant(value, 6);
    let needs_exponent = value != 0.0 && !(1e-5..1e15).contains(&value.abs());
    if needs_exponent { format!("{value:e}") } else { format!("{value}") }
}

/// Formats an interval as ` [1 to 2]`, with a leading space. Returns an empty string if the bounds are equal.
pub(crate) fn format_interval(low: f64, high: f64) -> String {
    if low == high { String::new() } else { format!(" [{} to {}]", format_plain(low), format_plain(high)) }
}

/// Formats a number with up to `digits` significant digits and an SI prefix, such as `12.3k`.
pub(crate) fn format_compact(value: f64, digits: usize) -> String {
    let value = round_significant(value, digits);
    let (factor, prefix) = SI_PREFIXES.iter().find(|(factor, _)| value.abs() >= *factor).copied().unwrap_or((1.0, ""));

    if value == 0.0 || COMPACT_RANGE.contains(&value.abs()) {
        format!("{}{prefix}", round_significant(value / factor, digits))
    } else {
        format!("{value:e}")
    }
}

/// Formats the ticks of a linear axis, which are `step` apart. All labels except zero share the same SI prefix and
/// number of decimal places.
pub(crate) fn format_ticks(ticks: &[f64], step: f64) -> Vec<String> {
    let largest = ticks.iter().fold(0.0, |largest: f64, tick| largest.max(tick.abs()));
    if largest > 0.0 && !COMPACT_RANGE.contains(&largest) {
        return ticks.iter().map(|tick| format!("{:e}", round_significant(*tick, 4)).replace("0e0", "0")).collect();
    }

    // Use a prefix only if it saves digits, and if one decimal place is then enough to tell the ticks apart.
    let is_useful =
        |factor: f64| largest >= 10.0 * factor.min(1e3) && largest >= factor && decimal_places(step / factor) <= 1;
    let (factor, prefix) = SI_PREFIXES.iter().find(|(factor, _)| is_useful(*factor)).copied().unwrap_or((1.0, ""));

    let precision = decimal_places(step / factor);
    let format_tick = |tick: &f64| match *tick {
        0.0 => "0".to_owned(),
        tick => format!("{:.precision$}{prefix}", tick / factor),
    };
    ticks.iter().map(format_tick).collect()
}

/// Returns the number of decimal places that are needed to tell multiples of `step` apart.
fn decimal_places(step: f64) -> usize {
    let step = round_significant(step, 3);
    let is_enough = |places: &i32| round_significant(step * from_scientific(1, *places), 6).fract() == 0.0;
    (0..MAX_DECIMAL_PLACES).find(is_enough).unwrap_or(MAX_DECIMAL_PLACES) as usize
}

/// Rounds `value` to `digits` significant digits.
fn round_significant(value: f64, digits: usize) -> f64 {
    format!("{value:.*e}", digits - 1).parse().expect("a formatted number can be parsed")
}

const SI_PREFIXES: [(f64, &str); 4] = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];

/// The magnitudes that compact numbers and tick labels show without an exponent.
const COMPACT_RANGE: Range<f64> = 1e-3..1e15;

const MAX_DECIMAL_PLACES: i32 = 12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_a_plain_and_a_compact_format() {
        for (value, plain, compact) in [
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
            assert_eq!((format_plain(value).as_str(), format_compact(value, 3).as_str()), (plain, compact));
        }
    }

    #[test]
    fn tick_labels_share_their_prefix_and_precision() {
        assert_eq!(format_ticks(&[0.0, 0.5, 1.0], 0.5), ["0", "0.5", "1.0"]);
        assert_eq!(format_ticks(&[0.0, 5000.0, 10000.0], 5000.0), ["0", "5k", "10k"]);
        assert_eq!(format_ticks(&[0.0, 500.0, 1000.0], 500.0), ["0", "500", "1000"]);
        assert_eq!(format_ticks(&[1_000_000.0, 1_000_002.0], 2.0), ["1000000", "1000002"]);
        assert_eq!(format_ticks(&[0.0, 2e-7, 4e-7], 2e-7), ["0", "2e-7", "4e-7"]);
    }

    #[test]
    fn the_decimal_exponent_is_exact_at_powers_of_ten() {
        for exponent in -99..100 {
            assert_eq!(decimal_exponent(from_scientific(1, exponent)), exponent);
        }
        assert_eq!(decimal_exponent(999.999), 2);
        assert_eq!(decimal_exponent(-0.02), -2);
    }
}
