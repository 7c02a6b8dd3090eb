//! Decides when a log is replaced by a shorter one. It knows only lengths, so a test can model a whole disk.
//!
//! A new log costs a copy of the whole state, so usually a log is replaced only when this halves it. When the disk gets
//! full, a node must act earlier, because it ends when it cannot append a vote. The new log needs space beside the old
//! one, and the logs of other nodes can be on the same disk.

use paxos_wal::LEFT_FREE;

/// When to replace the log of a node. All numbers are bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Replacement {
    /// A log of at most this length is replaced only when the disk gets full.
    pub(super) long: u64,
    /// The length of the log after its last replacement since the node has started. 0 if there was none: a log that a
    /// node finds at its start can be as long as it wants, and most of it can be unnecessary.
    shortest: u64,
    /// The same without the records that were appended while the log was replaced.
    copied: u64,
    /// The length of a new log, when it was last computed.
    needed: Option<u64>,
    /// The length of the log at the last attempt, if it was not replaced since then.
    tried: Option<u64>,
    /// The free space of the disk, and the length of the log when it was measured.
    free: (Option<u64>, u64),
    /// Whether the application was asked for a new snapshot, so that the new log is as short as possible.
    asked: bool,
    /// Whether the last attempt has asked for a snapshot although the disk had much space.
    waits: bool,
    /// Whether the state has shrunk since the last replacement.
    has_shrunk: bool,
}

/// What to do with a log that may be too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Write the new log, in pieces of this many bytes.
    Write(u64),
    /// The new log would not be much shorter now.
    Wait,
    /// Ask the application for a new snapshot first, so that the new log is shorter.
    Snapshot,
    /// The same, and the disk has no room for the new log.
    NoSpace,
}

impl Replacement {
    /// The state of a node that has just started.
    pub(super) fn new(long: u64) -> Self {
        Self { long, ..Self::default() }
    }

    /// Measures the free space, if the log has changed much since the last time.
    pub(super) fn look(&mut self, length: u64, free: impl FnOnce() -> Option<u64>) {
        if self.free.1 + STEP / 4 <= length || length < self.free.1 {
            self.free = (free(), length);
        }
    }

    /// Whether to compute the length of a new log.
    pub(super) fn is_due(&self, length: u64) -> bool {
        if is_nearly_full(self.free.0, self.needed.unwrap_or(length)) {
            return self.shortest + gain(self.shortest) <= length && self.has_grown(length, 64, STEP / 4);
        }
        // Frequent attempts succeed soon after a snapshot. The new log is then short, and it is complete before the
        // process drops this snapshot, which would otherwise stay in memory beside its two successors.
        let (part, least) = if self.waits { (64, STEP / 2) } else { (16, STEP) };
        self.limit().max(2 * self.copied) < length && self.has_grown(length, part, least)
    }

    /// A log of at most this length stays, unless the disk gets full. Deleted data leave the disk sooner than old
    /// commands.
    const fn limit(&self) -> u64 {
        if self.has_shrunk { self.long / 8 } else { self.long }
    }

    /// Whether the log has grown by this part and by `least` bytes since the last attempt.
    fn has_grown(&self, length: u64, part: u64, least: u64) -> bool {
        self.tried.is_none_or(|tried| tried + (tried / part).max(least) <= length)
    }

    /// Decides what to do with a log of this `length`, if a new log needs this many bytes.
    pub(super) fn decide(&mut self, length: u64, needed: u64, free: Option<u64>) -> Decision {
        (self.needed, self.tried) = (Some(needed), Some(length));
        if !is_nearly_full(free, needed) {
            let least_gain = if self.has_shrunk { needed / 4 } else { needed };
            let is_worth_it = self.limit() < length && (needed <= STEP || needed + least_gain <= length);
            // A new log that is much shorter than this one often consists mostly of commands that a snapshot would
            // replace.
            let can_wait = free.is_none_or(|free| 8 * length < free);
            self.waits = is_worth_it && can_wait && !self.waits && STEP < needed && 4 * needed <= length;
            return match (is_worth_it, self.waits) {
                (false, _) => Decision::Wait,
                (true, true) => Decision::Snapshot,
                (true, false) => Decision::Write(PIECE),
            };
        }
        let has_room = free.is_none_or(|free| needed + LEFT_FREE <= free);
        self.asked = !(has_room && self.asked && needed + gain(needed) <= length);
        match (self.asked, has_room) {
            (false, _) => Decision::Write(16 * PIECE), // other nodes may wait for the space
            (true, true) => Decision::Snapshot,
            (true, false) => Decision::NoSpace,
        }
    }

    /// The state has shrunk, so the earlier lengths say nothing about the next log. Its snapshot is new, so none is
    /// asked for.
    pub(super) fn shrunk(&mut self) {
        *self = Self { free: self.free, asked: true, waits: true, has_shrunk: true, ..Self::new(self.long) };
    }

    /// The log was replaced, and has this length now.
    pub(super) fn replaced(&mut self, length: u64) {
        let copied = self.needed.map_or(length, |needed| needed.min(length));
        *self = Self { shortest: length, copied, needed: Some(length), ..Self::new(self.long) };
    }
}

/// Whether a new log of `needed` bytes must be written soon, before there is no room for it. Several nodes can have
/// their logs on this disk, and each of them grows by [`gain`] before it tries again.
fn is_nearly_full(free: Option<u64>, needed: u64) -> bool {
    free.is_some_and(|free| free < needed + needed / 2 + 3 * LEFT_FREE)
}

/// On a disk that is nearly full, a log is replaced if this makes it shorter by this many bytes.
fn gain(length: u64) -> u64 {
    (length / 8).max(STEP)
}

/// The shortest difference between two logs that matters, in bytes.
const STEP: u64 = 1 << 20;
/// The size of a piece of a new log, in bytes, if no records were appended since the last piece. Votes wait while
/// a piece is written.
pub(super) const PIECE: u64 = 256 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// A node in a model of a disk, which all nodes share.
    struct Node {
        replacement: Replacement,
        log: u64,
        /// The bytes of the new log that are written, and those that are missing.
        new: Option<(u64, u64)>,
        /// The bytes that were appended since the last snapshot of the application.
        since: u64,
        snapshot_is_wanted: bool,
    }

    /// The most space that `nodes` nodes use together, whose state has `state` bytes, while each appends 600 MiB.
    fn most_used(disk: u64, nodes: usize, state: u64, long: u64) -> u64 {
        let node =
            |_| Node { replacement: Replacement::new(long), log: 0, new: None, since: 0, snapshot_is_wanted: false };
        let mut nodes: Vec<_> = (0..nodes).map(node).collect();
        let needs = |node: &Node| node.log + node.new.map_or(0, |(written, missing)| written + missing);
        let used = |nodes: &[Node]| nodes.iter().map(needs).sum();
        let (mut most, count, batch) = (0, nodes.len(), MIB / 4);
        for turn in 0..count * 600 * 4 {
            let free = disk.saturating_sub(used(&nodes));
            let node = &mut nodes[turn % count];
            (node.log, node.since) = (node.log + batch, node.since + batch);
            if 8 * MIB <= node.since || std::mem::take(&mut node.snapshot_is_wanted) {
                node.since = 0;
            }
            node.replacement.look(node.log, || Some(free));
            match &mut node.new {
                Some((_, 0)) => {
                    node.log = node.new.take().unwrap().0;
                    node.replacement.replaced(node.log);
                }
                Some((written, missing)) => {
                    let piece = (*missing + batch).min(16 * PIECE + 2 * batch);
                    (*written, *missing) = (*written + piece, *missing + batch - piece);
                }
                None if node.replacement.is_due(node.log) => {
                    match node.replacement.decide(node.log, state + node.since, Some(free)) {
                        Decision::Write(_) => node.new = Some((0, state + node.since)),
                        Decision::Snapshot | Decision::NoSpace => node.snapshot_is_wanted = true,
                        Decision::Wait => {}
                    }
                }
                None => {}
            }
            most = most.max(used(&nodes));
        }
        most
    }

    #[test]
    fn the_logs_of_all_nodes_never_fill_a_disk_with_room_for_one_more() {
        for (disk, nodes, state, long) in [
            (46, 3, 6, 10),
            (46, 3, 6, 64),
            (100, 3, 1, 64),
            (100, 3, 18, 64),
            (30, 1, 6, 64),
            (250, 1, 100, 64),
            (1000, 3, 200, 64),
            (400, 5, 40, 1),
        ] {
            let most = most_used(disk * MIB, nodes, state * MIB, long * MIB);
            assert!(most < disk * MIB, "{nodes} nodes with {state} MiB: {} of {disk} MiB", most / MIB);
        }
    }

    #[test]
    fn with_enough_space_a_log_is_replaced_only_when_this_halves_it() {
        let mut replacement = Replacement::new(10 * MIB);
        assert!(!replacement.is_due(10 * MIB) && replacement.is_due(11 * MIB));
        // At its start, a node of Raft does not know yet which entries are chosen, so it needs all of them.
        assert_eq!(replacement.decide(11 * MIB, 11 * MIB, None), Decision::Wait);
        assert!(!replacement.is_due(11 * MIB) && replacement.is_due(12 * MIB));
        assert_eq!(replacement.decide(14 * MIB, 3 * MIB, Some(u64::MAX)), Decision::Snapshot);
        assert!(!replacement.is_due(14 * MIB) && replacement.is_due(15 * MIB));
        assert_eq!(replacement.decide(15 * MIB, 3 * MIB, Some(u64::MAX)), Decision::Write(PIECE), "it asks only once");
        replacement.replaced(6 * MIB);
        assert!(!replacement.is_due(10 * MIB) && replacement.is_due(11 * MIB));
        assert_eq!(replacement.decide(11 * MIB, 6 * MIB, None), Decision::Wait);
        assert_eq!(replacement.decide(13 * MIB, 6 * MIB, Some(9 * MIB)), Decision::NoSpace);
    }

    #[test]
    fn after_the_state_has_shrunk_a_smaller_gain_is_enough() {
        let mut replacement = Replacement::new(64 * MIB);
        assert_eq!(replacement.decide(180 * MIB, 130 * MIB, None), Decision::Wait);
        replacement.shrunk();
        assert!(replacement.is_due(180 * MIB));
        assert_eq!(replacement.decide(180 * MIB, 130 * MIB, None), Decision::Write(PIECE));
    }
}
