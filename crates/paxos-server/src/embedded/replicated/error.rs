//! The errors that the methods of an embedded node return.

use std::{error, fmt};

use paxos_kv::{
    Failure, Outdated,
    client::{self, ChangeError},
    members::Objection,
};

use super::wording::for_handle;
use crate::NodeError;

/// Why a call of [`Replicated`](crate::Replicated) has no result. Only after [`Unknown`](Self::Unknown) can a command
/// have an effect.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// No quorum has answered before the deadline, or the node is overloaded. You can try again. The text is the last
    /// problem.
    NotDone(String),
    /// The command was executed once, or will be executed once, or never. To apply it again can execute it twice.
    Unknown(String),
    /// The cluster does not accept the command, for example because it is too long.
    Failed(Failure),
    /// The command was not executed, because these nodes need an update first.
    Outdated(Outdated),
    /// The members cannot change in this way. A new node may already be a learner.
    Refused(Objection),
    /// The function of a read has panicked with this message. The node continues.
    Panicked(String),
    /// The command was not executed, because its own type cannot encode and decode it. The text says what to change.
    Encoding(String),
    /// This node no longer runs.
    Ended(NodeError),
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Self {
        match error {
            client::Error::NotDone(why) => Self::NotDone(why),
            client::Error::Unknown(why) => Self::Unknown(why),
            client::Error::Failed(failure) => Self::Failed(failure),
        }
    }
}

impl From<ChangeError> for Error {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(objection) => Self::Refused(objection),
            ChangeError::Unanswered(error) => error.into(),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotDone(why) => write!(f, "the request was not executed: {why}"),
            Self::Unknown(why) => write!(f, "outcome unknown: {why}"),
            Self::Failed(failure) => failure.fmt(f),
            Self::Outdated(outdated) => write!(f, "the command was rejected: {outdated}"),
            Self::Refused(objection) => {
                write!(f, "the membership change was rejected: {}", for_handle(&objection.to_string()))
            }
            Self::Panicked(message) => write!(f, "the read panicked: {message}"),
            Self::Encoding(why) => write!(f, "the command was rejected: {why}"),
            Self::Ended(why) => why.fmt(f),
        }
    }
}

impl error::Error for Error {}
