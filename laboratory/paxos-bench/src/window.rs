//! Derives a run's warm-up, its fault times and the length of its *window* (the period that is measured) from its other
//! settings.
//!
//! A scenario's times are chosen for its own network, disks and load. If a user makes any of those slower, the times
//! must grow too. Otherwise a crash would happen during the warm-up, or the measurement would end before the first
//! response. The new times are based on a rough estimate of the latency, and `results/length_rule.rs` decides from the
//! results whether the measurement was long enough.

mod checks;
mod estimates;
mod large_values;
mod timeouts;

use std::time::Duration;

use paxos_catalogue::Protocol;

use crate::{Arrivals, Fault, Reads, SECOND, Setting, Time};

/// Which times the user has set explicitly. An explicit warm-up or length is never adjusted, and explicit faults move
/// only if the warm-up does.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ExplicitSettings {
    pub(crate) warm_up: bool,
    pub(crate) length: bool,
    pub(crate) faults: bool,
    /// The protocol to tailor the times to. With `None`, the times don't depend on the protocol.
    pub(crate) protocol: Option<Protocol>,
}

impl Setting {
    /// Adjusts the warm-up, the fault times and the length to suit this setting. The current times were chosen for the
    /// setting `original`.
    pub(crate) fn with_scaled_window(self, original: &Self, explicit: ExplicitSettings) -> Self {
        // If a failover now takes noticeably longer, spread the scenario's faults over a longer run.
        let failover_ratio = self.estimated_failover_time() as f64 / original.estimated_failover_time() as f64;
        let needs_stretching = self.last_failure().is_some() && !explicit.faults && failover_ratio > 1.2;
        let stretch = if needs_stretching { failover_ratio.ceil() as u64 } else { 1 };

        let latency = self.typical_latency(explicit.protocol);

        // Only a replicated log serves reads separately from writes, so only it needs the warm-up for a mix of both.
        let has_log = !matches!(explicit.protocol, Some(Protocol::Epaxos | Protocol::Cas));
        let needs_mixed_warm_up = has_log && self.mixes_reads_and_writes() && !original.mixes_reads_and_writes();
        let warm_up = match self.workload.arrivals {
            _ if explicit.warm_up => self.warm_up,
            // The warm-up consumes a share of the operations, so keep that share the same.
            Arrivals::Counted(_) if original.is_counted() && self.last_failure().is_none() => {
                let growth = self.estimated_latency() as f64 / original.estimated_latency().max(1) as f64;
                round_up((original.warm_up as f64 * growth) as Time)
            }
            Arrivals::Counted(_) => original.warm_up * stretch,
            Arrivals::Closed if needs_mixed_warm_up => {
                (original.warm_up * stretch).max(round_up(self.mixed_warm_up(explicit.protocol)))
            }
            _ => (original.warm_up * stretch).max(round_up(WARM_UP_IN_LATENCIES * latency)),
        };

        let reschedule = |(at, fault): &(Time, Fault)| {
            // A node that is slow from the start stays that way.
            let is_initial_condition = *at == 0 && !can_halt_cluster(fault);
            let new_time = match at.checked_sub(original.warm_up) {
                _ if explicit.faults && explicit.warm_up || is_initial_condition => *at,
                // A fault during the measurement keeps its offset from the end of the warm-up, scaled by `stretch`.
                Some(offset) => warm_up + offset * stretch,
                // A fault during the warm-up happens no later than its end.
                None if explicit.faults => (at + warm_up).saturating_sub(original.warm_up),
                None => (at * stretch).min(warm_up),
            };
            (new_time, fault.clone())
        };
        let adjusted = Self { warm_up, faults: self.faults.iter().map(reschedule).collect(), ..self };

        let length = (original.length * stretch).max(adjusted.first_length(explicit.protocol));
        if explicit.length { adjusted } else { Self { length, ..adjusted } }
    }

    /// Whether a fault makes a node, a disk or a link slow.
    pub(crate) fn has_slowdown(&self) -> bool {
        self.faults
            .iter()
            .any(|(_, fault)| matches!(fault, Fault::Slow(..) | Fault::SlowDisk(..) | Fault::SlowLink(..)))
    }

    pub(crate) fn has_loss(&self) -> bool {
        self.flaws().any(|flaw| flaw.loss() > 0.0)
    }

    /// Returns the length of the first attempt at a measurement, which suits the load, the faults and the message loss.
    pub(crate) fn first_length(&self, protocol: Option<Protocol>) -> Time {
        let length_for_load = match self.workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => {
                let length_for_p99 = (MIN_OPERATIONS_FOR_P99 as f64 / rate * SECOND as f64) as Time;
                (LENGTH_IN_LATENCIES * self.estimated_latency()).max(length_for_p99.min(60 * SECOND))
            }
            Arrivals::Closed | Arrivals::Counted(_) => {
                let latencies_for_p99 = MIN_OPERATIONS_FOR_P99 / self.workload.clients as u64;
                latencies_for_p99.clamp(LENGTH_IN_LATENCIES, MAX_LENGTH_IN_LATENCIES) * self.typical_latency(protocol)
            }
        };
        let length_for_faults =
            self.last_failure().map_or(0, |at| (at + 2 * self.estimated_failover_time()).saturating_sub(self.warm_up));

        round_up(length_for_load.max(length_for_faults).max(self.length_for_loss()))
    }

    /// Returns the estimated latency of an operation in `protocol`, including its retries.
    fn typical_latency(&self, protocol: Option<Protocol>) -> Time {
        let Some(protocol) = protocol else { return self.estimated_latency() };

        // The usual length would hold millions of such reads.
        if self.has_near_instant_reads() && (protocol.has_leader() || self.workload.read == Reads::Stale) {
            return self.estimated_latency() / 4;
        }
        self.retry_factor(protocol) * self.estimated_latency()
    }

    /// Returns the warm-up for a mix of reads and writes. Clients that receive their responses together also send their
    /// next requests together, but with such a mix these groups take a long time to form.
    fn mixed_warm_up(&self, protocol: Option<Protocol>) -> Time {
        let latency_count = (30_000 / self.workload.clients as u64).clamp(60, 150);
        latency_count * self.typical_latency(protocol).min(self.estimated_latency())
    }

    /// Whether a closed loop consists almost entirely of reads that need no quorum, and some clients are far closer to
    /// a node than the longest delay in the network.
    pub(crate) fn has_near_instant_reads(&self) -> bool {
        let delays = self.clients.iter().flat_map(|from| self.nodes.iter().map(|to| self.network.way(*from, *to)));
        let is_negligible = |delay: Time| 20 * delay < self.network.longest() + self.max_link_delay();
        let mostly_reads_locally =
            matches!(self.workload.read, Reads::Leased | Reads::Stale) && self.workload.reads > 95.0;
        mostly_reads_locally && !self.is_open_loop() && delays.min().is_some_and(is_negligible)
    }

    fn mixes_reads_and_writes(&self) -> bool {
        0.0 < self.workload.reads && self.workload.reads < 100.0
    }

    /// Returns the run length that message loss requires. Even a rare loss can stall all clients for a timeout, so the
    /// run must cover several timeouts. The length is capped, because a single lossy link may not stall any client and
    /// all operations must fit in memory.
    fn length_for_loss(&self) -> Time {
        if !self.has_loss() {
            return 0;
        }

        let links = self.links.iter().copied().filter(|flaw| flaw.link.is_none()).collect();
        let response_interval = match self.workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => SECOND as f64 / rate,
            _ => {
                let best_case = Self { links, faults: Vec::new(), ..self.clone() };
                best_case.estimated_latency() as f64 / self.workload.clients as f64
            }
        };

        let max_length = (MAX_LOSSY_OPERATIONS * response_interval) as Time;
        (LOSSY_LENGTH_IN_TIMEOUTS * self.max_election_timeout()).min(max_length)
    }

    /// Returns the time of the last fault that can halt the cluster.
    pub(crate) fn last_failure(&self) -> Option<Time> {
        self.failure_times().max()
    }

    /// Returns the times of the faults that can halt the cluster.
    pub(crate) fn failure_times(&self) -> impl Iterator<Item = Time> {
        let starts_halted = self.links.iter().any(|flaw| flaw.link.is_none() && flaw.loss() >= 1.0);
        let scheduled = self.faults.iter().filter(|(_, fault)| can_halt_cluster(fault)).map(|(at, _)| *at);
        starts_halted.then_some(0).into_iter().chain(scheduled)
    }

    /// Returns how long after the start of the measurement the cluster should have recovered from its last failure.
    pub(crate) fn expected_recovery(&self) -> Option<Time> {
        self.last_failure().map(|at| (at + self.estimated_failover_time()).saturating_sub(self.warm_up))
    }

    /// Whether operations start at times that don't depend on the responses.
    pub(crate) const fn is_open_loop(&self) -> bool {
        matches!(self.workload.arrivals, Arrivals::Poisson(_) | Arrivals::Constant(_))
    }

    /// Whether the run ends after a fixed number of operations.
    pub(crate) const fn is_counted(&self) -> bool {
        matches!(self.workload.arrivals, Arrivals::Counted(_))
    }
}

/// Whether a fault can halt the cluster. An impaired link counts only if it loses every message.
const fn can_halt_cluster(fault: &Fault) -> bool {
    if let Fault::Link(flaw) = fault {
        return flaw.loss() >= 1.0;
    }
    !matches!(
        fault,
        Fault::Heal
            | Fault::Restart
            | Fault::RestartOne(_)
            | Fault::Slow(..)
            | Fault::SlowDisk(..)
            | Fault::SlowLink(..)
    )
}

/// Rounds a time up to two significant digits.
pub(crate) fn round_up(time: Time) -> Time {
    time.next_multiple_of(10_u64.pow(time.max(10).ilog10() - 1))
}

/// Formats a time in the syntax that the command line accepts.
pub(crate) fn format_time(time: Time) -> String {
    format!("{:?}", Duration::from_nanos(time)).replace('µ', "u")
}

/// The usual minimum warm-up, as a multiple of an operation's latency.
const WARM_UP_IN_LATENCIES: u64 = 5;
/// The intended length of a measurement, as a multiple of an operation's latency. One burst of responses more or less
/// then changes the throughput by at most 5%.
pub(crate) const LENGTH_IN_LATENCIES: u64 = 20;
/// A closed loop with few clients lasts up to this many latencies, to collect enough operations for a 99th percentile.
const MAX_LENGTH_IN_LATENCIES: u64 = 50;
/// With message loss, a measurement lasts at least this many election timeouts, memory permitting.
const LOSSY_LENGTH_IN_TIMEOUTS: u64 = 5;
/// The minimum number of operations for a meaningful 99th percentile.
pub(crate) const MIN_OPERATIONS_FOR_P99: u64 = 500;
/// Message loss extends a run at most to the time that this many operations would take without it.
const MAX_LOSSY_OPERATIONS: f64 = 200_000.0;
/// Caps the estimated latency and each timeout in an estimate at one day, so that their sums can't overflow.
const MAX_ESTIMATE: Time = 24 * 60 * 60 * SECOND;
