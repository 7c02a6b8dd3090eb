//! Why there is no connection, why a connection returns no more values, and why a request has no answer.

use std::{error::Error, fmt, io};

use paxos_codec::{DecodeError, FrameError};
use paxos_host::peers::OTHER_NAME;

use super::tls::is_about_tls;

/// Why a connection was not opened, or returns no more values.
#[derive(Debug)]
pub(crate) enum ReadError {
    /// The other end has closed the connection, between two frames.
    Closed,
    /// The connection has failed.
    Io(io::Error),
    /// The other end has sent invalid data, or one end has refused the connection. The text gives the reason.
    Wrong(String),
    /// The expected peer has refused this node, for this reason. If there is a key, the peer has proved that it has the
    /// key. A node may act on no other refusal.
    RefusedByPeer(String),
}

impl ReadError {
    /// A refusal by the other end. The other end chooses the length of the text, so only the beginning is kept.
    pub(crate) fn refused(reason: String) -> Self {
        Self::Wrong(reason.chars().take(REASON).collect())
    }

    /// The same for a refusal that is known to come from the expected peer.
    pub(crate) fn refused_by_peer(reason: String) -> Self {
        Self::RefusedByPeer(reason.chars().take(REASON).collect())
    }

    /// The same error, for a caller that waits for an answer in the handshake. There, a closed connection is a failure
    /// too.
    pub(crate) fn in_handshake(self) -> Self {
        match self {
            Self::Closed => Self::Io(io::ErrorKind::ConnectionAborted.into()),
            Self::Io(_) | Self::RefusedByPeer(_) => self,
            Self::Wrong(ref what) if is_about_tls(what) => self,
            Self::Wrong(what) => Self::Wrong(format!("invalid reply in the handshake: {what}")),
        }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Closed => f.write_str("the connection was closed"),
            Self::Io(error) => error.fmt(f),
            Self::Wrong(what) | Self::RefusedByPeer(what) => f.write_str(what),
        }
    }
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        let reason = error.to_string();
        if is_about_tls(&reason) { Self::Wrong(reason) } else { Self::Io(error) }
    }
}

impl From<FrameError> for ReadError {
    fn from(error: FrameError) -> Self {
        Self::Wrong(error.to_string())
    }
}

impl From<DecodeError> for ReadError {
    fn from(error: DecodeError) -> Self {
        Self::Wrong(error.to_string())
    }
}

/// Why a request has no answer.
#[derive(Debug)]
pub enum ClientError {
    /// The client cannot connect: the host name cannot be resolved, or no program accepts connections at the address.
    Unreachable(io::Error),
    /// The node has rejected the connection or the request, or the node and the client do not have the same cluster
    /// key. The text gives the reason. The request will not be executed.
    Refused(String),
    /// The node or the connection has too many open requests. The request will not be executed. You can send it again.
    Busy,
    /// The node has dropped the answer, because this client, or all clients together, have too many unread answers. The
    /// request was executed. Send it again only if the process recognizes repeated requests, or if it may be executed
    /// twice.
    Withheld,
    /// The request cannot be sent. The text gives the reason.
    Unsent(String),
    /// The deadline has passed.
    TimedOut,
    /// The node has closed the connection. The text gives the reason.
    Dismissed(String),
    /// The connection was interrupted or closed.
    Lost(io::Error),
    /// The node has sent an invalid answer. The text gives the reason.
    Misunderstood(String),
}

/// Why a client and a node refuse each other, if only other options can repair this.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mismatch {
    /// Their certificates do not fit, or only one side has some.
    Tls,
    /// The node belongs to a cluster with another name.
    Name,
}

impl ClientError {
    /// Whether the request may have been executed, or may still be. If this returns false, it was not executed and
    /// never will be.
    #[must_use]
    pub const fn is_unknown(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::Refused(_) | Self::Busy | Self::Unsent(_) => false,
            Self::Withheld | Self::TimedOut | Self::Dismissed(_) | Self::Lost(_) | Self::Misunderstood(_) => true,
        }
    }

    /// Whether one side has refused the other because of TLS. A node says this only in the text of its refusal.
    #[doc(hidden)]
    #[must_use]
    pub fn is_about_tls(&self) -> bool {
        matches!(self, Self::Refused(reason) if is_about_tls(reason))
    }

    /// The cause of a refusal. The released handshake carries it only as text, and this is where it becomes a value.
    #[doc(hidden)]
    #[must_use]
    pub fn mismatch(&self) -> Option<Mismatch> {
        match self {
            Self::Refused(reason) if is_about_tls(reason) => Some(Mismatch::Tls),
            Self::Refused(reason) if reason.contains(OTHER_NAME) => Some(Mismatch::Name),
            _ => None,
        }
    }

    /// Why a client is not connected, if the handshake has failed.
    pub(crate) fn of_handshake(error: ReadError) -> Self {
        match error {
            ReadError::Wrong(reason) => Self::Refused(reason),
            error => error.into(),
        }
    }

    /// The same error while a client connects. Only then does an error of TLS mean that no request was executed.
    pub(crate) fn while_connecting(self) -> Self {
        if let Self::Lost(error) = self { Self::of_handshake(error.into()) } else { self }
    }

    /// The same reason for another request, after a connection has ended. An [`io::Error`] cannot be cloned.
    pub(crate) fn again(&self) -> Self {
        match self {
            Self::Dismissed(reason) => Self::Dismissed(reason.clone()),
            Self::Misunderstood(what) => Self::Misunderstood(what.clone()),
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
            Self::Dismissed(reason) => write!(f, "the node closed the connection: {reason}"),
            Self::Lost(error) => write!(f, "the connection was lost: {error}"),
            Self::Misunderstood(what) => write!(f, "the node sent an invalid response: {what}"),
        }
    }
}

impl Error for ClientError {}

impl From<io::Error> for ClientError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => Self::TimedOut,
            _ => Self::Lost(error),
        }
    }
}

impl From<ReadError> for ClientError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Closed => Self::Lost(io::Error::new(io::ErrorKind::UnexpectedEof, "closed by the node")),
            ReadError::Io(error) => Self::Lost(error),
            ReadError::Wrong(what) | ReadError::RefusedByPeer(what) => Self::Misunderstood(what),
        }
    }
}

/// The maximum length of the reason that the other end gives for a refusal, in characters. The rest is dropped.
const REASON: usize = 400;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::tls::failure;

    /// Other versions send and compare these texts, so the test spells them out instead of sharing the constants.
    #[test]
    fn refusals_keep_the_words_that_other_versions_compare() {
        let mismatch = |reason: &str| ClientError::Refused(reason.into()).mismatch();
        assert_eq!(ReadError::from(failure("why")).in_handshake().to_string(), "TLS: why");
        assert_eq!(mismatch("TLS: why"), Some(Mismatch::Tls));
        assert_eq!(mismatch("the caller wants cluster \"other\""), Some(Mismatch::Name));
        assert_eq!(mismatch("the caller does not have the cluster key"), None);
    }
}
