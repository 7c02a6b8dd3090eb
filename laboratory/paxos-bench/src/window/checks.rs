//! Checks that a run lasts long enough for its faults, and that a longer one can be afforded.

use paxos_catalogue::Protocol;

use super::{format_time, round_up};
use crate::{Metric, Run, SECOND, Setting, Time, median};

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

        // A stuck cluster has no operations by which to estimate the cost, but its elections and retries go on.
        let patience = self.timing.patience.max(self.estimated_latency());
        if operations == 0.0 && !self.is_open_loop() && self.length > MAX_SILENT_TIMEOUTS * patience {
            return Err("the cluster seems to be stuck".into());
        }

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

// A run is repeated with a longer measurement only within these limits.
const MAX_REAL_DURATION: Time = 120 * SECOND;
const MAX_SIMULATED_DURATION: Time = 24 * 60 * 60 * SECOND;
const MAX_SIMULATED_OPERATIONS: f64 = 500_000.0;
/// A request that only waits for a client costs much less than an operation.
const MAX_SIMULATED_REQUESTS: f64 = 2_000_000.0;
const MAX_SIMULATED_BYTES: f64 = 10e9;
/// The number of client timeouts that a closed loop may last without a response.
const MAX_SILENT_TIMEOUTS: u64 = 100;

// A valid run is repeated for a more precise result only within these limits.
const MAX_CHEAP_OPERATIONS: f64 = 150_000.0;
const MAX_CHEAP_MESSAGES: f64 = 300_000.0;
const MAX_CHEAP_BYTES: f64 = 400e6;
