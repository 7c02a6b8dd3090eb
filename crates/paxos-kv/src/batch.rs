//! Batches: many commands as one value of the log.
//!
//! A slot costs one round of messages and one disk sync on each node, even if its value is small. So a slot contains
//! all commands that wait for it, up to the limits of a batch. The leader encodes them once. The nodes vote for the
//! bytes, store them and send them on without decoding them.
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
//!   Custom, Ask   an empty key, bytes
//! ```
//!
//! A key is stored as its length in a `u16` and its bytes. For other bytes, the length is a `u32`.
//!
//! A change of members is a batch of its own, without commands: its kind, and the text of `Change` in `paxos-members`.

use alloc::{format, vec::Vec};
use core::fmt;

use paxos_members::Change;
use paxos_messages::Bytes;

use crate::{
    Command, Failure, MAX_KEY, MAX_VALUE, Operation, Query, SessionId,
    wire::{Reader, put_bytes, put_key},
};

/// Several commands as one value of the log. Clones share the same memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
pub struct Batch(Bytes);

impl Batch {
    /// How batches represent changes of members. Pass this to `changeable` of a replica.
    pub const CHANGES: paxos_members::Commands<Self> = paxos_members::Commands::new(Self::change, Self::of_change);

    /// Creates the batch that is this change of members.
    #[must_use]
    pub fn of_change(change: &Change) -> Self {
        Self(format!("{}{change}", char::from(CHANGE)).into_bytes().into())
    }

    /// The change of members that this batch is, if it is one.
    #[must_use]
    pub fn change(&self) -> Option<Change> {
        core::str::from_utf8(self.0.as_slice().strip_prefix(&[CHANGE])?).ok()?.parse().ok()
    }

    /// Creates a batch of these commands.
    #[must_use]
    pub fn of(commands: &[Command]) -> Self {
        let mut draft = Draft::default();
        commands.iter().for_each(|command| draft.push(&command.borrowed()));
        draft.finish()
    }

    /// The length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the batch contains no commands.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The commands in order. If the bytes are not valid commands, the last item is an error.
    #[must_use]
    pub fn commands(&self) -> Commands<'_> {
        Commands(Reader::new(if self.change().is_some() { &[] } else { self.0.as_slice() }))
    }
}

/// Uses the bytes as they are. They are only checked when the commands are read.
impl From<Bytes> for Batch {
    fn from(bytes: Bytes) -> Self {
        Self(bytes)
    }
}

/// Shown as `put k v; append k w`. A command that several clients can send in the same form, such as `get k`, is shown
/// with its session and sequence number. So different batches have different texts, as long as all written values are
/// different and short enough to be shown.
impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.change().iter().try_for_each(|change| change.fmt(f))?;
        for (position, command) in self.commands().enumerate() {
            f.write_str(if position == 0 { "" } else { "; " })?;
            match command {
                Ok(Command::Open { nonce }) => write!(f, "open {nonce}")?,
                Ok(Command::Do { session, sequence, operation, .. }) => {
                    show(&operation, f)?;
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

fn show(operation: &Operation<&[u8]>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let text = |bytes: &[u8]| Bytes::from(bytes);
    match operation {
        Operation::Read(Query::Get { key }) => write!(f, "get {}", text(key)),
        Operation::Read(Query::Range { start, .. }) => write!(f, "range from {}", text(start)),
        Operation::Put { key, value } => write!(f, "put {} {}", text(key), text(value)),
        Operation::Delete { key } => write!(f, "delete {}", text(key)),
        Operation::CompareAndSwap { key, value, .. } => write!(f, "swap {} {}", text(key), text(value)),
        Operation::Append { key, suffix } => write!(f, "append {} {}", text(key), text(suffix)),
        Operation::Custom { command } => write!(f, "custom {}", text(command)),
        Operation::Read(Query::Custom { query }) => write!(f, "ask {}", text(query)),
    }
}

/// A batch that is being written.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Draft(Vec<u8>);

impl Draft {
    pub(crate) const fn len(&self) -> usize {
        self.0.len()
    }

    /// Appends a command that has been [checked](Command::check).
    pub(crate) fn push(&mut self, command: &Command<&[u8]>) {
        let out = &mut self.0;
        let (session, sequence, acknowledged, operation) = match command {
            Command::Do { session, sequence, acknowledged, operation } => (session, sequence, acknowledged, operation),
            Command::Open { nonce } => {
                out.push(OPEN);
                return out.extend_from_slice(&nonce.to_le_bytes());
            }
        };
        out.push(match operation {
            Operation::Read(Query::Get { .. }) => GET,
            Operation::Read(Query::Range { .. }) => RANGE,
            Operation::Put { .. } => PUT,
            Operation::Delete { .. } => DELETE,
            Operation::CompareAndSwap { .. } => COMPARE,
            Operation::Append { .. } => APPEND,
            Operation::Custom { .. } => CUSTOM,
            Operation::Read(Query::Custom { .. }) => ASK,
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
                expected.iter().for_each(|expected| put_bytes(out, expected));
                put_bytes(out, value);
            }
            Operation::Read(Query::Range { start, end, limit }) => {
                put_key(out, start);
                out.push(end.is_some().into());
                end.iter().for_each(|end| put_key(out, end));
                out.extend_from_slice(&limit.to_le_bytes());
            }
        }
    }

    pub(crate) fn finish(self) -> Batch {
        Batch(self.0.into())
    }
}

/// An upper bound for the size of a command in a batch, in bytes. It is at most a few bytes too high.
pub(crate) fn most_bytes(command: &Command<&[u8]>) -> usize {
    let Command::Do { operation, .. } = command else { return 1 + 8 };
    AROUND + operation.parts().into_iter().flatten().flatten().map(<[u8]>::len).sum::<usize>()
}

/// The commands of a batch. They use the memory of the batch.
#[derive(Clone, Debug)]
pub struct Commands<'a>(Reader<'a>);

impl<'a> Iterator for Commands<'a> {
    type Item = Result<Command<&'a [u8]>, Failure>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let command = read(&mut self.0).ok_or(Failure::Unreadable);
        if command.is_err() {
            self.0 = Reader::new(&[]);
        }
        Some(command)
    }
}

/// Reads the next command. Returns `None` if the bytes are not a command. Keys and values can still be too long. This
/// is [checked](Command::check) when the command is applied.
fn read<'a>(bytes: &mut Reader<'a>) -> Option<Command<&'a [u8]>> {
    let kind = bytes.byte()?;
    if kind == OPEN {
        return Some(Command::Open { nonce: bytes.u64()? });
    }
    let (session, sequence, acknowledged) = (SessionId(bytes.u64()?), bytes.u64()?, bytes.u64()?);
    let key = bytes.key()?;
    let operation = match kind {
        GET => Operation::Read(Query::Get { key }),
        RANGE => {
            let end = if bytes.flag()? { Some(bytes.key()?) } else { None };
            Operation::Read(Query::Range { start: key, end, limit: bytes.u32()? })
        }
        PUT => Operation::Put { key, value: bytes.bytes()? },
        DELETE => Operation::Delete { key },
        COMPARE => {
            let expected = if bytes.flag()? { Some(bytes.bytes()?) } else { None };
            Operation::CompareAndSwap { key, expected, value: bytes.bytes()? }
        }
        APPEND => Operation::Append { key, suffix: bytes.bytes()? },
        CUSTOM if key.is_empty() => Operation::Custom { command: bytes.bytes()? },
        ASK if key.is_empty() => Operation::Read(Query::Custom { query: bytes.bytes()? }),
        _ => return None,
    };
    Some(Command::Do { session, sequence, acknowledged, operation })
}

/// The maximum length of one command in a batch, in bytes: a key, two values, and their headers.
pub const MAX_COMMAND: usize = AROUND + MAX_KEY + 2 * MAX_VALUE;

/// An upper bound for the size of a command without its keys and values, in bytes: its kind, three numbers, three
/// lengths and a flag.
const AROUND: usize = 1 + 3 * 8 + 3 * 4 + 1;

const OPEN: u8 = 0;
const GET: u8 = 1;
const RANGE: u8 = 2;
const PUT: u8 = 3;
const DELETE: u8 = 4;
const COMPARE: u8 = 5;
const APPEND: u8 = 6;
const CUSTOM: u8 = 7;
const ASK: u8 = 8;
const CHANGE: u8 = 9;
