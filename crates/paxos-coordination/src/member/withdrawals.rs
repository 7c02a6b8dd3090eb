//! Finishes requests, including those that time out and those that are *withdrawn* because their caller has gone away.
//!
//! The program that runs the node withdraws a request by sending a [`Notice`]. A withdrawn request is no longer sent to
//! any node. If it was never sent, it is never executed.
//!
//! A write that was already sent may still be chosen after this node has reported a timeout. It can no longer be
//! executed, however, once a write that the node received after that timeout has been executed (see `relay.rs`).
//! Without such a later write, a leader could find a vote for the old one hours afterwards. The node therefore issues a
//! no-op write of its own, called a *fence*.
//!
//! A caller that may have to undo such a write needs to know its outcome. It can ask the node to *follow* the write,
//! which makes the node keep the response even after the timeout.

use alloc::vec::Vec;

use paxos_kv::DigestHasher;
use paxos_process::EffectsOf;
use prost::Message as _;

use super::{Hosted, Member, leader::FIRST_RELAYED_TOKEN, respond};
use crate::{Answer, Call, Error, Request, envelope::Notice};

impl<S: Hosted> Member<S> {
    /// Handles a notice that came without a call: either a request for a followed write's late response, or a
    /// withdrawal. Returns its response, or `None` if the notice is neither.
    pub(super) fn on_notice(&mut self, notice: &Notice, out: &mut EffectsOf<Self>) -> Option<Answer> {
        if let Some(id) = notice.late_response_id {
            self.service.part_mut().decoded_writes.remove(&id);
            return Some(self.followed_writes.remove(&id).flatten().unwrap_or(Err(Error::TimedOut)));
        }

        let id = notice.withdrawn_id?;
        match self.relay.withdraw(id) {
            Some(can_finish_now) if can_finish_now => self.finish_request(id, Err(Error::TimedOut), out),
            Some(_) => {} // the write was already sent, so the relay times it out later
            None => self.withdraw_from_backlog(id, out),
        }
        Some(Ok(Vec::new()))
    }

    /// Finishes a relayed request and responds to its client. If the request has already timed out and is a followed
    /// write, this stores `result` as its late response.
    pub(super) fn finish_request(&mut self, id: u64, mut result: Answer, out: &mut EffectsOf<Self>) {
        self.backlog.in_flight_writes.remove(&id);
        let Some(pending) = self.relay.remove(id) else {
            if let Some(late_response) = self.followed_writes.get_mut(&id) {
                *late_response = Some(result);
            }
            return;
        };

        // A write that timed out after being sent needs a fence, and a fence that timed out needs another. Hashing the
        // old request ID gives a new one without a random number generator.
        if result == Err(Error::TimedOut) && (pending.may_be_chosen() || pending.token == FENCE_TOKEN) {
            self.next_fence_id = Some(DigestHasher::new().word(id).finish());
        }

        if self.followed_writes.contains_key(&id) && result == Err(Error::TimedOut) {
            if pending.may_be_chosen() {
                // Keep the decoded call, so that a response is built if the write is applied later.
                return respond(pending.token, result, out);
            }
            // The write was still waiting for a leader or for capacity. These errors tell the caller that there is
            // nothing to follow.
            result = Err(if self.known_leader.is_none() { Error::NoLeader } else { Error::TooManyRequests });
        }

        self.followed_writes.remove(&id);
        self.service.part_mut().decoded_writes.remove(&id);
        if pending.token != FENCE_TOKEN {
            respond(pending.token, result, out);
        }
    }

    /// Relays the pending fence, provided that there is a leader and the relay has capacity.
    pub(super) fn relay_fence(&mut self) {
        let Some(id) = self.next_fence_id.filter(|_| self.known_leader.is_some()) else { return };
        let request = Request::new(id, Call::without_effect());
        if self.relay_call(FENCE_TOKEN, &request, request.encode_to_vec().into(), Call::without_effect()).is_ok() {
            self.next_fence_id = None;
        }
    }
}

/// The client token that marks a request as a fence, whose response is discarded. No real client uses it.
const FENCE_TOKEN: u64 = FIRST_RELAYED_TOKEN;
