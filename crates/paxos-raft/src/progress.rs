//! What a leader knows about the logs of its followers, and what it sends next to make them equal to its own (§5.3).
//!
//! At first, the leader *probes* a follower: it sends one entry at a time, until both logs have the same entry before
//! it. Then it sends all entries without waiting for answers. If a follower needs entries that the leader no longer
//! stores, it gets the snapshot first.

use alloc::{collections::BTreeMap, vec::Vec};
use core::ops::Range;

use paxos_messages::{
    Slot,
    multi::{PART, PARTS, Patience},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Replica, replica::Role, transfer::Transfer};

/// The state of a leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) struct Leading {
    /// The nodes that have voted for this leader.
    pub(crate) votes: NodeSet,
    /// The leader has all slots below this one on its own disk.
    own: Slot,
    followers: BTreeMap<NodeId, Follower>,
    pub(crate) transferee: Transfer,
}

/// What a leader knows about one follower: `matchIndex` and `nextIndex` of Raft, and how the leader sends entries to
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct Follower {
    /// In all slots below this one, the follower's log is equal to the leader's log.
    matched: Slot,
    /// The slot of the next entry to send. While the leader probes, this entry may already have been sent.
    next: Slot,
    state: ProgressState,
    /// Whether the follower has made progress since the last heartbeat.
    progressed: bool,
    patience: Patience,
}

/// How the leader sends entries to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
enum ProgressState {
    /// It is unknown whether both logs are equal before `next`.
    Probe,
    /// Both logs are equal below `matched`. The leader sends further entries without waiting for answers.
    Replicate,
    /// The follower needs entries that the leader no longer stores. It has received `bytes` bytes of the snapshot up to
    /// slot `upto`, and the leader has sent the bytes up to `sent`.
    Snapshot { upto: Slot, bytes: u64, sent: u64 },
}

impl Follower {
    /// A follower whose log is unknown. The leader's log ends at `end`.
    fn new(end: Slot) -> Self {
        Self {
            matched: Slot(0),
            next: end,
            state: ProgressState::Probe,
            progressed: true,
            patience: Patience::default(),
        }
    }
}

impl Leading {
    /// The state at the start of a term. The leader does not know the other logs yet.
    pub(crate) fn new(votes: NodeSet, others: NodeSet, end: Slot) -> Self {
        let followers = others.iter().map(|node| (node, Follower::new(end))).collect();
        Self { votes, own: Slot(0), followers, transferee: Transfer::NONE }
    }

    /// Each follower, and the first slot that it may lack.
    pub(crate) fn matched(&self) -> impl Iterator<Item = (NodeId, Slot)> {
        self.followers.iter().map(|(node, it)| (*node, it.matched))
    }

    /// Keeps the followers that `keep` selects from [`matched`](Self::matched).
    pub(crate) fn retain(&mut self, keep: impl Fn(NodeId, Slot) -> bool) {
        self.followers.retain(|node, it| keep(*node, it.matched));
    }

    /// The nodes that have all slots below `slot` on their disks.
    pub(crate) fn having(&self, id: NodeId, slot: Slot) -> NodeSet {
        let others: NodeSet = self.matched().filter(|(_, matched)| slot <= *matched).map(|(node, _)| node).collect();
        if slot <= self.own { others.with(id) } else { others }
    }

    /// The first slot that the follower `node` may lack.
    pub(crate) fn matched_by(&self, node: NodeId) -> Option<Slot> {
        self.followers.get(&node).map(|it| it.matched)
    }

    /// How far each node has stored the log, including the leader.
    #[inline]
    pub(crate) fn ends_longest_first(&self) -> Vec<Slot> {
        let mut ends: Vec<Slot> = self.followers.values().map(|it| it.matched).chain([self.own]).collect();
        ends.sort_unstable_by(|one, other| other.cmp(one));
        ends
    }

    /// All members have stored all slots below the returned one.
    fn everywhere(&self) -> Slot {
        self.followers.values().map(|it| it.matched).fold(self.own, Slot::min)
    }

    /// The leader has all slots below `matched` on its own disk.
    #[inline]
    pub(crate) fn advance_own(&mut self, matched: Slot) {
        self.own = self.own.max(matched);
    }

    /// A follower has all slots below `matched`. Returns whether it can get the next entries. `stored` are the slots
    /// whose entries the leader has.
    #[inline]
    pub(crate) fn advance(&mut self, node: NodeId, matched: Slot, stored: Range<Slot>) -> bool {
        let Some(it) = self.followers.get_mut(&node).filter(|_| matched <= stored.end) else { return false };
        it.progressed |= it.matched < matched;
        it.matched = it.matched.max(matched);
        let goes_on = match it.state {
            ProgressState::Replicate => true,
            ProgressState::Probe => it.next <= it.matched,
            ProgressState::Snapshot { .. } => stored.start <= it.matched,
        };
        if goes_on {
            (it.state, it.next) = (ProgressState::Replicate, it.next.max(it.matched));
        }
        goes_on
    }

    /// A follower has refused the entry in slot `refused`, and both logs may be equal below `meet`. Returns whether the
    /// leader now probes an earlier slot. It does not if the refusal is out of date.
    pub(crate) fn go_back(&mut self, node: NodeId, refused: Slot, meet: Slot) -> bool {
        let Some(it) = self.followers.get_mut(&node) else { return false };
        let news = match it.state {
            ProgressState::Probe => refused == it.next,
            ProgressState::Replicate => it.matched < refused && refused <= it.next,
            ProgressState::Snapshot { .. } => false,
        };
        let next = meet.max(it.matched);
        let goes_back = news && next < refused;
        if goes_back {
            (it.state, it.next) = (ProgressState::Probe, next);
        }
        goes_back
    }

    /// Treats all entries as lost that `node` has not confirmed.
    pub(crate) fn rewind(&mut self, node: NodeId) {
        if let Some(it) = self.followers.get_mut(&node) {
            (it.state, it.next) = (ProgressState::Probe, it.matched);
        }
    }

    /// The followers that are receiving a snapshot.
    pub(crate) fn snapshot_receivers(&self) -> NodeSet {
        self.followers.keys().copied().filter(|node| self.snapshot_received_by(*node).is_some()).collect()
    }

    /// The slot of the snapshot that `node` is receiving, and the number of bytes that it has acknowledged.
    pub(crate) fn snapshot_received_by(&self, node: NodeId) -> Option<(Slot, u64)> {
        match self.followers.get(&node)?.state {
            ProgressState::Snapshot { upto, bytes, .. } => Some((upto, bytes)),
            ProgressState::Probe | ProgressState::Replicate => None,
        }
    }

    /// Treats all parts of a snapshot that `node` hasn't acknowledged as lost.
    pub(crate) fn rewind_snapshot(&mut self, node: NodeId) {
        if let Some(Follower { state: ProgressState::Snapshot { bytes, sent, .. }, .. }) = self.followers.get_mut(&node)
        {
            *sent = *bytes;
        }
    }

    /// The followers that have not confirmed everything that they were sent.
    pub(crate) fn awaited(&self) -> NodeSet {
        let waits = |it: &Follower| it.state != ProgressState::Replicate || it.matched < it.next;
        self.followers.iter().filter(|(_, it)| waits(it)).map(|(node, _)| *node).collect()
    }

    /// Call this at each heartbeat. Returns the followers that have made no progress for too long (see [`Patience`]),
    /// and treats their messages as lost. No time passes for the followers in `queued`.
    pub(crate) fn rewind_overdue(&mut self, queued: NodeSet) -> NodeSet {
        let (awaited, mut overdue) = (self.awaited(), NodeSet::EMPTY);
        for (node, it) in &mut self.followers {
            if !awaited.contains(*node) {
                it.patience = Patience::default();
            } else if !queued.contains(*node) && it.patience.is_over(core::mem::take(&mut it.progressed)) {
                match &mut it.state {
                    ProgressState::Replicate => (it.state, it.next) = (ProgressState::Probe, it.matched),
                    ProgressState::Snapshot { bytes, sent, .. } => *sent = *bytes,
                    ProgressState::Probe => {}
                }
                overdue.insert(*node);
            }
        }
        overdue
    }

    /// A follower has received this many bytes of the snapshot up to `upto`. Returns whether it can get more. The
    /// leader sends more before all parts have arrived, so that the link is never idle.
    pub(crate) fn advance_snapshot(&mut self, node: NodeId, upto: Slot, bytes: u64) -> bool {
        let Some(it) = self.followers.get_mut(&node) else { return false };
        if let ProgressState::Snapshot { upto: of, bytes: had, sent } = &mut it.state
            && *of == upto
        {
            // A part that has arrived twice causes two answers. Only the first one asks for more.
            let is_news = *had < bytes;
            it.progressed |= is_news;
            *had = bytes;
            return is_news && *sent <= bytes.saturating_add(AHEAD);
        }
        false
    }
}

impl<V: Value> Replica<V> {
    /// If this node leads, it sends its log to `node` too.
    pub(crate) fn add_follower(&mut self, node: NodeId, out: &mut Effects<V>) {
        let (id, end) = (self.id, self.log.end());
        if let Some(leading) = self.leading().filter(|leading| node != id && !leading.followers.contains_key(&node)) {
            leading.followers.insert(node, Follower::new(end));
            self.supply(node, out);
        }
    }

    /// This leader knows that all members have stored all slots below the returned one.
    pub(crate) fn known_everywhere(&self) -> Slot {
        if let Role::Leader(leading) = &self.role { leading.everywhere() } else { Slot(0) }
    }

    /// The maximum number of entries in flight to one follower. With fewer than the window, a large window has no
    /// effect.
    pub(crate) fn most_in_flight(&self) -> u64 {
        PAGE.max(self.options.window)
    }

    /// The followers to which all entries before `slot` were sent, and that have to answer fewer than `most` of them.
    /// They now get the rest of the log with one message.
    pub(crate) fn ready(&mut self, slot: Slot, most: u64) -> NodeSet {
        let end = self.log.end();
        let Some(leading) = self.leading() else { return NodeSet::EMPTY };
        let mut ready = NodeSet::EMPTY;
        for (node, it) in &mut leading.followers {
            if it.state == ProgressState::Replicate && it.next == slot && it.next.0 - it.matched.0 < most {
                ready.insert(*node);
                it.next = end;
            }
        }
        ready
    }

    /// Sends the next entries to a follower. If the leader no longer stores them, it sends parts of the snapshot.
    pub(crate) fn supply(&mut self, node: NodeId, out: &mut Effects<V>) {
        let (first, end) = (self.log.first(), self.log.end());
        let Some(mut it) = self.leading().and_then(|leading| leading.followers.get(&node).copied()) else { return };
        let to = NodeSet::only(node);
        let partial = match it.state {
            ProgressState::Snapshot { upto, sent, .. } => Some((upto, sent)),
            ProgressState::Probe | ProgressState::Replicate => None,
        };
        if partial.is_some() || it.next < first {
            if let Some((upto, from)) = self.send_parts(to, partial, out) {
                let bytes = match it.state {
                    ProgressState::Snapshot { upto: of, bytes, .. } if of == upto => bytes,
                    _ => 0,
                };
                it.state = ProgressState::Snapshot { upto, bytes, sent: from.saturating_add(PAGE_BYTES) };
            }
        } else if it.state == ProgressState::Probe {
            if let Some(before) = self.log.position(it.next) {
                out.send(to, self.entries(before, true));
            }
        } else {
            self.log.read(it.next);
            while it.next < end
                && it.next.0 - it.matched.0 < self.most_in_flight()
                && let Some(before) = self.log.position(it.next)
            {
                out.send(to, self.entries(before, true));
                it.next = it.next.next();
            }
        }
        if let Some(leading) = self.leading() {
            leading.followers.insert(node, it);
        }
    }
}

/// A leader may send a follower this many entries without an answer, even if its window is smaller.
pub(crate) const PAGE: u64 = 64;
/// The number of bytes of a snapshot that are sent together.
const PAGE_BYTES: u64 = (PART * PARTS) as u64;
/// The leader sends the next bytes of a snapshot as soon as at most this many are in flight.
const AHEAD: u64 = 3 * PAGE_BYTES;
