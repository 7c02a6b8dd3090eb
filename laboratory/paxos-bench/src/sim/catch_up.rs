//! Measures how a restarted node catches up with the others in a simulated run.
//!
//! The log's length is measured in bytes, as the total size of its batches. This gives a size for the part that a node
//! is missing, even if the node receives a snapshot instead. The two are comparable if every write uses a different
//! key, because the snapshot is then as large as the log.

use paxos_messages::Slot;

use crate::{MILLISECOND, Return, Time};

/// Tracks each node's position in the log, and the recovery from each restart.
pub(super) struct CatchUpTracker {
    /// One entry for each slot that some node has applied.
    log: Vec<AppliedSlot>,
    nodes: Vec<NodeProgress>,
    /// Each restart, with the index of its node. Until the node has caught up, `added` holds the length of the log at
    /// the time of the restart.
    restarts: Vec<(usize, Return)>,
}

struct AppliedSlot {
    first_applied_at: Time,
    /// The length of the log up to and including this slot.
    log_bytes: u64,
}

/// How much of the log a node has applied, and whether it knows of a leader.
#[derive(Clone, Default)]
struct NodeProgress {
    applied_slots: usize,
    knows_leader: bool,
    /// When `knows_leader` was last set.
    updated_at: Time,
}

impl CatchUpTracker {
    pub(super) fn new(node_count: usize) -> Self {
        Self { log: Vec::new(), nodes: vec![NodeProgress::default(); node_count], restarts: Vec::new() }
    }

    /// Records that a node has applied a slot whose batch is `bytes` long.
    pub(super) fn on_applied(&mut self, now: Time, node: usize, slot: Slot, bytes: u64) {
        let end = slot.0 as usize + 1;
        if self.log.len() < end {
            self.log.push(AppliedSlot { first_applied_at: now, log_bytes: self.bytes_below(end - 1) + bytes });
        }
        self.on_progress(now, node, end);
    }

    /// Records that a node has applied all slots below `end`, either one by one or from a snapshot.
    pub(super) fn on_progress(&mut self, now: Time, node: usize, end: usize) {
        self.nodes[node].applied_slots = end;
        let log_bytes = self.bytes_below(self.log.len());
        let last_applied = self.log.get(end.wrapping_sub(1));
        let has_caught_up = last_applied.is_none_or(|slot| now <= slot.first_applied_at + MAX_LAG);

        if has_caught_up && let Some(restart) = self.unfinished_catch_up(node) {
            restart.caught_up = Some(now);
            restart.added = log_bytes - restart.added;
        }
    }

    /// Records that a node's disk has been replaced with an empty one.
    pub(super) fn on_disk_lost(&mut self, node: usize) {
        self.nodes[node].applied_slots = 0;
    }

    /// Records that a node has restarted, and starts to measure its recovery unless the log is empty.
    pub(super) fn on_restart(&mut self, now: Time, node: usize) {
        self.nodes[node].knows_leader = false;
        self.nodes[node].updated_at = now;

        let applied_bytes = self.bytes_below(self.nodes[node].applied_slots);
        let log_bytes = self.bytes_below(self.log.len());
        if log_bytes > 0 {
            let restart =
                Return { since: now, missing: log_bytes - applied_bytes, added: log_bytes, ..Return::default() };
            self.restarts.push((node, restart));
        }
    }

    /// Records that `bytes` have been sent to a node.
    pub(super) fn on_sent(&mut self, to: usize, bytes: u64) {
        if let Some(restart) = self.unfinished_catch_up(to) {
            restart.received += bytes;
        }
    }

    /// Records whether a node knows of a leader.
    pub(super) fn set_knows_leader(&mut self, now: Time, node: usize, knows_leader: bool) {
        let NodeProgress { knows_leader: knew_leader, updated_at, .. } = self.nodes[node];
        self.nodes[node].knows_leader = knows_leader;
        self.nodes[node].updated_at = now;

        if !knew_leader {
            for (_, restart) in self.restarts.iter_mut().filter(|(restarted, _)| *restarted == node) {
                restart.leaderless += now - updated_at;
            }
        }
    }

    /// Records that a node has become the leader.
    pub(super) fn on_elected(&mut self, now: Time, node: usize) {
        self.set_knows_leader(now, node, true);
        for (_, restart) in &mut self.restarts {
            restart.elections += 1;
        }
    }

    /// Ends the measurement, and returns the results for all restarts.
    pub(super) fn finish(&mut self, now: Time) -> Vec<Return> {
        for node in 0..self.nodes.len() {
            self.set_knows_leader(now, node, self.nodes[node].knows_leader);
            let log_bytes = self.bytes_below(self.log.len());
            if let Some(restart) = self.unfinished_catch_up(node) {
                restart.added = log_bytes - restart.added;
            }
        }

        std::mem::take(&mut self.restarts).into_iter().map(|(_, restart)| restart).collect()
    }

    /// Returns a node's latest restart, if the node hasn't caught up since.
    fn unfinished_catch_up(&mut self, node: usize) -> Option<&mut Return> {
        let (_, latest) = self.restarts.iter_mut().rfind(|(restarted, _)| *restarted == node)?;
        Some(latest).filter(|restart| restart.caught_up.is_none())
    }

    /// Returns the total size of the applied slots below `end`. Egalitarian Paxos restores snapshots, but has no slots.
    fn bytes_below(&self, end: usize) -> u64 {
        end.min(self.log.len()).checked_sub(1).map_or(0, |last| self.log[last].log_bytes)
    }
}

/// A node has caught up once it applies a slot at most this long after the first node did.
const MAX_LAG: Time = 250 * MILLISECOND;
