//! Adapts a simulated node's timeouts to slow links and disks, using the same rules as a real node.
//! [`MessageGaps`](paxos_process::MessageGaps) lengthens a timer that waits for a peer that tends to go silent, and
//! [`AdaptiveTimeouts`] lengthens one that is too short for a quorum to reply. Nodes are identified by their index in
//! the engine's list.

use std::{ops::RangeInclusive, time::Duration};

use paxos_process::{AdaptiveTimeouts, Delay, Process};

use super::{System, engine::Engine, event_queue::Time};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Returns the range of durations for a timer that is being set now. It is never shorter than the configured range.
    pub(super) fn timer_range(
        &mut self,
        position: usize,
        timer: <S::Process as Process>::Timer,
    ) -> RangeInclusive<Duration> {
        let id = self.nodes[position].id;
        let configured_range = self.system.clock_of(id, timer);
        if !self.system.measures_delays() {
            return configured_range;
        }

        self.measure_peer_delays(position);
        let node = &mut self.nodes[position];
        let process = self.world.process(id);
        let now = Duration::from_nanos(self.now);
        let is_quorum = |nodes| process.is_quorum(nodes);
        // Each rule applies only to some timers. Use the longest of the resulting ranges.
        let gap_range =
            process.awaited(timer).map(|awaited| node.message_gaps.start_timer(awaited, now, configured_range.clone()));
        let adaptive_range = process
            .wait(timer)
            .map(|wait| node.adaptive_timeouts.start_timer(id, wait, &is_quorum, configured_range.clone()));
        gap_range.into_iter().chain(adaptive_range).fold(configured_range, AdaptiveTimeouts::longer)
    }

    /// Updates a node's measurements of its peers' delays. Pings aren't simulated as messages. Instead, the node is
    /// given the minimum delay of each working link, starting at the time when its first two pings would have returned.
    /// It therefore notices later changes sooner than a real node would.
    fn measure_peer_delays(&mut self, from: usize) {
        for to in (0..self.nodes.len()).filter(|to| *to != from) {
            let peer = self.nodes[to].id;
            let peer_sync_time = self.nodes[to].adaptive_timeouts.sync();
            let delay = self
                .replies_to_pings(from, to)
                .then(|| Delay::new(Duration::from_nanos(self.round_trip(from, to)), peer_sync_time));
            self.nodes[from].adaptive_timeouts.measured(peer, delay);
        }
    }

    /// Whether node `to` replies to pings from node `from`. It must be up and connected in both directions, and the run
    /// must have lasted long enough for two round trips.
    pub(super) fn replies_to_pings(&self, from: usize, to: usize) -> bool {
        let is_cut = self.links.is_cut(from, to, self.now) || self.links.is_cut(to, from, self.now);
        self.world.is_up(self.nodes[to].id) && !is_cut && self.round_trip(from, to) <= self.now / 2
    }

    /// The minimum time that a message and its reply take between two nodes.
    fn round_trip(&self, from: usize, to: usize) -> Time {
        self.conditions.latency[from][to].saturating_add(self.conditions.latency[to][from])
    }
}
