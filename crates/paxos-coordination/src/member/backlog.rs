//! Long work for clients waits for its turn, because a node does not vote while it works.
//!
//! After each batch of events, the watches get one [`ROUND`] of work, and so do the long reads and the long writes. If
//! they have used it, they rest for about as long as they have worked. Meanwhile the node handles only messages and
//! short calls.

use alloc::collections::{BTreeSet, VecDeque};
use core::time::Duration;

use paxos_kv::Timer;
use paxos_messages::Bytes;
use paxos_process::EffectsOf;
use prost::Message as _;

use super::{Hosted, Member, answer};
use crate::{
    Answer, Call, Error, Request,
    cost::{Cost, ROUND},
    range::PAGE,
    relay::REQUEST_TICKS,
};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Backlog {
    /// Each read has its token and ID, and the arguments of [`Member::read`]. It may see any later state of the store.
    reads: VecDeque<(u64, u64, Call, i64)>,
    writes: VecDeque<Write>,
    /// The size of all these calls.
    bytes: usize,
    /// The IDs of the long writes on their way. The next ones wait for them, so that no batch of the log has many.
    pub(super) sent: BTreeSet<u64>,
    /// How often the timer [`REST`] must fire before the next round.
    rests: usize,
}

/// The arguments of [`Member::relay_call`], and the ticks for which they have waited.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Write {
    token: u64,
    request: Request,
    bytes: Bytes,
    call: Call,
    age: u8,
}

impl<S: Hosted> Member<S> {
    /// Returns the answer to a short read. A long one waits.
    pub(super) fn read_soon(&mut self, token: u64, id: u64, call: Call, seconds: i64) -> Option<Answer> {
        if let Some((answer, _)) = self.read_within(&call, seconds, Cost::SHORT) {
            return Some(answer);
        }
        let room = self.backlog.reserve(call.encoded_len());
        room.map(|()| self.backlog.reads.push_back((token, id, call, seconds))).err().map(Err)
    }

    /// Relays a call at once, unless it is a long write.
    pub(super) fn relay_soon(&mut self, token: u64, request: Request, bytes: Bytes, call: Call) -> Result<(), Error> {
        if call.is_read() || self.store().cost(&call, Cost::SHORT).is_some() {
            return self.relay_call(token, &request, bytes, call);
        }
        self.backlog.reserve(bytes.len())?;
        self.backlog.writes.push_back(Write { token, request, bytes, call, age: 0 });
        Ok(())
    }

    /// Relays the next long writes, and returns the work that they will need.
    pub(super) fn relay_long_writes(&mut self, out: &mut EffectsOf<Self>) -> usize {
        let (mut work, is_due) = (0, self.backlog.rests == 0 && self.backlog.sent.is_empty());
        while is_due
            && work < 4 * ROUND // they share a sync of the disk
            && let Some(Write { token, request, bytes, call, .. }) = self.backlog.writes.pop_front()
        {
            self.backlog.bytes -= bytes.len();
            let cost = self.store().cost(&call, Cost::MAX);
            work += cost.unwrap_or(Cost::MAX).work();
            match cost.ok_or(Error::TooLarge).and_then(|_| self.relay_call(token, &request, bytes, call)) {
                Ok(()) => drop(self.backlog.sent.insert(request.id)),
                Err(error) => {
                    self.followed.remove(&request.id);
                    answer(token, Err(error), out);
                }
            }
        }
        work
    }

    /// Gives the long reads and the watches their round. `written` is the work for long writes in this step.
    pub(super) fn round(&mut self, written: usize, out: &mut EffectsOf<Self>) {
        if self.backlog.rests != 0 {
            return;
        }
        let mut work = 0;
        while work < ROUND
            && let Some((token, _, call, seconds)) = self.backlog.reads.pop_front()
        {
            self.backlog.bytes -= call.encoded_len();
            let refusal = (Err(Error::TooLarge), Cost::MAX.work());
            let (result, spent) = self.read_within(&call, seconds, Cost::MAX).unwrap_or(refusal);
            answer(token, result, out);
            work += spent;
        }
        let store = self.service.machine().state().store();
        work += written + self.watches.round(store, |token, events| answer(token, Ok(events.encode_to_vec()), out));
        if ROUND <= work {
            self.backlog.rests = (work / (2 * ROUND)).clamp(1, MAX_RESTS);
            out.set_timer(Timer::Own(REST));
        }
    }

    pub(super) fn on_rest(&mut self, out: &mut EffectsOf<Self>) {
        self.backlog.rests = self.backlog.rests.saturating_sub(1);
        if self.backlog.rests != 0 {
            out.set_timer(Timer::Own(REST));
        }
    }

    /// At each tick: refuses the long writes that have waited too long.
    pub(super) fn age_long_writes(&mut self, has_leader: bool, out: &mut EffectsOf<Self>) {
        self.backlog.writes.retain_mut(|write| {
            write.age += 1;
            let error = match write.age {
                _ if write.request.needs_leader && !has_leader => Error::NoLeader,
                REQUEST_TICKS => Error::TimedOut,
                _ => return true,
            };
            self.backlog.bytes -= write.bytes.len();
            self.followed.remove(&write.request.id);
            answer(write.token, Err(error), out);
            false
        });
    }

    /// Refuses the long call with this ID, if it still waits for its turn.
    pub(super) fn withdraw_from_backlog(&mut self, id: u64, out: &mut EffectsOf<Self>) {
        let Backlog { reads, writes, bytes, .. } = &mut self.backlog;
        let write = writes.iter().position(|write| write.request.id == id).and_then(|at| writes.remove(at));
        let found = write.map(|write| (write.token, write.bytes.len())).or_else(|| {
            let (token, _, call, _) = reads.remove(reads.iter().position(|(_, read, ..)| *read == id)?)?;
            Some((token, call.encoded_len()))
        });
        if let Some((token, length)) = found {
            *bytes -= length;
            self.followed.remove(&id);
            answer(token, Err(Error::TooManyRequests), out);
        }
    }

    /// The answer to a read and the work for it, unless it exceeds `limit`.
    fn read_within(&self, call: &Call, seconds: i64, limit: Cost) -> Option<(Answer, usize)> {
        let Call::Range(range) = call else {
            return self.store().cost(call, limit).map(|cost| (self.read(call, seconds), cost.work()));
        };
        let mut work = 0;
        let page = self.store().admit(call).and_then(|()| self.store().page(range, limit.work().min(PAGE), &mut work));
        (work < limit.work()).then(|| (page.map(|page| page.encode_to_vec()), work))
    }
}

impl Backlog {
    fn reserve(&mut self, bytes: usize) -> Result<(), Error> {
        if MAX_CALLS <= self.reads.len() + self.writes.len() || MAX_BYTES < self.bytes + bytes {
            return Err(Error::TooManyRequests);
        }
        self.bytes += bytes;
        Ok(())
    }
}

/// The shortest rest, and how many of them follow a round at most.
pub(super) const REST: Duration = Duration::from_millis(1);
const MAX_RESTS: usize = 20;
/// The maximum number of long calls that wait, and their bytes.
const MAX_CALLS: usize = 1 << 14;
const MAX_BYTES: usize = 128 << 20;
