//! The calls of this node's clients. A call is decoded here, and is not decoded again on this node.

use alloc::{string::ToString as _, vec::Vec};

use paxos_kv::{Ask, Command, Failure, Found, Operation, Outcome, Output, Reply, members::Changeable as _};
use paxos_messages::{Bytes, Slot};
use paxos_process::{EffectsOf, Event};
use prost::Message as _;

use super::{Hosted, Member, answer};
use crate::{
    Answer, Call, Error, Request,
    api::{LeaseResponse, LeaseTimeToLiveResponse, StatusResponse},
    clerk::Decoded,
    envelope::{Label, Notice, encode, open},
    halves::{is_half, second_half},
};

impl<S: Hosted> Member<S> {
    pub(super) fn on_client(&mut self, token: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        match open(ask) {
            Ok(bytes) => self.call(token, bytes, out).transpose().into_iter().for_each(|it| answer(token, it, out)),
            Err(Ask::Execute(Command::Do { operation: Operation::Custom { command }, .. }))
                if self.service.counters().leads && is_half(command.as_slice()) && !self.outdated().is_empty() =>
            {
                out.emit(Output::Answer { token, reply: Reply::Failed(Failure::ValueTooLong) });
            }
            Err(Ask::Execute(Command::Do { operation: Operation::Custom { command }, .. }))
                if self.service.counters().leads && self.store().would_stop(self.outdated(), command.as_slice()) =>
            {
                out.emit(Output::Answer { token, reply: Reply::Failed(Failure::Unreadable) });
            }
            Err(ask) => {
                if let Ask::Execute(Command::Do { operation: Operation::Custom { command }, .. }) = &ask {
                    self.service.part_mut().lone.extend(second_half(command.as_slice()).map(|id| (token, id)));
                }
                self.drive(Event::Request(paxos_kv::Request::client(token, ask)), out);
            }
        }
    }

    /// Passes on a reply of the service to one of its own clients. A lone half is no success: see `halves.rs`.
    pub(super) fn on_service_reply(&mut self, token: u64, mut reply: Reply, out: &mut EffectsOf<Self>) {
        if self.service.part_mut().lone.remove(&token).is_some()
            && let Reply::Done(Outcome::Found(found @ Found::Value(None))) = &mut reply
        {
            *found = encode(Err(Error::TimedOut));
        }
        out.emit(Output::Answer { token, reply });
    }

    /// Handles the request of a client. Returns the answer, unless the request waits.
    fn call(&mut self, token: u64, mut bytes: Bytes, out: &mut EffectsOf<Self>) -> Result<Option<Vec<u8>>, Error> {
        let mut request = match Request::checked(bytes.as_slice()) {
            Ok(request) => request,
            Err(error) => {
                if let Some(result) = Notice::decode(bytes.as_slice()).ok().and_then(|it| self.on_notice(&it, out)) {
                    return result.map(Some);
                }
                let now = Label::decode(bytes.as_slice()).ok().and_then(|label| label.clock).ok_or(error)?;
                self.with_clerk(|clerk, store| clerk.on_clock(now, store));
                return Ok(Some(Vec::new()));
            }
        };
        if request.needs_leader && self.lacks_leader() {
            return Err(Error::NoLeader);
        }
        // A follower may not know yet that a restore has ended. The store checks a relayed call when it executes it.
        let follows = self.asked.0.is_some_and(|leader| leader != self.service.replica().id());
        let decided_here = request.call.as_ref().filter(|call| !follows || matches!(call, Call::Watch(_)));
        decided_here.map_or(Ok(()), |call| self.store().admit(call))?;
        let is_plain = request.encoded_len() == bytes.len();
        let is_followed = !is_plain && Notice::decode(bytes.as_slice()).is_ok_and(|notice| notice.is_followed);
        if let Some(Call::Grant(grant)) = &mut request.call
            && grant.id == 0
        {
            grant.id = (request.id.cast_signed() & i64::MAX).max(1);
            bytes = request.encode_to_vec().into();
        } else if !is_plain || Label::decode(bytes.as_slice()) != Ok(Label { id: request.id, ..Label::default() }) {
            // A field that this program skips must not reach the log, where a newer program could read it.
            bytes = request.encode_to_vec().into();
            // A negative number can be longer now. The other nodes check these bytes when they join the halves.
            request.check_length(bytes.len())?;
        }
        let store = self.service.machine().state().store();
        let call = match request.call.take().ok_or(Error::Unreadable)? {
            Call::Watch(watch) => {
                self.watches.request(watch.stream, watch.request.and_then(|request| request.request), store);
                return Ok(Some(Vec::new()));
            }
            Call::Poll(poll) => {
                let refused = self.watches.poll(poll.stream, token, request.needs_leader);
                refused.into_iter().for_each(|token| answer(token, Err(Error::Unreadable), out));
                return Ok(None);
            }
            Call::Close(close) => {
                self.watches.close(close.stream).into_iter().for_each(|token| answer(token, Ok(Vec::new()), out));
                return Ok(Some(Vec::new()));
            }
            Call::Status(_) => return Ok(Some(self.status().encode_to_vec())),
            call if call.is_local() => return self.read_soon(token, request.id, call, 0).transpose(),
            Call::Lead(_) | Call::Expire(_) | Call::Free(_) => return Err(Error::Unreadable),
            call => call,
        };
        let followed = (is_followed && !call.is_read()).then_some((request.id, None));
        self.relay_soon(token, request, bytes, call)?;
        self.followed.extend(followed);
        Ok(None)
    }

    /// Lets a call wait for the leader. `bytes` is the whole request.
    pub(super) fn relay_call(&mut self, token: u64, request: &Request, bytes: Bytes, call: Call) -> Result<(), Error> {
        let is_long = self.settings.longest_write < bytes.len();
        if call.is_read() {
            return self.relay.add(token, request, bytes, is_long, Some(call));
        }
        if is_long && !self.outdated().is_empty() {
            return Err(Error::TooLarge);
        }
        self.relay.add(token, request, bytes.clone(), is_long, None)?;
        self.service.part_mut().decoded.insert(request.id, Decoded { bytes, call, is_wanted: true });
        Ok(())
    }

    fn status(&self) -> StatusResponse {
        let (status, store, replica) = (self.service.status(), self.store(), self.service.replica());
        let size = (store.size() as i64).max(1); // clients divide by it
        StatusResponse {
            header: store.header(),
            version: API_VERSION.into(),
            db_size: size,
            leader: status.leader.map_or(0, |leader| leader.0.into()),
            raft_index: status.chosen.0,
            raft_term: store.leader().round,
            raft_applied_index: status.applied.0,
            errors: status
                .leader
                .is_none()
                .then(|| Error::NoLeader.to_string())
                .into_iter()
                .chain(store.why_closed().map(Into::into))
                .collect(),
            db_size_in_use: size,
            is_learner: replica.configuration().is_some_and(|now| now.members.learners.contains(replica.id())),
            freed: store.history.freed,
        }
    }

    /// Answers a confirmed read. `seconds` is what the leader has said about a lease.
    pub(super) fn read(&self, call: &Call, seconds: i64) -> Answer {
        let (store, header) = (self.store(), self.store().header());
        match call {
            Call::KeepAlive(lease) => Ok(LeaseResponse { header, id: lease.id, ttl: seconds }.encode_to_vec()),
            Call::TimeToLive(asked) => {
                let (id, lease) = (asked.id, store.lease(asked.id).filter(|_| 0 <= seconds));
                let (ttl, granted_ttl) = lease.map_or((-1, 0), |lease| (seconds, lease.ttl));
                let keys = store.history.keys_of(id).take_while(|_| asked.keys && lease.is_some()).cloned().collect();
                Ok(LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys }.encode_to_vec())
            }
            _ => store.read(call),
        }
    }

    pub(super) fn on_reply(&mut self, id: u64, reply: &Reply, applied: Slot, out: &mut EffectsOf<Self>) {
        self.relay.answered(id, reply, applied).into_iter().for_each(|id| self.finish(id, Err(Error::TimedOut), out));
    }
}

/// The version of etcd whose behaviour this service has. Clients decide by it which features they use.
const API_VERSION: &str = "3.5.13";
