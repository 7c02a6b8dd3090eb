//! The requests of this node's clients that need the leader.
//!
//! The node is itself a client of the leader, with a session of `paxos-kv`. So it can repeat a write at the next
//! leader, and the write is executed once. The leader only orders it. This node makes the answer when it applies the
//! write, so a long answer is never sent between nodes.
//!
//! For a read, the leader confirms that it still leads, and names the slots that it has applied. This node answers when
//! it has applied them too (Ongaro's dissertation, 2014, §6.4).
//!
//! A write that was sent times out only after all earlier writes have ended. So each later write acknowledges it, and
//! the session never executes it after one of them.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use paxos_kv::{Ask, Command, Failure, Operation, Outcome, Reply, SessionId, WINDOW};
use paxos_messages::{Bytes, Slot};

use crate::{Call, Error, Request, api::LeaseResponse, decode, envelope::confirmation, halves::halves};

/// The waiting requests, by their IDs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Relay {
    waiting: BTreeMap<u64, Waiting>,
    /// The IDs of the waiting writes, by their numbers in the session.
    writes: BTreeMap<u64, u64>,
    /// The number of the next write, and of the first one that was not sent yet.
    next: u64,
    unsent: u64,
    /// The bytes of all waiting requests, and of the writes among them that were sent.
    bytes: usize,
    sent_bytes: usize,
    session: Option<SessionId>,
    /// The ID of the write that has asked for a session.
    opening: Option<u64>,
    /// The confirmed reads, by the first slot that they do not need.
    confirmed: BTreeSet<(Slot, u64)>,
    /// Whether a request was answered since the last tick.
    has_answered: bool,
    /// What to ask the leader now.
    asks: Vec<(u64, Ask)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Waiting {
    pub(crate) token: u64,
    request: Bytes,
    needs_leader: bool,
    /// Whether it is sent in halves, if it is a write.
    is_long: bool,
    /// Whether the caller has gone. The request is then not repeated.
    is_withdrawn: bool,
    /// The ticks since it has arrived, and since it was first sent.
    age: u8,
    silence: Option<u8>,
    pub(crate) work: Work,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Work {
    /// A write with this number in the session. The second half of a long write has the next number.
    Write(u64),
    Read(Call),
    /// A read that waits for this slot. If it is about a lease, it has the seconds that the leader has named.
    Confirmed(Call, Slot, i64),
}

impl Waiting {
    /// Whether this is a write that was sent. It must not be reported as refused.
    pub(crate) const fn may_be_chosen(&self) -> bool {
        matches!(self.work, Work::Write(_)) && self.silence.is_some()
    }
}

impl Relay {
    /// Adds a request. `bytes` is its encoded form. Without `read`, it is a write.
    pub(crate) fn add(
        &mut self,
        token: u64,
        request: &Request,
        bytes: Bytes,
        is_long: bool,
        read: Option<Call>,
    ) -> Result<(), Error> {
        let (id, needs_leader) = (request.id, request.needs_leader);
        // A lease must not end because other clients write too much.
        let is_full = MAX_WAITING <= self.waiting.len() || MAX_BYTES < self.bytes;
        if (is_full && !matches!(read, Some(Call::KeepAlive(_)))) || self.waiting.contains_key(&id) {
            return Err(Error::TooManyRequests);
        }
        let silence = read.as_ref().map(|_| 0);
        let work = read.map_or(Work::Write(self.next), Work::Read);
        let numbers = 1 + u64::from(is_long);
        self.bytes += bytes.len();
        let waiting =
            Waiting { token, request: bytes, needs_leader, is_long, is_withdrawn: false, age: 0, silence, work };
        self.waiting.insert(id, waiting);
        if silence.is_some() {
            self.ask(id);
        } else {
            self.writes.insert(self.next, id);
            self.next += numbers;
        }
        Ok(())
    }

    /// The read with this ID, if it waits for its confirmation.
    pub(crate) fn unconfirmed(&self, id: u64) -> Option<&Call> {
        if let Work::Read(call) = &self.waiting.get(&id)?.work { Some(call) } else { None }
    }

    /// Removes a request that is answered now. A write is then acknowledged, so that no copy of it is executed later.
    pub(crate) fn remove(&mut self, id: u64) -> Option<Waiting> {
        let waiting = self.waiting.remove(&id)?;
        (self.bytes, self.has_answered) = (self.bytes - waiting.request.len(), true);
        match waiting.work {
            Work::Write(number) => {
                self.writes.remove(&number);
                self.sent_bytes -= waiting.silence.map_or(0, |_| waiting.request.len());
            }
            Work::Confirmed(_, slot, _) => drop(self.confirmed.remove(&(slot, id))),
            Work::Read(_) => {}
        }
        Some(waiting)
    }

    /// The caller of a request has gone. Returns whether the request can be removed at once, or `None` if it is not
    /// here.
    pub(crate) fn withdraw(&mut self, id: u64) -> Option<bool> {
        let waiting = self.waiting.get_mut(&id)?;
        waiting.is_withdrawn = true;
        // A repetition may be due in this step. The request for a session can have the same ID, and is repeated at each
        // tick.
        self.asks.retain(|(asked, _)| *asked != id);
        Some(!waiting.may_be_chosen())
    }

    /// Takes what to ask the leader now. Writes wait while there is no leader, or while the session or the leader would
    /// have no room for them.
    pub(crate) fn asks(&mut self, has_leader: bool) -> Vec<(u64, Ask)> {
        while has_leader
            && let Some((&first, &oldest)) = self.writes.first_key_value()
            && let Some((&number, &id)) = self.writes.range(self.unsent..).next()
            && let Some(waiting) = self.waiting.get_mut(&id)
            && number + 1 < first + WINDOW
            && self.sent_bytes < MAX_SENT
        {
            if self.session.is_none() {
                if self.opening.is_none() {
                    self.opening = Some(oldest);
                    self.ask_for_session();
                }
                break;
            }
            (waiting.silence, self.unsent) = (Some(0), number + 1);
            self.sent_bytes += waiting.request.len();
            self.ask(id);
        }
        core::mem::take(&mut self.asks)
    }

    /// Handles an answer of the leader, which had then applied the slots below `applied`. Returns the IDs of the writes
    /// whose outcome this node can no longer find out.
    pub(crate) fn answered(&mut self, id: u64, reply: &Reply, applied: Slot) -> Vec<u64> {
        match (reply, self.waiting.get_mut(&id).map(|waiting| &mut waiting.work)) {
            (Reply::Done(Outcome::Opened(session)), _) if self.opening == Some(id) => {
                (self.session, self.opening) = (Some(*session), None);
            }
            (Reply::Done(Outcome::Failed(Failure::SessionExpired)), Some(Work::Write(_))) => {
                self.session = None;
                return self.writes.range(..self.unsent).map(|(_, id)| *id).collect();
            }
            (Reply::Found(_), Some(work)) => {
                if let Work::Read(call) = work {
                    let seconds = decode::<LeaseResponse>(reply).map_or(0, |lease| lease.ttl);
                    *work = Work::Confirmed(call.clone(), applied, seconds);
                    self.confirmed.insert((applied, id));
                }
            }
            _ => {}
        }
        Vec::new()
    }

    /// Takes a confirmed read that needs only the slots below `applied`.
    pub(crate) fn next_read(&mut self, applied: Slot) -> Option<(u64, Waiting)> {
        let (_, id) = *self.confirmed.first().filter(|(slot, _)| *slot <= applied)?;
        Some((id, self.remove(id)?))
    }

    /// There is a new leader, which may know none of the requests.
    pub(crate) fn repeat_all(&mut self) {
        let sent = self.waiting.iter().filter(|(_, waiting)| waiting.silence.is_some());
        sent.map(|(id, _)| *id).collect::<Vec<_>>().into_iter().for_each(|id| self.ask(id));
        self.ask_for_session();
    }

    /// Repeats the requests that may be lost or refused, with growing pauses. Returns those that have waited too long.
    pub(crate) fn tick(&mut self, has_leader: bool) -> Vec<(u64, Error)> {
        let (mut late, mut silent) = (Vec::new(), Vec::new());
        // While answers arrive, a request probably only waits behind others, and a copy would add to the load.
        let is_stuck = !core::mem::take(&mut self.has_answered);
        let is_due = |ticks: u8| ticks.is_multiple_of(8) || (is_stuck && 1 < ticks && ticks.is_power_of_two());
        let wanted = self.writes.iter().find(|(_, id)| !self.waiting[id].is_withdrawn);
        let first_wanted = wanted.map_or(u64::MAX, |(number, _)| *number);
        for (id, waiting) in &mut self.waiting {
            (waiting.age, waiting.silence) = (waiting.age + 1, waiting.silence.map(|ticks| ticks + 1));
            let is_refused = !has_leader && waiting.needs_leader && !waiting.may_be_chosen();
            let is_given_up = matches!(waiting.work, Work::Write(number) if number < first_wanted);
            if is_refused || is_given_up || REQUEST_TICKS <= waiting.age {
                late.push((*id, if is_refused { Error::NoLeader } else { Error::TimedOut }));
            } else if waiting.silence.is_some_and(is_due) {
                silent.push(*id);
            }
        }
        silent.into_iter().for_each(|id| self.ask(id));
        self.opening = self.opening.filter(|_| !self.writes.is_empty());
        self.ask_for_session();
        late
    }

    fn ask_for_session(&mut self) {
        self.asks.extend(self.opening.map(|nonce| (nonce, Ask::Execute(Command::Open { nonce }))));
    }

    fn ask(&mut self, id: u64) {
        let Some(Waiting { request, work, is_long, is_withdrawn: false, .. }) = self.waiting.get(&id) else { return };
        match (work, self.session, self.writes.first_key_value()) {
            (&Work::Write(number), Some(session), Some((&acknowledged, _))) => {
                let order = |(sequence, command)| {
                    let operation = Operation::Custom { command };
                    (id, Ask::Execute(Command::Do { session, sequence, acknowledged, operation }))
                };
                if *is_long {
                    self.asks.extend((number..).zip(halves(id, request.as_slice())).map(order));
                } else {
                    self.asks.push(order((number, request.clone())));
                }
            }
            (Work::Read(call), ..) => {
                let is_about_lease = matches!(call, Call::KeepAlive(_) | Call::TimeToLive(_));
                self.asks.push((id, confirmation(is_about_lease.then(|| request.clone()))));
            }
            (Work::Write(_) | Work::Confirmed(..), ..) => {}
        }
    }
}

/// The ticks after which a request has timed out: five seconds.
pub(crate) const REQUEST_TICKS: u8 = 50;
/// The maximum number of waiting requests, and their bytes.
const MAX_WAITING: usize = 1 << 14;
const MAX_BYTES: usize = 128 << 20;
/// A node sends no further write while this many bytes are on their way. The queue of the leader has 8 MiB for all
/// nodes.
const MAX_SENT: usize = 1 << 20;
