//! Parses durations in flags, configuration files and stored data.

use std::time::Duration;

use fundu::{CustomDurationParser, CustomTimeUnit, TimeUnit};

/// Parses a duration such as `300ms`, `1.5s`, `2m`, `1h30m` or `0`, with the same units as etcd. It also accepts the
/// `Debug` output of a [`Duration`].
///
/// # Errors
///
/// If a number or a unit is invalid, or the duration is too long. The error is a message for the user.
pub fn duration(text: &str) -> Result<Duration, String> {
    let invalid = || "expected a number followed by a unit (ms, s, m or h), such as 300ms or 5s".to_owned();
    // The parser would take a number without a unit for seconds, but the user may mean milliseconds.
    if text != "0" && !text.ends_with(char::is_alphabetic) {
        return Err(invalid());
    }

    // Start a new part at each number. The parser's own splitting would read the typo `1.5.1s` as 1.5 s plus 0.1 s.
    let is_in_number = |byte: &u8| byte.is_ascii_digit() || *byte == b'.';
    let parts = text.as_bytes().chunk_by(|byte, next| is_in_number(byte) || !is_in_number(next));

    let parser = CustomDurationParser::builder().time_units(&UNITS).disable_exponent().disable_infinity().build();
    let mut total = Duration::ZERO;
    for part in parts {
        let part = parser.parse(&String::from_utf8_lossy(part)).map_err(|_| invalid())?;
        total = total.saturating_add(part.try_into().map_err(|_| invalid())?);
    }

    if total > MAX_DURATION {
        return Err("the duration is too long: the limit is about 292 years".into());
    }
    Ok(total)
}

const UNITS: [CustomTimeUnit<'_>; 6] = [
    CustomTimeUnit::with_default(TimeUnit::NanoSecond, &["ns"]),
    CustomTimeUnit::with_default(TimeUnit::MicroSecond, &["us", "µs"]),
    CustomTimeUnit::with_default(TimeUnit::MilliSecond, &["ms"]),
    CustomTimeUnit::with_default(TimeUnit::Second, &["s"]),
    CustomTimeUnit::with_default(TimeUnit::Minute, &["m"]),
    CustomTimeUnit::with_default(TimeUnit::Hour, &["h"]),
];

/// The longest duration that etcd accepts. Adding it to the current time can't overflow.
const MAX_DURATION: Duration = Duration::from_nanos(i64::MAX as u64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_can_be_combined() {
        for (text, milliseconds) in
            [("0", 0), ("300ms", 300), ("1.5s", 1_500), ("2m", 120_000), ("2000us", 2), ("1h1m0.5s", 3_660_500)]
        {
            assert_eq!(duration(text), Ok(Duration::from_millis(milliseconds)), "{text}");
        }
    }

    /// A cluster stores some durations as they were typed.
    #[test]
    fn any_fraction_is_accepted() {
        for (text, milliseconds) in [(".5h", 1_800_000), ("0.333h", 1_198_800), (".05s", 50), ("5.s", 5_000)] {
            assert_eq!(duration(text), Ok(Duration::from_millis(milliseconds)), "{text}");
        }
    }

    /// A node stores its lease duration in this format, and sends it to its peers.
    #[test]
    fn the_debug_output_is_parsed_exactly() {
        for nanoseconds in [0, 1, 999, 1_001, 1_000_001, 150_000_000, 1_999_999_999, 3_600_000_000_001] {
            let time = Duration::from_nanos(nanoseconds);
            assert_eq!(duration(&format!("{time:?}")), Ok(time));
        }
    }

    #[test]
    fn malformed_ambiguous_and_huge_durations_are_rejected() {
        let malformed = ["", "5", "s", "-1s", "1.5.1s", "1m5", "1e3s", "ä", "infs", "1s-1s", "1+1s"];
        let ambiguous = ["5M", "5y", "5d", "5 s", "1 5s"];
        let huge = ["2562048h", "99999999999s", "18446744073709551615s1000ms"];
        for text in [&malformed[..], &ambiguous, &huge].concat() {
            assert!(duration(text).is_err(), "{text}");
        }
        assert_eq!(duration("2562047h"), Ok(Duration::from_hours(2_562_047)));
    }
}
