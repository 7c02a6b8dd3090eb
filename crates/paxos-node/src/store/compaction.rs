//! Decides when to compact a log by replacing it with a shorter one. The policy works only with lengths, which lets a
//! test model an entire disk.
//!
//! Writing a new log means copying the whole state, so a log is normally replaced only if that at least halves its
//! length. When the disk is filling up, a node has to act sooner, because it stops if it cannot append a vote. The new
//! log needs space alongside the old one, and other nodes may keep their logs on the same disk.
//!
//! The store polls [`CompactionPolicy::is_due`], and then makes an *attempt* by calling [`CompactionPolicy::decide`].
//! The *gain* of a replacement is the number of bytes that it saves. [`LEFT_FREE`] is the disk space that a new log
//! must leave for the logs in use.

use paxos_wal::LEFT_FREE;

/// Decides when to replace a node's log. All lengths are in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CompactionPolicy {
    /// A log of at most this length is replaced only if the disk is nearly full.
    pub(super) threshold: u64,
    /// The log's length after its last replacement, or 0 if it hasn't been replaced since the node started. The length
    /// at startup is no guide, because that log can be arbitrarily long and mostly obsolete.
    compacted_len: u64,
    /// Like `compacted_len`, but without the records that were appended during the replacement.
    checkpoint_len: u64,
    /// The most recently computed length of a new log.
    estimated_new_len: Option<u64>,
    /// The log's length at the last attempt to replace it, or `None` if it has been replaced since then.
    len_at_last_attempt: Option<u64>,
    free_space_sample: FreeSpaceSample,
    /// Whether a snapshot was requested on a nearly full disk, to make the new log as short as possible.
    requested_urgent_snapshot: bool,
    /// Whether the last attempt requested a snapshot even though the disk had plenty of space.
    is_awaiting_snapshot: bool,
    /// Whether the state has shrunk since the last replacement.
    has_shrunk: bool,
}

/// A measurement of the free disk space.
#[derive(Clone, Copy, Debug, Default)]
struct FreeSpaceSample {
    /// The free space, or `None` if it is unknown.
    free_bytes: Option<u64>,
    /// The log's length at the time of the measurement.
    log_len: u64,
}

/// What to do with a log that may be too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Write the new log, in chunks of this many bytes.
    Write(u64),
    /// Do nothing yet, because the new log wouldn't be much shorter.
    Wait,
    /// Ask the application for a snapshot first, to make the new log shorter.
    RequestSnapshot,
    /// The disk doesn't have enough space for the new log. Ask for a snapshot in this case too.
    NoSpace,
}

impl CompactionPolicy {
    /// Creates the policy for a node that has just started.
    pub(super) fn new(threshold: u64) -> Self {
        Self { threshold, ..Self::default() }
    }

    /// Measures the free space again if the log has grown noticeably, or has shrunk, since the last measurement.
    pub(super) fn refresh_free_space(&mut self, log_len: u64, measure_free_space: impl FnOnce() -> Option<u64>) {
        let sampled_len = self.free_space_sample.log_len;
        if log_len >= sampled_len + MIN_GAIN_BYTES / 4 || log_len < sampled_len {
            self.free_space_sample = FreeSpaceSample { free_bytes: measure_free_space(), log_len };
        }
    }

    /// Returns whether it is time to compute the length of a new log and call [`decide`](Self::decide).
    pub(super) fn is_due(&self, log_len: u64) -> bool {
        // On a nearly full disk, ignore the threshold and retry after only a little growth.
        if is_nearly_full(self.free_space_sample.free_bytes, self.estimated_new_len.unwrap_or(log_len)) {
            return log_len >= self.compacted_len + required_gain(self.compacted_len)
                && self.has_grown_since_last_attempt(log_len, FAST_RETRY_DIVISOR, MIN_GAIN_BYTES / 4);
        }

        // Retry more often while waiting for a snapshot, so that the log is replaced soon after the snapshot is taken.
        // The new log is then short and quick to write. A slow write would keep that snapshot in memory after the
        // process has dropped it, alongside the next two.
        let (divisor, min_growth) = if self.is_awaiting_snapshot {
            (FAST_RETRY_DIVISOR, MIN_GAIN_BYTES / 2)
        } else {
            (RETRY_DIVISOR, MIN_GAIN_BYTES)
        };
        log_len > self.effective_threshold().max(2 * self.checkpoint_len)
            && self.has_grown_since_last_attempt(log_len, divisor, min_growth)
    }

    /// Returns the length up to which a log is kept, unless the disk is nearly full. It is lower after the state has
    /// shrunk, so that deleted data is removed from the disk sooner than old commands are.
    const fn effective_threshold(&self) -> u64 {
        if self.has_shrunk { self.threshold / 8 } else { self.threshold }
    }

    /// Returns whether the log has grown since the last attempt by at least `1 / divisor` of its length and by at least
    /// `min_growth` bytes.
    fn has_grown_since_last_attempt(&self, log_len: u64, divisor: u64, min_growth: u64) -> bool {
        self.len_at_last_attempt.is_none_or(|last_len| log_len >= last_len + (last_len / divisor).max(min_growth))
    }

    /// Decides what to do with a log of `log_len` bytes, given that its replacement would take `new_len` bytes.
    pub(super) fn decide(&mut self, log_len: u64, new_len: u64, free_space: Option<u64>) -> Decision {
        self.estimated_new_len = Some(new_len);
        self.len_at_last_attempt = Some(log_len);

        if !is_nearly_full(free_space, new_len) {
            // The replacement must halve the log, or save a fifth of it after the state has shrunk. A tiny new log is
            // always cheap enough to write.
            let min_gain = if self.has_shrunk { new_len / 4 } else { new_len };
            let is_worthwhile =
                log_len > self.effective_threshold() && (new_len <= MIN_GAIN_BYTES || new_len + min_gain <= log_len);

            // A new log that is much shorter than the current one often consists mostly of commands that a snapshot
            // would replace. If there is plenty of space, ask for a snapshot once before writing it.
            let has_ample_space = free_space.is_none_or(|free_space| free_space > 8 * log_len);
            let snapshot_may_help = new_len > MIN_GAIN_BYTES && 4 * new_len <= log_len;
            self.is_awaiting_snapshot =
                is_worthwhile && has_ample_space && !self.is_awaiting_snapshot && snapshot_may_help;
            return match (is_worthwhile, self.is_awaiting_snapshot) {
                (false, _) => Decision::Wait,
                (true, true) => Decision::RequestSnapshot,
                (true, false) => Decision::Write(CHUNK_BYTES),
            };
        }

        // The disk is nearly full. Keep asking for snapshots until the new log both fits and saves enough space.
        let has_space = free_space.is_none_or(|free_space| free_space >= new_len + LEFT_FREE);
        let should_write = has_space && self.requested_urgent_snapshot && new_len + required_gain(new_len) <= log_len;
        self.requested_urgent_snapshot = !should_write;
        match (should_write, has_space) {
            (true, _) => Decision::Write(16 * CHUNK_BYTES), // other nodes may be waiting for the space
            (false, true) => Decision::RequestSnapshot,
            (false, false) => Decision::NoSpace,
        }
    }

    /// Records that the state has shrunk, and forgets the earlier lengths. The application has just taken a snapshot,
    /// so this also marks one as already requested, which keeps the next attempt from requesting another.
    pub(super) fn on_state_shrunk(&mut self) {
        *self = Self {
            free_space_sample: self.free_space_sample,
            requested_urgent_snapshot: true,
            is_awaiting_snapshot: true,
            has_shrunk: true,
            ..Self::new(self.threshold)
        };
    }

    /// Records that the log has been replaced with one of `log_len` bytes.
    pub(super) fn on_log_replaced(&mut self, log_len: u64) {
        let checkpoint_len = self.estimated_new_len.map_or(log_len, |estimate| estimate.min(log_len));
        *self = Self {
            compacted_len: log_len,
            checkpoint_len,
            estimated_new_len: Some(log_len),
            ..Self::new(self.threshold)
        };
    }
}

/// Returns whether a new log of `new_len` bytes must be written soon, before there is no space left for it. The margin
/// allows for several nodes sharing the disk, each of whose logs grows by [`required_gain`] between attempts.
fn is_nearly_full(free_space: Option<u64>, new_len: u64) -> bool {
    free_space.is_some_and(|free_space| free_space < new_len + new_len / 2 + 3 * LEFT_FREE)
}

/// Returns how many bytes a replacement must save to be worthwhile on a nearly full disk.
fn required_gain(log_len: u64) -> u64 {
    (log_len / 8).max(MIN_GAIN_BYTES)
}

/// The smallest difference between two log lengths that is worth acting on.
const MIN_GAIN_BYTES: u64 = 1 << 20;
/// Between two attempts, the log must grow by at least its length divided by this number.
const RETRY_DIVISOR: u64 = 16;
/// Like [`RETRY_DIVISOR`], but for a nearly full disk or while waiting for a snapshot.
const FAST_RETRY_DIVISOR: u64 = 64;
/// The size of a chunk of a new log, if no records have been appended since the previous chunk. Votes have to wait
/// while a chunk is being written.
pub(super) const CHUNK_BYTES: u64 = 256 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// A simulated node. All nodes share one disk.
    struct SimulatedNode {
        policy: CompactionPolicy,
        log_len: u64,
        /// The new log, while it is being written.
        new_log: Option<NewLogProgress>,
        /// The number of bytes appended since the application's last snapshot.
        bytes_since_snapshot: u64,
        wants_snapshot: bool,
    }

    #[derive(Clone, Copy)]
    struct NewLogProgress {
        written_bytes: u64,
        remaining_bytes: u64,
    }

    /// Simulates `node_count` nodes that each append 600 MiB, and returns their peak combined disk usage in bytes.
    fn peak_disk_usage(disk_size: u64, node_count: usize, state_size: u64, threshold: u64) -> u64 {
        let new_node = |_| SimulatedNode {
            policy: CompactionPolicy::new(threshold),
            log_len: 0,
            new_log: None,
            bytes_since_snapshot: 0,
            wants_snapshot: false,
        };
        let mut nodes: Vec<_> = (0..node_count).map(new_node).collect();
        let node_usage =
            |node: &SimulatedNode| node.log_len + node.new_log.map_or(0, |log| log.written_bytes + log.remaining_bytes);
        let total_usage = |nodes: &[SimulatedNode]| nodes.iter().map(node_usage).sum();

        let mut peak = 0;
        let batch_size = MIB / 4;
        let batches_per_node = 600 * 4;
        for turn in 0..node_count * batches_per_node {
            let free_space = disk_size.saturating_sub(total_usage(&nodes));
            let node = &mut nodes[turn % node_count];

            // Append a batch. The application takes a snapshot every 8 MiB, or on request.
            node.log_len += batch_size;
            node.bytes_since_snapshot += batch_size;
            if node.bytes_since_snapshot >= 8 * MIB || std::mem::take(&mut node.wants_snapshot) {
                node.bytes_since_snapshot = 0;
            }

            // Finish, continue or start a replacement.
            node.policy.refresh_free_space(node.log_len, || Some(free_space));
            match &mut node.new_log {
                Some(NewLogProgress { remaining_bytes: 0, .. }) => {
                    node.log_len = node.new_log.take().unwrap().written_bytes;
                    node.policy.on_log_replaced(node.log_len);
                }
                Some(NewLogProgress { written_bytes, remaining_bytes }) => {
                    // The batch that was just appended has to be copied to the new log too.
                    let chunk_size = (*remaining_bytes + batch_size).min(16 * CHUNK_BYTES + 2 * batch_size);
                    *written_bytes += chunk_size;
                    *remaining_bytes = *remaining_bytes + batch_size - chunk_size;
                }
                None if node.policy.is_due(node.log_len) => {
                    let new_len = state_size + node.bytes_since_snapshot;
                    match node.policy.decide(node.log_len, new_len, Some(free_space)) {
                        Decision::Write(_) => {
                            node.new_log = Some(NewLogProgress { written_bytes: 0, remaining_bytes: new_len });
                        }
                        Decision::RequestSnapshot | Decision::NoSpace => node.wants_snapshot = true,
                        Decision::Wait => {}
                    }
                }
                None => {}
            }
            peak = peak.max(total_usage(&nodes));
        }
        peak
    }

    #[test]
    fn logs_never_fill_a_shared_disk_that_has_space_for_one_more_log() {
        for (disk_mib, node_count, state_mib, threshold_mib) in [
            (46, 3, 6, 10),
            (46, 3, 6, 64),
            (100, 3, 1, 64),
            (100, 3, 18, 64),
            (30, 1, 6, 64),
            (250, 1, 100, 64),
            (1000, 3, 200, 64),
            (400, 5, 40, 1),
        ] {
            let peak = peak_disk_usage(disk_mib * MIB, node_count, state_mib * MIB, threshold_mib * MIB);
            assert!(peak < disk_mib * MIB, "{node_count} nodes with {state_mib} MiB: {} of {disk_mib} MiB", peak / MIB);
        }
    }

    #[test]
    fn with_enough_space_a_log_is_replaced_only_if_that_halves_it() {
        let mut policy = CompactionPolicy::new(10 * MIB);
        assert!(!policy.is_due(10 * MIB) && policy.is_due(11 * MIB));

        // At startup, a Raft node doesn't know yet which entries are chosen, so it has to keep all of them.
        assert_eq!(policy.decide(11 * MIB, 11 * MIB, None), Decision::Wait);
        assert!(!policy.is_due(11 * MIB) && policy.is_due(12 * MIB));

        assert_eq!(policy.decide(14 * MIB, 3 * MIB, Some(u64::MAX)), Decision::RequestSnapshot);
        assert!(!policy.is_due(14 * MIB) && policy.is_due(15 * MIB));
        assert_eq!(policy.decide(15 * MIB, 3 * MIB, Some(u64::MAX)), Decision::Write(CHUNK_BYTES), "it asks only once");

        policy.on_log_replaced(6 * MIB);
        assert!(!policy.is_due(10 * MIB) && policy.is_due(11 * MIB));
        assert_eq!(policy.decide(11 * MIB, 6 * MIB, None), Decision::Wait);
        assert_eq!(policy.decide(13 * MIB, 6 * MIB, Some(9 * MIB)), Decision::NoSpace);
    }

    #[test]
    fn after_the_state_has_shrunk_a_smaller_gain_is_enough() {
        let mut policy = CompactionPolicy::new(64 * MIB);
        assert_eq!(policy.decide(180 * MIB, 130 * MIB, None), Decision::Wait);

        policy.on_state_shrunk();
        assert!(policy.is_due(180 * MIB));
        assert_eq!(policy.decide(180 * MIB, 130 * MIB, None), Decision::Write(CHUNK_BYTES));
    }
}
