//! Checks that a measurement is long enough, and finds a better length if it isn't.

use paxos_catalogue::Protocol;

use super::{
    ExplicitSettings, FLOOR_IN_LATENCIES, LENGTH_IN_LATENCIES, MIN_LENGTH_IN_LATENCIES, WARM_UP_IN_LATENCIES,
    format_time, round_up,
};
use crate::{Arrivals, Fault, MILLISECOND, Metric, Run, SECOND, Setting, Time, mean_of, median};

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

    /// Rejects runs that measured no operation, or whose operations took a large fraction of the measurement. The
    /// number of operations would then depend on exactly when the measurement started and ended. Runs with a fault that
    /// can halt the cluster are always accepted.
    pub(crate) fn check_runs(&self, runs: &[&Run]) -> Result<(), String> {
        if runs.iter().any(|run| run.latency.is_empty()) && self.last_failure().is_none() {
            let advice = if self.is_counted() { "use more operations or a shorter warm_up" } else { "increase length" };
            return Err(format!("no operation started during the measurement: {advice}"));
        }

        let burst_interval = self.burst_interval(runs);
        let mean_latency = mean_latency(runs).max(burst_interval);
        let boundary_error = match self.workload.arrivals {
            // An outage slows operations down, but that is what the run is measuring.
            _ if self.last_failure().is_some() => 0,
            Arrivals::Counted(_) => 0,
            Arrivals::Closed => mean_latency,
            // Once the first responses have arrived, operations finish as often as they start, except in bursts.
            Arrivals::Poisson(_) | Arrivals::Constant(_) => {
                mean_latency.saturating_sub(self.warm_up).max(burst_interval)
            }
        };

        if self.length >= MIN_LENGTH_IN_LATENCIES * boundary_error {
            return Ok(());
        }

        let [mean_latency, length, required_length] =
            [round_up(mean_latency), self.length, round_up(LENGTH_IN_LATENCIES * mean_latency)].map(format_time);
        Err(format!(
            "{length} is too short to measure operations that take {mean_latency}: use --set length={required_length}"
        ))
    }

    /// Returns the time between the bursts of responses that slow nodes cause at a fixed rate, or 0 without such nodes.
    ///
    /// The estimated latency allows for them only in part, because a quorum may do without them. The measured latency
    /// may not show them either, because an overloaded cluster never gets to the operations of the measurement.
    fn burst_interval(&self, runs: &[&Run]) -> Time {
        let has_slow_nodes = self.faults.iter().any(|fault| self.is_early_slowdown(fault));
        if self.is_open_loop() && has_slow_nodes && !self.has_loss() {
            (median(Metric::Gap)(runs) * MILLISECOND as f64) as Time
        } else {
            0
        }
    }

    /// Whether `fault` slows down a node or its disk before the measurement starts.
    fn is_early_slowdown(&self, (at, fault): &(Time, Fault)) -> bool {
        *at < self.warm_up.max(1) && matches!(fault, Fault::Slow(..) | Fault::SlowDisk(..))
    }

    /// Returns this setting with a measurement that is long enough for the operations in `runs`, which
    /// [`check_runs`](Self::check_runs) has rejected.
    pub(crate) fn lengthened(&self, runs: &[&Run], explicit: ExplicitSettings) -> Self {
        // If no operation both started and finished, all that is known is that they take longer than the measurement.
        let burst_interval = 2 * self.burst_interval(runs); // the end of the short run may have cut it off
        let latency = mean_latency(runs).max(burst_interval);
        let latency = if latency == 0 { self.length } else { latency };

        // A longer warm-up would move a fault out of the measurement. Early slowdowns are outside it anyway.
        let is_timed = |fault: &(Time, Fault)| fault.0 > 0 && !self.is_early_slowdown(fault);
        let keeps_warm_up = explicit.warm_up || self.faults.iter().any(is_timed);
        let min_warm_up = round_up((2 * latency).max(WARM_UP_IN_LATENCIES * burst_interval));
        let warm_up = if keeps_warm_up { self.warm_up } else { self.warm_up.max(min_warm_up) };
        let length = round_up((FLOOR_IN_LATENCIES * latency).max(2 * self.length));
        Self { warm_up, length, ..self.clone() }
    }

    /// Rejects a run that wouldn't fit in memory or would take minutes, judging by the throughput in the shorter
    /// `runs`. A simulation's duration is estimated from its work, so that it doesn't depend on the machine's speed.
    pub(crate) fn check_cost(&self, protocol: Protocol, runs: &[&Run], is_real: bool) -> Result<(), String> {
        let duration = self.warm_up + self.length;
        let operations = median(Metric::Answered)(runs) * duration as f64 / SECOND as f64;

        let takes_minutes = if is_real {
            duration > MAX_REAL_DURATION
        } else {
            duration > MAX_SIMULATED_DURATION
                || operations > MAX_SIMULATED_OPERATIONS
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

/// Returns the mean time from sending a request to its response, or 0 if there was no response.
fn mean_latency(runs: &[&Run]) -> Time {
    (mean_of(|run| &run.from_sending)(runs) * MILLISECOND as f64) as Time
}

// A run is repeated with a longer measurement only within these limits.
const MAX_REAL_DURATION: Time = 120 * SECOND;
const MAX_SIMULATED_DURATION: Time = 24 * 60 * 60 * SECOND;
const MAX_SIMULATED_OPERATIONS: f64 = 500_000.0;
const MAX_SIMULATED_BYTES: f64 = 10e9;

// A valid run is repeated for a more precise result only within these limits.
const MAX_CHEAP_OPERATIONS: f64 = 150_000.0;
const MAX_CHEAP_MESSAGES: f64 = 300_000.0;
const MAX_CHEAP_BYTES: f64 = 400e6;
