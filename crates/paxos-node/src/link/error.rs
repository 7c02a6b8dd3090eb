//! The errors that can occur when opening a connection, reading from it or sending a request.

use std::{error::Error, fmt, io};

use paxos_codec::{DecodeError, FrameError};
use paxos_host::peers::WRONG_CLUSTER_PREFIX;

use super::tls::is_tls_error;

/// An error while opening a connection or reading from it.
#[derive(Debug)]
pub(crate) enum ReadError {
    /// The other end closed the connection cleanly, between frames.
    Closed,
    /// The connection failed.
    Io(io::Error),
    /// The other end sent invalid data, or either end rejected or deliberately dropped the connection. Contains the
    /// reason. TLS errors belong here too.
    Protocol(String),
    /// The expected peer rejected this node for the given reason. If the cluster has a key, the peer has proved that it
    /// holds the key. This is the only kind of rejection that a node may act on.
    RejectedByPeer(String),
}

impl ReadError {
    /// Creates the error for a rejection by the other end. The reason is truncated, because the other end controls its
    /// length.
    pub(crate) fn rejected(reason: String) -> Self {
        Self::Protocol(reason.chars().take(MAX_REASON_CHARS).collect())
    }

    /// Like [`rejected`](Self::rejected), for a rejection that is known to come from the expected peer.
    pub(crate) fn rejected_by_peer(reason: String) -> Self {
        Self::RejectedByPeer(reason.chars().take(MAX_REASON_CHARS).collect())
    }

    /// Adapts the error for a caller that is waiting for a handshake reply. At that point, even a clean close is a
    /// failure. A TLS error stays unchanged, because it is recognised by the start of its text.
    pub(crate) fn during_handshake(self) -> Self {
        match self {
            Self::Closed => Self::Io(io::ErrorKind::ConnectionAborted.into()),
            Self::Io(_) | Self::RejectedByPeer(_) => self,
            Self::Protocol(ref reason) if is_tls_error(reason) => self,
            Self::Protocol(reason) => Self::Protocol(format!("invalid reply in the handshake: {reason}")),
        }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Closed => f.write_str("the connection was closed"),
            Self::Io(error) => error.fmt(f),
            Self::Protocol(reason) | Self::RejectedByPeer(reason) => f.write_str(reason),
        }
    }
}

/// Treats a TLS error as a protocol error, and anything else as a failed connection.
impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        let reason = error.to_string();
        if is_tls_error(&reason) { Self::Protocol(reason) } else { Self::Io(error) }
    }
}

impl From<FrameError> for ReadError {
    fn from(error: FrameError) -> Self {
        Self::Protocol(error.to_string())
    }
}

impl From<DecodeError> for ReadError {
    fn from(error: DecodeError) -> Self {
        Self::Protocol(error.to_string())
    }
}

/// The reason why a request didn't get a response.
#[derive(Debug)]
pub enum ClientError {
    /// The client couldn't connect, because the host name can't be resolved or nothing is listening at the address.
    Unreachable(io::Error),
    /// The node rejected the connection or the request, or the node and the client have different cluster keys.
    /// Contains the reason. The request will not be executed.
    Refused(String),
    /// The node or the connection has too many pending requests. The request will not be executed, so it is safe to
    /// retry.
    Busy,
    /// The node dropped the response, because this client, or all clients combined, had too many unread responses. The
    /// request was executed. Retry it only if the process deduplicates requests or if executing it twice is harmless.
    Withheld,
    /// The request couldn't be sent. Contains the reason.
    Unsent(String),
    /// The deadline passed.
    TimedOut,
    /// The node closed the connection. Contains the reason.
    ClosedByNode(String),
    /// The connection was interrupted or closed.
    Lost(io::Error),
    /// The node sent an invalid response. Contains the reason.
    InvalidResponse(String),
}

/// A configuration mismatch that makes a client and a node reject each other until their options are changed.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mismatch {
    /// Their certificates are incompatible, or only one side has certificates.
    Tls,
    /// The node belongs to a cluster with a different name.
    Name,
}

impl ClientError {
    /// Whether the outcome is unknown, meaning that the request may have been executed or may be executed later. If
    /// this returns false, the request was not executed and never will be.
    #[must_use]
    pub const fn is_unknown(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::Refused(_) | Self::Busy | Self::Unsent(_) => false,
            Self::Withheld | Self::TimedOut | Self::ClosedByNode(_) | Self::Lost(_) | Self::InvalidResponse(_) => true,
        }
    }

    /// Whether either side rejected the other because of a TLS problem. A node indicates this only in the text of its
    /// rejection.
    #[doc(hidden)]
    #[must_use]
    pub fn is_about_tls(&self) -> bool {
        matches!(self, Self::Refused(reason) if is_tls_error(reason))
    }

    /// Returns the configuration mismatch that caused a rejection, if any. The released handshake carries the cause
    /// only as text, which this method parses.
    #[doc(hidden)]
    #[must_use]
    pub fn mismatch(&self) -> Option<Mismatch> {
        match self {
            Self::Refused(reason) if is_tls_error(reason) => Some(Mismatch::Tls),
            Self::Refused(reason) if reason.contains(WRONG_CLUSTER_PREFIX) => Some(Mismatch::Name),
            _ => None,
        }
    }

    /// Converts an error from a failed handshake. A protocol error becomes [`Refused`](Self::Refused), because no
    /// request has been sent yet.
    pub(crate) fn from_handshake_error(error: ReadError) -> Self {
        match error {
            ReadError::Protocol(reason) => Self::Refused(reason),
            error => error.into(),
        }
    }

    /// Turns a [`Lost`](Self::Lost) connection into [`Refused`](Self::Refused) if the cause is a TLS error. Use this
    /// only while the client is connecting, because only then does a TLS error guarantee that no request was executed.
    pub(crate) fn while_connecting(self) -> Self {
        if let Self::Lost(error) = self { Self::from_handshake_error(error.into()) } else { self }
    }

    /// Copies the error that ended a connection, so that it can be reported for another request. Deriving `Clone` isn't
    /// possible, because [`io::Error`] doesn't implement it.
    pub(crate) fn duplicate(&self) -> Self {
        match self {
            Self::ClosedByNode(reason) => Self::ClosedByNode(reason.clone()),
            Self::InvalidResponse(reason) => Self::InvalidResponse(reason.clone()),
            Self::Lost(error) => Self::Lost(io::Error::new(error.kind(), error.to_string())),
            other => Self::Lost(io::Error::other(other.to_string())),
        }
    }
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(error) => write!(f, "cannot connect: {error}"),
            Self::Refused(reason) => write!(f, "rejected: {reason}"),
            Self::Busy => f.write_str("the node is busy; try again"),
            Self::Withheld => {
                f.write_str("the node dropped its response because too many responses were waiting to be read")
            }
            Self::Unsent(reason) => write!(f, "the request was not sent: {reason}"),
            Self::TimedOut => f.write_str("timed out waiting for a response"),
            Self::ClosedByNode(reason) => write!(f, "the node closed the connection: {reason}"),
            Self::Lost(error) => write!(f, "the connection was lost: {error}"),
            Self::InvalidResponse(reason) => write!(f, "the node sent an invalid response: {reason}"),
        }
    }
}

impl Error for ClientError {}

impl From<io::Error> for ClientError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            // A blocking socket reports its timeout as either of these kinds, depending on the platform.
            io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => Self::TimedOut,
            _ => Self::Lost(error),
        }
    }
}

/// Converts an error from reading a response. The request may have been executed, so the outcome is always unknown.
impl From<ReadError> for ClientError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Closed => Self::Lost(io::Error::new(io::ErrorKind::UnexpectedEof, "closed by the node")),
            ReadError::Io(error) => Self::Lost(error),
            ReadError::Protocol(reason) | ReadError::RejectedByPeer(reason) => Self::InvalidResponse(reason),
        }
    }
}

/// The length at which a rejection reason from the other end is truncated.
const MAX_REASON_CHARS: usize = 400;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::tls::tls_error;

    /// Other versions send and match these exact strings, so the test spells them out instead of using the constants.
    #[test]
    fn rejections_keep_the_text_that_other_versions_match() {
        let mismatch = |reason: &str| ClientError::Refused(reason.into()).mismatch();
        assert_eq!(ReadError::from(tls_error("why")).during_handshake().to_string(), "TLS: why");
        assert_eq!(mismatch("TLS: why"), Some(Mismatch::Tls));
        assert_eq!(mismatch("the caller wants cluster \"other\""), Some(Mismatch::Name));
        assert_eq!(mismatch("the caller does not have the cluster key"), None);
    }
}
