//! Requests whose callers have gone, or have got no answer in time.
//!
//! A withdrawn request is sent to no node any more. If it was never sent, it is never executed. A write that was sent
//! may still be chosen, but it is never executed after a write that this node takes after its answer: see `relay.rs`. A
//! vote for it could otherwise be found hours later, so the node makes such a write itself, as a *fence*.
//!
//! A caller that must take back the effect of such a write needs its outcome. So it can ask the node to follow the
//! write.

use alloc::vec::Vec;

use paxos_kv::Fold;
use paxos_process::EffectsOf;
use prost::Message as _;

use super::{Hosted, Member, answer, leader::RELAYED};
use crate::{Answer, Call, Error, Request, envelope::Notice};

impl<S: Hosted> Member<S> {
    /// Returns the answer to a notice without a call, or `None` if it says nothing.
    pub(super) fn on_notice(&mut self, notice: &Notice, out: &mut EffectsOf<Self>) -> Option<Answer> {
        if let Some(id) = notice.collects {
            self.service.part_mut().decoded.remove(&id);
            return Some(self.followed.remove(&id).flatten().unwrap_or(Err(Error::TimedOut)));
        }
        let id = notice.withdraws?;
        match self.relay.withdraw(id) {
            Some(true) => self.finish(id, Err(Error::TimedOut), out),
            Some(false) => {}
            None => self.withdraw_from_backlog(id, out),
        }
        Some(Ok(Vec::new()))
    }

    /// Ends a relayed request. `result` can also be the late answer to a followed write.
    pub(super) fn finish(&mut self, id: u64, mut result: Answer, out: &mut EffectsOf<Self>) {
        self.backlog.sent.remove(&id);
        let Some(waiting) = self.relay.remove(id) else {
            return self.followed.get_mut(&id).into_iter().for_each(|late| *late = Some(result.clone()));
        };
        if result == Err(Error::TimedOut) && (waiting.may_be_chosen() || waiting.token == FENCE) {
            self.fence = Some(Fold::new().word(id).finish());
        }
        if self.followed.contains_key(&id) && result == Err(Error::TimedOut) {
            if waiting.may_be_chosen() {
                return answer(waiting.token, result, out); // the clerk keeps the call, so that it makes the answer
            }
            // The write has waited for a leader or for room. These errors say that there is nothing to follow.
            result = Err(if self.asked.0.is_none() { Error::NoLeader } else { Error::TooManyRequests });
        }
        self.followed.remove(&id);
        self.service.part_mut().decoded.remove(&id);
        if waiting.token != FENCE {
            answer(waiting.token, result, out);
        }
    }

    /// Relays the fence that is due, if there is a leader and room.
    pub(super) fn relay_fence(&mut self) {
        let Some(id) = self.fence.filter(|_| self.asked.0.is_some()) else { return };
        let request = Request::new(id, Call::without_effect());
        if self.relay_call(FENCE, &request, request.encode_to_vec().into(), Call::without_effect()).is_ok() {
            self.fence = None;
        }
    }
}

/// The token of a fence. No client has it.
const FENCE: u64 = RELAYED;
