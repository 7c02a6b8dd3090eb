//! Batches, which pack many commands into a single log value.
//!
//! Each slot costs a round of messages and a disk sync on every node, however small its value is. To spread this cost,
//! a slot holds all the waiting commands, up to the batch limits. The leader encodes the commands once, and the nodes
//! vote on, store and forward the bytes without decoding them.
//!
//! Numbers are little-endian. A command is encoded as follows:
//!
//! ```text
//! Open          kind u8, nonce u64
//! all others    kind u8, session u64, sequence u64, acknowledged u64, and then:
//!   Get, Delete   key
//!   Put, Append   key, bytes
//!   Compare       key, u8 (1 if a value is expected), the expected bytes, the new bytes
//!   Range         start key, u8 (1 if there is an end), end key, limit u32
//!   Custom        an empty key, bytes (for both commands and queries)
//! ```
//!
//! A key is prefixed with its length as a `u16`. All other byte strings are prefixed with their length as a `u32`.
//!
//! A membership change forms a batch of its own and contains no commands. It is encoded as a kind byte followed by the
//! text form of `Change` from `paxos-members`.

use alloc::{format, vec::Vec};
use core::fmt;

use paxos_members::Change;
use paxos_messages::Bytes;

use crate::{
    Command, Failure, MAX_KEY, MAX_VALUE, Operation, Query, SessionId,
    wire::{Reader, put_bytes, put_key},
};

/// A sequence of commands encoded as a single log value. Clones share the same memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
pub struct Batch(Bytes);

impl Batch {
    /// Converts between batches and membership changes. Pass this to the replica's `changeable` method.
    pub const CHANGES: paxos_members::Commands<Self> = paxos_members::Commands::new(Self::change, Self::of_change);

    /// Creates a batch that holds a membership change.
    #[must_use]
    pub fn of_change(change: &Change) -> Self {
        Self(format!("{}{change}", char::from(KIND_CHANGE)).into_bytes().into())
    }

    /// Returns the membership change that this batch holds, if any.
    #[must_use]
    pub fn change(&self) -> Option<Change> {
        let text = self.0.as_slice().strip_prefix(&[KIND_CHANGE])?;
        core::str::from_utf8(text).ok()?.parse().ok()
    }

    /// Creates a batch that holds the given commands.
    #[must_use]
    pub fn of(commands: &[Command]) -> Self {
        let mut builder = BatchBuilder::default();
        for command in commands {
            builder.push(&command.borrowed());
        }
        builder.finish()
    }

    /// Returns the encoded length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether the batch is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns an iterator over the commands, in order. A membership change yields none. If the batch is malformed, the
    /// last item is an error.
    #[must_use]
    pub fn commands(&self) -> Commands<'_> {
        Commands(Reader::new(if self.change().is_some() { &[] } else { self.0.as_slice() }))
    }
}

/// Wraps the bytes as they are. They are validated only when the commands are read.
impl From<Bytes> for Batch {
    fn from(bytes: Bytes) -> Self {
        Self(bytes)
    }
}

/// Formats the batch as `put k v; append k w`. Commands that several clients might send in the same form, such as
/// `get k`, also show their session and sequence number. Different batches therefore have different texts, provided
/// that all written values are distinct and short enough to be shown.
impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(change) = self.change() {
            change.fmt(f)?;
        }

        for (position, command) in self.commands().enumerate() {
            f.write_str(if position == 0 { "" } else { "; " })?;
            match command {
                Ok(Command::Open { nonce }) => write!(f, "open {nonce}")?,
                Ok(Command::Do { session, sequence, operation, .. }) => {
                    fmt_operation(&operation, f)?;
                    if matches!(operation, Operation::Read(_) | Operation::Delete { .. } | Operation::Custom { .. }) {
                        write!(f, " as {}.{sequence}", session.0)?;
                    }
                }
                Err(failure) => failure.fmt(f)?,
            }
        }
        Ok(())
    }
}

/// Formats an operation briefly, leaving out details such as a range's end or an expected value.
fn fmt_operation(operation: &Operation<&[u8]>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let printable = |bytes: &[u8]| Bytes::from(bytes);
    match operation {
        Operation::Read(Query::Get { key }) => write!(f, "get {}", printable(key)),
        Operation::Read(Query::Range { start, .. }) => write!(f, "range from {}", printable(start)),
        Operation::Put { key, value } => write!(f, "put {} {}", printable(key), printable(value)),
        Operation::Delete { key } => write!(f, "delete {}", printable(key)),
        Operation::CompareAndSwap { key, value, .. } => write!(f, "swap {} {}", printable(key), printable(value)),
        Operation::Append { key, suffix } => write!(f, "append {} {}", printable(key), printable(suffix)),
        Operation::Custom { command } => write!(f, "custom {}", printable(command)),
        Operation::Read(Query::Custom { query }) => write!(f, "ask {}", printable(query)),
    }
}

/// Encodes a batch one command at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct BatchBuilder(Vec<u8>);

impl BatchBuilder {
    pub(crate) const fn len(&self) -> usize {
        self.0.len()
    }

    /// Appends a command, which must already have been [checked](Command::check).
    pub(crate) fn push(&mut self, command: &Command<&[u8]>) {
        let out = &mut self.0;
        let (session, sequence, acknowledged, operation) = match command {
            Command::Do { session, sequence, acknowledged, operation } => (session, sequence, acknowledged, operation),
            Command::Open { nonce } => {
                out.push(KIND_OPEN);
                return out.extend_from_slice(&nonce.to_le_bytes());
            }
        };

        out.push(match operation {
            Operation::Read(Query::Get { .. }) => KIND_GET,
            Operation::Read(Query::Range { .. }) => KIND_RANGE,
            Operation::Put { .. } => KIND_PUT,
            Operation::Delete { .. } => KIND_DELETE,
            Operation::CompareAndSwap { .. } => KIND_COMPARE,
            Operation::Append { .. } => KIND_APPEND,
            Operation::Custom { .. } => KIND_CUSTOM,
            Operation::Read(Query::Custom { .. }) => KIND_CUSTOM_QUERY,
        });
        for number in [session.0, *sequence, *acknowledged] {
            out.extend_from_slice(&number.to_le_bytes());
        }

        match operation {
            Operation::Read(Query::Get { key }) | Operation::Delete { key } => put_key(out, key),
            Operation::Put { key, value: bytes } | Operation::Append { key, suffix: bytes } => {
                put_key(out, key);
                put_bytes(out, bytes);
            }
            Operation::Custom { command: bytes } | Operation::Read(Query::Custom { query: bytes }) => {
                put_key(out, &[]);
                put_bytes(out, bytes);
            }
            Operation::CompareAndSwap { key, expected, value } => {
                put_key(out, key);
                out.push(expected.is_some().into());
                if let Some(expected) = expected {
                    put_bytes(out, expected);
                }
                put_bytes(out, value);
            }
            Operation::Read(Query::Range { start, end, limit }) => {
                put_key(out, start);
                out.push(end.is_some().into());
                if let Some(end) = end {
                    put_key(out, end);
                }
                out.extend_from_slice(&limit.to_le_bytes());
            }
        }
    }

    pub(crate) fn finish(self) -> Batch {
        Batch(self.0.into())
    }
}

/// Returns an upper bound on a command's encoded size in bytes. It overestimates by at most a few bytes.
pub(crate) fn max_encoded_len(command: &Command<&[u8]>) -> usize {
    // `Open` consists of a kind byte and a nonce.
    let Command::Do { operation, .. } = command else { return size_of::<u8>() + size_of::<u64>() };

    let byte_strings = operation.keys_and_values().into_iter().flatten().flatten();
    MAX_OVERHEAD_BYTES + byte_strings.map(<[u8]>::len).sum::<usize>()
}

/// An iterator over the commands in a batch. The commands borrow the batch's memory.
#[derive(Clone, Debug)]
pub struct Commands<'a>(Reader<'a>);

impl<'a> Iterator for Commands<'a> {
    type Item = Result<Command<&'a [u8]>, Failure>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }

        let command = decode_command(&mut self.0).ok_or(Failure::Unreadable);
        if command.is_err() {
            // The start of the next command is unknown, so end the iteration.
            self.0 = Reader::new(&[]);
        }
        Some(command)
    }
}

/// Decodes the next command, or returns `None` if the bytes are malformed. Its keys and values may still be too long,
/// which is [checked](Command::check) when the command is applied.
fn decode_command<'a>(reader: &mut Reader<'a>) -> Option<Command<&'a [u8]>> {
    let kind = reader.byte()?;
    if kind == KIND_OPEN {
        return Some(Command::Open { nonce: reader.u64()? });
    }

    let session = SessionId(reader.u64()?);
    let sequence = reader.u64()?;
    let acknowledged = reader.u64()?;
    let key = reader.key()?; // every operation starts with a key, which is empty for a custom one

    let operation = match kind {
        KIND_GET => Operation::Read(Query::Get { key }),
        KIND_RANGE => {
            let end = if reader.flag()? { Some(reader.key()?) } else { None };
            Operation::Read(Query::Range { start: key, end, limit: reader.u32()? })
        }
        KIND_PUT => Operation::Put { key, value: reader.bytes()? },
        KIND_DELETE => Operation::Delete { key },
        KIND_COMPARE => {
            let expected = if reader.flag()? { Some(reader.bytes()?) } else { None };
            Operation::CompareAndSwap { key, expected, value: reader.bytes()? }
        }
        KIND_APPEND => Operation::Append { key, suffix: reader.bytes()? },
        KIND_CUSTOM if key.is_empty() => Operation::Custom { command: reader.bytes()? },
        KIND_CUSTOM_QUERY if key.is_empty() => Operation::Read(Query::Custom { query: reader.bytes()? }),
        _ => return None,
    };
    Some(Command::Do { session, sequence, acknowledged, operation })
}

/// The maximum encoded length of a command in bytes: a key, two values and their headers.
pub const MAX_COMMAND: usize = MAX_OVERHEAD_BYTES + MAX_KEY + 2 * MAX_VALUE;

/// An upper bound on a command's encoded size without its keys and values: the kind, three numbers, three lengths and a
/// flag.
const MAX_OVERHEAD_BYTES: usize = 1 + 3 * 8 + 3 * 4 + 1;

// The kind byte that starts each encoded command or membership change.
const KIND_OPEN: u8 = 0;
const KIND_GET: u8 = 1;
const KIND_RANGE: u8 = 2;
const KIND_PUT: u8 = 3;
const KIND_DELETE: u8 = 4;
const KIND_COMPARE: u8 = 5;
const KIND_APPEND: u8 = 6;
const KIND_CUSTOM: u8 = 7;
const KIND_CUSTOM_QUERY: u8 = 8;
const KIND_CHANGE: u8 = 9;
