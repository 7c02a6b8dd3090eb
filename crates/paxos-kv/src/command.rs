//! The commands that clients send to the store, their outcomes, and the store's size limits.

use alloc::vec::Vec;
use core::fmt;

use paxos_messages::Bytes;

/// Identifies a client's session. The store assigns IDs sequentially, starting at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SessionId(pub u64);

impl SessionId {
    /// Marks a command that doesn't belong to a session. Only the nodes of a custom state machine propose such commands
    /// (see `NodePart`). They aren't deduplicated, so each copy in the log is executed.
    pub const NONE: Self = Self(0);
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session {}", self.0)
    }
}

/// A command in the log.
///
/// `B` is the byte string type. A command created by a client owns its bytes, whereas one read from a batch borrows
/// them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Command<B = Bytes> {
    /// Opens a session. A retry opens a second session, which is harmless.
    Open {
        /// A number that no other client uses, such as a random number. A node recognises its own batches by their
        /// bytes. If two clients sent the same nonce to two nodes, one node could mistake the other's batch for its
        /// own, and both clients would get the same session.
        nonce: u64,
    },
    /// Executes an operation only once, even if the request is retried.
    Do {
        /// The client's session.
        session: SessionId,
        /// The operation's sequence number within the session, starting at 0. A retry uses the same number.
        sequence: u64,
        /// The client is no longer waiting for any operation below this sequence number, so the store can discard the
        /// responses to those operations.
        acknowledged: u64,
        /// The operation to execute.
        operation: Operation<B>,
    },
}

/// An operation on the store. Keys and values are byte strings, and keys are ordered lexicographically.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Operation<B = Bytes> {
    /// Reads through the log. The read is ordered like a write and costs as much as one.
    Read(Query<B>),
    /// Sets a key's value.
    Put {
        /// The key.
        key: B,
        /// The new value.
        value: B,
    },
    /// Removes a key.
    Delete {
        /// The key.
        key: B,
    },
    /// Sets a key's value if its current value is the expected one.
    CompareAndSwap {
        /// The key.
        key: B,
        /// The expected value, or `None` if the key must be absent.
        expected: Option<B>,
        /// The new value.
        value: B,
    },
    /// Appends bytes to a key's value, treating a missing value as empty. Every append copies the whole value, so it is
    /// slow for long values.
    Append {
        /// The key.
        key: B,
        /// The bytes to append.
        suffix: B,
    },
    /// Executes a command on a [custom state machine](crate::State). The key-value store rejects this operation.
    Custom {
        /// The command in the state machine's encoding, at most [`MAX_VALUE`] bytes long.
        command: B,
    },
}

/// A read operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Query<B = Bytes> {
    /// Returns a key's value.
    Get {
        /// The key.
        key: B,
    },
    /// Returns the entries from `start` up to but excluding `end`, in key order.
    Range {
        /// The inclusive start of the range.
        start: B,
        /// The exclusive end of the range, or `None` if the range is unbounded.
        end: Option<B>,
        /// The maximum number of entries to return. Regardless of this limit, the result never exceeds [`MAX_PAGE`]
        /// entries or [`MAX_PAGE_BYTES`] bytes.
        limit: u32,
    },
    /// Queries a [custom state machine](crate::State). The key-value store rejects this query.
    Custom {
        /// The query in the state machine's encoding, at most [`MAX_VALUE`] bytes long.
        query: B,
    },
}

impl Command<Bytes> {
    /// Returns a view of this command that borrows its bytes.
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
    /// Returns a view of this operation that borrows its bytes.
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
    /// Returns a view of this query that borrows its bytes.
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
    /// Checks that the keys and values are within their length limits. A node calls this before proposing a command, so
    /// that the client gets the error immediately. The store checks again when it applies the command, because it
    /// doesn't trust the log's contents.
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
    /// Checks that the keys and values are within their length limits.
    ///
    /// # Errors
    ///
    /// If a key or a value is too long.
    pub fn check(&self) -> Result<(), Failure> {
        let [keys, values] = self.keys_and_values();
        if keys.into_iter().flatten().any(|key| key.len() > MAX_KEY) {
            Err(Failure::KeyTooLong)
        } else if values.into_iter().flatten().any(|value| value.len() > MAX_VALUE) {
            Err(Failure::ValueTooLong)
        } else {
            Ok(())
        }
    }

    /// Returns the operation's byte strings as `[keys, values]`. An operation has at most two of each.
    pub(crate) const fn keys_and_values(&self) -> [[Option<&'a [u8]>; 2]; 2] {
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
    /// Checks that the keys, or the bytes of a custom query, are within their length limits.
    ///
    /// # Errors
    ///
    /// If a key or a custom query is too long.
    pub fn check(&self) -> Result<(), Failure> {
        Operation::Read(self.clone()).check()
    }
}

/// The outcome of a command, which is the same on every node. A retried write gets the outcome of its first execution
/// for as long as the store keeps that outcome.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Outcome {
    /// A session was opened.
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
/// It doesn't include the old value, because it has to stay small: the store keeps each result until the client has
/// received it, and includes it in every snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Written {
    /// The value was set.
    Put {
        /// Whether the key already had a value.
        existed: bool,
    },
    /// The key was removed.
    Deleted {
        /// Whether the key had a value.
        existed: bool,
    },
    /// A compare-and-swap was executed.
    Compared {
        /// Whether the value matched and was replaced.
        swapped: bool,
        /// Whether the key already had a value.
        existed: bool,
    },
    /// The bytes were appended.
    Appended {
        /// The value's new length in bytes.
        length: u64,
    },
}

/// The result of a read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Found {
    /// The key's value, or `None` if the key is absent. A custom state machine's encoded response also takes this form.
    Value(Option<Bytes>),
    /// One page of a range.
    Page(Page),
}

/// A page of results, which holds the first entries of a range.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Page {
    /// The key-value pairs, in key order.
    pub entries: Vec<(Bytes, Bytes)>,
    /// The first key in the range that this page omits, or `None` if the page covers the whole range. Use it as the
    /// start of the next query.
    pub next: Option<Bytes>,
}

/// The reason why a command was not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Failure {
    /// A key is longer than [`MAX_KEY`] bytes. Nothing was changed.
    KeyTooLong,
    /// A value is, or would become, longer than [`MAX_VALUE`] bytes. Nothing was changed.
    ValueTooLong,
    /// The session has expired or was never opened. This attempt changed nothing, but an earlier one may have been
    /// executed.
    SessionExpired,
    /// The client has already acknowledged the response to this command, so the response is no longer stored. This
    /// attempt changed nothing.
    Acknowledged,
    /// The session has too many unacknowledged operations, and the store cannot keep any more responses for it. Nothing
    /// was changed. This crate's client waits until the session has capacity, so it never returns this failure.
    TooManyUnderWay,
    /// The bytes are not a valid command, or a query panicked. Nothing was changed.
    Unreadable,
    /// A new entry of this size would take the store over [`MAX_STORE`]. A write to an existing key needs just as much
    /// free space. Nothing was changed.
    StoreFull,
    /// Range queries are unsupported. A store without a log runs consensus for each key separately, so it cannot read
    /// several keys atomically. Nothing was changed.
    NoRanges,
}

impl Failure {
    /// Returns whether the outcome is unknown, because an earlier attempt of the same request may have been executed.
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

/// The maximum total size of all keys and values: 512 MiB, counting 16 extra bytes per entry. Nodes accept snapshots of
/// up to 1 GiB, so this limit ensures that the store's snapshot is never too large and the log can always be compacted.
pub const MAX_STORE: usize = 512 << 20;
/// The maximum length of a key: 1 KiB.
pub const MAX_KEY: usize = 1 << 10;
/// The maximum length of a value: 256 KiB.
pub const MAX_VALUE: usize = 256 << 10;
/// The maximum number of entries in a [`Page`].
pub const MAX_PAGE: usize = 1_024;
/// The maximum combined size of the keys and values in a [`Page`], in bytes.
pub const MAX_PAGE_BYTES: usize = 512 << 10;
