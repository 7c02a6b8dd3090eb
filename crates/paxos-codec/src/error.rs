//! The errors that can occur when encoding a value, decoding a value or splitting a stream into frames.

use std::{error::Error, fmt};

use crate::MAX_PAYLOAD;

/// An error that occurred while encoding a value.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EncodeError {
    /// The payload would be longer than [`MAX_PAYLOAD`].
    TooLong,
    /// The format doesn't support the value's type. The string gives the reason.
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

/// An error that occurred while decoding a payload.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DecodeError {
    /// The payload is longer than [`MAX_PAYLOAD`], so decoding wasn't attempted.
    TooLong {
        /// The length of the payload in bytes.
        length: usize,
    },
    /// The payload ends in the middle of the value.
    Truncated,
    /// A length prefix in the payload declares more bytes than any payload can hold.
    LengthExceedsInput,
    /// The payload has extra bytes after the value.
    Trailing {
        /// The number of bytes after the value.
        unread: usize,
    },
    /// The bytes aren't a valid value of the expected type. The string gives the reason.
    Malformed(String),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong { length } => write!(f, "the payload is {length} bytes long, but the limit is {MAX_PAYLOAD}"),
            Self::Truncated => write!(f, "the data is shorter than expected"),
            Self::LengthExceedsInput => {
                write!(f, "the payload contains a length above the limit of {MAX_PAYLOAD} bytes")
            }
            Self::Trailing { unread: 1 } => write!(f, "the payload has 1 extra byte after the value"),
            Self::Trailing { unread } => write!(f, "the payload has {unread} extra bytes after the value"),
            Self::Malformed(reason) => write!(f, "the payload is not a valid value of the expected type: {reason}"),
        }
    }
}

impl Error for DecodeError {}

/// An error that makes the rest of a stream unreadable. There is no way to tell where the next frame starts, so close
/// the connection and open a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FrameError {
    /// The next bytes aren't a frame. The peer is probably using a different protocol.
    NotAFrame,
    /// The peer uses a different version of the frame format.
    Version {
        /// The peer's version.
        found: u8,
    },
    /// The header doesn't match its checksum.
    HeaderChecksum,
    /// The header declares a payload that exceeds the length limit.
    TooLong {
        /// The declared length in bytes.
        length: u32,
        /// The maximum length: [`MAX_PAYLOAD`], or a lower limit set with [`Frames::limit`](crate::Frames::limit).
        longest: usize,
    },
    /// The payload doesn't match its checksum.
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
