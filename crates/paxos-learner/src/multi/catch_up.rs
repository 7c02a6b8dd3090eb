//! Catching up: fetches missing values from other nodes, one page at a time. A learner that detects loss uses
//! `selective.rs` instead.

use paxos_messages::{
    Slot,
    multi::{Effects, Incoming, Message, PART, PARTS, Patience, Record, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::{Learner, PAGE, held::Held, transfers::is_opening};

/// The values that this node has requested: all slots below `until`, or the first `bytes` bytes of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Fetching {
    until: Slot,
    bytes: u64,
    /// The progress at the last call of `fetch` or `fetch_again`.
    progress: (Slot, u64),
    patience: Patience,
}

impl<V: Value> Learner<V> {
    /// Whether another node has reported chosen slots that this node hasn't learned yet.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.learned() < self.goal
    }

    /// Records that another node reports all slots below `goal` as chosen.
    pub fn note_chosen_below(&mut self, goal: Slot) {
        self.goal = self.goal.max(goal);
    }

    /// If this node is behind, asks the nodes in `whom` for the next missing values.
    ///
    /// The node may already know some later values, for example from proposals that it has received since it came back.
    /// It therefore asks only for the values before the first one that it knows.
    ///
    /// With [loss detection](Self::with_loss_detection), a learner that is already waiting for one of these nodes
    /// treats this call like [`fetch_again`](Self::fetch_again), so don't repeat it more often than that.
    pub fn fetch(&mut self, whom: NodeSet, out: &mut Effects<V>) {
        if self.requests.is_on {
            return self.fetch_selectively(whom, out);
        }
        let patience = self.fetching.take().map_or_else(Patience::default, |page| page.patience);
        if self.is_behind() && !whom.is_empty() {
            if self.log.is_foreign_to(whom) {
                self.log.forget_partial(); // another node's copy of the snapshot may have different bytes
            }
            let (until, progress) = (self.learned(), self.progress());
            self.fetching = Some(Fetching { until, bytes: progress.1, progress, patience });
            self.next_page(whom, out);
        }
    }

    /// Asks for the page after the values that this node has already requested.
    fn next_page(&mut self, whom: NodeSet, out: &mut Effects<V>) {
        let Some(page) = &mut self.fetching else { return };
        let known = self.open.first_chosen().filter(|known| page.until < *known);
        let (from, held) = match self.log.partial() {
            Some((upto, _)) => (self.log.end, Held::Snapshot { upto, bytes: page.bytes }),
            None => (page.until, known.map_or(Held::Nothing, Held::Value)),
        };
        page.until = Slot(page.until.0.saturating_add(PAGE)).min(known.unwrap_or(Slot::END));
        page.bytes += PAGE_BYTES;
        out.send(whom, Message::Fetch { from, partial: held.to_field() });
    }

    /// The end (exclusive) of the range of slots that this node would send in reply to a `Fetch` with these fields.
    #[must_use]
    pub fn page_end(&self, from: Slot, partial: Option<(Slot, u64)>) -> Slot {
        self.log.page_end(from, partial)
    }

    /// Whether the reply to a [`fetch`](Self::fetch) is still incomplete.
    #[must_use]
    pub const fn is_fetching(&self) -> bool {
        self.fetching.is_some() || !self.requests.source.is_empty()
    }

    /// Asks the nodes in `whom` for missing values, unless the rest of a reply may still be on its way (see
    /// [`Patience`]). Call this at regular intervals.
    pub fn fetch_again(&mut self, whom: NodeSet, out: &mut Effects<V>) {
        if self.requests.is_on {
            return self.retry_lost(whom, out);
        }
        let progress = self.progress();
        let is_lost = self.fetching.as_mut().is_none_or(|page| {
            let before = core::mem::replace(&mut page.progress, progress);
            page.patience.is_over(before != progress)
        });
        if is_lost {
            let whom = self.log.transfers.ask_sender_again().unwrap_or(whom);
            self.fetch(whom, out);
        }
    }

    /// Asks `from` for the next page before the earlier ones have fully arrived, so that the link is never idle. Ends
    /// the transfer once no values are missing.
    pub fn turn_page(&mut self, from: NodeId, out: &mut Effects<V>) {
        if self.requests.is_on {
            return self.on_reply(from, out);
        }
        let Some(page) = self.fetching else { return };
        let ((learned, bytes), whom) = (self.progress(), NodeSet::only(from));
        if self.is_behind() && self.log.is_foreign_to(whom) {
            return; // a late reply must not end a transfer from another node
        }
        if !self.is_behind() || page.until <= learned || page.bytes <= bytes {
            return self.fetch(whom, out);
        }
        let is_more_missing = if 0 < bytes {
            page.bytes - bytes <= AHEAD && page.bytes < self.log.total()
        } else {
            let is_known = self.open.first_chosen() == Some(page.until);
            page.until.0 - learned.0 <= PAGE / 2 && page.until < self.goal && !is_known
        };
        if is_more_missing {
            self.next_page(whom, out);
        }
    }

    /// Handles one part of a snapshot, following the rules in `transfers.rs`.
    pub(super) fn receive_part(
        &mut self,
        from: NodeId,
        part: SnapshotPart,
        record: impl Fn(SnapshotPart) -> Record<V>,
        out: &mut Effects<V>,
    ) {
        if part.offset == 0 && !Incoming::new().take(&part) {
            return; // a part that can't start a snapshot must not end a transfer
        }
        let (sender, is_opening) = (NodeSet::only(from), is_opening(&part));
        if is_opening && part.part.is_empty() {
            if self.log.partial().is_some() && !self.log.is_foreign_to(sender) {
                self.log.forget_partial();
                self.fetch(sender, out);
            }
            return;
        }
        if part.offset == 0 && self.learned() < part.upto && (is_opening || !self.has_equal_snapshots()) {
            self.log.forget_partial();
        }
        if self.log.is_foreign_to(sender) {
            return;
        }
        if self.requests.is_on {
            return self.on_part(from, part, record, out);
        }
        self.snapshot(part, record, out);
        self.log.transfers.set_sender(self.log.partial().map(|_| from));
        if is_opening { self.fetch(sender, out) } else { self.turn_page(from, out) }
    }

    /// Adds one part of a snapshot. Once the last part arrives, the snapshot replaces all slots below its `upto`.
    /// `record` wraps the part so that it can be written to disk.
    pub(super) fn snapshot(
        &mut self,
        part: SnapshotPart,
        record: impl FnOnce(SnapshotPart) -> Record<V>,
        out: &mut Effects<V>,
    ) {
        self.goal = self.goal.max(part.upto);
        if self.log.take(&part) {
            out.persist(record(part));
            if self.log.install() {
                self.page_ends();
                self.open.forget_below(self.learned());
                self.proposed.forget_below(self.learned());
                self.log.tell(out);
            }
            self.advance(out);
        }
    }

    /// Marks the current page as complete, because the end of a snapshot is the last message of its page.
    fn page_ends(&mut self) {
        let learned = self.learned();
        self.fetching.iter_mut().for_each(|page| page.until = learned);
    }

    /// This learner's progress: the number of slots learned, and the number of bytes received of a new snapshot.
    pub fn progress(&self) -> (Slot, u64) {
        (self.learned(), self.log.partial().map_or(0, |(_, bytes)| bytes))
    }
}

/// The number of snapshot bytes in the reply to one `Fetch`.
const PAGE_BYTES: u64 = (PART * PARTS) as u64;
/// The learner requests more of a snapshot as soon as no more than this many bytes are in flight.
const AHEAD: u64 = 3 * PAGE_BYTES;
