//! Makes expensive client work take turns, because a node can't vote while it is busy.
//!
//! After each batch of events, a member runs one *round*, in which the watches, the expensive reads and the expensive
//! writes each get a budget based on [`ROUND_BUDGET`]. If the round uses up the budget, a *cooldown* follows that lasts
//! about as long as the work did. During the cooldown, the node handles only messages and cheap calls.
//!
//! *Work* is an estimated cost in bytes (see `cost.rs`). A call's *token* identifies the client that gets the response.

use alloc::collections::{BTreeSet, VecDeque};
use core::time::Duration;

use paxos_kv::Timer;
use paxos_messages::Bytes;
use paxos_process::EffectsOf;
use prost::Message as _;

use super::{Hosted, Member, respond};
use crate::{
    Answer, Call, Error, Request,
    cost::{Cost, ROUND_BUDGET},
    range::MAX_PAGE_BYTES,
    relay::REQUEST_TIMEOUT_TICKS,
};

/// The expensive calls that are waiting for their turn.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Backlog {
    reads: VecDeque<QueuedRead>,
    writes: VecDeque<QueuedWrite>,
    /// The total size of all queued calls.
    queued_bytes: usize,
    /// The IDs of the expensive writes in flight. Further ones wait until these have finished, so that no batch in the
    /// log contains many of them.
    pub(super) in_flight_writes: BTreeSet<u64>,
    /// How many more times the [`COOLDOWN_INTERVAL`] timer must fire before the next round.
    cooldowns_left: usize,
}

/// A queued read. It may see any later state of the store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct QueuedRead {
    token: u64,
    request_id: u64,
    call: Call,
    /// For a call about a lease, the TTL that the leader reported.
    ttl: i64,
}

/// A queued write: the arguments for [`Member::relay_call`] and how long it has been waiting.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct QueuedWrite {
    token: u64,
    request: Request,
    bytes: Bytes,
    call: Call,
    age_ticks: u8,
}

impl<S: Hosted> Member<S> {
    /// Serves a cheap read immediately, or queues an expensive one and returns `None`. If the backlog is full, it
    /// returns an error instead.
    pub(super) fn read_or_defer(&mut self, token: u64, id: u64, call: Call, ttl: i64) -> Option<Answer> {
        if let Some((result, _)) = self.read_within_limit(&call, ttl, Cost::CHEAP) {
            return Some(result);
        }

        if let Err(error) = self.backlog.reserve(call.encoded_len()) {
            return Some(Err(error));
        }
        self.backlog.reads.push_back(QueuedRead { token, request_id: id, call, ttl });
        None
    }

    /// Relays a call to the leader immediately, unless it is an expensive write, which is queued instead. Fails if the
    /// relay or the backlog rejects the call.
    pub(super) fn relay_or_defer(
        &mut self,
        token: u64,
        request: Request,
        bytes: Bytes,
        call: Call,
    ) -> Result<(), Error> {
        if call.is_read() || self.store().cost(&call, Cost::CHEAP).is_some() {
            return self.relay_call(token, &request, bytes, call);
        }
        self.backlog.reserve(bytes.len())?;
        self.backlog.writes.push_back(QueuedWrite { token, request, bytes, call, age_ticks: 0 });
        Ok(())
    }

    /// Relays the next expensive writes, and returns the work that applying them will take.
    pub(super) fn relay_expensive_writes(&mut self, out: &mut EffectsOf<Self>) -> usize {
        let mut work = 0;
        let may_relay = self.backlog.cooldowns_left == 0 && self.backlog.in_flight_writes.is_empty();

        while may_relay
            && work < 4 * ROUND_BUDGET // these writes share one disk sync
            && let Some(QueuedWrite { token, request, bytes, call, .. }) = self.backlog.writes.pop_front()
        {
            self.backlog.queued_bytes -= bytes.len();

            let cost = self.store().cost(&call, Cost::MAX);
            work += cost.unwrap_or(Cost::MAX).work();
            let result = cost.ok_or(Error::TooLarge).and_then(|_| self.relay_call(token, &request, bytes, call));
            match result {
                Ok(()) => drop(self.backlog.in_flight_writes.insert(request.id)),
                Err(error) => {
                    self.followed_writes.remove(&request.id);
                    respond(token, Err(error), out);
                }
            }
        }
        work
    }

    /// Runs one round of expensive reads and watches, unless a cooldown is in progress. `write_work` is the work for
    /// the expensive writes that were relayed in this step.
    pub(super) fn run_round(&mut self, write_work: usize, out: &mut EffectsOf<Self>) {
        if self.backlog.cooldowns_left != 0 {
            return;
        }

        let mut work = 0;
        while work < ROUND_BUDGET
            && let Some(QueuedRead { token, call, ttl, .. }) = self.backlog.reads.pop_front()
        {
            self.backlog.queued_bytes -= call.encoded_len();
            let rejection = (Err(Error::TooLarge), Cost::MAX.work());
            let (result, read_work) = self.read_within_limit(&call, ttl, Cost::MAX).unwrap_or(rejection);
            respond(token, result, out);
            work += read_work;
        }

        let store = self.service.machine().state().store();
        let watch_work = self.watches.run_round(store, |token, events| respond(token, Ok(events.encode_to_vec()), out));
        work += write_work + watch_work;

        // Cool down for one interval per two budgets of work.
        if work >= ROUND_BUDGET {
            self.backlog.cooldowns_left = (work / (2 * ROUND_BUDGET)).clamp(1, MAX_COOLDOWN_INTERVALS);
            out.set_timer(Timer::Own(COOLDOWN_INTERVAL));
        }
    }

    /// Counts down the cooldown, and restarts the timer unless the cooldown is over.
    pub(super) fn on_cooldown_timeout(&mut self, out: &mut EffectsOf<Self>) {
        self.backlog.cooldowns_left = self.backlog.cooldowns_left.saturating_sub(1);
        if self.backlog.cooldowns_left != 0 {
            out.set_timer(Timer::Own(COOLDOWN_INTERVAL));
        }
    }

    /// Ages the queued writes by one tick and fails those that have timed out. Without a leader, it also fails those
    /// that require one.
    pub(super) fn tick_backlog(&mut self, has_leader: bool, out: &mut EffectsOf<Self>) {
        self.backlog.writes.retain_mut(|write| {
            write.age_ticks += 1;
            let error = match write.age_ticks {
                _ if write.request.needs_leader && !has_leader => Error::NoLeader,
                REQUEST_TIMEOUT_TICKS => Error::TimedOut,
                _ => return true,
            };

            self.backlog.queued_bytes -= write.bytes.len();
            self.followed_writes.remove(&write.request.id);
            respond(write.token, Err(error), out);
            false
        });
    }

    /// Rejects the expensive call with this ID, if it is still queued.
    pub(super) fn withdraw_from_backlog(&mut self, id: u64, out: &mut EffectsOf<Self>) {
        let Backlog { reads, writes, queued_bytes: bytes, .. } = &mut self.backlog;
        let (token, len) = if let Some(index) = writes.iter().position(|write| write.request.id == id)
            && let Some(write) = writes.remove(index)
        {
            (write.token, write.bytes.len())
        } else if let Some(index) = reads.iter().position(|read| read.request_id == id)
            && let Some(read) = reads.remove(index)
        {
            (read.token, read.call.encoded_len())
        } else {
            return;
        };

        *bytes -= len;
        self.followed_writes.remove(&id);
        respond(token, Err(Error::TooManyRequests), out);
    }

    /// Serves a read and returns its result and the work it took, or `None` if it would exceed `limit`.
    fn read_within_limit(&self, call: &Call, ttl: i64, limit: Cost) -> Option<(Answer, usize)> {
        let Call::Range(range) = call else {
            return self.store().cost(call, limit).map(|cost| (self.read(call, ttl), cost.work()));
        };

        // A range has no estimate, so read one page and measure the work that it took.
        let mut work = 0;
        let page_budget = limit.work().min(MAX_PAGE_BYTES);
        let page = self.store().check_open(call).and_then(|()| self.store().read_page(range, page_budget, &mut work));
        (work < limit.work()).then(|| (page.map(|page| page.encode_to_vec()), work))
    }
}

impl Backlog {
    /// Accounts for a new call of this size, or fails if the backlog is full.
    fn reserve(&mut self, bytes: usize) -> Result<(), Error> {
        if self.reads.len() + self.writes.len() >= MAX_QUEUED_CALLS || self.queued_bytes + bytes > MAX_QUEUED_BYTES {
            return Err(Error::TooManyRequests);
        }
        self.queued_bytes += bytes;
        Ok(())
    }
}

/// The unit in which a cooldown is measured, and the shortest cooldown.
pub(super) const COOLDOWN_INTERVAL: Duration = Duration::from_millis(1);
/// The longest cooldown after a round.
const MAX_COOLDOWN_INTERVALS: usize = 20;
/// The maximum number of expensive calls in the backlog.
const MAX_QUEUED_CALLS: usize = 1 << 14;
/// The maximum total size of the calls in the backlog.
const MAX_QUEUED_BYTES: usize = 128 << 20;
