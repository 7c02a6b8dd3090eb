//! Commands, queries and answers as bytes.

use alloc::vec::Vec;

use paxos_codec::{DecodeError, EncodeError, decode, encode};
use paxos_messages::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::StateMachine;
use crate::{Failure, MAX_VALUE, Query, hash::Fold};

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
        _ => Err(DecodeError::Malformed("it is for another state machine".into())),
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
