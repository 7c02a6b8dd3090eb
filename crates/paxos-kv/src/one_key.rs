//! Executes an operation on a single key. The stores with and without a log share this code.

use alloc::vec::Vec;

use paxos_messages::Bytes;

use crate::{Failure, Found, MAX_VALUE, Operation, Outcome, Query, Written};

/// The effect of an operation on its key's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// The value is unchanged.
    Same,
    /// The key is set to this value.
    Value(Bytes),
    /// The key is removed.
    Nothing,
}

impl Operation<&[u8]> {
    /// Returns the key that this operation reads or writes, or `None` for range queries and for a custom state
    /// machine's operations.
    #[must_use]
    pub const fn key(&self) -> Option<&[u8]> {
        match self {
            Self::Read(Query::Range { .. } | Query::Custom { .. }) | Self::Custom { .. } => None,
            Self::Read(Query::Get { key })
            | Self::Put { key, .. }
            | Self::Delete { key }
            | Self::CompareAndSwap { key, .. }
            | Self::Append { key, .. } => Some(key),
        }
    }

    /// Executes this operation on a key whose value is `current`, and returns the outcome and the effect on the value.
    /// Range queries and custom operations fail, because they have no single key, and so does an append that would
    /// exceed [`MAX_VALUE`].
    #[must_use]
    pub fn on(&self, current: Option<&Bytes>) -> (Outcome, Next) {
        let existed = current.is_some();
        let (written, effect) = match *self {
            Self::Read(Query::Get { .. }) => return (Outcome::Found(Found::Value(current.cloned())), Next::Same),
            Self::Read(Query::Range { .. }) => return (Outcome::Failed(Failure::NoRanges), Next::Same),
            Self::Read(Query::Custom { .. }) | Self::Custom { .. } => {
                return (Outcome::Failed(Failure::Unreadable), Next::Same);
            }
            Self::Put { value, .. } => (Written::Put { existed }, Next::Value(value.into())),
            Self::Delete { .. } => (Written::Deleted { existed }, Next::Nothing),
            Self::CompareAndSwap { expected, value: new_value, .. } => {
                let swapped = current.map(Bytes::as_slice) == expected;
                let effect = if swapped { Next::Value(new_value.into()) } else { Next::Same };
                (Written::Compared { swapped, existed }, effect)
            }
            Self::Append { suffix, .. } => {
                let prefix = current.map_or(&[][..], Bytes::as_slice);
                let length = prefix.len() + suffix.len();
                if length > MAX_VALUE {
                    return (Outcome::Failed(Failure::ValueTooLong), Next::Same);
                }

                let mut new_value = Vec::with_capacity(length);
                new_value.extend_from_slice(prefix);
                new_value.extend_from_slice(suffix);
                (Written::Appended { length: length as u64 }, Next::Value(new_value.into()))
            }
        };
        (Outcome::Wrote(written), effect)
    }
}
