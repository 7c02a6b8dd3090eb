//! Numbers with their units, as people write them: `500 ms`, `10k`, `4kB`, `5 %`, `n2`. Each error says what was
//! expected.

use crate::{MICROSECOND, MILLISECOND, SECOND, Time};

/// Parses a time with its unit, such as `10ms`. `None` if the text is not such a time, or if the time is a day or
/// longer.
pub(crate) fn time(text: &str) -> Option<Time> {
    // In a schedule, `+1s` could mean a second after the line before.
    let (number, unit) = split(text).ok().filter(|_| !text.starts_with('+'))?;
    let time = (number * time_unit(unit)? as f64).round() as Time;
    (time < 24 * 60 * 60 * SECOND).then_some(time)
}

/// The length of a unit of time, such as `ms` or `seconds`.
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

/// Parses a range of times, such as `1ms..5ms` or `150-300ms`. A single time is both of its ends.
pub(crate) fn range(text: &str) -> Option<(Time, Time)> {
    let (least, most) = text.split_once("..").or_else(|| text.split_once(['-', '–'])).unwrap_or((text, text));
    let (end, (_, unit)) = (time(most)?, split(most).ok()?);
    Some((time(least).or_else(|| time(&format!("{least}{unit}")).filter(|begin| *begin <= end))?, end))
}

/// Parses a whole number, such as `40` or `10k`.
pub(crate) fn count(text: &str) -> Result<u64, String> {
    let (number, unit) = split(text)?;
    multiple(unit).and_then(|times| whole(number * times)).ok_or("expected a whole number, such as 40 or 10k".into())
}

/// Parses a number of operations per second, such as `5000` or `10k/s`.
pub(crate) fn rate(text: &str) -> Result<f64, String> {
    let (number, unit) = split(text)?;
    let times = multiple(unit.trim_end_matches("/s").trim_end_matches("ops").trim_end());
    times.map(|times| number * times).ok_or("expected a rate per second, such as 500 or 10k".into())
}

/// Parses a size, such as `4000`, `4kB` or `4KiB`.
pub(crate) fn bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = split(text)?;
    let size = byte_unit(unit).and_then(|unit| whole(number * unit));
    size.ok_or("expected a whole number of bytes, such as 100, 4kB or 4KiB".into())
}

/// Parses a speed such as `1000000`, `1MB/s` or `8Mbit/s`, and returns bytes per second.
pub(crate) fn speed(text: &str) -> Result<u64, String> {
    let (number, unit) = split(text)?;
    let unit = unit.trim_end_matches("/s");
    let bytes = match unit.strip_suffix("bit").or_else(|| unit.strip_suffix("bps")) {
        Some(prefix) => byte_unit(prefix).map(|bits| bits / 8.0),
        // People write `mb` both for bits and for bytes.
        None => byte_unit(unit.trim_end_matches("ps")).filter(|_| !unit.ends_with('b')),
    };
    let speed = bytes.map(|bytes| (number * bytes).round() as u64).filter(|speed| 0 < *speed);
    speed.ok_or("expected a speed above 0, such as 1MB/s or 8Mbit/s".into())
}

/// Parses a percentage, with or without its sign.
pub(crate) fn percent(text: &str) -> Result<f64, String> {
    match split(text) {
        Ok((number, "" | "%")) if number <= 100.0 => Ok(number),
        Err(why) if text.starts_with(|letter: char| letter.is_ascii_digit()) => Err(why),
        _ => Err("expected a percentage from 0 to 100".into()),
    }
}

/// Parses how many times as long something takes, such as `10` or `10x`.
pub(crate) fn factor(text: &str) -> Option<u32> {
    count(text.trim_matches(['x', '×']).trim_end_matches("times")).ok()?.try_into().ok()
}

/// Parses the number of a node, such as `2` or `n2`.
pub(crate) fn node(text: &str) -> Option<u8> {
    // pandas writes 2.0 in a column that has empty fields.
    text.trim().to_lowercase().trim_start_matches("node").trim_start_matches('n').trim_end_matches(".0").parse().ok()
}

/// The number at the beginning of a text, and the unit after it.
fn split(text: &str) -> Result<(f64, &str), String> {
    let text = text.trim();
    let end = text.rfind(|letter: char| letter.is_ascii_digit()).map_or(0, |last| last + 1);
    let (digits, unit) = (text[..end].replace('_', ""), text[end..].trim_start_matches('.').trim());
    let digits = match digits.split(',').collect::<Vec<_>>()[..] {
        // `--set` has split a number such as 4,000 at its comma.
        [group] if group.len() == 3 && group.starts_with('0') && !group.contains('.') && time_unit(unit).is_none() => {
            return Err("a comma separates values, so write 4000 or 4k instead of 4,000".into());
        }
        [whole, rest] if whole != "0" && rest.len() == 3 => {
            return Err(format!("{digits} is ambiguous: write {whole}{rest} or {whole}.{rest}"));
        }
        [whole, rest] => format!("{whole}.{rest}"),
        [_, ref groups @ ..] if groups.iter().all(|group| group.len() == 3) => digits.replace(',', ""),
        _ => String::new(),
    };
    let number = digits.parse().ok().filter(|number: &f64| number.is_finite() && number.is_sign_positive());
    Ok((number.ok_or("expected a non-negative number")?, unit))
}

/// `m` is missing, because it means a minute.
fn multiple(prefix: &str) -> Option<f64> {
    match prefix {
        "" => Some(1.0),
        "k" | "K" => Some(1e3),
        "M" => Some(1e6),
        _ => None,
    }
}

fn byte_unit(unit: &str) -> Option<f64> {
    let unit = unit.to_lowercase();
    let prefix = ["bytes", "byte", "b"].iter().find_map(|end| unit.strip_suffix(end)).unwrap_or(&unit);
    let all = [("", 1), ("k", 1_000), ("m", 1_000_000), ("g", 1_000_000_000), ("ki", 1 << 10), ("mi", 1 << 20)];
    all.into_iter().find(|(name, _)| *name == prefix).map(|(_, bytes): (_, u32)| bytes.into())
}

/// A product such as 1.1 times 1000 is whole only after rounding.
fn whole(number: f64) -> Option<u64> {
    ((number - number.round()).abs() < 1e-6).then(|| number.round() as u64)
}
