//! Checks that a measurement is long enough, and finds a better length if it isn't.

use paxos_catalogue::Protocol;

use super::{LENGTH_IN_LATENCIES, format_time, round_up};
use crate::{MILLISECOND, Measured, Metric, Run, SECOND, Setting, Time, mean_of, median};

/// A measurement that is too short for its results to count.
pub(crate) struct TooShort {
    pub(crate) reason: String,
    /// The length to try next, which is at least twice the current one.
    pub(crate) next_length: Time,
}

impl Measured {
    /// Checks that the measurement lasts ten times as long as both its operations and its longest gap between
    /// responses. Otherwise, its results would depend on exactly when it started and ended.
    pub(crate) fn check_length(&self, is_real: bool) -> Result<(), TooShort> {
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
        Err(TooShort { reason, next_length: round_up(LENGTH_IN_LATENCIES * period) })
    }
}

impl Setting {
    /// Rejects a measurement that ends before the nodes can have recovered from the last failure.
    pub(crate) fn check_window(&self) -> Result<(), String> {
        let Some(at) = self.last_failure().filter(|_| !self.is_counted()) else { return Ok(()) };
        if at + self.estimated_failover_time() <= self.warm_up + self.length {
            return Ok(());
        }

        let required_length = round_up(at + 2 * self.estimated_failover_time() - self.warm_up);
        Err(format!(
            "the run ends too soon after the fault at {}: use --set length={}",
            format_time(at),
            format_time(required_length)
        ))
    }

    /// Rejects a run that wouldn't fit in memory or would take minutes, judging by the throughput in the shorter
    /// `runs`. A simulation's duration is estimated from its work, so that it doesn't depend on the machine's speed.
    pub(crate) fn check_cost(&self, protocol: Protocol, runs: &[&Run], is_real: bool) -> Result<(), String> {
        let duration = self.warm_up + self.length;
        let [offered, operations] =
            [Metric::Offered, Metric::Answered].map(|rate| median(rate)(runs) * duration as f64 / SECOND as f64);

        let takes_minutes = if is_real {
            duration > MAX_REAL_DURATION
        } else {
            duration > MAX_SIMULATED_DURATION
                || operations > MAX_SIMULATED_OPERATIONS
                || offered > MAX_SIMULATED_REQUESTS
                || operations * self.workload.payload as f64 > MAX_SIMULATED_BYTES
        };
        if takes_minutes {
            return Err("it would take minutes".into());
        }
        if is_real { Ok(()) } else { self.check_memory_of_repetition(protocol, operations) }
    }

    /// Returns this setting with a measurement that is `growth` times as long, or `None` if a run would then take more
    /// than a few seconds, judging by the work in `runs`.
    pub(crate) fn grown_if_cheap(&self, growth: f64, runs: &[&Run]) -> Option<Self> {
        let length = round_up((growth * self.length as f64).min(MAX_SIMULATED_DURATION as f64) as Time);
        let operations = median(Metric::Answered)(runs) * (self.warm_up + length) as f64 / SECOND as f64;

        let is_cheap = operations <= MAX_CHEAP_OPERATIONS
            && operations * median(Metric::Messages)(runs) <= MAX_CHEAP_MESSAGES
            && operations * self.workload.payload as f64 <= MAX_CHEAP_BYTES;
        is_cheap.then(|| Self { length, ..self.clone() })
    }
}

/// A measurement must be this many times as long as its operations and its gaps.
const MIN_LENGTH_IN_PERIODS: u64 = 10;

// A run is repeated with a longer measurement only within these limits.
const MAX_REAL_DURATION: Time = 120 * SECOND;
const MAX_SIMULATED_DURATION: Time = 24 * 60 * 60 * SECOND;
const MAX_SIMULATED_OPERATIONS: f64 = 500_000.0;
/// A request that only waits for a client costs much less than an operation.
const MAX_SIMULATED_REQUESTS: f64 = 2_000_000.0;
const MAX_SIMULATED_BYTES: f64 = 10e9;

// A valid run is repeated for a more precise result only within these limits.
const MAX_CHEAP_OPERATIONS: f64 = 150_000.0;
const MAX_CHEAP_MESSAGES: f64 = 300_000.0;
const MAX_CHEAP_BYTES: f64 = 400e6;
