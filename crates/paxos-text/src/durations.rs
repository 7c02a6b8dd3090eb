//! Parses durations in flags, configuration files and stored data.

use std::time::Duration;

use humantime::DurationError;

/// Parses a duration such as `300ms`, `1.5s`, `2m`, `1h30m` or `0`, with the same units as etcd. It also accepts the
/// `Debug` output of a [`Duration`].
///
/// # Errors
///
/// If a number or a unit is invalid. The error is a message for the user.
pub fn duration(text: &str) -> Result<Duration, String> {
    // humantime accepts more than we want: it reads `5M` as five months and `1 5s` as 15 seconds. It can also panic if
    // the total overflows.
    let mut numbers = text.split(UNIT_LETTERS).filter(|number| !number.is_empty());
    let has_valid_numbers = numbers.all(|number| number.parse().is_ok_and(|number: f64| number <= u32::MAX.into()));

    match has_valid_numbers.then(|| humantime::parse_duration(text)) {
        Some(Ok(duration)) => Ok(duration),
        // The numbers are within the limit, so the cause is a fraction, as in `0.001h`.
        Some(Err(DurationError::NumberOverflow)) => {
            Err("too many decimal places: use fewer, or use a smaller unit".into())
        }
        _ => Err(format!(
            "expected a number from 0 to {} followed by a unit (ms, s, m or h), such as 300ms or 0.5s",
            u32::MAX
        )),
    }
}

/// The letters of the units `ns`, `us`, `µs`, `ms`, `s`, `m` and `h`.
const UNIT_LETTERS: [char; 6] = ['n', 'u', 'µ', 'm', 's', 'h'];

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
        let malformed = ["", "5", "s", "-1s", "1.5.1s", "1m5", "1e3s", "ä"];
        let ambiguous = ["5M", "5y", "5d", "5 s", "1 5s"];
        let huge = ["4294967296s", "18446744073709551615s1000ms"];
        for text in [&malformed[..], &ambiguous, &huge].concat() {
            assert!(duration(text).is_err(), "{text}");
        }
        assert!(duration("0.001h").unwrap_err().contains("use a smaller unit"));
        assert_eq!(duration("4294967295s"), Ok(Duration::from_secs(u32::MAX.into())));
    }
}
