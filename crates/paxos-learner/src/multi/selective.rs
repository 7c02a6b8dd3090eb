//! Catching up on a network that loses messages: see [`Learner::with_loss_detection`].
//!
//! In `catch_up.rs`, one lost value holds up the whole transfer. Here the learner keeps requesting later values while
//! it waits, and retries exactly the ones that were lost, as in the selective repeat of transport protocols.

use paxos_messages::{
    Slot,
    multi::{Effects, Message, Record, SnapshotPart},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::{Learner, requests::Requests, transfers::is_opening};

impl<V: Value> Learner<V> {
    /// Sets whether this learner tells lost values from delayed ones, which lets it catch up quickly on a lossy network
    /// without flooding a slow one: see [`Outstanding`](paxos_messages::multi::Outstanding). Enable this on a real
    /// network, before the first event. It is off by default so that recorded runs can be replayed.
    #[must_use]
    pub fn with_loss_detection(mut self, is_on: bool) -> Self {
        self.requests = Requests::new(is_on);
        self
    }

    /// Starts requesting the missing values from `whom`, unless the learner is already waiting for one of those nodes.
    pub(super) fn fetch_selectively(&mut self, whom: NodeSet, out: &mut Effects<V>) {
        if self.requests.source.is_subset(whom) {
            self.retry_lost(whom, out);
        } else {
            self.turn_to(whom, out);
        }
    }

    /// Requests the missing values from `whom`, including those that have already been requested from other nodes.
    fn turn_to(&mut self, whom: NodeSet, out: &mut Effects<V>) {
        if self.is_behind() && !whom.is_empty() && self.log.is_foreign_to(whom) {
            self.log.forget_partial(); // another node's copy of the snapshot may have different bytes
        }
        self.requests.source = whom;
        self.requests.retry_all();
        self.send_requests(out);
    }

    /// Retries the requests that appear to be lost. The learner turns to `whom` only if its source is silent.
    pub(super) fn retry_lost(&mut self, whom: NodeSet, out: &mut Effects<V>) {
        self.follow_log();
        let is_silent = self.requests.tick();
        if !self.requests.is_waiting() {
            return self.turn_to(whom, out);
        }

        if is_silent {
            let whom = self.log.transfers.ask_sender_again().unwrap_or(whom);
            if !self.requests.source.is_subset(whom) || self.log.is_foreign_to(whom) {
                return self.turn_to(whom, out);
            }
            self.requests.source = whom;
        }
        self.send_requests(out);
    }

    /// Called before the learner handles a `Learn` for `slot`.
    pub(super) fn note_value(&mut self, from: NodeId, slot: Slot) {
        // A node that sends the value needed next still has the log, so it won't send the rest of a snapshot.
        if slot == self.learned() && self.requests.source.contains(from) {
            self.log.forget_partial();
        }
        self.requests.on_value(slot);
    }

    /// Handles a part from a node that may continue the transfer, and any later parts that have arrived before it.
    pub(super) fn on_part(
        &mut self,
        from: NodeId,
        part: SnapshotPart,
        record: impl Fn(SnapshotPart) -> Record<V>,
        out: &mut Effects<V>,
    ) {
        let is_first = part.offset == 0 && self.learned() < part.upto;
        let has_more = !is_opening(&part);
        if is_first {
            self.requests.source = NodeSet::only(from);
            if !self.has_equal_snapshots() {
                self.requests.forget_parts();
            }
            self.snapshot(part, &record, out);
        } else {
            self.requests.on_part(&part);
        }

        while let Some(next) = self.requests.take_part(self.progress().1) {
            self.snapshot(next, &record, out);
        }
        self.log.transfers.set_sender(self.log.partial().map(|_| from));

        if is_first && has_more {
            self.follow_log();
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

    /// Sends a `Fetch` for each range of lost values, and for as many further missing values as there is room for.
    fn send_requests(&mut self, out: &mut Effects<V>) {
        if !self.is_behind() || self.requests.source.is_empty() {
            self.requests.source = NodeSet::EMPTY;
            return self.requests.clear();
        }

        // Fetching values whose proposals are still queued would make a slow link carry everything twice.
        let end = if self.requests.are_proposals_late() { self.goal.min(self.proposed.end()) } else { self.goal };

        self.follow_log();
        let was_idle = !self.requests.is_waiting();
        while let Some(slot) = self.requests.next_slot(end) {
            if !self.open.is_chosen(slot) {
                self.requests.add(slot);
            }
        }

        while let Some((from, partial)) = self.requests.next_fetch(self.learned(), was_idle) {
            out.send(self.requests.source, Message::Fetch { from, partial });
        }
    }

    fn follow_log(&mut self) {
        self.requests.follow(self.learned(), self.log.partial(), self.log.total());
    }
}
