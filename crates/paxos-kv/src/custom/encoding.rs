//! Encodes and decodes a custom state machine's commands, queries and responses, as well as the two internal requests
//! that upgrades need: [`Switch`] and [`RejectionQuery`].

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
use crate::{Execution, Failure, Found, MAX_VALUE, Operation, Outcome, Query, hash::DigestHasher};

/// Checks whether a command or query can be encoded and then decoded by its own type. If not, no node can read it, and
/// this function returns a message that gives the reason and the fix. It returns `None` if the value is too long to
/// encode or if decoding panics.
pub fn round_trip_error<T: Serialize + DeserializeOwned>(value: &T) -> Option<String> {
    let mut bytes = Vec::new();
    let reason = match encode(value, &mut bytes) {
        Ok(()) => {
            let decode_error = catch_panic(|| decode::<T>(&bytes).err()).ok()?;
            decode_error?.to_string()
        }
        Err(EncodeError::TooLong) => return None,
        Err(error) => error.to_string(),
    };
    Some(format!(
        "this `{}` value cannot be encoded and decoded again: {reason}. {NO_FIELD_NAMES_HINT}",
        type_name::<T>()
    ))
}

/// Explains the usual reason why a value can't be decoded.
pub(crate) const NO_FIELD_NAMES_HINT: &str = "The encoding doesn't include field names, so it doesn't support \
                                              `skip_serializing_if`, `flatten`, `tag`, `untagged` or \
                                              `serde_json::Value`. You can send JSON in a `String`";

impl<'a> Execution<'a> {
    /// Returns the command that a [`StateMachine`] executed and its response, both in the `paxos-codec` format, or
    /// `None` for any other operation. The response is `None` if it was too long or couldn't be encoded.
    #[must_use]
    pub fn command_and_answer(&self) -> Option<(&'a [u8], Option<&'a [u8]>)> {
        match (self.operation, self.outcome) {
            (Operation::Custom { command }, Outcome::Found(Found::Value(answer)))
                if Switch::decode(command).is_none() =>
            {
                Some((strip_name_hash(command), answer.as_ref().map(Bytes::as_slice)))
            }
            _ => None,
        }
    }
}

/// Decodes a query for `M`. Any other query is unreadable.
pub(super) fn decode_query<M: StateMachine>(query: &Query<&[u8]>) -> Result<M::Query, Failure> {
    let Query::Custom { query } = query else { return Err(Failure::Unreadable) };
    decode_request::<M, _>(query).map_err(|_| Failure::Unreadable)
}

/// Returns a hash of the state machine's name. Every command and query starts with this hash, so that a node rejects
/// those that are meant for a different state machine.
pub(super) fn name_hash<M: StateMachine>() -> u64 {
    DigestHasher::new().bytes(M::NAME.as_bytes()).finish()
}

/// Decodes a command or query, and checks that it is meant for the state machine `M`.
pub(super) fn decode_request<M: StateMachine, T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    match decode::<(u64, T)>(bytes)? {
        (hash, value) if hash == name_hash::<M>() => Ok(value),
        _ => Err(DecodeError::Malformed("it is meant for a different state machine".into())),
    }
}

/// Encodes a command, query or response in at most [`MAX_VALUE`] bytes.
pub(super) fn encode_value(value: &impl Serialize) -> Result<Bytes, Failure> {
    let mut bytes = Vec::new();
    match encode(value, &mut bytes) {
        Ok(()) if bytes.len() <= MAX_VALUE => Ok(bytes.into()),
        Ok(()) | Err(EncodeError::TooLong) => Err(Failure::ValueTooLong),
        Err(_) => Err(Failure::Unreadable),
    }
}

/// Decodes a command from the log.
///
/// # Panics
///
/// If this node can't decode the command. The node that proposed it could, and so must be running a newer program.
pub(super) fn decode_chosen_command<M: StateMachine>(command: &[u8]) -> M::Command {
    decode_request::<M, _>(command).unwrap_or_else(|error| {
        panic!("cannot decode a command for {}: {error}. Start this node with the newest program", type_name::<M>())
    })
}

/// Returns a command's bytes without the leading [`name_hash`].
pub(super) fn strip_name_hash(command: &[u8]) -> &[u8] {
    command.get(size_of::<u64>()..).unwrap_or_default()
}

/// The command that switches the state machine to a higher version. It starts with a special prefix instead of the
/// [`name_hash`], so clients can't send it, and a program without support for versions stops when it reaches one.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) version: u32,
    /// If set, the switch has no effect when the log already contains a command or another switch.
    pub(super) only_if_empty: bool,
}

impl Switch {
    const PREFIX: &[u8; 8] = b"version:";

    pub(super) fn into_operation(self) -> Option<Operation> {
        Some(Operation::Custom { command: encode_value(&(Self::PREFIX, self)).ok()? })
    }

    /// Returns the switch that `command` encodes, or `None` if it is an ordinary command.
    pub(super) fn decode(command: &[u8]) -> Option<Self> {
        decode(command.strip_prefix(Self::PREFIX)?).ok()
    }
}

/// A query that asks the leader why it rejected an operation. The rejection itself can't carry the reason, because all
/// clients must be able to decode it.
#[derive(Serialize, Deserialize)]
pub(crate) struct RejectionQuery {
    /// The client's version of the state machine.
    pub(super) version: u32,
    /// The operation that was rejected.
    pub(super) operation: Operation,
}

impl RejectionQuery {
    const PREFIX: &[u8; 8] = b"refused:";

    /// Builds the query that asks about `operation`. Returns `None` if it can't be encoded, for example because it is
    /// too long.
    #[cfg(feature = "client")]
    pub(crate) fn query_about<M: StateMachine>(operation: Operation) -> Option<Query> {
        let query = encode_value(&(Self::PREFIX, name_hash::<M>(), Self { version: M::VERSION, operation })).ok()?;
        Some(Query::Custom { query })
    }

    pub(super) fn decode<M: StateMachine>(query: &[u8]) -> Option<Self> {
        decode_request::<M, _>(query.strip_prefix(Self::PREFIX)?).ok()
    }
}
