//! Extends a node's timers to suit its measured network and disk latency, and warns the operator when this is
//! necessary.

use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use paxos_process::{Delay, NodeId, NodeSet, Wait};
use tracing::{info, warn};

use crate::Stats;

/// Connects a node's clock to the [`Pace`](paxos_process::Pace) that holds its latency measurements.
pub(crate) struct Pacing {
    node: NodeId,
    stats: Stats,
    /// When the last warning was logged, and the timeout that was needed then.
    last_warning: Option<(Instant, Duration)>,
    /// Whether the most recent log message said that the timeouts are too short.
    is_warning_active: bool,
}

impl Pacing {
    pub(crate) const fn new(node: NodeId, stats: Stats) -> Self {
        Self { node, stats, last_warning: None, is_warning_active: false }
    }

    /// Records that a timer expired while waiting for `wait`.
    pub(crate) fn record_timeout(&self, wait: Wait) {
        self.stats.pace().fired(wait);
    }

    /// Returns the range of durations for a timer that is set at `now`, extending `configured_range` if necessary.
    pub(crate) fn timer_range(
        &mut self,
        wait: Wait,
        is_quorum: &dyn Fn(NodeSet) -> bool,
        configured_range: RangeInclusive<Duration>,
        now: Instant,
    ) -> RangeInclusive<Duration> {
        let mut pace = self.stats.pace();
        let range = pace.length(self.node, wait, is_quorum, configured_range.clone());
        let slowdown =
            (range != configured_range).then(|| (pace.of_quorum(self.node, is_quorum), pace.failed_ballots()));
        drop(pace);

        if let Some((delay, failed_ballots)) = slowdown {
            let needed_timeout = if failed_ballots > 1 { *range.start() } else { delay.timeout() };
            self.warn_about_short_timeouts(wait, delay, failed_ballots, needed_timeout, now);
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
        delay: Delay,
        failed_ballots: u32,
        needed_timeout: Duration,
        now: Instant,
    ) {
        if let Some((warned_at, reported_timeout)) = self.last_warning
            && needed_timeout < 2 * reported_timeout
            && (self.is_warning_active || now < warned_at + MIN_WARNING_INTERVAL)
        {
            return;
        }
        self.last_warning = Some((now, needed_timeout));
        self.is_warning_active = true;

        // Suggest 25% more than is needed, rounded up to a multiple of 100 ms.
        let millis = (needed_timeout.as_millis() * 5 / 4).next_multiple_of(100);
        let (timeout, suggested_flags) = match wait {
            Wait::Decision => {
                ("request timeout", format!("--heartbeat {millis}ms --election {}ms..{}ms", 5 * millis, 10 * millis))
            }
            _ => ("election timeout", format!("--election {millis}ms..{}ms", 2 * millis)),
        };

        let round_trip_ms = delay.round_trip.as_millis() as u64;
        let sync_ms = delay.sync.as_millis() as u64;
        warn!(
            target: "paxos::timer", node = %self.node, round_trip_ms, sync_ms, failed_ballots,
            "the {timeout} is too short for the current network and disk latency, so this node has increased it for \
             now. If this keeps happening, use {suggested_flags} on all nodes"
        );
    }
}

const MIN_WARNING_INTERVAL: Duration = Duration::from_secs(60);
