//! Handles the loss of leadership, and measures time without a clock. A former leader's proposed batches are *orphans*,
//! which may still be chosen. Their clients wait for a few *ticks* and are then told that the outcome is unknown.

use paxos_messages::multi::ReportsChosen;
use paxos_process::{EffectsOf, Event, EventOf};

use super::{Log, MIN_SNAPSHOT_CHUNK_BYTES, Service, respond_to_all};
use crate::{Reply, State};

impl<R: Log, S: State> Service<R, S> {
    /// Counts a tick if `event` shows that time has passed, and records the leader's ballot from heartbeats. The
    /// service has no clock, so its ticks are a leader's periodic heartbeats and its own replica's timeouts.
    pub(super) fn track_time(&mut self, event: &EventOf<R>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Receive { from, message } => match message.chosen_report(*from) {
                Some(heartbeat) => self.latest_heartbeat = self.latest_heartbeat.max(Some(heartbeat)),
                None => return,
            },
            Event::Timeout(_) => {}
            Event::Start | Event::Request(_) => return,
        }

        respond_to_all(self.queue.expire_orphans(), &Reply::Unknown, out);
        // A snapshot triggered by shrinking must make progress even if no writes arrive.
        if self.shrink_tracker.is_snapshot_urgent {
            self.snapshot_budget += 4 * MIN_SNAPSHOT_CHUNK_BYTES;
        }
    }

    /// Rejects the pending reads and all commands that haven't been proposed, because this node is no longer the
    /// leader. Commands that were already proposed may still be chosen.
    pub(super) fn stop_leading(&mut self, out: &mut EffectsOf<Self>) {
        let reply = Reply::NotLeader { leader: self.leader };
        respond_to_all(self.queue.stop_leading(ORPHAN_TIMEOUT_TICKS), &reply, out);
        respond_to_all(self.reads.take_all().into_iter().map(|(token, _)| token), &reply, out);
    }
}

/// The number of ticks (heartbeats and timeouts) after which a former leader stops waiting for its batches. A new
/// leader starts by completing the values that have votes from earlier ballots, so a batch is likely to be chosen
/// either soon or never.
const ORPHAN_TIMEOUT_TICKS: u8 = 4;
