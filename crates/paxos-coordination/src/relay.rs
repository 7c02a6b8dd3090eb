//! Forwards the requests from this node's clients to the leader, and retries them until they finish.
//!
//! The node acts as a client of the leader, with its own `paxos-kv` session. It can therefore retry a write at the next
//! leader without the write being executed twice. The leader only orders the write. This node builds the response when
//! it applies the write, so large responses are never sent between nodes.
//!
//! For a read, the leader confirms that it is still the leader and reports which slots it has applied. This node
//! responds once it has applied those slots too (Ongaro's dissertation, 2014, §6.4).
//!
//! Each write *acknowledges* all writes before the oldest pending one, and the session never executes an acknowledged
//! write. A write that has been sent times out only after all earlier writes have finished. Every later write therefore
//! acknowledges it, and it can't be executed after one of those.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use paxos_kv::{Ask, Command, Failure, Operation, Outcome, Reply, SessionId, WINDOW};
use paxos_messages::{Bytes, Slot};

use crate::{Call, Error, Request, api::LeaseResponse, decode, envelope::confirmation_request, halves::split_request};

/// Tracks the requests that are waiting for the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Relay {
    /// All pending requests, by ID.
    pending: BTreeMap<u64, PendingRequest>,
    /// The IDs of the pending writes, by their sequence numbers in the session.
    write_ids: BTreeMap<u64, u64>,
    /// The sequence number for the next write.
    next_sequence: u64,
    /// The writes from this sequence number on haven't been sent yet.
    first_unsent: u64,
    /// The total size of all pending requests.
    pending_bytes: usize,
    /// The total size of the pending writes that have been sent.
    in_flight_bytes: usize,
    /// This node's session, or `None` until one is open.
    session: Option<SessionId>,
    /// While a session is being opened: the nonce for opening it, which is the ID of the write that needed it.
    session_nonce: Option<u64>,
    /// The confirmed reads as `(slot, request ID)`. Each can be served once all slots below its own are applied.
    confirmed_reads: BTreeSet<(Slot, u64)>,
    /// Whether any request has finished since the last tick.
    has_made_progress: bool,
    /// The requests to send to the leader at the end of this step, with their IDs.
    outgoing: Vec<(u64, Ask)>,
}

/// A client's request that is waiting for the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PendingRequest {
    /// Identifies the client that gets the response.
    pub(crate) token: u64,
    encoded: Bytes,
    /// Whether the request fails if this node has been without a leader for too long.
    needs_leader: bool,
    /// Whether the request is too large for one command. Such a write is sent in two halves.
    is_split: bool,
    /// Whether the caller has gone away, in which case the request is no longer retried.
    is_withdrawn: bool,
    /// The ticks since the request arrived.
    age_ticks: u8,
    /// The ticks since the request was first sent, or `None` if it hasn't been sent yet.
    ticks_since_sent: Option<u8>,
    pub(crate) state: RequestState,
}

/// The kind of a pending request, and how far it has progressed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum RequestState {
    /// A write with this sequence number. If it is split, its second half has the following number.
    Write(u64),
    /// A read that is waiting for the leader's confirmation.
    UnconfirmedRead(Call),
    /// A read that the leader has confirmed.
    ConfirmedRead {
        call: Call,
        /// The read waits until all slots below this one are applied.
        slot: Slot,
        /// For a call about a lease, the TTL that the leader reported.
        ttl: i64,
    },
}

impl PendingRequest {
    /// Whether this is a write that has been sent. Such a write must not be reported as rejected.
    pub(crate) const fn may_be_chosen(&self) -> bool {
        matches!(self.state, RequestState::Write(_)) && self.ticks_since_sent.is_some()
    }
}

impl Relay {
    /// Adds a request, whose encoded form is `bytes`. For a read, `read_call` is its call. Otherwise the request is a
    /// write. Fails with `TooManyRequests` if the ID is already pending, or if the relay is full and the request isn't
    /// a lease renewal.
    pub(crate) fn add(
        &mut self,
        token: u64,
        request: &Request,
        bytes: Bytes,
        is_split: bool,
        read_call: Option<Call>,
    ) -> Result<(), Error> {
        let id = request.id;
        let is_full = self.pending.len() >= MAX_PENDING_REQUESTS || self.pending_bytes > MAX_PENDING_BYTES;
        // Renewals ignore the limits, because a lease must not expire just because other clients write too much.
        let is_renewal = matches!(read_call, Some(Call::KeepAlive(_)));
        if (is_full && !is_renewal) || self.pending.contains_key(&id) {
            return Err(Error::TooManyRequests);
        }

        let is_read = read_call.is_some();
        self.pending_bytes += bytes.len();
        let pending_request = PendingRequest {
            token,
            encoded: bytes,
            needs_leader: request.needs_leader,
            is_split,
            is_withdrawn: false,
            age_ticks: 0,
            ticks_since_sent: is_read.then_some(0),
            state: read_call.map_or(RequestState::Write(self.next_sequence), RequestState::UnconfirmedRead),
        };
        self.pending.insert(id, pending_request);

        // A read is sent right away, while `take_outgoing` decides when to send a write.
        if is_read {
            self.send(id);
        } else {
            self.write_ids.insert(self.next_sequence, id);
            self.next_sequence += if is_split { 2 } else { 1 };
        }
        Ok(())
    }

    /// Returns the read with this ID, if it is still waiting for the leader's confirmation.
    pub(crate) fn unconfirmed_read(&self, id: u64) -> Option<&Call> {
        if let RequestState::UnconfirmedRead(call) = &self.pending.get(&id)?.state { Some(call) } else { None }
    }

    /// Removes a finished request. Once all earlier writes have finished too, a write counts as acknowledged, so that
    /// no copy of it is executed later.
    pub(crate) fn remove(&mut self, id: u64) -> Option<PendingRequest> {
        let request = self.pending.remove(&id)?;
        self.pending_bytes -= request.encoded.len();
        self.has_made_progress = true;

        match request.state {
            RequestState::Write(sequence) => {
                self.write_ids.remove(&sequence);
                if request.ticks_since_sent.is_some() {
                    self.in_flight_bytes -= request.encoded.len();
                }
            }
            RequestState::ConfirmedRead { slot, .. } => drop(self.confirmed_reads.remove(&(slot, id))),
            RequestState::UnconfirmedRead(_) => {}
        }
        Some(request)
    }

    /// Stops retrying a request because its caller has gone away. Returns whether the request can be removed
    /// immediately, or `None` if it isn't pending.
    pub(crate) fn withdraw(&mut self, id: u64) -> Option<bool> {
        let request = self.pending.get_mut(&id)?;
        request.is_withdrawn = true;
        // Drop any retry that was queued in this step. That may also drop the request for a session, which can have the
        // same ID, but that request is retried at every tick.
        self.outgoing.retain(|(queued_id, _)| *queued_id != id);
        Some(!request.may_be_chosen())
    }

    /// Takes the requests to send to the leader now. Writes are held back while there is no leader, or while the
    /// session's window or the leader's queue has no capacity for them.
    pub(crate) fn take_outgoing(&mut self, has_leader: bool) -> Vec<(u64, Ask)> {
        while has_leader
            && let Some((&oldest_sequence, &oldest_id)) = self.write_ids.first_key_value()
            && let Some((&sequence, &id)) = self.write_ids.range(self.first_unsent..).next()
            && let Some(request) = self.pending.get_mut(&id)
            && sequence + 1 < oldest_sequence + WINDOW // leaves space for a second half
            && self.in_flight_bytes < MAX_IN_FLIGHT_BYTES
        {
            // Writes need a session, so open one first.
            if self.session.is_none() {
                if self.session_nonce.is_none() {
                    self.session_nonce = Some(oldest_id);
                    self.request_session();
                }
                break;
            }

            request.ticks_since_sent = Some(0);
            self.first_unsent = sequence + 1;
            self.in_flight_bytes += request.encoded.len();
            self.send(id);
        }
        core::mem::take(&mut self.outgoing)
    }

    /// Handles a reply from the leader, which at that point had applied all slots below `first_unapplied`. Returns the
    /// IDs of the writes whose outcome this node can no longer find out.
    pub(crate) fn on_reply(&mut self, id: u64, reply: &Reply, first_unapplied: Slot) -> Vec<u64> {
        match (reply, self.pending.get_mut(&id).map(|request| &mut request.state)) {
            (Reply::Done(Outcome::Opened(session)), _) if self.session_nonce == Some(id) => {
                self.session = Some(*session);
                self.session_nonce = None;
            }
            (Reply::Done(Outcome::Failed(Failure::SessionExpired)), Some(RequestState::Write(_))) => {
                // Any of the writes that were sent in the expired session may or may not have been executed.
                self.session = None;
                return self.write_ids.range(..self.first_unsent).map(|(_, id)| *id).collect();
            }
            (Reply::Found(_), Some(state)) => {
                if let RequestState::UnconfirmedRead(call) = state {
                    let ttl = decode::<LeaseResponse>(reply).map_or(0, |lease| lease.ttl);
                    *state = RequestState::ConfirmedRead { call: call.clone(), slot: first_unapplied, ttl };
                    self.confirmed_reads.insert((first_unapplied, id));
                }
            }
            _ => {}
        }
        Vec::new()
    }

    /// Takes a confirmed read that can be served now that all slots below `first_unapplied` are applied.
    pub(crate) fn take_ready_read(&mut self, first_unapplied: Slot) -> Option<(u64, PendingRequest)> {
        let (_, id) = *self.confirmed_reads.first().filter(|(slot, _)| *slot <= first_unapplied)?;
        Some((id, self.remove(id)?))
    }

    /// Resends all the requests that have been sent, because a new leader may not know about any of them.
    pub(crate) fn retry_all(&mut self) {
        let sent_requests = self.pending.iter().filter(|(_, request)| request.ticks_since_sent.is_some());
        let sent_ids: Vec<_> = sent_requests.map(|(id, _)| *id).collect();
        for id in sent_ids {
            self.send(id);
        }
        self.request_session();
    }

    /// Retries the requests that may have been lost or rejected, with increasing delays. Returns the requests that must
    /// now fail, each with its error.
    pub(crate) fn tick(&mut self, has_leader: bool) -> Vec<(u64, Error)> {
        // Retry every eight ticks, and also after two and four ticks if nothing is finishing. While other requests are
        // finishing, a request is probably just queued behind them, and an early retry would only add to the load.
        let is_stalled = !core::mem::take(&mut self.has_made_progress);
        let is_retry_due = |ticks: u8| ticks.is_multiple_of(8) || (is_stalled && ticks > 1 && ticks.is_power_of_two());

        // A withdrawn write times out as soon as all earlier writes have finished or been withdrawn.
        let first_active_write = self.write_ids.iter().find(|(_, id)| !self.pending[id].is_withdrawn);
        let first_active_sequence = first_active_write.map_or(u64::MAX, |(sequence, _)| *sequence);

        let mut failures = Vec::new();
        let mut retry_ids = Vec::new();
        for (id, request) in &mut self.pending {
            request.age_ticks += 1;
            request.ticks_since_sent = request.ticks_since_sent.map(|ticks| ticks + 1);

            let is_abandoned =
                matches!(request.state, RequestState::Write(sequence) if sequence < first_active_sequence);
            if !has_leader && request.needs_leader && !request.may_be_chosen() {
                failures.push((*id, Error::NoLeader));
            } else if is_abandoned || request.age_ticks >= REQUEST_TIMEOUT_TICKS {
                failures.push((*id, Error::TimedOut));
            } else if request.ticks_since_sent.is_some_and(is_retry_due) {
                retry_ids.push(*id);
            }
        }

        for id in retry_ids {
            self.send(id);
        }
        // Stop opening a session if no write needs one any more.
        if self.write_ids.is_empty() {
            self.session_nonce = None;
        }
        self.request_session();
        failures
    }

    /// Queues the request to open a session, if one is being opened.
    fn request_session(&mut self) {
        if let Some(nonce) = self.session_nonce {
            self.outgoing.push((nonce, Ask::Execute(Command::Open { nonce })));
        }
    }

    /// Queues the pending request with this ID for sending to the leader, unless it has been withdrawn.
    fn send(&mut self, id: u64) {
        let Some(PendingRequest { encoded, state, is_split, is_withdrawn: false, .. }) = self.pending.get(&id) else {
            return;
        };
        match (state, self.session, self.write_ids.first_key_value()) {
            (&RequestState::Write(first_sequence), Some(session), Some((&acknowledged, _))) => {
                let execute_request = |(sequence, command)| {
                    let operation = Operation::Custom { command };
                    (id, Ask::Execute(Command::Do { session, sequence, acknowledged, operation }))
                };
                if *is_split {
                    self.outgoing
                        .extend((first_sequence..).zip(split_request(id, encoded.as_slice())).map(execute_request));
                } else {
                    self.outgoing.push(execute_request((first_sequence, encoded.clone())));
                }
            }
            (RequestState::UnconfirmedRead(call), ..) => {
                let is_lease_call = matches!(call, Call::KeepAlive(_) | Call::TimeToLive(_));
                self.outgoing.push((id, confirmation_request(is_lease_call.then(|| encoded.clone()))));
            }
            (RequestState::Write(_) | RequestState::ConfirmedRead { .. }, ..) => {}
        }
    }
}

/// A request times out after this many ticks, which is five seconds.
pub(crate) const REQUEST_TIMEOUT_TICKS: u8 = 50;
/// The maximum number of pending requests.
const MAX_PENDING_REQUESTS: usize = 1 << 14;
/// The limit on the total size of the pending requests.
const MAX_PENDING_BYTES: usize = 128 << 20;
/// A node holds back further writes while this many bytes are in flight. The leader's queue holds 8 MiB, which all
/// nodes share.
const MAX_IN_FLIGHT_BYTES: usize = 1 << 20;
