//! Wraps calls and their responses in the `paxos-kv` request and reply types, [`Ask`] and [`Reply`].
//!
//! A member (a node of this service) is run by the same driver program as the key-value store, and existing logs and
//! older nodes expect that store's encodings. Some variants therefore serve only as envelopes here, and their names say
//! nothing about the call inside:
//!
//! | direction | content | envelope |
//! |---|---|---|
//! | to a member | any [`Request`], including a write | `Ask::ReadStale` with `Query::Custom`, the only request that carries arbitrary bytes and doesn't need a leader |
//! | to a member | a clock reading | the same, with a [`Label`] and no call |
//! | to a member | a [`Notice`] about a request | the same, with or without a call |
//! | from a member | an [`Answer`] | `Found::Value`: a zero byte followed by the response, or the error's number |
//! | to the leader, and in the log | a write, or a [`Half`] of one | `Operation::Custom`, in the forwarding node's session |
//! | to the leader, and in the log | a restore [`Step`] | `Operation::Custom`, with a [`Label`] and no call |
//! | to the leader | a request to confirm its leadership | `Ask::Read` with a `Get` of the empty key, which clients can't write |
//! | to the leader | the same, with a lease renewal or TTL query | `Ask::Read` with `Query::Custom` |

use alloc::{vec, vec::Vec};
use core::time::Duration;

use paxos_kv::{Ask, Found, Query, Reply};
use paxos_messages::Bytes;
use prost::{
    Message as _,
    encoding::{WireType, encode_key, encode_varint},
};

use crate::{Answer, Error, Request, messages};

messages! {
    /// A request's metadata: the fields that can accompany or replace the call in an encoded [`Request`]. Decoding a
    /// label skips the call.
    Label {
        id: u64 = [fixed64, tag = "100"],
        half: Option<Half> = [message, tag = "102"],
        /// A clock reading in milliseconds.
        clock: Option<u64> = [uint64, optional],
        step: Option<Step> = [message],
    }
    /// A control message from a driver to its own member, which withdraws a request or tracks its outcome (see
    /// `member/withdrawals.rs`). It is never sent to another node.
    Notice {
        /// The ID of a request to withdraw.
        withdrawn_id: Option<u64> = [fixed64, optional, tag = "110"],
        /// The ID of a followed write whose late response the driver wants.
        late_response_id: Option<u64> = [fixed64, optional],
        /// Whether the member should follow the accompanying write, that is, track its outcome even after a timeout.
        is_followed: bool = [bool],
    }
    /// The start or end of a restore (see `restoring.rs`). `backup` is the backup's checksum. `revision` is the
    /// backup's revision at the start, and the store's new revision at the end.
    Step { backup: u64 = [fixed64], revision: i64 = [int64], is_end: bool = [bool] }
    /// Half of an encoded request (see `halves.rs`). If `bytes` is empty, it removes the waiting half instead.
    Half { is_second: bool = [bool], bytes: prost::bytes::Bytes = [bytes = "bytes"] }
}

/// The [`Call`](crate::Call) variants whose messages a server can forward without decoding them. Each discriminant is
/// the variant's field number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the names are those of `Call`")]
pub enum Kind {
    Range = 1,
    Put = 2,
    Delete = 3,
    Txn = 4,
    Grant = 6,
    Revoke = 7,
    KeepAlive = 8,
    TimeToLive = 9,
}

impl Request {
    /// Wraps this request for sending to a [`Member`](crate::Member). Use [`decode`] to read the reply.
    #[must_use]
    pub fn ask(&self) -> Ask {
        wrap_payload(self.encode_to_vec())
    }

    /// Like [`ask`](Self::ask), but takes the call as an already encoded `message`. The request itself must not have a
    /// call.
    #[must_use]
    pub fn ask_with(&self, kind: Kind, message: &[u8]) -> Ask {
        // Write the call's field by hand, followed by the request's other fields. The extra capacity is for those
        // fields and the field header.
        let mut bytes = Vec::with_capacity(message.len() + 32);
        encode_key(kind as u32, WireType::LengthDelimited, &mut bytes);
        encode_varint(message.len() as u64, &mut bytes);
        bytes.extend_from_slice(message);
        self.encode_raw(&mut bytes);
        wrap_payload(bytes)
    }

    /// Like [`ask`](Self::ask), but for a write whose caller needs to know the outcome. After responding with
    /// `TimedOut`, the member keeps looking for the write in the log until you request its [`late_answer`].
    #[must_use]
    pub fn ask_followed(&self) -> Ask {
        let notice = Notice { is_followed: true, ..Notice::default() };
        wrap_payload([self.encode_to_vec(), notice.encode_to_vec()].concat())
    }
}

/// Returns a notice that withdraws the request with this ID, because its caller has gone away.
///
/// The [`Member`](crate::Member) stops sending the request to any node and responds to it soon. A write that it has
/// already sent may still be executed.
#[must_use]
pub fn withdrawal(id: u64) -> Ask {
    wrap_payload(Notice { withdrawn_id: Some(id), ..Notice::default() }.encode_to_vec())
}

/// Requests the late response to a [followed](Request::ask_followed) write that has timed out. You can collect it only
/// once.
///
/// First have the same member execute another write, because the followed write is never executed after that one. The
/// response is `TimedOut` if the member hasn't applied the followed write. In that case the write wasn't executed,
/// unless the member skipped over it by installing a snapshot.
#[must_use]
pub fn late_answer(id: u64) -> Ask {
    wrap_payload(Notice { late_response_id: Some(id), ..Notice::default() }.encode_to_vec())
}

/// Reports the time since any fixed moment to a [`Member`](crate::Member), so that leases expire on time even if its
/// ticks are late.
///
/// Send this about once per [`TICK`](crate::TICK). Don't read the clock until you have the reply to the previous
/// reading, or leases may expire early.
#[must_use]
pub fn clock_reading(time: Duration) -> Ask {
    wrap_payload(Label { clock: Some(time.as_millis() as u64), ..Label::default() }.encode_to_vec())
}

/// Encodes the result of a call as a zero byte followed by the response, or as the error's number, which is its
/// position in [`Error`] plus one.
pub(crate) fn encode_response(result: Answer) -> Found {
    let bytes = match result {
        Ok(response) => [&[0], &response[..]].concat(),
        Err(error) => vec![error as u8 + 1],
    };
    Found::Value(Some(bytes.into()))
}

/// Decodes the reply to a [`Request::ask`].
///
/// # Errors
///
/// Returns the request's error if it failed, and [`Error::Unreadable`] if the reply doesn't contain a `T`.
pub fn decode<T: prost::Message + Default>(reply: &Reply) -> Result<T, Error> {
    let Reply::Found(Found::Value(Some(bytes))) = reply else { return Err(Error::Unreadable) };
    match bytes.as_slice() {
        [0, response @ ..] => T::decode(response).map_err(|_| Error::Unreadable),
        [error_number] => Err(Error::from_position(error_number - 1).unwrap_or(Error::Unreadable)),
        _ => Err(Error::Unreadable),
    }
}

/// Wraps bytes for sending to a member.
fn wrap_payload(bytes: Vec<u8>) -> Ask {
    Ask::ReadStale(Query::Custom { query: bytes.into() })
}

/// Unwraps the bytes that were sent to a member. Any other request is meant for the member's service, and is returned
/// as the error.
pub(crate) fn unwrap_payload(ask: Ask) -> Result<Bytes, Ask> {
    if let Ask::ReadStale(Query::Custom { query }) = ask { Ok(query) } else { Err(ask) }
}

/// Builds a request for the leader to confirm its leadership and then serve the encoded `lease_request`, if any.
pub(crate) fn confirmation_request(lease_request: Option<Bytes>) -> Ask {
    Ask::Read(match lease_request {
        Some(query) => Query::Custom { query },
        None => Query::Get { key: Bytes::default() },
    })
}

/// Whether this query is a [`confirmation_request`] without a lease request.
pub(crate) const fn is_confirmation(query: &Query<&[u8]>) -> bool {
    matches!(query, Query::Get { key: [] })
}
