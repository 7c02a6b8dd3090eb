//! Catching up: fetches missing values from other nodes, one *page* at a time. A page is the reply to one `Fetch`, and
//! holds either up to [`SLOTS_PER_FETCH`] values or up to [`PARTS_PER_FETCH`] parts of a snapshot.
//!
//! A learner that detects loss uses `selective.rs` to decide what to request. Both kinds receive snapshots here.

use paxos_messages::{
    Slot,
    multi::{Effects, MAX_PART_BYTES, Message, PARTS_PER_FETCH, Record, RetryBackoff, SnapshotAssembler, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::{Learner, SLOTS_PER_FETCH, held::Held, transfers::is_opening_part};

/// The values that this node has requested: all slots below `until`, or the first `bytes` bytes of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Fetching {
    until: Slot,
    bytes: u64,
    /// The slots learned and snapshot bytes received as of the last call of `fetch` or `fetch_again`.
    progress: (Slot, u64),
    /// The backoff that decides when the request is retried.
    backoff: RetryBackoff,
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

    /// If this node is behind, asks the nodes in `targets` for the next missing values.
    ///
    /// The node may already know some later values, for example from proposals that it has received since it
    /// restarted or reconnected. It therefore asks only for the values before the first one that it knows.
    ///
    /// With [loss detection](Self::with_loss_detection), a learner that is already waiting for one of these nodes
    /// treats this call like [`fetch_again`](Self::fetch_again), so don't repeat it more often than that.
    pub fn fetch(&mut self, targets: NodeSet, out: &mut Effects<V>) {
        if self.requests.is_enabled {
            return self.fetch_selectively(targets, out);
        }

        let backoff = self.fetching.take().map_or_else(RetryBackoff::default, |page| page.backoff);
        if self.is_behind() && !targets.is_empty() {
            if self.log.cannot_resume_from(targets) {
                self.log.discard_partial_snapshot(); // another node's copy of the snapshot may have different bytes
            }

            // Nothing has been requested yet beyond what this node already has.
            let until = self.learned();
            let progress = self.progress();
            self.fetching = Some(Fetching { until, bytes: progress.1, progress, backoff });
            self.request_next_page(targets, out);
        }
    }

    /// Asks for the page after the values that this node has already requested.
    fn request_next_page(&mut self, targets: NodeSet, out: &mut Effects<V>) {
        let Some(page) = &mut self.fetching else { return };
        // Tell the sender what this node already has: the start of a snapshot, or the next value that it knows.
        let next_known = self.open.first_chosen().filter(|next_known| *next_known > page.until);
        let (first_slot, already_held) = match self.log.partial_snapshot() {
            Some((upto, _)) => (self.log.end, Held::Snapshot { upto, bytes: page.bytes }),
            None => (page.until, next_known.map_or(Held::Nothing, Held::Value)),
        };

        page.until = Slot(page.until.0.saturating_add(SLOTS_PER_FETCH)).min(next_known.unwrap_or(Slot::END));
        page.bytes += PAGE_BYTES;
        out.send(targets, Message::Fetch { from: first_slot, partial: already_held.to_partial() });
    }

    /// The end (exclusive) of the range of slots that this node would send in reply to a `Fetch` for `first_slot` with
    /// this `partial` field.
    #[must_use]
    pub fn page_end(&self, first_slot: Slot, partial: Option<(Slot, u64)>) -> Slot {
        self.log.page_end(first_slot, partial)
    }

    /// Whether the reply to a [`fetch`](Self::fetch) is still incomplete.
    #[must_use]
    pub const fn is_fetching(&self) -> bool {
        self.fetching.is_some() || !self.requests.source.is_empty()
    }

    /// Retries the fetch from the nodes in `targets`, unless the rest of a reply may still be in flight (see
    /// [`RetryBackoff`] for the timeout). Call this at regular intervals.
    pub fn fetch_again(&mut self, targets: NodeSet, out: &mut Effects<V>) {
        if self.requests.is_enabled {
            return self.retry_lost(targets, out);
        }

        let progress = self.progress();
        let is_lost = self.fetching.as_mut().is_none_or(|page| {
            let previous = core::mem::replace(&mut page.progress, progress);
            page.backoff.should_retry(previous != progress)
        });

        if is_lost {
            // During a snapshot transfer, try the current sender a few more times first.
            let targets = self.log.transfers.retry_sender().unwrap_or(targets);
            self.fetch(targets, out);
        }
    }

    /// Continues the transfer after a reply from node `from`. It requests the next page before the earlier ones have
    /// fully arrived, so that the link is never idle, and ends the transfer once no values are missing.
    pub fn continue_fetch(&mut self, from: NodeId, out: &mut Effects<V>) {
        if self.requests.is_enabled {
            return self.on_reply(from, out);
        }

        let Some(page) = self.fetching else { return };
        let (learned, received_bytes) = self.progress();
        let sender = NodeSet::only(from);
        if self.is_behind() && self.log.cannot_resume_from(sender) {
            return; // a late reply must not end a transfer from another node
        }
        // If everything requested has arrived, start a new request or end the transfer.
        if !self.is_behind() || learned >= page.until || received_bytes >= page.bytes {
            return self.fetch(sender, out);
        }

        // Otherwise request more once little is left in flight, provided that there is more to fetch.
        let needs_next_page = if received_bytes > 0 {
            page.bytes - received_bytes <= PREFETCH_THRESHOLD_BYTES && page.bytes < self.log.incoming_size()
        } else {
            let is_next_value_known = self.open.first_chosen() == Some(page.until);
            page.until.0 - learned.0 <= SLOTS_PER_FETCH / 2 && page.until < self.goal && !is_next_value_known
        };
        if needs_next_page {
            self.request_next_page(sender, out);
        }
    }

    /// Handles one part of a snapshot, following the numbered rules in `transfers.rs`. `make_record` wraps the part so
    /// that it can be written to disk.
    pub(super) fn receive_part(
        &mut self,
        from: NodeId,
        part: SnapshotPart,
        make_record: impl Fn(SnapshotPart) -> Record<V>,
        out: &mut Effects<V>,
    ) {
        if part.offset == 0 && !SnapshotAssembler::new().add_part(&part) {
            return; // a part that can't start a snapshot must not end a transfer
        }

        let sender = NodeSet::only(from);
        // An *opening part* is a short first part that makes up a whole reply.
        let is_opening = is_opening_part(&part);
        // An empty opening part means that the sender can't continue, so the transfer has to start over (rule 2).
        if is_opening && part.part.is_empty() {
            if self.log.partial_snapshot().is_some() && !self.log.cannot_resume_from(sender) {
                self.log.discard_partial_snapshot();
                self.fetch(sender, out);
            }
            return;
        }

        // A first part restarts the transfer (rule 1).
        if part.offset == 0 && part.upto > self.learned() && (is_opening || !self.has_equal_snapshots()) {
            self.log.discard_partial_snapshot();
        }
        if self.log.cannot_resume_from(sender) {
            return;
        }
        if self.requests.is_enabled {
            return self.on_part(from, part, make_record, out);
        }

        self.add_snapshot_part(part, make_record, out);
        self.log.transfers.set_sender(self.log.partial_snapshot().map(|_| from));
        if is_opening { self.fetch(sender, out) } else { self.continue_fetch(from, out) }
    }

    /// Adds one part of a snapshot. Once the last part arrives, the snapshot replaces all slots below its `upto`.
    /// `make_record` wraps the part so that it can be written to disk.
    pub(super) fn add_snapshot_part(
        &mut self,
        part: SnapshotPart,
        make_record: impl FnOnce(SnapshotPart) -> Record<V>,
        out: &mut Effects<V>,
    ) {
        self.goal = self.goal.max(part.upto);
        if self.log.add_part(&part) {
            out.persist(make_record(part));
            if self.log.install_if_complete() {
                self.complete_page();
                self.open.forget_below(self.learned());
                self.proposed.forget_below(self.learned());
                self.log.deliver_all(out);
            }
            self.advance(out);
        }
    }

    /// Marks the current page as complete, because the end of a snapshot is the last message of its page.
    fn complete_page(&mut self) {
        let learned = self.learned();
        if let Some(page) = &mut self.fetching {
            page.until = learned;
        }
    }

    /// This learner's progress: the number of slots learned, and the number of bytes received of a new snapshot.
    pub fn progress(&self) -> (Slot, u64) {
        (self.learned(), self.log.partial_snapshot().map_or(0, |(_, bytes)| bytes))
    }
}

/// The number of snapshot bytes in the reply to one `Fetch`.
const PAGE_BYTES: u64 = (MAX_PART_BYTES * PARTS_PER_FETCH) as u64;
/// The learner requests more of a snapshot as soon as no more than this many bytes are in flight.
const PREFETCH_THRESHOLD_BYTES: u64 = 3 * PAGE_BYTES;
