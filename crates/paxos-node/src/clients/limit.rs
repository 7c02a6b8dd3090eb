//! The size limit for requests.
//!
//! A process embeds a request's value in records and messages, which add data of their own, such as the ballot and the
//! voting node. If a value filled an entire payload, no record or message containing it could be encoded. A record that
//! cannot be written stops the node, and that would happen on every node that was asked to vote for the value. The
//! limit for requests must therefore be lower than the limit for records and messages.

use std::{error::Error, fmt};

use paxos_codec::{EncodeError, MAX_PAYLOAD, encoded_len};
use serde::Serialize;

/// The maximum size of an encoded request, in bytes.
///
/// This is 1024 bytes less than a frame's maximum payload, to leave space for the data that the process adds when it
/// embeds the value in a record or message. In Basic Paxos, the largest overhead is 52 bytes, in a promise that reports
/// a vote.
pub const MAX_REQUEST: usize = MAX_PAYLOAD - 1024;

/// Checks that `request` can be encoded within [`MAX_REQUEST`] bytes, and returns its encoded size.
pub(crate) fn check_request_size(request: &impl Serialize) -> Result<usize, AskError> {
    match encoded_len(request) {
        Ok(bytes) if bytes <= MAX_REQUEST => Ok(bytes),
        Ok(_) | Err(EncodeError::TooLong) => Err(AskError::TooLong),
        Err(error) => Err(AskError::Unwritable(error)),
    }
}

/// The reason why a request could not be submitted to the process. The request has had no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AskError {
    /// The request is larger than [`MAX_REQUEST`].
    TooLong,
    /// The request cannot be encoded, so no record or message containing it could be encoded either.
    Unwritable(EncodeError),
    /// Too many requests are waiting for the process. You can retry.
    Busy,
}

impl fmt::Display for AskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong => write!(f, "the request is too long: expected at most {MAX_REQUEST} bytes"),
            Self::Busy => f.write_str("the node is busy; try again"),
            Self::Unwritable(error) => write!(f, "the request cannot be encoded: {error}"),
        }
    }
}

impl Error for AskError {}
