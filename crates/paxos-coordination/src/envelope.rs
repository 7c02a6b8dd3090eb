//! How calls travel inside the types of `paxos-kv`.
//!
//! A member runs on the host of the key-value store, whose enums are released and get no new variants. Logs and older
//! nodes also expect these forms. So some variants are only an envelope here, and their names say nothing about the
//! call:
//!
//! | way | content | envelope |
//! |---|---|---|
//! | to a member | any [`Request`], also a write | `Ask::ReadStale` with `Query::Custom`, the only request with free bytes that needs no leader |
//! | to a member | a reading of the clock | the same, with a [`Label`] and no call |
//! | to a member | a [`Notice`] about a request | the same, beside the call or in its place |
//! | from a member | an [`Answer`] | `Found::Value`: a zero and the response, or the number of the error |
//! | to the leader, and in the log | a write, or a [`Half`] of it | `Operation::Custom`, in the session of the asking node |
//! | to the leader, and in the log | a [`Step`] of a restore | `Operation::Custom`, with a [`Label`] and no call |
//! | to the leader | "confirm that you lead" | `Ask::Read` with a `Get` of the empty key, which no client can write |
//! | to the leader | the same, with a question about the time of a lease | `Ask::Read` with `Query::Custom` |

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
    /// What stands beside the call of a [`Request`], or in its place. Decoding a label skips the call.
    Label {
        id: u64 = [fixed64, tag = "100"],
        half: Option<Half> = [message, tag = "102"],
        /// In milliseconds.
        clock: Option<u64> = [uint64, optional],
        step: Option<Step> = [message],
    }
    /// What a driver tells its own member about a request: see `member/withdrawals.rs`. It never reaches another node.
    Notice {
        withdraws: Option<u64> = [fixed64, optional, tag = "110"],
        collects: Option<u64> = [fixed64, optional],
        is_followed: bool = [bool],
    }
    /// The beginning or the end of a restore: see `restoring.rs`. `revision` is that of the backup, or the new one.
    Step { backup: u64 = [fixed64], revision: i64 = [int64], is_end: bool = [bool] }
    /// A half of an encoded request: see `halves.rs`. Without bytes, it removes the half that waits.
    Half { is_second: bool = [bool], bytes: prost::bytes::Bytes = [bytes = "bytes"] }
}

/// The variants of [`Call`](crate::Call) whose messages a server can pass on without decoding them. The numbers are
/// their tags.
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
    /// This request in the form that a [`Member`](crate::Member) receives. [`decode`] reads the reply.
    #[must_use]
    pub fn ask(&self) -> Ask {
        to_member(self.encode_to_vec())
    }

    /// The same as [`ask`](Self::ask), for a request without a call, and the encoded message of its call.
    #[must_use]
    pub fn ask_with(&self, kind: Kind, message: &[u8]) -> Ask {
        let mut bytes = Vec::with_capacity(message.len() + 32);
        encode_key(kind as u32, WireType::LengthDelimited, &mut bytes);
        encode_varint(message.len() as u64, &mut bytes);
        bytes.extend_from_slice(message);
        self.encode_raw(&mut bytes);
        to_member(bytes)
    }

    /// The same as [`ask`](Self::ask), for a write whose caller must find out the outcome. After `TimedOut`, the member
    /// continues to look for this write in the log, until you ask for its [`late_answer`].
    #[must_use]
    pub fn ask_followed(&self) -> Ask {
        to_member([self.encode_to_vec(), Notice { is_followed: true, ..Notice::default() }.encode_to_vec()].concat())
    }
}

/// Tells a [`Member`](crate::Member) that the caller of the request with this ID has gone. The member sends the request
/// to no node from now on, and answers it soon.
#[must_use]
pub fn withdrawal(id: u64) -> Ask {
    to_member(Notice { withdraws: Some(id), ..Notice::default() }.encode_to_vec())
}

/// Asks once for the answer to a [followed](Request::ask_followed) write that has timed out. First let the same member
/// execute another write: the followed one is never executed after it. The answer is `TimedOut` if the member has not
/// applied the write. Then it was not executed, unless the member has skipped it by installing a snapshot.
#[must_use]
pub fn late_answer(id: u64) -> Ask {
    to_member(Notice { collects: Some(id), ..Notice::default() }.encode_to_vec())
}

/// Tells a [`Member`](crate::Member) the time since any fixed moment, so that leases end on time although its ticks are
/// late. Send this about once in a [`TICK`](crate::TICK). Read the clock only after the reply to the last reading, or
/// leases can end early.
#[must_use]
pub fn clock_reading(time: Duration) -> Ask {
    to_member(Label { clock: Some(time.as_millis() as u64), ..Label::default() }.encode_to_vec())
}

/// The reply with which a node gives this answer: the response after a zero, or the number of the error.
pub(crate) fn encode(answer: Answer) -> Found {
    let bytes = answer.map_or_else(|error| vec![error as u8 + 1], |response| [&[0], &response[..]].concat());
    Found::Value(Some(bytes.into()))
}

/// Reads the reply to [`Request::ask`].
///
/// # Errors
///
/// If the node has refused the request, or if the reply is not a `T`.
pub fn decode<T: prost::Message + Default>(reply: &Reply) -> Result<T, Error> {
    let Reply::Found(Found::Value(Some(bytes))) = reply else { return Err(Error::Unreadable) };
    match bytes.as_slice() {
        [0, response @ ..] => T::decode(response).map_err(|_| Error::Unreadable),
        [error] => Err(Error::at(error - 1).unwrap_or(Error::Unreadable)),
        _ => Err(Error::Unreadable),
    }
}

fn to_member(bytes: Vec<u8>) -> Ask {
    Ask::ReadStale(Query::Custom { query: bytes.into() })
}

/// The bytes that were sent to a member. The error is a request for its service.
pub(crate) fn open(ask: Ask) -> Result<Bytes, Ask> {
    if let Ask::ReadStale(Query::Custom { query }) = ask { Ok(query) } else { Err(ask) }
}

/// Asks the leader to confirm that it leads, and then to answer this encoded request about a lease.
pub(crate) fn confirmation(about_lease: Option<Bytes>) -> Ask {
    Ask::Read(about_lease.map_or_else(|| Query::Get { key: Bytes::default() }, |query| Query::Custom { query }))
}

/// Whether this query is a [`confirmation`] without a request.
pub(crate) const fn is_confirmation(query: &Query<&[u8]>) -> bool {
    matches!(query, Query::Get { key: [] })
}
