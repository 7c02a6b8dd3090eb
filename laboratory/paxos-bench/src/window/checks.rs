//! Checks that a measurement is long enough, and finds a better length if it isn't.

use super::{LENGTH_IN_LATENCIES, MIN_LENGTH_IN_LATENCIES, format_time, round_up};
use crate::{Arrivals, MILLISECOND, Run, Setting, Time, mean_of};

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

        let mean_latency = (mean_of(|run| &run.from_sending)(runs) * MILLISECOND as f64) as Time;
        let boundary_error = match self.workload.arrivals {
            // An outage slows operations down, but that is what the run is measuring.
            _ if self.last_failure().is_some() => 0,
            Arrivals::Counted(_) => 0,
            Arrivals::Closed => mean_latency,
            // Once the first responses have arrived, operations finish as often as they start.
            Arrivals::Poisson(_) | Arrivals::Constant(_) => mean_latency.saturating_sub(self.warm_up),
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
}
