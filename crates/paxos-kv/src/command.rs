//! The commands of clients, and their outcomes.

use alloc::vec::Vec;
use core::fmt;

use paxos_messages::Bytes;

/// The number of a client's session. The store assigns the numbers in order, and begins with 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SessionId(pub u64);

impl SessionId {
    /// No session. Only the nodes of a state machine propose such commands: see `NodePart`. They are executed as often
    /// as they are in the log.
    pub const NONE: Self = Self(0);
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session {}", self.0)
    }
}

/// A command in the log.
///
/// `B` is the type of the bytes. A command that a client creates owns its bytes. A command that is read from a batch
/// borrows them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Command<B = Bytes> {
    /// Open a session. If this is repeated, two sessions are open, which does no harm.
    Open {
        /// A number that no other client uses, such as a random number. A node recognizes its own batches by their
        /// bytes. Suppose that two clients sent the same number to two nodes. Then one node could take the batch of the
        /// other node for its own, and both clients would get the same session.
        nonce: u64,
    },
    /// Execute this operation once, even if the request is repeated.
    Do {
        /// The session of the client.
        session: SessionId,
        /// The number of the operation in its session, from 0. A repeated request has the same number.
        sequence: u64,
        /// The client no longer waits for the answers to the operations below this number. So the store need not keep
        /// these answers.
        acknowledged: u64,
        /// The operation.
        operation: Operation<B>,
    },
}

/// An operation on the keys and values of the store. Keys and values are bytes, and keys are ordered by their bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Operation<B = Bytes> {
    /// Read through the log. The read is ordered like a write, and costs as much.
    Read(Query<B>),
    /// Set the value of a key.
    Put {
        /// The key.
        key: B,
        /// The new value.
        value: B,
    },
    /// Remove a key.
    Delete {
        /// The key.
        key: B,
    },
    /// Set the value of a key if it has the expected value.
    CompareAndSwap {
        /// The key.
        key: B,
        /// The expected value. `None`: the key must have no value.
        expected: Option<B>,
        /// The new value.
        value: B,
    },
    /// Append bytes to the value of a key. A key without a value counts as empty. The store copies the whole value each
    /// time, so this is slow for long values.
    Append {
        /// The key.
        key: B,
        /// The bytes to append.
        suffix: B,
    },
    /// Let a [state machine of your own](crate::State) execute a command. The key-value store refuses it.
    Custom {
        /// The command, as the state machine encodes it: at most [`MAX_VALUE`] bytes.
        command: B,
    },
}

/// A read operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Query<B = Bytes> {
    /// The value of a key.
    Get {
        /// The key.
        key: B,
    },
    /// The keys from `start` on and before `end`, in order, with their values.
    Range {
        /// The beginning of the range.
        start: B,
        /// The end of the range, which is not included. `None`: the range has no end.
        end: Option<B>,
        /// The maximum number of entries. The result never has more than [`MAX_PAGE`] entries or [`MAX_PAGE_BYTES`]
        /// bytes.
        limit: u32,
    },
    /// A question to a [state machine of your own](crate::State). The key-value store refuses it.
    Custom {
        /// The question, as the state machine encodes it: at most [`MAX_VALUE`] bytes.
        query: B,
    },
}

impl Command<Bytes> {
    /// The same command with borrowed bytes.
    #[must_use]
    pub fn borrowed(&self) -> Command<&[u8]> {
        match self {
            Self::Open { nonce } => Command::Open { nonce: *nonce },
            Self::Do { session, sequence, acknowledged, operation } => Command::Do {
                session: *session,
                sequence: *sequence,
                acknowledged: *acknowledged,
                operation: operation.borrowed(),
            },
        }
    }
}

impl Operation<Bytes> {
    /// The same operation with borrowed bytes.
    #[must_use]
    pub fn borrowed(&self) -> Operation<&[u8]> {
        match self {
            Self::Read(query) => Operation::Read(query.borrowed()),
            Self::Put { key, value } => Operation::Put { key: key.as_slice(), value: value.as_slice() },
            Self::Delete { key } => Operation::Delete { key: key.as_slice() },
            Self::CompareAndSwap { key, expected, value } => Operation::CompareAndSwap {
                key: key.as_slice(),
                expected: expected.as_ref().map(Bytes::as_slice),
                value: value.as_slice(),
            },
            Self::Append { key, suffix } => Operation::Append { key: key.as_slice(), suffix: suffix.as_slice() },
            Self::Custom { command } => Operation::Custom { command: command.as_slice() },
        }
    }
}

impl Query<Bytes> {
    /// The same query with borrowed bytes.
    #[must_use]
    pub fn borrowed(&self) -> Query<&[u8]> {
        match self {
            Self::Get { key } => Query::Get { key: key.as_slice() },
            Self::Range { start, end, limit } => {
                Query::Range { start: start.as_slice(), end: end.as_ref().map(Bytes::as_slice), limit: *limit }
            }
            Self::Custom { query } => Query::Custom { query: query.as_slice() },
        }
    }
}

impl Command<&[u8]> {
    /// Checks the length of keys and values. A node does this before it proposes the command, so that the client gets
    /// the error at once. The store does it again when it applies the command, because it does not rely on the content
    /// of the log.
    ///
    /// # Errors
    ///
    /// If a key or a value is too long.
    pub fn check(&self) -> Result<(), Failure> {
        match self {
            Self::Open { .. } => Ok(()),
            Self::Do { operation, .. } => operation.check(),
        }
    }
}

impl<'a> Operation<&'a [u8]> {
    /// Checks the length of keys and values.
    ///
    /// # Errors
    ///
    /// If a key or a value is too long.
    pub fn check(&self) -> Result<(), Failure> {
        let [keys, values] = self.parts();
        if keys.into_iter().flatten().any(|key| MAX_KEY < key.len()) {
            Err(Failure::KeyTooLong)
        } else if values.into_iter().flatten().any(|value| MAX_VALUE < value.len()) {
            Err(Failure::ValueTooLong)
        } else {
            Ok(())
        }
    }

    /// The keys and the values in this operation.
    pub(crate) const fn parts(&self) -> [[Option<&'a [u8]>; 2]; 2] {
        match *self {
            Self::Read(Query::Get { key }) | Self::Delete { key } => [[Some(key), None], [None, None]],
            Self::Read(Query::Range { start, end, .. }) => [[Some(start), end], [None, None]],
            Self::Put { key, value } | Self::Append { key, suffix: value } => [[Some(key), None], [Some(value), None]],
            Self::CompareAndSwap { key, expected, value } => [[Some(key), None], [expected, Some(value)]],
            Self::Read(Query::Custom { query: bytes }) | Self::Custom { command: bytes } => {
                [[None, None], [Some(bytes), None]]
            }
        }
    }
}

impl Query<&[u8]> {
    /// Checks the length of the keys.
    ///
    /// # Errors
    ///
    /// If a key is too long.
    pub fn check(&self) -> Result<(), Failure> {
        Operation::Read(self.clone()).check()
    }
}

/// The outcome of a command. It is the same on every node. A repeated write gets the outcome of its first execution, as
/// long as the store keeps this outcome.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Outcome {
    /// The session is open.
    Opened(SessionId),
    /// The result of a write.
    Wrote(Written),
    /// The result of a read.
    Found(Found),
    /// The command was not executed, or its outcome is no longer known.
    Failed(Failure),
}

/// The result of a write.
///
/// It is small, because the store keeps it until the client has received it, and includes it in every snapshot. So it
/// does not contain the old value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Written {
    /// The value was set.
    Put {
        /// Whether the key had a value before.
        existed: bool,
    },
    /// The key was removed.
    Deleted {
        /// Whether the key had a value before.
        existed: bool,
    },
    /// The value was compared with the expected one.
    Compared {
        /// Whether it was the expected value, and was replaced.
        swapped: bool,
        /// Whether the key had a value before.
        existed: bool,
    },
    /// The bytes were appended.
    Appended {
        /// The new length of the value in bytes.
        length: u64,
    },
}

/// The result of a read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Found {
    /// The value of the key, if it has one.
    Value(Option<Bytes>),
    /// A part of the range.
    Page(Page),
}

/// The first entries of a range.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Page {
    /// Keys and values, in the order of the keys.
    pub entries: Vec<(Bytes, Bytes)>,
    /// The first key of the range that is not in this page. Use it as the start of the next query. `None` if the page
    /// contains the whole range.
    pub next: Option<Bytes>,
}

/// Why a command was not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Failure {
    /// A key has more than [`MAX_KEY`] bytes. Nothing was changed.
    KeyTooLong,
    /// A value has, or would have, more than [`MAX_VALUE`] bytes. Nothing was changed.
    ValueTooLong,
    /// The session is not open, or no longer open. Nothing was changed now, but the command may have been executed
    /// before.
    SessionExpired,
    /// The client has already acknowledged the answer to this command. Nothing was changed now, and the answer is no
    /// longer stored.
    Acknowledged,
    /// The client has sent too many operations without acknowledging their answers. The store cannot keep more answers
    /// for one session. Nothing was changed. The client of this crate waits for room, and never returns this failure.
    TooManyUnderWay,
    /// The bytes are not a valid command, or a query has panicked. Nothing was changed.
    Unreadable,
    /// The store has no room for a new entry of this size: see [`MAX_STORE`]. A write to an existing key needs the same
    /// room. Nothing was changed.
    StoreFull,
    /// This store has no log and decides about each key separately. So it cannot read several keys at the same moment.
    /// Nothing was changed.
    NoRanges,
}

impl Failure {
    /// Whether an earlier copy of the same request may have been executed.
    #[must_use]
    pub const fn is_unknown(self) -> bool {
        match self {
            Self::SessionExpired | Self::Acknowledged => true,
            Self::KeyTooLong
            | Self::ValueTooLong
            | Self::TooManyUnderWay
            | Self::Unreadable
            | Self::StoreFull
            | Self::NoRanges => false,
        }
    }
}

impl core::error::Error for Failure {}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KeyTooLong => write!(f, "the key is too long: expected at most {MAX_KEY} bytes"),
            Self::ValueTooLong => write!(f, "the value is too long: expected at most {MAX_VALUE} bytes"),
            Self::SessionExpired => {
                f.write_str("the session has expired, so an earlier attempt may have been executed")
            }
            Self::Acknowledged => {
                f.write_str("the client has already acknowledged this command, so its response is no longer stored")
            }
            Self::TooManyUnderWay => f.write_str("the session has too many operations in progress"),
            Self::Unreadable => f.write_str(
                "the nodes don't recognise this request: they may run a different service (for the etcd API, use \
                 etcdctl) or an older version. If it is a query for your own state machine, check the node's log for \
                 a panic, and check that the query's type can be encoded and decoded without field names",
            ),
            Self::StoreFull => write!(f, "the store is full: the limit is {} MiB of keys and values", MAX_STORE >> 20),
            Self::NoRanges => f.write_str(
                "this store cannot read ranges because it doesn't keep its keys sorted. Read the keys one at a time",
            ),
        }
    }
}

/// The maximum size of all keys and values, with 16 additional bytes for each entry: 512 MiB. Nodes accept snapshots of
/// up to 1 GiB. So a snapshot of the store is never too large, and the log before it can always be removed.
pub const MAX_STORE: usize = 512 << 20;
/// The maximum length of a key: 1 KiB.
pub const MAX_KEY: usize = 1 << 10;
/// The maximum length of a value: 256 KiB.
pub const MAX_VALUE: usize = 256 << 10;
/// The maximum number of entries in a [`Page`].
pub const MAX_PAGE: usize = 1_024;
/// The maximum size of a [`Page`] in bytes, for keys and values together.
pub const MAX_PAGE_BYTES: usize = 512 << 10;
