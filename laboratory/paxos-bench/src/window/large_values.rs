//! Shortens the simulations that would otherwise spend most of their time and memory on copying large values.

use paxos_catalogue::Protocol;

use super::{ExplicitSettings, LENGTH_IN_LATENCIES, MAX_ESTIMATE, MIN_OPERATIONS_FOR_P99, round_up};
use crate::{Setting, Time};

impl Setting {
    /// Shortens a run that would write more than [`SUFFICIENT_BYTES`], because every byte costs CPU time.
    pub(crate) fn shortened_for_large_values(self, protocol: Protocol, explicit: ExplicitSettings) -> Self {
        let Some(max_length) = self.length_for_large_values(protocol).filter(|length| *length < self.length) else {
            return self;
        };

        // The faults have been scheduled relative to the warm-up.
        let keeps_warm_up = explicit.warm_up || !self.faults.is_empty();
        let warm_up = if keeps_warm_up { self.warm_up } else { self.warm_up.min(round_up(max_length / 5)) };
        let length = if explicit.length { self.length } else { max_length };
        Self { warm_up, length, ..self }
    }

    /// Whether this setting's derived length was shortened. `scenario_length` is the scenario's longest one without
    /// overrides.
    pub(crate) fn has_shortened_length(&self, protocol: Protocol, scenario_length: Time) -> bool {
        self.with_possible_keys().iter().any(|setting| {
            setting.length_for_large_values(protocol) == Some(self.length)
                && self.length < setting.first_length(Some(protocol)).max(scenario_length)
        })
    }

    /// Whether this setting's derived warm-up was shortened, given that the user has set its length.
    pub(crate) fn has_shortened_warm_up(&self, protocol: Protocol) -> bool {
        let is_shortened = |max_length| max_length < self.length && self.warm_up == round_up(max_length / 5);
        let mut max_lengths =
            self.with_possible_keys().map(|setting| setting.length_for_large_values(protocol)).into_iter();
        self.faults.is_empty() && max_lengths.any(|max_length| max_length.is_some_and(is_shortened))
    }

    /// Returns the settings from which the times may have been derived. The keys are reduced afterwards, and the times
    /// depend only on whether there were plenty of them.
    fn with_possible_keys(&self) -> [Self; 2] {
        let mut before_reduction = self.clone();
        if self.workload.keys == self.max_keys() {
            before_reduction.workload.keys = u64::from(u32::MAX);
        }
        [self.clone(), before_reduction]
    }

    /// Returns the length at which a run has written [`SUFFICIENT_BYTES`] and has had the time that it needs for its
    /// faults and its message loss, or `None` if that can't be estimated.
    fn length_for_large_values(&self, protocol: Protocol) -> Option<Time> {
        // There is no estimate for the time that a slow node or link needs for a value.
        if self.has_slowdown() || self.is_counted() {
            return None;
        }

        let min_operations = if self.is_open_loop() {
            2.0 * MIN_OPERATIONS_FOR_P99 as f64
        } else {
            LENGTH_IN_LATENCIES as f64 * self.workload.clients as f64
        };
        let operations = (SUFFICIENT_BYTES / self.workload.payload.max(1) as f64).max(min_operations);
        let length_for_load = (operations * self.operation_interval(protocol)).min(MAX_ESTIMATE as f64) as Time;
        let length_for_delays = LENGTH_IN_LATENCIES * self.latency_without_values(protocol);
        // A lost value has to be sent again, which the estimate leaves out.
        let length_for_loss = if self.has_loss() { self.length_for_loss().max(2 * length_for_load) } else { 0 };
        let last_fault = self.faults.iter().map(|(at, _)| *at).max();
        let length_for_faults =
            last_fault.map_or(0, |at| (at + 2 * self.estimated_failover_time()).saturating_sub(self.warm_up));

        Some(round_up(length_for_load.max(length_for_delays).max(length_for_loss).max(length_for_faults)))
    }

    /// Shortens a trial run that would write more than [`SUFFICIENT_BYTES`], to about a third. A row can have several
    /// trials, and each only has to reveal a large change.
    pub(crate) fn shorten_trial_with_large_values(&mut self, protocol: Protocol) {
        let bytes = self.estimated_operations(protocol) * self.workload.payload as f64;
        if self.faults.is_empty() && !self.has_loss() && !self.is_counted() && bytes > SUFFICIENT_BYTES {
            self.warm_up /= 2;
            self.length /= 3;
        }
    }
}

/// With large values, a measurement ends once it has written about this many bytes and has enough operations.
const SUFFICIENT_BYTES: f64 = 100e6;
