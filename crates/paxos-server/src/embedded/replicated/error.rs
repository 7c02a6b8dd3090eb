//! The error type that an embedded node's methods return.

use std::{error, fmt};

use paxos_kv::{
    Failure, Outdated,
    client::{self, ChangeError},
    members::Objection,
};

use super::error_text::adapt_advice;
use crate::NodeError;

/// An error from a [`Replicated`](crate::Replicated) method. A failed command has no effect, except possibly after
/// [`Unknown`](Self::Unknown).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// The request wasn't executed, because no quorum replied before the deadline, the node is overloaded or its state
    /// has diverged. It is safe to retry. The string describes the most recent failure.
    NotDone(String),
    /// The outcome is unknown: the command may have been executed, may be executed later, or may never be. It runs at
    /// most once, but applying it again could execute it twice.
    Unknown(String),
    /// The cluster rejected the command, for example because it is too long.
    Failed(Failure),
    /// The command wasn't executed, because the listed nodes run an older version of the state machine and must be
    /// upgraded first.
    Outdated(Outdated),
    /// The membership change was rejected. A new node may already have been added as a learner.
    Refused(Objection),
    /// The closure passed to a read panicked with this message. The node keeps running.
    Panicked(String),
    /// The command wasn't executed, because its type can't encode it and decode it again. The string explains what to
    /// change.
    Encoding(String),
    /// This node has stopped.
    Ended(NodeError),
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Self {
        match error {
            client::Error::NotDone(reason) => Self::NotDone(reason),
            client::Error::Unknown(reason) => Self::Unknown(reason),
            client::Error::Failed(failure) => Self::Failed(failure),
        }
    }
}

impl From<ChangeError> for Error {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(rejection) => Self::Refused(rejection),
            ChangeError::Unanswered(error) => error.into(),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotDone(reason) => write!(f, "the request was not executed: {reason}"),
            Self::Unknown(reason) => write!(f, "outcome unknown: {reason}"),
            Self::Failed(failure) => failure.fmt(f),
            Self::Outdated(outdated) => write!(f, "the command was rejected: {outdated}"),
            Self::Refused(rejection) => {
                write!(f, "the membership change was rejected: {}", adapt_advice(&rejection.to_string()))
            }
            Self::Panicked(message) => write!(f, "the read panicked: {message}"),
            Self::Encoding(reason) => write!(f, "the command was rejected: {reason}"),
            Self::Ended(reason) => reason.fmt(f),
        }
    }
}

impl error::Error for Error {}
