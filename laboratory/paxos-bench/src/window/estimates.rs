//! Estimates a setting's latency, throughput and failover time before it has been run.

use paxos_catalogue::Protocol;
use paxos_kv::MAX_SESSIONS;

use super::MAX_ESTIMATE;
use crate::{Arrivals, Costs, Fault, Flaw, SECOND, Setting, Time};

impl Setting {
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
        let max_stretch = (MAX_STRETCH_WITH_ONE_CLIENT / self.workload.clients as f64).max(1.0);
        let with_slow_nodes = base_latency * max_slowdown.min(max_stretch);

        // The same applies to a single impaired link, unless a fixed rate limits the number of operations.
        let with_flaws = base_latency + self.link_penalty(self.flaws()) - all_links_penalty;
        let with_flaws = if self.is_open_loop() { with_flaws } else { with_flaws.min(base_latency * max_stretch) };

        with_slow_nodes.max(with_flaws).min(MAX_ESTIMATE as f64) as Time
    }

    /// Returns the [estimated latency](Self::estimated_latency) that the operations would have if their values took no
    /// time to copy and send.
    pub(super) fn latency_without_values(&self, protocol: Protocol) -> Time {
        let mut without_values = self.clone();
        without_values.workload.payload = 0;

        // A log's batches are also limited in bytes, so large values need more rounds.
        if protocol.has_log() {
            let values_per_batch = (paxos_kv::Options::default().batch_bytes - 1) / self.workload.payload.max(1);
            // Each proposer has a pipeline of its own.
            let proposer_count = if self.has_one_proposer(protocol) { 1 } else { self.nodes.len() };
            without_values.batch = (values_per_batch.max(1) * proposer_count).min(self.batch);
        }
        without_values.estimated_latency()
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

    /// Returns the factor by which an operation in `protocol` can exceed the
    /// [estimated latency](Self::estimated_latency).
    pub(super) fn retry_factor(&self, protocol: Protocol) -> Time {
        let Self { workload, costs, timing, .. } = self;
        let (_, max_sync) = costs.sync;
        let (_, max_backoff) = timing.retry;

        match protocol {
            _ if protocol.has_leader() => 1,
            // EPaxos never needs more than two round trips, but it waits for more syncs and for conflicting commands.
            Protocol::Epaxos if self.worst_delay() < max_sync => 3,
            Protocol::Epaxos => 1 + Time::from(!workload.has_few_conflicts()),
            // A rare collision costs one backoff, and the measurement must be long enough for several of them.
            Protocol::Cas if workload.has_few_conflicts() => {
                (max_backoff / (4 * self.estimated_latency().max(1))).saturating_add(1).min(CAS_RETRY_FACTOR)
            }
            Protocol::Cas => CAS_RETRY_FACTOR,
            _ => 2 * self.nodes.len() as Time,
        }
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
    pub(super) fn operation_interval(&self, protocol: Protocol) -> f64 {
        let clients = self.workload.clients as f64;
        let latency = self.latency_without_values(protocol) as f64;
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
        let has_one_proposer = self.has_one_proposer(protocol);
        let copies_per_peer = if has_one_proposer { with_one_proposer } else { with_all_proposing / node_count };

        let Costs { wire, kilobyte, written, .. } = self.costs;
        let kilobytes = self.workload.payload as f64 / 1_000.0;
        kilobytes * copies_per_peer * (node_count - 1.0).max(1.0) * wire.max(kilobyte).max(written) as f64
    }

    const fn has_one_proposer(&self, protocol: Protocol) -> bool {
        protocol.has_leader() || self.workload.ask.is_some()
    }

    /// Returns how many clients an open loop needs so that operations rarely wait for a free one, or 0 for a closed
    /// loop.
    pub(crate) fn required_clients(&self) -> usize {
        let (Arrivals::Poisson(rate) | Arrivals::Constant(rate)) = self.workload.arrivals else { return 0 };
        let operations_in_progress_with_margin = 2.0 * rate * self.estimated_latency() as f64 / SECOND as f64;
        (operations_in_progress_with_margin as usize).min(MAX_SESSIONS)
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
    pub(super) fn max_election_timeout(&self) -> Time {
        let (_, max_timeout) = self.timing.election;
        max_timeout.min(MAX_ESTIMATE)
    }

    /// Returns the one-way delay of a slow message between the most distant regions.
    pub(super) fn worst_delay(&self) -> Time {
        self.network.longest().saturating_add(self.network.jitter.saturating_mul(2))
    }
}

/// The factor by which a slow node or link can raise the estimated latency. More clients share this factor.
const MAX_STRETCH_WITH_ONE_CLIENT: f64 = 1_000.0;
/// The retry factor of CASPaxos if proposers collide. It doesn't grow with the number of nodes, because a longer run
/// has finished phase 1 for more keys, which would make a larger cluster look faster.
const CAS_RETRY_FACTOR: Time = 6;
