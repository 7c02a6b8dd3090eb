//! Applies the measured delays of a node to its timers, and logs them.

use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use paxos_process::{Delay, NodeId, NodeSet, Wait};
use tracing::{info, warn};

use crate::Stats;

/// The [`Pace`](paxos_process::Pace) of a node, as its clock uses it.
pub(crate) struct Pacing {
    node: NodeId,
    stats: Stats,
    /// The time of the last warning, and the timeout in it.
    warned: Option<(Instant, Duration)>,
    /// Whether the last line of the log says that the timers are too short.
    is_slow: bool,
}

impl Pacing {
    pub(crate) const fn new(node: NodeId, stats: Stats) -> Self {
        Self { node, stats, warned: None, is_slow: false }
    }

    pub(crate) fn fired(&self, wait: Wait) {
        self.stats.pace().fired(wait);
    }

    /// The length of a timer that is set at `now`, and whose setting is `usual`.
    pub(crate) fn length(
        &mut self,
        wait: Wait,
        is_quorum: &dyn Fn(NodeSet) -> bool,
        usual: RangeInclusive<Duration>,
        now: Instant,
    ) -> RangeInclusive<Duration> {
        let mut pace = self.stats.pace();
        let length = pace.length(self.node, wait, is_quorum, usual.clone());
        let cause = (length != usual).then(|| (pace.of_quorum(self.node, is_quorum), pace.failed_ballots()));
        drop(pace);
        if let Some((delay, failed_ballots)) = cause {
            let needed = if 1 < failed_ballots { *length.start() } else { delay.timeout() };
            self.warn(wait, delay, failed_ballots, needed, now);
        } else if std::mem::take(&mut self.is_slow) {
            info!(target: "paxos::timer", node = %self.node, "this node no longer needs to increase its timeouts");
        }
        length
    }

    /// Warns when a slow period begins, at most once a minute, and whenever it gets twice as slow.
    fn warn(&mut self, wait: Wait, delay: Delay, failed_ballots: u32, needed: Duration, now: Instant) {
        if self.warned.is_some_and(|(at, told)| needed < 2 * told && (self.is_slow || now < at + MINUTE)) {
            return;
        }
        (self.warned, self.is_slow) = (Some((now, needed)), true);
        let ms = (needed.as_millis() * 5 / 4).next_multiple_of(100);
        let (timeout, option) = match wait {
            Wait::Decision => ("request timeout", format!("--heartbeat {ms}ms --election {}ms..{}ms", 5 * ms, 10 * ms)),
            _ => ("election timeout", format!("--election {ms}ms..{}ms", 2 * ms)),
        };
        let (round_trip_ms, sync_ms) = (delay.round_trip.as_millis() as u64, delay.sync.as_millis() as u64);
        warn!(
            target: "paxos::timer", node = %self.node, round_trip_ms, sync_ms, failed_ballots,
            "the {timeout} is too short for the current network and disk latency, so this node has increased it for \
             now. If this keeps happening, use {option} on all nodes"
        );
    }
}

const MINUTE: Duration = Duration::from_secs(60);
