//! Client sessions, which ensure that each command is executed only once even if it appears in the log twice.
//!
//! A client that gets no response retries its command, possibly on another node, but the first attempt may have been
//! chosen too. Each command therefore carries a session ID and a sequence number, and the store keeps each session's
//! responses. When it sees a duplicate, the store returns the stored response instead of executing the operation again
//! (Ongaro, *Consensus: Bridging Theory and Practice*, 2014, §6.3).
//!
//! Sessions follow three rules. The rules depend only on the log, so every node keeps the same responses:
//!
//! - **A session is opened through the log**, and its ID is never reused. Any session that isn't open has therefore
//!   expired. If clients chose their own IDs, a command from an expired session would look like the first command of a
//!   new one, and would be executed a second time.
//! - **A session keeps the responses to [`WINDOW`] operations**, starting at the first one that its client hasn't
//!   acknowledged. This lets a client have many operations in flight, and they may arrive in any order. An operation
//!   above the window isn't executed. An operation below it has been acknowledged and isn't executed again.
//! - **A session expires only when the session table runs out of space**, and the least recently used session goes
//!   first. The store has no clock, so a session never expires just because its client is idle or because other clients
//!   send many commands. It expires only if [`MAX_SESSIONS`] other sessions have been opened or used since its last
//!   command, or if a custom state machine returns large responses that clients don't acknowledge.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec,
};

use paxos_messages::Bytes;

use crate::{Failure, Found, Outcome, SessionId, Written, hash::DigestHasher};

/// The number of operations in a session's window. The window starts at the first operation whose response the client
/// hasn't acknowledged, and only operations within it are executed.
pub const WINDOW: u64 = 1_024;
/// The maximum number of open sessions.
pub const MAX_SESSIONS: usize = 4_096;

/// The stored response to a write. Responses to reads aren't stored, because a retried read can be executed again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Response {
    Wrote(Written),
    Failed(Failure),
    /// A custom state machine's response, or `None` if it was too long.
    Custom(Option<Bytes>),
}

/// The table of open sessions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Sessions {
    /// The number of sessions ever opened, which is also the ID of the latest one.
    pub(crate) last_id: u64,
    pub(crate) by_id: BTreeMap<SessionId, Session>,
    /// The total size of the stored responses of all sessions.
    response_bytes: usize,
}

/// The deduplication state for one client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Session {
    /// When this session was last used, measured by the store's count of all applied commands.
    pub(crate) last_used: u64,
    /// The client has acknowledged all operations below this sequence number.
    pub(crate) acknowledged: u64,
    /// The responses to the operations from `acknowledged` onwards. An element is `None` if its operation hasn't
    /// arrived or was a read.
    responses: VecDeque<Option<Response>>,
    /// The total size of `responses`. Only a custom state machine's responses count towards it.
    response_bytes: usize,
}

/// If a session's stored responses exceed this size, its next write is rejected.
pub(crate) const MAX_SESSION_RESPONSE_BYTES: usize = 1 << 20;
/// If the stored responses of all sessions exceed this size, the least recently used session expires.
const MAX_TOTAL_RESPONSE_BYTES: usize = 128 << 20;

impl Sessions {
    pub(crate) const fn new() -> Self {
        Self { last_id: 0, by_id: BTreeMap::new(), response_bytes: 0 }
    }

    /// Opens a session, evicting another one if the table is full. `now` is the store's command count.
    pub(crate) fn open(&mut self, now: u64) -> SessionId {
        if self.by_id.len() >= MAX_SESSIONS {
            self.evict_least_recently_used();
        }

        self.last_id += 1;
        let id = SessionId(self.last_id);
        self.by_id.insert(id, Session::new(now, 0));
        id
    }

    fn evict_least_recently_used(&mut self) {
        let oldest_id = self.by_id.iter().min_by_key(|(id, session)| (session.last_used, **id)).map(|(id, _)| *id);
        if let Some(session) = oldest_id.and_then(|id| self.by_id.remove(&id)) {
            self.response_bytes -= session.response_bytes;
        }
    }

    /// Adds a session that was read from a snapshot.
    pub(crate) fn restore(&mut self, id: SessionId, session: Session) {
        self.response_bytes += session.response_bytes;
        self.by_id.insert(id, session);
    }

    /// Executes an operation in its session, [unless it is a duplicate](Session::execute_once) or the session has
    /// expired. `now` is the store's command count. Evicts sessions if the stored responses then take too much memory.
    pub(crate) fn execute_once(
        &mut self,
        (id, sequence, acknowledged): (SessionId, u64, u64),
        now: u64,
        is_read: bool,
        execute: impl FnOnce() -> Outcome,
    ) -> Outcome {
        let Some(session) = self.by_id.get_mut(&id) else {
            return Outcome::Failed(Failure::SessionExpired);
        };

        let bytes_before = session.response_bytes;
        session.last_used = now;
        let outcome = session.execute_once(sequence, acknowledged, is_read, execute);

        self.response_bytes = self.response_bytes - bytes_before + session.response_bytes;
        while self.response_bytes > MAX_TOTAL_RESPONSE_BYTES {
            self.evict_least_recently_used();
        }
        outcome
    }

    /// Closes all sessions. Their IDs are still never reused.
    pub(crate) fn close_all(&mut self) {
        *self = Self { last_id: self.last_id, ..Self::new() };
    }

    /// Overwrites the stored responses of a custom state machine with zeros. A digest covers only their lengths, so it
    /// stays the same.
    pub(crate) fn erase_payloads(&mut self) {
        for response in self.by_id.values_mut().flat_map(|session| &mut session.responses) {
            if let Some(Response::Custom(Some(payload))) = response {
                *payload = vec![0; payload.len()].into();
            }
        }
    }

    /// Adds the sessions to a digest. The cost grows with the number of stored responses.
    pub(crate) fn add_to_digest(&self, mut hasher: DigestHasher) -> DigestHasher {
        hasher = hasher.word(self.last_id).word(self.by_id.len() as u64);
        for (id, session) in &self.by_id {
            hasher = hasher.word(id.0).word(session.last_used).word(session.acknowledged);
            hasher = hasher.word(session.responses.len() as u64);
            for response in &session.responses {
                // Skip the payload, because a `Custom` state hashes its own responses.
                let (kind, number, _) = encode_response(response.as_ref());
                hasher = hasher.word(kind.into()).word(number);
            }
        }
        hasher
    }
}

impl Session {
    pub(crate) const fn new(last_used: u64, acknowledged: u64) -> Self {
        Self { last_used, acknowledged, responses: VecDeque::new(), response_bytes: 0 }
    }

    /// Executes an operation or, if it has already been executed, returns the stored response. Fails if the operation
    /// lies outside the window, or if it is a write and the session has no space for its response.
    fn execute_once(
        &mut self,
        sequence: u64,
        acknowledged: u64,
        is_read: bool,
        execute: impl FnOnce() -> Outcome,
    ) -> Outcome {
        self.acknowledge(acknowledged);
        let Some(offset) = sequence.checked_sub(self.acknowledged) else {
            return Outcome::Failed(Failure::Acknowledged);
        };
        if offset >= WINDOW {
            return Outcome::Failed(Failure::TooManyUnderWay);
        }

        if let Some(response) = self.stored_response(offset as usize) {
            return response.into();
        }
        if is_read {
            return execute(); // the response isn't stored, because a retried read can be executed again
        }

        let is_full = self.response_bytes > MAX_SESSION_RESPONSE_BYTES;
        let outcome = if is_full { Outcome::Failed(Failure::TooManyUnderWay) } else { execute() };
        match &outcome {
            Outcome::Wrote(written) => self.store_response(offset as usize, Response::Wrote(*written)),
            Outcome::Failed(failure) => self.store_response(offset as usize, Response::Failed(*failure)),
            // Only a custom state machine responds to a write with a value.
            Outcome::Found(Found::Value(payload)) => {
                self.store_response(offset as usize, Response::Custom(payload.clone()));
            }
            Outcome::Found(Found::Page(_)) | Outcome::Opened(_) => {}
        }
        outcome
    }

    /// Discards the responses to all operations whose sequence number is less than `below`.
    fn acknowledge(&mut self, below: u64) {
        let Some(newly_acknowledged) = below.checked_sub(self.acknowledged) else { return };
        let discard_count = usize::try_from(newly_acknowledged).unwrap_or(usize::MAX).min(self.responses.len());

        let discarded = self.responses.drain(..discard_count);
        self.response_bytes -= discarded.map(|response| payload_len(response.as_ref())).sum::<usize>();
        self.acknowledged = below;
    }

    /// Returns the stored response at `offset` from the start of the window.
    fn stored_response(&self, offset: usize) -> Option<Response> {
        self.responses.get(offset).cloned().flatten()
    }

    fn store_response(&mut self, offset: usize, response: Response) {
        if offset >= self.responses.len() {
            self.responses.resize(offset + 1, None);
        }
        self.response_bytes += payload_len(Some(&response));
        self.responses[offset] = Some(response);
    }

    /// Returns the responses to the operations from `acknowledged` onwards.
    pub(crate) const fn responses(&self) -> &VecDeque<Option<Response>> {
        &self.responses
    }

    /// Appends a response that was read from a snapshot.
    pub(crate) fn restore_response(&mut self, response: Option<Response>) {
        self.response_bytes += payload_len(response.as_ref());
        self.responses.push_back(response);
    }
}

/// Returns the size that a response counts towards the memory limits.
fn payload_len(response: Option<&Response>) -> usize {
    if let Some(Response::Custom(Some(bytes))) = response { bytes.len() } else { 0 }
}

impl From<Response> for Outcome {
    fn from(response: Response) -> Self {
        match response {
            Response::Wrote(written) => Self::Wrote(written),
            Response::Failed(failure) => Self::Failed(failure),
            Response::Custom(payload) => Self::Found(Found::Value(payload)),
        }
    }
}

/// Encodes a response as a kind, a number and a payload, for digests and snapshots. Only [`KIND_PAYLOAD`] has a
/// payload, and its number is the payload's length.
pub(crate) fn encode_response(response: Option<&Response>) -> (u8, u64, &[u8]) {
    let (kind, number) = match response {
        None => (KIND_NONE, 0),
        Some(Response::Wrote(Written::Put { existed })) => (KIND_PUT, u64::from(*existed)),
        Some(Response::Wrote(Written::Deleted { existed })) => (KIND_DELETED, u64::from(*existed)),
        Some(Response::Wrote(Written::Compared { swapped, existed })) => {
            // Bit 1 is `swapped` and bit 0 is `existed`.
            (KIND_COMPARED, u64::from(*swapped) << 1 | u64::from(*existed))
        }
        Some(Response::Wrote(Written::Appended { length })) => (KIND_APPENDED, *length),
        Some(Response::Failed(failure)) => (KIND_FAILED, *failure as u64),
        Some(Response::Custom(Some(bytes))) => return (KIND_PAYLOAD, bytes.len() as u64, bytes.as_slice()),
        Some(Response::Custom(None)) => (KIND_PAYLOAD_OMITTED, 0),
    };
    (kind, number, &[])
}

/// Decodes the output of [`encode_response`], calling `read_payload` with the payload's length if there is one. Returns
/// `None` if the payload is truncated or the kind and number are invalid.
pub(crate) fn decode_response<'a>(
    kind: u8,
    number: u64,
    read_payload: impl FnOnce(usize) -> Option<&'a [u8]>,
) -> Option<Option<Response>> {
    /// Indexed by discriminant, so the order must match the declaration of [`Failure`].
    const FAILURES: [Failure; 8] = [
        Failure::KeyTooLong,
        Failure::ValueTooLong,
        Failure::SessionExpired,
        Failure::Acknowledged,
        Failure::TooManyUnderWay,
        Failure::Unreadable,
        Failure::StoreFull,
        Failure::NoRanges,
    ];

    let to_bool = |number: u64| if number < 2 { Some(number == 1) } else { None };
    Some(Some(match kind {
        KIND_NONE if number == 0 => return Some(None),
        KIND_PUT => Response::Wrote(Written::Put { existed: to_bool(number)? }),
        KIND_DELETED => Response::Wrote(Written::Deleted { existed: to_bool(number)? }),
        KIND_COMPARED => {
            Response::Wrote(Written::Compared { swapped: to_bool(number >> 1)?, existed: number & 1 == 1 })
        }
        KIND_APPENDED => Response::Wrote(Written::Appended { length: number }),
        KIND_FAILED => Response::Failed(*FAILURES.get(usize::try_from(number).ok()?)?),
        KIND_PAYLOAD => Response::Custom(Some(read_payload(usize::try_from(number).ok()?)?.into())),
        KIND_PAYLOAD_OMITTED if number == 0 => Response::Custom(None),
        _ => return None,
    }))
}

// The kind byte of an encoded response.
const KIND_NONE: u8 = 0;
const KIND_PUT: u8 = 1;
const KIND_DELETED: u8 = 2;
const KIND_COMPARED: u8 = 3;
const KIND_APPENDED: u8 = 4;
const KIND_FAILED: u8 = 5;
/// A custom state machine's response, which follows as a payload.
const KIND_PAYLOAD: u8 = 6;
/// A custom state machine's response that has no payload, for example because it was too long.
const KIND_PAYLOAD_OMITTED: u8 = 7;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_session_expires_when_responses_exceed_the_limit() {
        let mut sessions = Sessions::new();
        let response = Bytes::from(vec![0; MAX_SESSION_RESPONSE_BYTES]);
        let capacity = (MAX_TOTAL_RESPONSE_BYTES / MAX_SESSION_RESPONSE_BYTES) as u64;
        for now in 0..=capacity {
            sessions.open(now);
        }
        let mut write = |id, now| {
            sessions.execute_once((SessionId(id), 0, 0), now, false, || {
                Outcome::Found(Found::Value(Some(response.clone())))
            })
        };

        for id in 1..=capacity {
            write(id, 1_000 + id);
        }
        write(1, 2_000); // a duplicate, which still counts as using the session
        write(capacity + 1, 3_000);

        assert!(sessions.by_id.contains_key(&SessionId(1)));
        assert!(!sessions.by_id.contains_key(&SessionId(2)));
        assert_eq!(sessions.response_bytes, MAX_TOTAL_RESPONSE_BYTES);
    }
}
