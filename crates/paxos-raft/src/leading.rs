//! The leader. It makes the logs of the followers equal to its own (§5.3), counts which nodes have stored which
//! entries, and finds out which entries are chosen.
//!
//! At first, the leader *probes* a follower: it sends one entry at a time, until both logs have the same entry before
//! it. Then it sends all entries without waiting for answers. If a follower needs entries that the leader no longer
//! stores, it gets the snapshot first.

mod proposing;
mod transfer;

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::{
    Slot,
    multi::{Entry, PART, PARTS, Patience, Timer},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Replica, replica::Role};
use transfer::Transferee;

/// The state of a leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) struct Leading {
    /// The nodes that have voted for this leader.
    pub(crate) votes: NodeSet,
    /// The leader has all slots below this one on its own disk.
    own: Slot,
    followers: BTreeMap<NodeId, Follower>,
    /// The node that is to become the leader, as soon as it has the whole log.
    transferee: Option<Transferee>,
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
        Self { votes, own: Slot(0), followers, transferee: None }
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

    /// All members have stored all slots below the returned one.
    fn everywhere(&self) -> Slot {
        self.followers.values().map(|it| it.matched).fold(self.own, Slot::min)
    }
}

impl<V: Value> Replica<V> {
    pub(crate) const fn leading(&mut self) -> Option<&mut Leading> {
        if let Role::Leader(leading) = &mut self.role { Some(leading) } else { None }
    }

    /// Starts the term with an entry of its own (§8). When this entry is chosen, all entries before it are chosen too.
    pub(crate) fn begin(&mut self, out: &mut Effects<V>) {
        let before = self.log.last();
        self.add(Entry::Noop, out);
        if !self.others().is_empty() {
            out.send(self.others(), self.entries(before, true));
        }
    }

    /// If this node leads, it sends its log to `node` too.
    pub(crate) fn add_follower(&mut self, node: NodeId, out: &mut Effects<V>) {
        let (id, end) = (self.id, self.log.end());
        if let Some(leading) = self.leading().filter(|leading| node != id && !leading.followers.contains_key(&node)) {
            leading.followers.insert(node, Follower::new(end));
            self.supply(node, out);
        }
    }

    /// Creates `AppendEntries` for the position `before`. It contains the next entry, if `with` is true and if there is
    /// one. Otherwise the message is a heartbeat.
    fn entries(&self, before: Position, with: bool) -> Message<V> {
        Message::AppendEntries {
            term: self.term,
            before,
            entry: self.log.entry(before.end).filter(|_| with).cloned(),
            chosen: self.chosen,
            everywhere: self.known_everywhere(),
            round: self.reads.round(),
        }
    }

    /// This leader knows that all members have stored all slots below the returned one.
    fn known_everywhere(&self) -> Slot {
        if let Role::Leader(leading) = &self.role { leading.everywhere() } else { Slot(0) }
    }

    // ANCHOR: supply
    /// Sends the next entries to a follower. If the leader no longer stores them, it sends parts of the snapshot.
    fn supply(&mut self, node: NodeId, out: &mut Effects<V>) {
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
                && it.next.0 - it.matched.0 < PAGE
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
    // ANCHOR_END: supply

    // ANCHOR: appended
    /// A node has stored all slots below `matched`. If it is a follower, the leader sends it the next entries. Then the
    /// leader checks which entries are chosen now.
    pub(crate) fn appended(&mut self, from: NodeId, matched: Slot, out: &mut Effects<V>) {
        let (id, first, end) = (self.id, self.log.first(), self.log.end());
        let Some(leading) = self.leading() else { return };
        if from == id {
            leading.own = leading.own.max(matched);
        } else if let Some(it) = leading.followers.get_mut(&from).filter(|_| matched <= end) {
            it.progressed |= it.matched < matched;
            it.matched = it.matched.max(matched);
            let goes_on = match it.state {
                ProgressState::Replicate => true,
                ProgressState::Probe => it.next <= it.matched,
                ProgressState::Snapshot { .. } => first <= it.matched,
            };
            if goes_on {
                (it.state, it.next) = (ProgressState::Replicate, it.next.max(it.matched));
                self.supply(from, out);
            }
        }
        self.count(out);
        self.complete_change(out);
        self.ask_transferee(out);
    }
    // ANCHOR_END: appended

    // ANCHOR: count
    /// The entries that a quorum has stored are chosen, if the last of them belongs to the current term (§5.4.2). An
    /// entry of an earlier term can be on a majority of disks and still be overwritten (Figure 8). Here, n1 leads in
    /// t4:
    ///
    /// ```text
    ///       s0  s1  s2
    /// n1    t1  t2  t4
    /// n2    t1  t2
    /// n3    t1  t2
    /// n4    t1
    /// n5    t1  t3
    /// ```
    ///
    /// Three of five nodes have t2 in s1, but it is not chosen. If n1 stops now, n5 can win an election, because t3 is
    /// higher than t2, and it then overwrites s1. When n2 and n3 also have t4 in s2, n5 can no longer win. So s1 and s2
    /// are chosen together.
    fn count(&mut self, out: &mut Effects<V>) {
        let Role::Leader(leading) = &self.role else { return };
        let mut ends: Vec<Slot> = leading.followers.values().map(|it| it.matched).chain([leading.own]).collect();
        ends.sort_unstable_by(|one, other| other.cmp(one));
        let of_term = |end: &Slot| self.log.position(*end).is_some_and(|position| position.term == self.term);
        let voters = self.voters();
        let counts = |end: &Slot| voters.is_phase2(leading.having(self.id, *end));
        let chosen = ends.into_iter().find(|end| counts(end)).filter(of_term);
        if let Some(chosen) = chosen.filter(|chosen| self.chosen < *chosen) {
            self.learn(chosen, out);
        }
        let everywhere = self.leading().map_or(Slot(0), |leading| leading.everywhere());
        self.log.learned_by_all(everywhere);
    }
    // ANCHOR_END: count

    // ANCHOR: behind
    /// A follower has a different entry before slot `refused`, or none. The leader goes back to the last position where
    /// both logs may be equal. One step skips all entries that the follower does not have, or a whole term.
    pub(crate) fn behind(&mut self, from: NodeId, refused: Slot, hint: Position, out: &mut Effects<V>) {
        let meet = self.log.meet(hint);
        let Some(it) = self.leading().and_then(|leading| leading.followers.get_mut(&from)) else { return };
        let news = match it.state {
            ProgressState::Probe => refused == it.next,
            ProgressState::Replicate => it.matched < refused && refused <= it.next,
            ProgressState::Snapshot { .. } => false,
        };
        let next = meet.max(it.matched);
        if news && next < refused {
            (it.state, it.next) = (ProgressState::Probe, next);
            self.supply(from, out);
        }
    }
    // ANCHOR_END: behind

    /// A follower has received this many bytes of a snapshot. The leader sends more before all parts have arrived, so that
    /// the link is never idle.
    pub(crate) fn received(&mut self, from: NodeId, upto: Slot, bytes: u64, out: &mut Effects<V>) {
        self.log.read_snapshot(upto);
        let Some(it) = self.leading().and_then(|leading| leading.followers.get_mut(&from)) else { return };
        if let ProgressState::Snapshot { upto: of, bytes: had, sent } = &mut it.state
            && *of == upto
        {
            // A part that has arrived twice causes two answers. Only the first one asks for more.
            let is_news = *had < bytes;
            it.progressed |= is_news;
            *had = bytes;
            if is_news && *sent <= bytes.saturating_add(AHEAD) {
                self.supply(from, out);
            }
        }
    }

    // ANCHOR: tick
    /// At regular intervals: sends a heartbeat, and repeats messages to followers that have made no progress for too long:
    /// see [`Patience`].
    pub(crate) fn tick(&mut self, out: &mut Effects<V>) {
        let Some(leading) = self.leading() else { return };
        let mut again = Vec::new();
        for (node, it) in &mut leading.followers {
            let waits = it.state != ProgressState::Replicate || it.matched < it.next;
            if !waits {
                it.patience = Patience::default();
            } else if it.patience.is_over(core::mem::take(&mut it.progressed)) {
                match &mut it.state {
                    ProgressState::Replicate => (it.state, it.next) = (ProgressState::Probe, it.matched),
                    ProgressState::Snapshot { bytes, sent, .. } => *sent = *bytes,
                    ProgressState::Probe => {}
                }
                again.push(*node);
            }
        }
        self.reads.tick(out);
        self.question(out);
        again.into_iter().for_each(|node| self.supply(node, out));
        out.set_timer(Timer::Heartbeat);
    }

    /// Sends a heartbeat to all followers. It also asks whether they know a higher term, and reads wait for the answers
    /// (§8).
    pub(crate) fn question(&mut self, out: &mut Effects<V>) {
        loop {
            let Some(leading) = self.leading() else { return };
            let mut ends = BTreeMap::<Slot, NodeSet>::new();
            for (node, it) in &leading.followers {
                ends.entry(it.matched).or_default().insert(*node);
            }
            for (end, nodes) in ends {
                // These followers have certainly stored all entries before this position, so they cannot refuse the
                // heartbeat.
                let before = self.log.position(end).unwrap_or(Position::ORIGIN);
                out.send(nodes, self.entries(before, false));
            }
            if !self.reads.confirm(self.id, self.reads.round(), &self.voters(), out) {
                return;
            }
        }
    }

    /// A follower knew no higher term when it received the message with this `round`.
    pub(crate) fn answered(&mut self, from: NodeId, round: u64, out: &mut Effects<V>) {
        if self.leads().is_some() && from != self.id {
            self.detector.alive(from);
            if self.reads.confirm(from, round, &self.voters(), out) {
                self.question(out);
            }
        }
    }
    // ANCHOR_END: tick
}

/// The maximum number of entries in flight to one follower.
const PAGE: u64 = 64;
/// The number of bytes of a snapshot that are sent together.
const PAGE_BYTES: u64 = (PART * PARTS) as u64;
/// The leader sends the next bytes of a snapshot as soon as at most this many are in flight.
const AHEAD: u64 = 3 * PAGE_BYTES;
