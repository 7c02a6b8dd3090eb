//! The content of a register, and the change function of CASPaxos that executes client operations on it.

use alloc::vec::Vec;
use core::fmt;

use paxos_cas::Change;
use paxos_kv::{Command, Failure, Found, Next, Operation, Outcome, Query, Reply, SessionId};
use paxos_messages::Bytes;

use crate::once::{Answers, Room};

/// The key of a register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Key {
    /// The register that counts the sessions, so that they have an order.
    Sessions,
    /// The register of this key of the store.
    Of(Bytes),
}

/// The value of a register.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct State {
    /// The number of sessions that were opened. Only used in the register that counts them.
    pub opened: u64,
    /// The value of the key, if there is one. When a key is deleted, its answers stay: without them, a late copy of a
    /// request would be executed again.
    pub value: Option<Bytes>,
    /// The answers to the clients' writes.
    pub answers: Answers,
}

/// An operation of a client on one register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Wish {
    /// Read the value.
    Read,
    /// Execute this command.
    Execute(Command),
    /// Read a range. A register cannot do this.
    Range(Query),
}

impl Wish {
    /// The size of the values in this operation. The rest of the operation is not counted, because it is small.
    pub(crate) fn bytes(&self) -> usize {
        let Self::Execute(Command::Do { operation, .. }) = self else { return 0 };
        match operation {
            Operation::Put { value: bytes, .. } | Operation::Append { suffix: bytes, .. } => bytes.len(),
            Operation::CompareAndSwap { expected, value, .. } => expected.as_ref().map_or(0, Bytes::len) + value.len(),
            Operation::Read(_) | Operation::Delete { .. } | Operation::Custom { .. } => 0,
        }
    }
}

/// All operations that wait for a register at one node, as one change. They never leave the node, because the acceptors
/// vote for the result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Wishes {
    pub(crate) wishes: Vec<Wish>,
    /// The maximum number of answers that a register keeps after a change by this node.
    pub(crate) room: usize,
}

impl Wishes {
    /// Returns the new content of the register, and the answer to each client. The same operations and the same
    /// `before` always give the same result. The proposer can call this function several times for one change, and uses
    /// only one of the results.
    pub(crate) fn run(&self, before: Option<&State>) -> (Option<State>, Vec<Reply>) {
        let mut state = before.cloned().unwrap_or_default();
        let mut room = state.answers.room(self.room);
        let answer = |wish: &Wish| match wish {
            Wish::Read => Reply::Found(Found::Value(state.value.clone())),
            Wish::Execute(command) => Reply::Done(state.execute(&command.borrowed(), &mut room)),
            Wish::Range(_) => Reply::Failed(Failure::NoRanges),
        };
        let replies = self.wishes.iter().map(answer).collect();
        // A read of a key that was never written must not create its register.
        let is_absent = before.is_none() && state == State::default();
        ((!is_absent).then_some(state), replies)
    }
}

impl Change for Wishes {
    type State = State;

    fn apply(&self, state: Option<&State>) -> Option<State> {
        self.run(state).0
    }
}

impl State {
    /// What this register adds to the keys and to the bytes in the status.
    pub(crate) fn counts(&self, key: &Key) -> [u64; 2] {
        match (key, &self.value) {
            (Key::Of(key), Some(value)) => [1, (key.len() + value.len()) as u64],
            _ => [0; 2],
        }
    }

    pub(crate) fn execute(&mut self, command: &Command<&[u8]>, room: &mut Room) -> Outcome {
        let (session, sequence, acknowledged, operation) = match command {
            Command::Do { session, sequence, acknowledged, operation } => (session, sequence, acknowledged, operation),
            Command::Open { .. } => {
                self.opened += 1;
                return Outcome::Opened(SessionId(self.opened));
            }
        };
        let Self { value, answers, .. } = self;
        let mut run = || {
            let (outcome, next) = operation.on(value.as_ref());
            match next {
                Next::Same => {}
                Next::Value(new) => *value = Some(new),
                Next::Nothing => *value = None,
            }
            outcome
        };
        if let Operation::Read(_) = operation {
            return run();
        }
        answers.once(room, (*session, *sequence, *acknowledged), run)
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

/// Shows the value, or the number of sessions.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => value.fmt(f),
            None if 0 < self.opened => self.opened.fmt(f),
            None => f.write_str("deleted"),
        }
    }
}
