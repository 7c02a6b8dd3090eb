//! Extends a node's timers to suit its measured network and disk latency, and warns the operator when this is
//! necessary.
//!
//! [`AdaptiveTimeouts`](paxos_process::AdaptiveTimeouts) computes the durations. A timer's [`Wait`] says what must
//! happen before it fires, such as the end of an election.

use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use paxos_process::{Delay, NodeId, NodeSet, Wait};
use tracing::{info, warn};

use crate::Stats;

/// Connects a node's clock to the [`AdaptiveTimeouts`](paxos_process::AdaptiveTimeouts) that holds its latency
/// measurements.
pub(crate) struct Pacing {
    node: NodeId,
    /// The protocol in the node's identity, which determines the options that a warning suggests.
    protocol: String,
    stats: Stats,
    last_warning: Option<Warning>,
    /// Whether the most recent log message said that the timeouts are too short.
    is_warning_active: bool,
}

/// A logged warning that the configured timeouts are too short.
#[derive(Clone, Copy)]
struct Warning {
    logged_at: Instant,
    /// The timeout that was needed at the time.
    needed_timeout: Duration,
}

impl Pacing {
    pub(crate) const fn new(node: NodeId, protocol: String, stats: Stats) -> Self {
        Self { node, protocol, stats, last_warning: None, is_warning_active: false }
    }

    /// Records that a timer expired before `wait` was satisfied. A failed ballot increases the backoff, and any other
    /// timeout decreases it.
    pub(crate) fn record_timeout(&self, wait: Wait) {
        self.stats.adaptive_timeouts().fired(wait);
    }

    /// Returns the range of durations for a timer that is set at `now`, extending `configured_range` if necessary. Logs
    /// when the node starts or stops needing longer timeouts.
    pub(crate) fn timer_range(
        &mut self,
        wait: Wait,
        is_quorum: &dyn Fn(NodeSet) -> bool,
        configured_range: RangeInclusive<Duration>,
        now: Instant,
    ) -> RangeInclusive<Duration> {
        let mut adaptive_timeouts = self.stats.adaptive_timeouts();
        let range = adaptive_timeouts.start_timer(self.node, wait, is_quorum, configured_range.clone());
        let is_extended = range != configured_range;
        let slowdown = is_extended
            .then(|| (adaptive_timeouts.of_quorum(self.node, is_quorum), adaptive_timeouts.failed_ballots()));
        drop(adaptive_timeouts);

        if let Some((quorum_delay, failed_ballots)) = slowdown {
            // From the second failed ballot on, the range includes a backoff that the measured delay doesn't reflect.
            let needed_timeout = if failed_ballots > 1 { *range.start() } else { quorum_delay.timeout() };
            self.warn_about_short_timeouts(wait, quorum_delay, failed_ballots, needed_timeout, now);
        } else if std::mem::take(&mut self.is_warning_active) {
            info!(target: "paxos::timer", node = %self.node, "this node no longer needs to increase its timeouts");
        }
        range
    }

    /// Warns that the configured timeouts are too short. The start of a slow period is reported at most once a minute,
    /// and the warning is repeated whenever the needed timeout doubles.
    fn warn_about_short_timeouts(
        &mut self,
        wait: Wait,
        quorum_delay: Delay,
        failed_ballots: u32,
        needed_timeout: Duration,
        now: Instant,
    ) {
        if let Some(last_warning) = self.last_warning
            && needed_timeout < 2 * last_warning.needed_timeout
            && (self.is_warning_active || now < last_warning.logged_at + MIN_WARNING_INTERVAL)
        {
            return;
        }
        self.last_warning = Some(Warning { logged_at: now, needed_timeout });
        self.is_warning_active = true;

        // Suggest 25% more than is needed, rounded up to a multiple of 100 ms.
        let suggested_ms = (needed_timeout.as_millis() * 5 / 4).next_multiple_of(100);
        let (timer, suggested_flags) = match (wait, self.protocol.as_str()) {
            (_, "basic-paxos/1" | "fast-paxos/1") => {
                ("retry timeout", format!("--retry {suggested_ms}ms..{}ms", 2 * suggested_ms))
            }
            // The leaderless logs retry on their election timer, whereas CASPaxos derives its timer from the heartbeat.
            (Wait::Decision, protocol) if !protocol.contains("-log/") => (
                "request timeout",
                format!("--heartbeat {suggested_ms}ms --election {}ms..{}ms", 5 * suggested_ms, 10 * suggested_ms),
            ),
            _ => ("election timeout", format!("--election {suggested_ms}ms..{}ms", 2 * suggested_ms)),
        };

        let round_trip_ms = quorum_delay.round_trip.as_millis() as u64;
        let sync_ms = quorum_delay.sync.as_millis() as u64;
        warn!(
            target: "paxos::timer", node = %self.node, round_trip_ms, sync_ms, failed_ballots,
            "the {timer} is too short for the current network and disk latency, so this node has increased it for \
             now. If this keeps happening, use {suggested_flags} on all nodes"
        );
    }
}

/// The minimum time between two warnings, unless the needed timeout has doubled.
const MIN_WARNING_INTERVAL: Duration = Duration::from_secs(60);
