//! Derives a run's timeouts, warm-up, fault times and length from its other settings, and checks that its *window* (the
//! period that is measured) is long enough.
//!
//! A scenario's times are chosen for its own network, disks and load. If a user makes any of those slower, the times
//! must grow too. Otherwise a crash would happen during the warm-up, or the measurement would end before the first
//! response. The new times are based on an estimate of the latency, so each result is also checked after the run.

use std::time::Duration;

use paxos_catalogue::Protocol;
use paxos_kv::MAX_SESSIONS;

use crate::{Arrivals, Costs, Fault, Flaw, MILLISECOND, Reads, Run, SECOND, Setting, Time, Timing, mean_of};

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
    /// Returns timeouts that suit this network and these disks: either the current ones, which were chosen for
    /// `original`, or a multiple of [`Timing::WAN`]. If the election timeout were shorter than an election's messages
    /// and syncs, each election would be interrupted by the next.
    pub(crate) fn scaled_timing(&self, original: &Self) -> Timing {
        let (min_election_timeout, _) = self.timing.election;
        if self.timeout_factor(original, min_election_timeout) == 1 {
            return self.timing;
        }

        let (min_wan_timeout, _) = Timing::WAN.election;
        Timing::WAN.multiplied_by(self.required_timeout(8).div_ceil(min_wan_timeout).max(1))
    }

    /// Returns the factor by which an election timeout that was chosen for `original` must grow to suit this setting.
    pub(crate) fn timeout_factor(&self, original: &Self, election_timeout: Time) -> u64 {
        let covered = election_timeout.max(original.required_timeout(10)).max(1);
        self.required_timeout(10).div_ceil(covered).max(1)
    }

    /// Returns an election timeout that covers `delay_count` message delays, or four syncs if they take longer.
    fn required_timeout(&self, delay_count: u64) -> Time {
        // Ignore delays that are injected as faults, because the run must show their effect under the normal timeouts.
        let max_delay = self.worst_delay().saturating_add(self.links.iter().map(Flaw::delay).max().unwrap_or(0));
        let (_, max_sync) = self.costs.sync;
        max_delay.saturating_mul(delay_count).max(max_sync.saturating_mul(4))
    }

    /// Returns the client timeout that the bandwidth requires, up to ten minutes: eight times as long as one link takes
    /// to carry every client's write (a single write in an open loop) to all nodes. A client that timed out while its
    /// write was queued would retry it, and the duplicates would saturate the link.
    pub(crate) fn client_timeout_for_bandwidth(&self) -> Time {
        let concurrent_writes = if self.is_open_loop() { 1.0 } else { self.workload.clients as f64 };
        let kilobytes = concurrent_writes * self.workload.payload as f64 / 1_000.0 * self.nodes.len() as f64;
        let timeout = (8.0 * kilobytes * self.costs.wire as f64) as Time;
        round_up(timeout.clamp(1, 600 * SECOND))
    }

    /// Adjusts the warm-up, the fault times and the length to suit this setting. The current times were chosen for the
    /// setting `original`.
    pub(crate) fn with_scaled_window(self, original: &Self, explicit: ExplicitSettings) -> Self {
        // If a failover now takes noticeably longer, spread the scenario's faults over a longer run.
        let failover_ratio = self.estimated_failover_time() as f64 / original.estimated_failover_time() as f64;
        let needs_stretching = self.last_failure().is_some() && !explicit.faults && failover_ratio > 1.2;
        let stretch = if needs_stretching { failover_ratio.ceil() as u64 } else { 1 };

        let latency = self.estimated_latency();
        let latency_with_retries = explicit.protocol.map_or(1, |protocol| self.retry_factor(protocol)) * latency;
        let length_in_latencies =
            explicit.protocol.map_or(LENGTH_IN_LATENCIES, |protocol| self.length_in_latencies(protocol));

        // Only a replicated log serves reads separately from writes, so only it needs the warm-up for a mix of both.
        let has_log = !matches!(explicit.protocol, Some(Protocol::Epaxos | Protocol::Cas));
        let needs_mixed_warm_up = has_log && self.mixes_reads_and_writes() && !original.mixes_reads_and_writes();
        let warm_up = match self.workload.arrivals {
            _ if explicit.warm_up => self.warm_up,
            // The warm-up consumes a share of the operations, so keep that share the same.
            Arrivals::Counted(_) if original.is_counted() && self.last_failure().is_none() => {
                (original.warm_up as f64 * latency as f64 / original.estimated_latency().max(1) as f64) as Time
            }
            Arrivals::Counted(_) => original.warm_up * stretch,
            Arrivals::Closed if needs_mixed_warm_up => {
                let warm_up_in_latencies = MIXED_WARM_UP_IN_LATENCIES * length_in_latencies / LENGTH_IN_LATENCIES;
                (original.warm_up * stretch).max(round_up(warm_up_in_latencies * latency))
            }
            _ => {
                let warm_up_in_latencies = WARM_UP_IN_LATENCIES.min(length_in_latencies / 2);
                (original.warm_up * stretch).max(round_up(warm_up_in_latencies * latency_with_retries))
            }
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

        let min_length = adjusted.min_length(length_in_latencies, latency_with_retries);
        let length = (original.length * stretch).max(round_up(min_length));
        let scaled = if explicit.length { adjusted } else { Self { length, ..adjusted } };
        scaled.shortened_for_large_values(explicit)
    }

    /// Shortens a run that would write more than [`SUFFICIENT_BYTES`], because every byte costs CPU time. The run keeps
    /// the time that it needs for its faults and its message loss.
    fn shortened_for_large_values(self, explicit: ExplicitSettings) -> Self {
        // There is no estimate for the time that a slow node or link needs for a value.
        let is_slowdown =
            |(_, fault): &(Time, Fault)| matches!(fault, Fault::Slow(..) | Fault::SlowDisk(..) | Fault::SlowLink(..));
        let can_estimate = !self.faults.iter().any(is_slowdown) && !self.is_counted();
        let Some(protocol) = explicit.protocol.filter(|_| can_estimate) else { return self };

        let min_operations = if self.is_open_loop() {
            2.0 * MIN_OPERATIONS_FOR_P99 as f64
        } else {
            (2 * MIN_LENGTH_IN_LATENCIES) as f64 * self.workload.clients as f64
        };
        let operations = (SUFFICIENT_BYTES / self.workload.payload.max(1) as f64).max(min_operations);
        let length_for_load = (operations * self.operation_interval(protocol)).min(MAX_ESTIMATE as f64) as Time;
        let length_for_delays = 2 * MIN_LENGTH_IN_LATENCIES * self.latency_without_values();
        // A lost value has to be sent again, which the estimate leaves out.
        let length_for_loss = if self.has_loss() { self.length_for_loss().max(2 * length_for_load) } else { 0 };
        let last_fault = self.faults.iter().map(|(at, _)| *at).max();
        let length_for_faults =
            last_fault.map_or(0, |at| (at + 2 * self.estimated_failover_time()).saturating_sub(self.warm_up));

        let max_length = round_up(length_for_load.max(length_for_delays).max(length_for_loss).max(length_for_faults));
        if max_length >= self.length {
            return self;
        }

        // The faults have been scheduled relative to the warm-up.
        let keeps_warm_up = explicit.warm_up || !self.faults.is_empty();
        let warm_up = if keeps_warm_up { self.warm_up } else { self.warm_up.min(round_up(max_length / 5)) };
        let length = if explicit.length { self.length } else { max_length };
        Self { warm_up, length, ..self }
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

    fn has_loss(&self) -> bool {
        self.flaws().any(|flaw| flaw.loss() > 0.0)
    }

    /// Estimates how many operations a run of `protocol` contains, including its warm-up.
    pub(crate) fn estimated_operations(&self, protocol: Protocol) -> f64 {
        match self.workload.arrivals {
            Arrivals::Counted(operations) => operations as f64,
            _ => (self.warm_up + self.length) as f64 / self.operation_interval(protocol),
        }
    }

    /// Estimates the time from one response to the next, in nanoseconds. It is determined by the rate, by the clients'
    /// latency, or by the busiest node.
    fn operation_interval(&self, protocol: Protocol) -> f64 {
        let clients = self.workload.clients as f64;
        let latency = self.latency_without_values() as f64;
        let interval_of_clients = match self.workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => (SECOND as f64 / rate).max(latency / clients),
            _ => latency * self.retry_factor(protocol) as f64 / clients,
        };
        interval_of_clients.max(self.costs.step as f64).max(self.transfer_time(protocol)).max(1.0)
    }

    /// Estimates how long the busiest node takes to send the copies of one value, in nanoseconds.
    pub(crate) fn transfer_time(&self, protocol: Protocol) -> f64 {
        // How often a value is sent for each peer, if there is one proposer and if every node proposes. Our Basic and
        // Fast Paxos repeat the value in votes and announcements, and a CASPaxos promise contains the old value.
        let (with_one_proposer, with_all_proposing) = match protocol {
            Protocol::Basic => (2.0, 4.0),
            Protocol::Fast => (2.5, 7.0),
            Protocol::Cas => (1.0, 2.5),
            _ => (1.0, 1.25),
        };
        let node_count = self.nodes.len() as f64;
        let has_one_proposer = protocol.has_leader() || self.workload.ask.is_some();
        let copies_per_peer = if has_one_proposer { with_one_proposer } else { with_all_proposing / node_count };

        let Costs { wire, kilobyte, written, .. } = self.costs;
        let kilobytes = self.workload.payload as f64 / 1_000.0;
        kilobytes * copies_per_peer * (node_count - 1.0).max(1.0) * wire.max(kilobyte).max(written) as f64
    }

    /// Returns the [estimated latency](Self::estimated_latency) that the operations would have with empty values.
    fn latency_without_values(&self) -> Time {
        let mut without_values = self.clone();
        without_values.workload.payload = 0;
        without_values.estimated_latency()
    }

    /// Returns the shortest measurement that suits the load, the faults and the message loss.
    fn min_length(&self, length_in_latencies: u64, latency_with_retries: Time) -> Time {
        let length_for_load = match self.workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => {
                let time_for = |operations: f64| (operations / rate * SECOND as f64) as Time;
                let length_for_delay =
                    (LENGTH_IN_LATENCIES * latency_with_retries).min(time_for(SUFFICIENT_OPERATIONS));
                let length_for_p99 = time_for(MIN_OPERATIONS_FOR_P99 as f64).min(60 * SECOND);
                length_for_delay.max(length_for_p99)
            }
            Arrivals::Closed | Arrivals::Counted(_) => length_in_latencies * latency_with_retries,
        };
        let length_for_faults =
            self.last_failure().map_or(0, |at| (at + 2 * self.estimated_failover_time()).saturating_sub(self.warm_up));

        length_for_load.max(length_for_faults).max(self.length_for_loss())
    }

    /// Returns the factor by which an operation in `protocol` can exceed the
    /// [estimated latency](Self::estimated_latency).
    fn retry_factor(&self, protocol: Protocol) -> Time {
        let Self { workload, costs, timing, .. } = self;
        let (_, max_sync) = costs.sync;
        let (_, max_backoff) = timing.retry;
        let collision_factor = 2 * self.nodes.len() as Time;

        match protocol {
            _ if protocol.has_leader() => 1,
            // EPaxos never needs more than two round trips, but it waits for more syncs and for conflicting commands.
            Protocol::Epaxos if self.worst_delay() < max_sync => 3,
            Protocol::Epaxos => 1 + Time::from(!workload.has_few_conflicts()),
            // A rare collision costs one backoff, and the measurement must be long enough for several of them.
            Protocol::Cas if workload.has_few_conflicts() => {
                (max_backoff / (4 * self.estimated_latency().max(1))).saturating_add(1).min(collision_factor)
            }
            _ => collision_factor,
        }
    }

    /// Returns the length of a closed-loop measurement as a multiple of an operation's latency. It is shorter if there
    /// are many operations, because each one costs CPU time.
    fn length_in_latencies(&self, protocol: Protocol) -> Time {
        if self.workload.arrivals != Arrivals::Closed || self.faults.iter().any(|(at, _)| *at > 0) {
            LENGTH_IN_LATENCIES
        } else if self.has_near_instant_reads() && (protocol.has_leader() || self.workload.read == Reads::Stale) {
            MIN_LENGTH_IN_LATENCIES / 2
        } else if protocol == Protocol::Epaxos && self.retry_factor(protocol) == 1 {
            2 * MIN_LENGTH_IN_LATENCIES // an operation takes one round trip, and rarely the longest
        } else {
            (2.0 * SUFFICIENT_OPERATIONS / self.workload.clients as f64)
                .clamp(2.0 * MIN_LENGTH_IN_LATENCIES as f64, LENGTH_IN_LATENCIES as f64) as Time
        }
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

        let max_length = (4.0 * MAX_OPERATIONS * response_interval) as Time;
        (LOSSY_LENGTH_IN_TIMEOUTS * self.max_election_timeout()).min(max_length)
    }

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

    /// Returns the time of the last fault that can halt the cluster.
    pub(crate) fn last_failure(&self) -> Option<Time> {
        self.failure_times().max()
    }

    /// Returns the times of the faults that can halt the cluster.
    pub(crate) fn failure_times(&self) -> impl Iterator<Item = Time> {
        self.faults.iter().filter(|(_, fault)| can_halt_cluster(fault)).map(|(at, _)| *at)
    }

    /// Returns how many clients an open loop needs so that operations rarely wait for a free one, or 0 for a closed
    /// loop.
    pub(crate) fn required_clients(&self) -> usize {
        let (Arrivals::Poisson(rate) | Arrivals::Constant(rate)) = self.workload.arrivals else { return 0 };
        let operations_in_progress_with_margin = 2.0 * rate * self.estimated_latency() as f64 / SECOND as f64;
        (operations_in_progress_with_margin as usize).min(MAX_SESSIONS)
    }

    /// Estimates the longest time that a client waits if no node fails: two round trips and two syncs. In a closed
    /// loop, this includes waiting for the other clients.
    pub(crate) fn estimated_latency(&self) -> Time {
        let costs = self.costs;
        let (_, max_sync) = costs.sync;
        let node_count = self.nodes.len() as f64;
        let concurrent_operations = if self.is_open_loop() { 1.0 } else { self.workload.clients as f64 };

        let rounds = (concurrent_operations / (self.pipeline as f64 * self.batch as f64)).ceil();
        let all_links_penalty = self.link_penalty(self.links.iter().filter(|flaw| flaw.link.is_none()));
        let round_time = 4.0 * self.worst_delay() as f64 + 2.0 * max_sync as f64 + all_links_penalty;

        let kilobytes = self.workload.payload as f64 / 1_000.0;
        let byte_cost = kilobytes * node_count * (costs.wire as f64 + costs.kilobyte as f64 + costs.written as f64);
        let step_cost = (costs.step as f64 + costs.send as f64) * (1.0 + node_count / self.batch as f64);
        let processing_time = concurrent_operations * (byte_cost + step_cost + costs.client as f64);

        let base_latency = (round_time * rounds).max(processing_time);

        // A slow node may not delay any operation, so it extends the run only as far as the operations still fit in
        // memory.
        let slowdown = |(_, fault): &(Time, Fault)| match fault {
            Fault::Slow(_, factor) | Fault::SlowDisk(_, factor) => f64::from(*factor),
            _ => 1.0,
        };
        let max_slowdown = self.faults.iter().map(slowdown).fold(1.0, f64::max);
        let max_stretch = (MAX_OPERATIONS / (LENGTH_IN_LATENCIES as f64 * self.workload.clients as f64)).max(1.0);
        let with_slow_nodes = base_latency * max_slowdown.min(max_stretch);

        // The same applies to a single impaired link, unless a fixed rate limits the number of operations.
        let with_flaws = base_latency + self.link_penalty(self.flaws()) - all_links_penalty;
        let with_flaws = if self.is_open_loop() { with_flaws } else { with_flaws.min(base_latency * max_stretch) };

        with_slow_nodes.max(with_flaws).min(MAX_ESTIMATE as f64) as Time
    }

    /// Estimates how much the highest delay and the highest loss among `flaws` add to a round trip. A lost message
    /// costs an election timeout.
    fn link_penalty<'a>(&self, flaws: impl Iterator<Item = &'a Flaw>) -> f64 {
        let mut max_delay = 0;
        let mut max_loss = 0.0;
        for flaw in flaws {
            max_delay = flaw.delay().max(max_delay);
            max_loss = flaw.loss().max(max_loss);
        }
        2.0 * max_delay as f64 + max_loss * self.max_election_timeout() as f64
    }

    /// Estimates the longest time from a leader crash until clients receive responses again.
    pub(crate) fn estimated_failover_time(&self) -> Time {
        let has_power_failure =
            self.faults.iter().any(|(_, fault)| matches!(fault, Fault::PowerOff(_) | Fault::PowerOffLeader));
        // A power failure doesn't close the connections, so the clients have to time out.
        let client_timeout = if has_power_failure { self.timing.patience } else { 0 };
        self.max_election_timeout() + client_timeout.min(MAX_ESTIMATE) + self.estimated_latency()
    }

    /// Returns the longest election timeout, capped at [`MAX_ESTIMATE`].
    fn max_election_timeout(&self) -> Time {
        let (_, max_timeout) = self.timing.election;
        max_timeout.min(MAX_ESTIMATE)
    }

    /// Returns the one-way delay of a slow message between the most distant regions.
    fn worst_delay(&self) -> Time {
        self.network.longest().saturating_add(self.network.jitter.saturating_mul(2))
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

impl Timing {
    /// Lengthens every timer by the same factor.
    pub(crate) fn multiplied_by(self, factor: u64) -> Self {
        let scale = |time: Time| time.saturating_mul(factor);
        let scale_range = |(min, max)| (scale(min), scale(max));
        Self {
            heartbeat: scale(self.heartbeat),
            election: scale_range(self.election),
            retry: scale_range(self.retry),
            patience: scale(self.patience),
        }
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
fn round_up(time: Time) -> Time {
    time.next_multiple_of(10_u64.pow(time.max(10).ilog10() - 1))
}

/// Formats a time in the syntax that the command line accepts.
pub(crate) fn format_time(time: Time) -> String {
    format!("{:?}", Duration::from_nanos(time)).replace('µ', "u")
}

/// The usual minimum warm-up, as a multiple of an operation's latency.
const WARM_UP_IN_LATENCIES: u64 = 5;
/// The usual minimum length of the measurement, as a multiple of an operation's latency.
const LENGTH_IN_LATENCIES: u64 = 50;
/// The warm-up for a mix of reads and writes. Clients that receive their responses together also send their next
/// requests together, but with such a mix these groups take a long time to form.
const MIXED_WARM_UP_IN_LATENCIES: u64 = 150;
/// With message loss, a measurement lasts at least this many election timeouts, memory permitting.
const LOSSY_LENGTH_IN_TIMEOUTS: u64 = 5;
/// A closed-loop measurement is rejected if it is shorter than this multiple of the measured mean latency. In an open
/// loop, only the part of that latency that exceeds the warm-up counts.
const MIN_LENGTH_IN_LATENCIES: u64 = 10;
/// The minimum number of operations for a meaningful 99th percentile.
pub(crate) const MIN_OPERATIONS_FOR_P99: u64 = 500;
/// A long delay extends an open loop only until it contains this many operations. A closed loop aims for twice as many.
const SUFFICIENT_OPERATIONS: f64 = 5_000.0;
/// With large values, a measurement ends once it has written about this many bytes and has enough operations.
const SUFFICIENT_BYTES: f64 = 100e6;
/// A slow node or link extends a run at most to the time that this many operations would take without it. Message loss
/// may extend it to four times that.
const MAX_OPERATIONS: f64 = 50_000.0;
/// Caps the estimated latency and each timeout in an estimate at one day, so that their sums can't overflow.
const MAX_ESTIMATE: Time = 24 * 60 * 60 * SECOND;
