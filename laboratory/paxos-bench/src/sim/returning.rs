//! Measures how a node that was away catches up with the others.
//!
//! The log has its length in bytes: the sum of its batches. So the part that a node lacks has a size, also if the node
//! gets a snapshot instead. The sizes are comparable if each write has its own key, because then a snapshot is as long
//! as the log.

use paxos_messages::Slot;

use crate::{MILLISECOND, Return, Time};

/// The progress of all nodes, and of those that have returned.
pub(super) struct Progress {
    /// For each slot, the time at which the first node has applied it, and the length of the log up to its end.
    log: Vec<(Time, u64)>,
    nodes: Vec<Standing>,
    /// The returns, with the position of each node. While a node is behind, `added` is the length of the log at its
    /// return.
    returns: Vec<(usize, Return)>,
}

/// What a node has applied, and whether it knows a leader.
#[derive(Clone, Default)]
struct Standing {
    applied: usize,
    follows: bool,
    /// The time since which `follows` is true or false.
    changed: Time,
}

impl Progress {
    pub(super) fn new(nodes: usize) -> Self {
        Self { log: Vec::new(), nodes: vec![Standing::default(); nodes], returns: Vec::new() }
    }

    /// A node has applied a slot whose batch has this many bytes.
    pub(super) fn applied(&mut self, now: Time, node: usize, slot: Slot, bytes: u64) {
        let end = slot.0 as usize + 1;
        if self.log.len() < end {
            self.log.push((now, self.length(end - 1) + bytes));
        }
        self.reached(now, node, end);
    }

    /// A node has applied all slots below this one, from values or from a snapshot.
    pub(super) fn reached(&mut self, now: Time, node: usize, end: usize) {
        self.nodes[node].applied = end;
        let (length, is_new) =
            (self.length(self.log.len()), self.log.get(end.wrapping_sub(1)).is_none_or(|(at, _)| now <= at + LAG));
        if let Some(open) = self.open(node).filter(|_| is_new) {
            (open.caught_up, open.added) = (Some(now), length - open.added);
        }
    }

    /// The disk of a node is replaced, so the node has no data.
    pub(super) fn loses(&mut self, node: usize) {
        self.nodes[node].applied = 0;
    }

    /// A node returns.
    pub(super) fn returns(&mut self, now: Time, node: usize) {
        (self.nodes[node].follows, self.nodes[node].changed) = (false, now);
        let (has, length) = (self.length(self.nodes[node].applied), self.length(self.log.len()));
        if 0 < length {
            let seen = Return { since: now, missing: length - has, added: length, ..Return::default() };
            self.returns.push((node, seen));
        }
    }

    /// This many bytes were sent to a node.
    pub(super) fn sent(&mut self, to: usize, bytes: u64) {
        if let Some(open) = self.open(to) {
            open.received += bytes;
        }
    }

    /// A node reports whether it knows a leader.
    pub(super) fn follows(&mut self, now: Time, node: usize, follows: bool) {
        let Standing { follows: before, changed, .. } = self.nodes[node];
        (self.nodes[node].follows, self.nodes[node].changed) = (follows, now);
        for (_, seen) in self.returns.iter_mut().filter(|(returned, _)| !before && *returned == node) {
            seen.leaderless += now - changed;
        }
    }

    /// A node becomes the leader.
    pub(super) fn leads(&mut self, now: Time, node: usize) {
        self.follows(now, node, true);
        self.returns.iter_mut().for_each(|(_, seen)| seen.elections += 1);
    }

    /// Ends the measurement.
    pub(super) fn finish(&mut self, now: Time) -> Vec<Return> {
        for node in 0..self.nodes.len() {
            self.follows(now, node, self.nodes[node].follows);
            let length = self.length(self.log.len());
            if let Some(open) = self.open(node) {
                open.added = length - open.added;
            }
        }
        std::mem::take(&mut self.returns).into_iter().map(|(_, seen)| seen).collect()
    }

    /// The last return of this node, if the node is still behind.
    fn open(&mut self, node: usize) -> Option<&mut Return> {
        let (_, last) = self.returns.iter_mut().rfind(|(returned, _)| *returned == node)?;
        Some(last).filter(|seen| seen.caught_up.is_none())
    }

    /// The length of the log below a slot.
    fn length(&self, end: usize) -> u64 {
        end.checked_sub(1).map_or(0, |last| self.log[last].1)
    }
}

/// A node has caught up when it applies a slot at most this long after the first node.
const LAG: Time = 250 * MILLISECOND;
