//! Commands, queries and answers as bytes.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::any::type_name;

use paxos_codec::{DecodeError, EncodeError, decode, encode};
use paxos_messages::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{StateMachine, catch_panic};
use crate::{Execution, Failure, Found, MAX_VALUE, Operation, Outcome, Query, hash::Fold};

/// If no node can read this command or query, because its own type cannot: the reason, and what to do.
pub fn encoding_mistake<T: Serialize + DeserializeOwned>(value: &T) -> Option<String> {
    let mut bytes = Vec::new();
    let why = match encode(value, &mut bytes) {
        Ok(()) => catch_panic(|| decode::<T>(&bytes).err()).ok()??.to_string(),
        Err(EncodeError::TooLong) => return None,
        Err(error) => error.to_string(),
    };
    Some(format!("this `{}` value cannot be encoded and decoded again: {why}. {NO_NAMES}", type_name::<T>()))
}

/// The usual reason why a value cannot be decoded.
pub(crate) const NO_NAMES: &str = "The encoding doesn't include field names, so it doesn't support \
                                   `skip_serializing_if`, `flatten`, `tag`, `untagged` or `serde_json::Value`. You can \
                                   send JSON in a `String`";

impl<'a> Execution<'a> {
    /// If a [`StateMachine`] has executed a command: this command and its answer, in the format of `paxos-codec`. An
    /// answer that is too long or cannot be encoded is `None`.
    #[must_use]
    pub fn command_and_answer(&self) -> Option<(&'a [u8], Option<&'a [u8]>)> {
        match (self.operation, self.outcome) {
            (Operation::Custom { command }, Outcome::Found(Found::Value(answer)))
                if Switch::read(command).is_none() =>
            {
                Some((without_name(command), answer.as_ref().map(Bytes::as_slice)))
            }
            _ => None,
        }
    }
}

pub(super) fn asked<M: StateMachine>(query: &Query<&[u8]>) -> Result<M::Query, Failure> {
    let Query::Custom { query } = query else { return Err(Failure::Unreadable) };
    decoded::<M, _>(query).map_err(|_| Failure::Unreadable)
}

/// A hash of the name of a state machine. It comes before each command and each query, so that a node refuses those of
/// another state machine.
pub(super) fn name<M: StateMachine>() -> u64 {
    Fold::new().bytes(M::NAME.as_bytes()).finish()
}

/// Decodes a command or a query for this state machine.
pub(super) fn decoded<M: StateMachine, T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    match decode::<(u64, T)>(bytes)? {
        (sent, value) if sent == name::<M>() => Ok(value),
        _ => Err(DecodeError::Malformed("it is meant for a different state machine".into())),
    }
}

/// Encodes a command, a query or an answer.
pub(super) fn encoded(value: &impl Serialize) -> Result<Bytes, Failure> {
    let mut bytes = Vec::new();
    match encode(value, &mut bytes) {
        Ok(()) if bytes.len() <= MAX_VALUE => Ok(bytes.into()),
        Ok(()) | Err(EncodeError::TooLong) => Err(Failure::ValueTooLong),
        Err(_) => Err(Failure::Unreadable),
    }
}

/// Decodes a command of the log.
///
/// # Panics
///
/// If this node cannot read the command. The node that has proposed it could, so it has a newer program.
pub(super) fn chosen<M: StateMachine>(command: &[u8]) -> M::Command {
    decoded::<M, _>(command).unwrap_or_else(|error| {
        panic!("cannot decode a command for {}: {error}. Start this node with the newest program", type_name::<M>())
    })
}

/// The bytes of a command after the [`name`].
pub(super) fn without_name(command: &[u8]) -> &[u8] {
    command.get(size_of::<u64>()..).unwrap_or_default()
}

/// The command that raises the version in effect. It has a mark in the place of the [`name`]. So no client can send it,
/// and a program without versions stops at it.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) version: u32,
    /// The switch has no effect if the log has had a command or a switch before it.
    pub(super) only_if_empty: bool,
}

impl Switch {
    const MARK: &[u8; 8] = b"version:";

    pub(super) fn operation(self) -> Option<Operation> {
        Some(Operation::Custom { command: encoded(&(Self::MARK, self)).ok()? })
    }

    pub(super) fn read(command: &[u8]) -> Option<Self> {
        decode(command.strip_prefix(Self::MARK)?).ok()
    }
}

/// The query why a leader has refused an operation. The refusal itself cannot say it, because all clients must be able
/// to read it.
#[derive(Serialize, Deserialize)]
pub(crate) struct Refused {
    /// The version of the client.
    pub(super) version: u32,
    pub(super) operation: Operation,
}

impl Refused {
    const MARK: &[u8; 8] = b"refused:";

    #[cfg(feature = "client")]
    pub(crate) fn query<M: StateMachine>(operation: Operation) -> Option<Query> {
        let query = encoded(&(Self::MARK, name::<M>(), Self { version: M::VERSION, operation })).ok()?;
        Some(Query::Custom { query })
    }

    pub(super) fn read<M: StateMachine>(query: &[u8]) -> Option<Self> {
        decoded::<M, _>(query.strip_prefix(Self::MARK)?).ok()
    }
}
