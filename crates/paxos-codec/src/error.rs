//! The errors of this crate: for encoding a value, for decoding a value, and for splitting a stream into frames.

use std::{error::Error, fmt};

use crate::MAX_PAYLOAD;

/// Why a value was not encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EncodeError {
    /// The payload would be longer than [`MAX_PAYLOAD`].
    TooLong,
    /// The format does not support the type. The text gives the reason.
    Unsupported(String),
}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong => write!(f, "the value is too long: expected at most {MAX_PAYLOAD} bytes"),
            Self::Unsupported(reason) => write!(f, "the value cannot be encoded: {reason}"),
        }
    }
}

impl Error for EncodeError {}

/// Why a payload was not decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DecodeError {
    /// The payload is longer than [`MAX_PAYLOAD`]. It was not read.
    TooLong {
        /// The length of the payload in bytes.
        length: usize,
    },
    /// The payload ends inside the value.
    Truncated,
    /// A length inside the payload announces more bytes than a payload can have.
    ClaimsTooMuch,
    /// The value ends before the payload does.
    Trailing {
        /// The number of bytes after the value.
        unread: usize,
    },
    /// The bytes are not a valid value of this type. The text gives the reason.
    Malformed(String),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong { length } => write!(f, "the payload is {length} bytes long, but the limit is {MAX_PAYLOAD}"),
            Self::Truncated => write!(f, "the data is shorter than expected"),
            Self::ClaimsTooMuch => write!(f, "the payload contains a length above the limit of {MAX_PAYLOAD} bytes"),
            Self::Trailing { unread: 1 } => write!(f, "the payload has 1 extra byte after the value"),
            Self::Trailing { unread } => write!(f, "the payload has {unread} extra bytes after the value"),
            Self::Malformed(reason) => write!(f, "the payload is not a valid {EXPECTED_TYPE}: {reason}"),
        }
    }
}

impl Error for DecodeError {}

/// These words must not change. A node that can't decode a request sends this error to the client, and released
/// versions of `paxos backup` look for them to recognise a node that is too old to send a backup.
const EXPECTED_TYPE: &str = "value of the expected type";

/// Why a stream cannot be read any further. The beginning of the next frame is unknown, so close the connection and
/// open a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FrameError {
    /// The next bytes are not a frame. The other end probably uses another protocol.
    NotAFrame,
    /// The other end uses another version of the format.
    Version {
        /// The version of the other end.
        found: u8,
    },
    /// The header is damaged.
    HeaderChecksum,
    /// The header announces a payload that is longer than allowed.
    TooLong {
        /// The announced length, in bytes.
        length: u32,
        /// The maximum length: [`MAX_PAYLOAD`], or a smaller value from [`Frames::limit`](crate::Frames::limit).
        longest: usize,
    },
    /// The payload is damaged.
    PayloadChecksum,
}

impl fmt::Display for FrameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotAFrame => {
                f.write_str("the data received has an unknown format, so the other side may be using another protocol")
            }
            Self::Version { found } => write!(f, "unsupported frame format version {found}"),
            Self::HeaderChecksum => write!(f, "a frame's header does not match its checksum"),
            Self::TooLong { length, longest } => {
                write!(f, "a frame is {length} bytes long, but the limit is {longest}")
            }
            Self::PayloadChecksum => write!(f, "a frame's payload does not match its checksum"),
        }
    }
}

impl Error for FrameError {}
