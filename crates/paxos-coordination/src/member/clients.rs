//! Receives the calls from this node's clients. It serves a call locally if it can, and otherwise relays it to the
//! leader. Each call is decoded here and is never decoded again on this node.
//!
//! A request's *token* identifies the client that gets the response. A *half* is one of the two commands that carry a
//! large write (see `halves.rs`).

use alloc::{string::ToString as _, vec::Vec};

use paxos_kv::{Ask, Command, Found, Operation, Outcome, Output, Reply, members::Changeable as _};
use paxos_messages::{Bytes, Slot};
use paxos_process::{EffectsOf, Event};
use prost::Message as _;

use super::{Hosted, Member, respond};
use crate::{
    Answer, Call, Error, Request,
    api::{LeaseResponse, LeaseTimeToLiveResponse, StatusResponse},
    clerk::DecodedWrite,
    envelope::{Label, Notice, encode_response, unwrap_payload},
    halves::second_half_id,
};

impl<S: Hosted> Member<S> {
    /// Handles a client's request, which is either a call for this member or a request for the wrapped service.
    pub(super) fn on_client(&mut self, token: u64, request: Ask, out: &mut EffectsOf<Self>) {
        match unwrap_payload(request) {
            Ok(bytes) => {
                if let Some(result) = self.on_call(token, bytes, out).transpose() {
                    respond(token, result, out);
                }
            }
            Err(service_request) => {
                // Remember a second half, so that `on_service_reply` can tell whether it was joined with its first
                // half.
                if let Ask::Execute(Command::Do { operation: Operation::Custom { command }, .. }) = &service_request
                    && let Some(id) = second_half_id(command.as_slice())
                {
                    self.service.part_mut().unmatched_halves.insert(token, id);
                }
                self.step_service(Event::Request(paxos_kv::Request::client(token, service_request)), out);
            }
        }
    }

    /// Forwards the service's reply to a client that used the service directly. A second half that wasn't joined with
    /// its first half is reported as timed out rather than successful (see `halves.rs`).
    pub(super) fn on_service_reply(&mut self, token: u64, mut reply: Reply, out: &mut EffectsOf<Self>) {
        if self.service.part_mut().unmatched_halves.remove(&token).is_some()
            && let Reply::Done(Outcome::Found(found @ Found::Value(None))) = &mut reply
        {
            *found = encode_response(Err(Error::TimedOut));
        }
        out.emit(Output::Answer { token, reply });
    }

    /// Handles an encoded call. Returns its response, or `None` if the response will be sent later.
    fn on_call(&mut self, token: u64, mut bytes: Bytes, out: &mut EffectsOf<Self>) -> Result<Option<Vec<u8>>, Error> {
        let mut request = match Request::decode_and_validate(bytes.as_slice()) {
            Ok(request) => request,
            Err(error) => {
                // The bytes aren't a valid call, but they may come from the program that runs this node: either a
                // notice about an earlier request, such as its withdrawal, or a clock reading.
                if let Ok(notice) = Notice::decode(bytes.as_slice())
                    && let Some(result) = self.on_notice(&notice, out)
                {
                    return result.map(Some);
                }
                let now_ms = Label::decode(bytes.as_slice()).ok().and_then(|label| label.clock).ok_or(error)?;
                self.with_clerk(|clerk, store| clerk.on_clock(now_ms, store));
                return Ok(Some(Vec::new()));
            }
        };

        if request.needs_leader && self.lacks_leader() {
            return Err(Error::NoLeader);
        }

        // A follower may not know yet that a restore has finished, so it checks only watch requests here. The store
        // checks the other calls when it executes them.
        let is_follower = self.known_leader.is_some_and(|leader| leader != self.service.replica().id());
        if let Some(call) = &request.call
            && (!is_follower || matches!(call, Call::Watch(_)))
        {
            self.store().check_open(call)?;
        }

        // A caller that wants a write's outcome even after a timeout appends a notice to the request.
        let has_canonical_len = request.encoded_len() == bytes.len();
        let is_followed = !has_canonical_len && Notice::decode(bytes.as_slice()).is_ok_and(|notice| notice.is_followed);

        // Work out which bytes go into the log. A lease grant without an ID gets a positive one based on the request
        // ID.
        if let Some(Call::Grant(grant)) = &mut request.call
            && grant.id == 0
        {
            grant.id = (request.id.cast_signed() & i64::MAX).max(1);
            bytes = request.encode_to_vec().into();
        } else if !has_canonical_len
            || Label::decode(bytes.as_slice()) != Ok(Label { id: request.id, ..Label::default() })
        {
            // A field that this version ignores must not reach the log, where a newer version might interpret it.
            bytes = request.encode_to_vec().into();
            // Re-encoding can make a negative number longer, and other nodes check the length of these bytes when they
            // join the halves.
            request.check_length(bytes.len())?;
        }

        // Serve the calls that don't need the leader, and relay the rest.
        let store = self.service.machine().state().store();
        let call = match request.call.take().ok_or(Error::Unreadable)? {
            Call::Watch(watch) => {
                self.watches.on_request(watch.stream, watch.request.and_then(|request| request.request), store);
                return Ok(Some(Vec::new()));
            }
            Call::Poll(poll) => {
                if let Some(rejected_token) = self.watches.poll(poll.stream, token, request.needs_leader) {
                    respond(rejected_token, Err(Error::Unreadable), out);
                }
                return Ok(None);
            }
            Call::Close(close) => {
                if let Some(poll_token) = self.watches.close(close.stream) {
                    respond(poll_token, Ok(Vec::new()), out);
                }
                return Ok(Some(Vec::new()));
            }
            Call::Status(_) => return Ok(Some(self.status().encode_to_vec())),
            call if call.is_local_read() => return self.read_or_defer(token, request.id, call, 0).transpose(),
            // Only a leader may propose these.
            Call::Lead(_) | Call::Expire(_) | Call::Free(_) => return Err(Error::Unreadable),
            call => call,
        };

        let id = request.id;
        let is_followed_write = is_followed && !call.is_read();
        self.relay_or_defer(token, request, bytes, call)?;
        if is_followed_write {
            self.followed_writes.insert(id, None);
        }
        Ok(None)
    }

    /// Queues a call for sending to the leader. `bytes` is the whole encoded request. Fails if the relay rejects it.
    pub(super) fn relay_call(&mut self, token: u64, request: &Request, bytes: Bytes, call: Call) -> Result<(), Error> {
        let is_split = bytes.len() > self.settings.max_unsplit_bytes;
        if call.is_read() {
            return self.relay.add(token, request, bytes, is_split, Some(call));
        }

        self.relay.add(token, request, bytes.clone(), is_split, None)?;
        self.service.part_mut().decoded_writes.insert(request.id, DecodedWrite { bytes, call, needs_response: true });
        Ok(())
    }

    /// Builds etcd's status response for this node.
    fn status(&self) -> StatusResponse {
        let status = self.service.status();
        let store = self.store();
        let replica = self.service.replica();
        let size = (store.size() as i64).max(1); // clients divide by the size

        let mut errors = Vec::new();
        if status.leader.is_none() {
            errors.push(Error::NoLeader.to_string());
        }
        errors.extend(store.closed_reason().map(Into::into));

        StatusResponse {
            header: store.header(),
            version: API_VERSION.into(),
            db_size: size,
            leader: status.leader.map_or(0, |leader| leader.0.into()),
            raft_index: status.chosen.0,
            raft_term: store.leader().round,
            raft_applied_index: status.applied.0,
            errors,
            db_size_in_use: size,
            is_learner: replica.configuration().is_some_and(|config| config.members.learners.contains(replica.id())),
            freed: store.history.freed_below,
        }
    }

    /// Serves a read from the local store. For a call about a lease, `ttl` is the TTL in seconds that the leader
    /// reported.
    pub(super) fn read(&self, call: &Call, ttl: i64) -> Answer {
        let store = self.store();
        let header = self.store().header();
        match call {
            Call::KeepAlive(lease) => Ok(LeaseResponse { header, id: lease.id, ttl }.encode_to_vec()),
            Call::TimeToLive(request) => {
                let id = request.id;
                // A TTL of -1 means that the lease has ended.
                let lease = store.lease(id).filter(|_| ttl >= 0);
                let (ttl, granted_ttl) = lease.map_or((-1, 0), |lease| (ttl, lease.ttl));
                let includes_keys = request.keys && lease.is_some();
                let keys = if includes_keys { store.history.lease_keys(id).cloned().collect() } else { Vec::new() };
                Ok(LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys }.encode_to_vec())
            }
            _ => store.read(call),
        }
    }

    /// Handles the leader's reply to a relayed request, and times out the writes whose outcome can no longer be known.
    /// The leader had applied all slots below `first_unapplied`.
    pub(super) fn on_reply(&mut self, id: u64, reply: &Reply, first_unapplied: Slot, out: &mut EffectsOf<Self>) {
        for lost_id in self.relay.on_reply(id, reply, first_unapplied) {
            self.finish_request(lost_id, Err(Error::TimedOut), out);
        }
    }
}

/// The etcd version whose behaviour this service matches. Clients use it to decide which features are available.
const API_VERSION: &str = "3.5.13";
