//! Parses numbers with units as people write them: `500 ms`, `10k`, `4kB`, `5 %`, `n2`. Each error says what was
//! expected.

use crate::{MICROSECOND, MILLISECOND, SECOND, Time};

const DAY: Time = 24 * 60 * 60 * SECOND;

/// Parses a time with its unit, such as `10ms`. Returns `None` if the text isn't such a time, or if the time is a day
/// or longer.
pub(crate) fn parse_time(text: &str) -> Option<Time> {
    parse_any_time(text).filter(|time| *time < DAY)
}

/// Whether the text is a time that [`parse_time`] rejects only because it is a day or longer.
pub(crate) fn is_too_long(text: &str) -> bool {
    parse_any_time(text).is_some_and(|time| time >= DAY)
}

fn parse_any_time(text: &str) -> Option<Time> {
    // Reject a plus sign, because in a schedule `+1s` could mean one second after the previous line.
    let (number, unit) = split_number(text).ok().filter(|_| !text.starts_with('+'))?;
    Some((number * time_unit(unit)? as f64).round() as Time)
}

/// Returns the length of a time unit such as `ms` or `seconds`.
pub(crate) fn time_unit(unit: &str) -> Option<Time> {
    Some(match unit.to_lowercase().as_str() {
        "ns" | "nsec" | "nanos" | "nanosecond" | "nanoseconds" => 1,
        "us" | "\u{b5}s" | "\u{3bc}s" | "usec" | "usecs" | "\u{b5}sec" | "\u{3bc}sec" => MICROSECOND,
        "micros" | "microsec" | "microsecond" | "microseconds" => MICROSECOND,
        "ms" | "msec" | "msecs" | "millis" | "millisecond" | "milliseconds" => MILLISECOND,
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
        "m" | "min" | "minute" | "minutes" if unit != "M" => 60 * SECOND,
        _ => return None,
    })
}

/// Parses a range of times, such as `1ms..5ms` or `150-300ms`. A single time serves as both bounds.
pub(crate) fn parse_range(text: &str) -> Option<(Time, Time)> {
    let (min_text, max_text) = text.split_once("..").or_else(|| text.split_once(['-', '–'])).unwrap_or((text, text));
    let max = parse_time(max_text)?;
    let (_, unit) = split_number(max_text).ok()?;

    // A lower bound without a unit takes the unit of the upper bound.
    let min = parse_time(min_text).or_else(|| parse_time(&format!("{min_text}{unit}")).filter(|min| *min <= max))?;
    Some((min, max))
}

/// Parses a whole number, such as `40` or `10k`.
pub(crate) fn parse_count(text: &str) -> Result<u64, String> {
    let (number, unit) = split_number(text)?;
    let count = prefix_factor(unit).and_then(|factor| to_integer(number * factor));
    count.ok_or("expected a whole number, such as 40 or 10k".into())
}

/// Parses a number of operations per second, such as `5000` or `10k/s`.
pub(crate) fn parse_rate(text: &str) -> Result<f64, String> {
    let (number, unit) = split_number(text)?;
    let factor = prefix_factor(unit.trim_end_matches("/s").trim_end_matches("ops").trim_end());
    factor.map(|factor| number * factor).ok_or("expected a rate per second, such as 500 or 10k".into())
}

/// Parses a size, such as `4000`, `4kB` or `4KiB`.
pub(crate) fn parse_bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = split_number(text)?;
    let size = byte_unit(unit).and_then(|bytes_per_unit| to_integer(number * bytes_per_unit));
    size.ok_or("expected a whole number of bytes, such as 100, 4kB or 4KiB".into())
}

/// Parses a bandwidth such as `1000000`, `1MB/s` or `8Mbit/s` into bytes per second.
pub(crate) fn parse_bandwidth(text: &str) -> Result<u64, String> {
    let (number, unit) = split_number(text)?;
    let unit = unit.trim_end_matches("/s");
    let bytes_per_unit = match unit.strip_suffix("bit").or_else(|| unit.strip_suffix("bps")) {
        Some(prefix) => byte_unit(prefix).map(|bits| bits / 8.0),
        // Reject a lower-case `b`, because people write `mb` for both bits and bytes.
        None => byte_unit(unit.trim_end_matches("ps")).filter(|_| !unit.ends_with('b')),
    };

    let speed = bytes_per_unit.map(|bytes| (number * bytes).round() as u64).filter(|speed| *speed > 0);
    speed.ok_or("expected a speed above 0, such as 1MB/s or 8Mbit/s".into())
}

/// Parses a percentage, with or without the percent sign.
pub(crate) fn parse_percent(text: &str) -> Result<f64, String> {
    match split_number(text) {
        Ok((number, "" | "%")) if number <= 100.0 => Ok(number),
        Err(error) if text.starts_with(|character: char| character.is_ascii_digit()) => Err(error),
        _ => Err("expected a percentage from 0 to 100".into()),
    }
}

/// Parses a slowdown factor, such as `10` or `10x`.
pub(crate) fn parse_factor(text: &str) -> Option<u32> {
    parse_count(text.trim_matches(['x', '×']).trim_end_matches("times")).ok()?.try_into().ok()
}

/// Parses a node number, such as `2` or `n2`.
pub(crate) fn parse_node(text: &str) -> Option<u8> {
    // pandas writes 2.0 in a column that has empty fields.
    text.trim().to_lowercase().trim_start_matches("node").trim_start_matches('n').trim_end_matches(".0").parse().ok()
}

/// Splits a text into the number at its start and the unit that follows.
fn split_number(text: &str) -> Result<(f64, &str), String> {
    let text = text.trim();
    let number_end = text.rfind(|character: char| character.is_ascii_digit()).map_or(0, |last| last + 1);
    let digits = text[..number_end].replace('_', "");
    let unit = text[number_end..].trim_start_matches('.').trim();

    // A comma may be a decimal comma or a thousands separator.
    let digits = match digits.split(',').collect::<Vec<_>>()[..] {
        // This is the tail of a number such as 4,000, which `--set` has split at its comma.
        [group] if group.len() == 3 && group.starts_with('0') && !group.contains('.') && time_unit(unit).is_none() => {
            return Err("a comma separates values, so write 4000 or 4k instead of 4,000".into());
        }
        [integer, decimals] if integer != "0" && decimals.len() == 3 => {
            return Err(format!("{digits} is ambiguous: write {integer}{decimals} or {integer}.{decimals}"));
        }
        [integer, decimals] => format!("{integer}.{decimals}"),
        [_, ref groups @ ..] if groups.iter().all(|group| group.len() == 3) => digits.replace(',', ""),
        _ => String::new(),
    };

    let number = digits.parse().ok().filter(|number: &f64| number.is_finite() && number.is_sign_positive());
    Ok((number.ok_or("expected a non-negative number")?, unit))
}

/// Returns the factor for a prefix such as `k`. `m` isn't accepted, because it means minutes.
fn prefix_factor(prefix: &str) -> Option<f64> {
    match prefix {
        "" => Some(1.0),
        "k" | "K" => Some(1e3),
        "M" => Some(1e6),
        _ => None,
    }
}

/// Returns the number of bytes in a unit such as `kB` or `KiB`.
fn byte_unit(unit: &str) -> Option<f64> {
    let unit = unit.to_lowercase();
    let prefix = ["bytes", "byte", "b"].iter().find_map(|suffix| unit.strip_suffix(suffix)).unwrap_or(&unit);
    let prefixes = [("", 1), ("k", 1_000), ("m", 1_000_000), ("g", 1_000_000_000), ("ki", 1 << 10), ("mi", 1 << 20)];
    prefixes.into_iter().find(|(name, _)| *name == prefix).map(|(_, bytes): (_, u32)| bytes.into())
}

/// Converts `number` to an integer if it is one, allowing for rounding errors in a product such as 1.1 times 1000.
fn to_integer(number: f64) -> Option<u64> {
    ((number - number.round()).abs() < 1e-6).then(|| number.round() as u64)
}
