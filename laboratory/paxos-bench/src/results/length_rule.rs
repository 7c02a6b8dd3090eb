//! Decides from its results whether a measurement was long enough.

use super::Measured;
use crate::{
    MILLISECOND, Metric, Setting, Time, mean_of, median,
    window::{LENGTH_IN_LATENCIES, format_time, round_up},
};

/// A measurement that is too short for its results to count.
pub(super) struct TooShort {
    pub(super) reason: String,
    /// The length to try next, which is at least twice the current one.
    pub(super) next_length: Time,
}

impl Measured {
    /// Checks that the measurement lasts ten times as long as both its operations and its longest gap between
    /// responses. Otherwise, its results would depend on exactly when it started and ended.
    pub(super) fn check_length(&self, is_real: bool) -> Result<(), TooShort> {
        let setting @ Setting { length, .. } = &self.cell.setting;
        // An outage is what such a run measures.
        if setting.last_failure().is_some() {
            return Ok(());
        }
        if self.runs.iter().any(|run| run.latency.is_empty()) {
            let reason = "no operation started during the measurement".to_owned();
            return Err(TooShort { reason, next_length: 2 * length });
        }
        if setting.is_counted() {
            return Ok(());
        }

        // The operations of an overloaded row mostly wait in a queue, which a longer run only makes longer.
        let is_overloaded = self.is_overloaded();
        let latency = if is_overloaded { 0.0 } else { self.number(&mean_of(|run| &run.from_sending)) };

        // A gap is a result if it follows a lost message, or if an overload makes all the clients time out although
        // no node is slow. Without an overload, the gaps of real nodes mostly come from the machine.
        let gap = self.number(&median(Metric::Gap));
        let has_timeouts = gap * MILLISECOND as f64 > setting.timing.patience as f64 && !setting.has_slowdown();
        let ignores_gap = setting.has_loss() || if is_overloaded { has_timeouts } else { is_real };
        let gap = if ignores_gap { 0.0 } else { gap };

        let period = (latency.max(gap) * MILLISECOND as f64) as Time;
        if *length >= MIN_LENGTH_IN_PERIODS * period {
            return Ok(());
        }

        let subject = if gap > latency { "responses that pause for" } else { "operations that take" };
        let reason =
            format!("{} is too short to measure {subject} {}", format_time(*length), format_time(round_up(period)));

        // A gap that fills half of the measurement may have been cut off by its end.
        let margin = if gap > latency && 2 * period > *length { 2 } else { 1 };
        Err(TooShort { reason, next_length: round_up(margin * LENGTH_IN_LATENCIES * period) })
    }
}

/// A measurement must be this many times as long as its operations and its gaps.
const MIN_LENGTH_IN_PERIODS: u64 = 10;
