//! Derives a run's timeouts from its network and disks.

use super::round_up;
use crate::{Flaw, SECOND, Setting, Time, Timing};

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
