//! Catching up on a network that loses messages: see [`Learner::with_loss_detection`].
//!
//! In `catch_up.rs`, one lost value holds up the whole transfer. Here the learner keeps requesting later values while
//! it waits, and retries exactly the ones that were lost, as in the selective repeat of transport protocols.

use paxos_messages::{
    Slot,
    multi::{Effects, Message, Record, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::{Learner, requests::Requests, transfers::is_opening_part};

impl<V: Value> Learner<V> {
    /// Sets whether this learner tells lost values from delayed ones, which lets it catch up quickly on a lossy network
    /// without flooding a slow one: see [`Outstanding`](paxos_messages::multi::Outstanding). Enable this on a real
    /// network, before the first event. It is off by default so that recorded runs can be replayed.
    #[must_use]
    pub fn with_loss_detection(mut self, is_enabled: bool) -> Self {
        self.requests = Requests::new(is_enabled);
        self
    }

    /// Starts requesting the missing values from `targets`. If the learner is already waiting for replies, and
    /// `targets` includes its *source* (the nodes from which it is fetching), it retries only the lost requests.
    pub(super) fn fetch_selectively(&mut self, targets: NodeSet, out: &mut Effects<V>) {
        if self.requests.source.is_subset(targets) {
            self.retry_lost(targets, out);
        } else {
            self.switch_source(targets, out);
        }
    }

    /// Requests the missing values from `targets`, including those that have already been requested from other nodes.
    fn switch_source(&mut self, targets: NodeSet, out: &mut Effects<V>) {
        if self.is_behind() && !targets.is_empty() && self.log.cannot_resume_from(targets) {
            self.log.discard_partial_snapshot(); // another node's copy of the snapshot may have different bytes
        }

        self.requests.source = targets;
        self.requests.retry_all();
        self.send_requests(out);
    }

    /// Retries the requests that appear to be lost. The learner switches to `targets` only if its source is silent.
    pub(super) fn retry_lost(&mut self, targets: NodeSet, out: &mut Effects<V>) {
        self.sync_requests_with_log();
        let is_silent = self.requests.tick();
        if !self.requests.is_waiting() {
            return self.switch_source(targets, out);
        }

        if is_silent {
            let targets = self.log.transfers.retry_sender().unwrap_or(targets);
            if !self.requests.source.is_subset(targets) || self.log.cannot_resume_from(targets) {
                return self.switch_source(targets, out);
            }
            self.requests.source = targets;
        }
        self.send_requests(out);
    }

    /// Notes that node `from` has sent the value of `slot`. Call this before the learner handles the `Learn`.
    pub(super) fn note_value_received(&mut self, from: NodeId, slot: Slot) {
        // A node that sends the value needed next still has the log, so it won't send the rest of a snapshot.
        if slot == self.learned() && self.requests.source.contains(from) {
            self.log.discard_partial_snapshot();
        }
        self.requests.on_value(slot);
    }

    /// Handles a snapshot part from a node that may continue the transfer, and any later parts that have arrived before
    /// it.
    pub(super) fn on_part(
        &mut self,
        from: NodeId,
        part: SnapshotPart,
        make_record: impl Fn(SnapshotPart) -> Record<V>,
        out: &mut Effects<V>,
    ) {
        // A first part starts the transfer and fixes its sender. Any other part is buffered until it is next in line.
        let is_first = part.offset == 0 && part.upto > self.learned();
        let has_more_parts = !is_opening_part(&part);
        if is_first {
            self.requests.source = NodeSet::only(from);
            if !self.has_equal_snapshots() {
                self.requests.discard_early_parts();
            }
            self.add_snapshot_part(part, &make_record, out);
        } else {
            self.requests.on_part(&part);
        }

        // Add the buffered parts that follow on from the bytes received so far.
        while let Some(next_part) = self.requests.take_early_part(self.progress().1) {
            self.add_snapshot_part(next_part, &make_record, out);
        }
        self.log.transfers.set_sender(self.log.partial_snapshot().map(|_| from));

        // A full-size first part is followed by the rest of its reply, which needn't be requested.
        if is_first && has_more_parts {
            self.sync_requests_with_log();
            self.requests.expect_first_page();
        }
        self.on_reply(from, out);
    }

    /// Requests more values as earlier ones arrive. If several nodes were asked, the first one to reply is enough.
    pub(super) fn on_reply(&mut self, from: NodeId, out: &mut Effects<V>) {
        if self.requests.source.contains(from) {
            self.requests.source = NodeSet::only(from);
        }
        self.send_requests(out);
    }

    /// Sends a `Fetch` for each range of lost values, and for as many further missing values as the limits allow.
    fn send_requests(&mut self, out: &mut Effects<V>) {
        if !self.is_behind() || self.requests.source.is_empty() {
            self.requests.source = NodeSet::EMPTY;
            return self.requests.clear();
        }

        // Fetching values whose proposals are still queued would make a slow link carry everything twice.
        let end = if self.requests.are_proposals_late() { self.goal.min(self.proposed.end()) } else { self.goal };

        self.sync_requests_with_log();
        let was_idle = !self.requests.is_waiting();
        while let Some(slot) = self.requests.next_slot(end) {
            if !self.open.is_chosen(slot) {
                self.requests.request_slot(slot);
            }
        }

        while let Some((first_slot, partial)) = self.requests.next_fetch(self.learned(), was_idle) {
            out.send(self.requests.source, Message::Fetch { from: first_slot, partial });
        }
    }

    /// Tells the request bookkeeping how far the log and any incoming snapshot have got.
    fn sync_requests_with_log(&mut self) {
        self.requests.sync_with_log(self.learned(), self.log.partial_snapshot(), self.log.incoming_size());
    }
}
