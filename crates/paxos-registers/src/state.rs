//! The contents of a register, and the CASPaxos change function that applies client operations to them.
//!
//! A *register* holds the replicated [`State`] of one [`Key`]. A [`RegisterOp`] is one client operation, and a
//! [`RegisterBatch`] is a batch of them, which CASPaxos applies to the register as a single *change*.

use alloc::vec::Vec;
use core::fmt;

use paxos_cas::Change;
use paxos_kv::{Command, Failure, Found, Next, Operation, Outcome, Query, Reply, SessionId};
use paxos_messages::Bytes;

use crate::deduplication::{Answers, Capacity};

/// Identifies a register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Key {
    /// The register that counts sessions, so that they are numbered in the order in which they are opened.
    Sessions,
    /// The register that holds this key of the store.
    Of(Bytes),
}

/// The state that a register holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct State {
    /// The number of sessions opened so far. Only the [`Key::Sessions`] register uses this field.
    pub opened: u64,
    /// The key's value, or `None` if it has none. Deleting a key keeps its stored responses, because a delayed
    /// duplicate of a request would otherwise be executed again.
    pub value: Option<Bytes>,
    /// The stored responses to clients' writes, for deduplication.
    pub answers: Answers,
}

/// A client's operation on a single register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RegisterOp {
    /// Reads the register's value.
    Read,
    /// Executes this command.
    Execute(Command),
    /// Reads a range of keys. Only the Egalitarian Paxos store supports this.
    Range(Query),
}

impl RegisterOp {
    /// The size of the values in this operation, in bytes. The rest of the operation is small and isn't counted.
    pub(crate) fn bytes(&self) -> usize {
        let Self::Execute(Command::Do { operation, .. }) = self else { return 0 };
        match operation {
            Operation::Put { value: bytes, .. } | Operation::Append { suffix: bytes, .. } => bytes.len(),
            Operation::CompareAndSwap { expected, value, .. } => expected.as_ref().map_or(0, Bytes::len) + value.len(),
            Operation::Read(_) | Operation::Delete { .. } | Operation::Custom { .. } => 0,
        }
    }
}

/// A batch of operations that a node applies to one register as a single change. The operations never leave the node,
/// because acceptors vote on the resulting state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RegisterBatch {
    pub(crate) operations: Vec<RegisterOp>,
    /// The maximum number of responses that the register keeps after this change.
    pub(crate) max_responses: usize,
}

impl RegisterBatch {
    /// Applies the operations to `old_state`, and returns the register's new state and the response to each operation.
    /// A state of `None` means that the register doesn't exist.
    ///
    /// The result depends only on the operations and on `old_state`. The proposer may call this function several times
    /// for one change and use only one of the results.
    pub(crate) fn execute(&self, old_state: Option<&State>) -> (Option<State>, Vec<Reply>) {
        let mut state = old_state.cloned().unwrap_or_default();
        let mut capacity = state.answers.capacity(self.max_responses);

        let respond = |operation: &RegisterOp| match operation {
            RegisterOp::Read => Reply::Found(Found::Value(state.value.clone())),
            RegisterOp::Execute(command) => Reply::Done(state.execute(&command.borrowed(), &mut capacity)),
            RegisterOp::Range(_) => Reply::Failed(Failure::NoRanges),
        };
        let responses = self.operations.iter().map(respond).collect();

        // Reading a key that was never written must not create its register.
        let is_absent = old_state.is_none() && state == State::default();
        ((!is_absent).then_some(state), responses)
    }
}

impl Change for RegisterBatch {
    type State = State;

    fn apply(&self, state: Option<&State>) -> Option<State> {
        let (new_state, _) = self.execute(state);
        new_state
    }
}

impl State {
    /// This register's contribution to the status: the number of keys (0 or 1) and the number of bytes.
    pub(crate) fn counts(&self, key: &Key) -> [u64; 2] {
        match (key, &self.value) {
            (Key::Of(key), Some(value)) => [1, (key.len() + value.len()) as u64],
            _ => [0; 2],
        }
    }

    /// Executes a command on this register, deduplicating it if it is a write. `capacity` limits the number of stored
    /// responses.
    pub(crate) fn execute(&mut self, command: &Command<&[u8]>, capacity: &mut Capacity) -> Outcome {
        let (session, sequence, acknowledged, operation) = match command {
            Command::Do { session, sequence, acknowledged, operation } => (session, sequence, acknowledged, operation),
            Command::Open { .. } => {
                self.opened += 1;
                return Outcome::Opened(SessionId(self.opened));
            }
        };

        let Self { value, answers: stored_responses, .. } = self;
        let mut apply_operation = || {
            let (outcome, update) = operation.on(value.as_ref());
            match update {
                Next::Same => {}
                Next::Value(new_value) => *value = Some(new_value),
                Next::Nothing => *value = None,
            }
            outcome
        };

        if let Operation::Read(_) = operation {
            return apply_operation();
        }
        stored_responses.execute_once(capacity, (*session, *sequence, *acknowledged), apply_operation)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sessions => f.write_str("sessions"),
            Self::Of(key) => write!(f, "of {key}"),
        }
    }
}

/// Shows the key's value, or the session count for the sessions register.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => value.fmt(f),
            None if self.opened > 0 => self.opened.fmt(f),
            None => f.write_str("deleted"),
        }
    }
}
