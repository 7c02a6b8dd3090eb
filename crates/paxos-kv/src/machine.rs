//! The deterministic state machine, which turns the same log into the same state on every node.
//!
//! Its only input is the log's entries in slot order. It doesn't use a clock, random numbers or a node ID, so two
//! machines that have applied the same slots are equal and have equal [digests](Machine::digest).

use alloc::sync::Arc;

use paxos_messages::{Bytes, Slot, multi::Entry};

use crate::{
    Actions, Batch, Command, Execution, Failure, Found, Operation, Outcome, Query, SessionId, State, Store, Witness,
    hash::DigestHasher, session::Sessions,
};

/// The replicated state machine: the client sessions and a [`State`] after applying a prefix of the log. The state is
/// the key-value [`Store`] by default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Machine<S = Store> {
    /// The first slot that has not been applied.
    pub(crate) applied: Slot,
    /// The number of commands applied so far. Sessions use it as a logical clock.
    pub(crate) command_count: u64,
    pub(crate) sessions: Sessions,
    pub(crate) state: S,
}

impl Machine {
    /// Creates an empty store that hasn't applied any slots.
    #[must_use]
    pub const fn new() -> Self {
        Self::with(Store::new())
    }
}

impl<S> Machine<S> {
    /// Creates a machine that starts from `state` and hasn't applied any slots.
    #[must_use]
    pub const fn with(state: S) -> Self {
        Self { applied: Slot(0), command_count: 0, sessions: Sessions::new(), state }
    }

    /// Returns the state, without the sessions.
    #[must_use]
    pub const fn state(&self) -> &S {
        &self.state
    }

    /// Returns the first slot that has not been applied.
    #[must_use]
    pub const fn applied(&self) -> Slot {
        self.applied
    }

    /// Returns the number of open sessions.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.sessions.by_id.len()
    }
}

impl<S: State> Machine<S> {
    /// Applies a log entry and calls `on_outcome` with the outcome of each of its commands, in order.
    ///
    /// # Panics
    ///
    /// If `slot` is not the next slot. Skipping part of the log would make this state diverge from the other nodes'.
    pub fn apply(&mut self, slot: Slot, entry: &Entry<Batch>, on_outcome: impl FnMut(Outcome)) {
        self.apply_on_node(slot, entry, &mut S::Part::default(), &mut Actions::default(), &[], on_outcome);
    }

    /// Applies an entry like [`apply`](Self::apply), but also passes each operation to `part`, the node's unreplicated
    /// data, and reports it to the observers in `witnesses`. The part's actions are added to `out`.
    pub(crate) fn apply_on_node(
        &mut self,
        slot: Slot,
        entry: &Entry<Batch>,
        part: &mut S::Part,
        out: &mut Actions<S::Timer>,
        witnesses: &[Arc<dyn Witness>],
        mut on_outcome: impl FnMut(Outcome),
    ) {
        assert!(slot == self.applied, "slot {slot} is applied, but the next slot is {}", self.applied);
        self.applied = slot.next();

        let mut execute = |state: &mut S, operation: &Operation<&[u8]>| {
            let previous_version = state.version();
            let outcome = state.run_on_node(operation, part, out);
            for witness in witnesses {
                witness.executed(&Execution::new(slot, operation, &outcome, previous_version, state));
            }
            outcome
        };

        for witness in witnesses {
            witness.before_slot();
        }
        match entry {
            Entry::Noop => {}
            Entry::Command(batch) => {
                for command in batch.commands() {
                    on_outcome(self.apply_command(command, &mut execute));
                }
            }
        }
        for witness in witnesses {
            witness.after_slot(slot);
        }
    }

    /// Applies one command and returns its outcome. A command that is malformed or too long produces a failure, so that
    /// its client still gets a response.
    fn apply_command(
        &mut self,
        command: Result<Command<&[u8]>, Failure>,
        execute: impl FnOnce(&mut S, &Operation<&[u8]>) -> Outcome,
    ) -> Outcome {
        self.command_count += 1;

        // The state sets its own length limit for custom commands, which may be higher than the general one.
        let check_lengths = |command: &Command<&[u8]>| match command {
            Command::Do { operation: Operation::Custom { command }, .. } if command.len() <= S::MAX_CUSTOM => Ok(()),
            _ => command.check(),
        };
        let command = match command.and_then(|command| check_lengths(&command).map(|()| command)) {
            Ok(command) => command,
            Err(failure) => return Outcome::Failed(failure),
        };

        match command {
            Command::Open { .. } => Outcome::Opened(self.sessions.open(self.command_count)),
            // A command that a node proposed itself has no session, so it isn't deduplicated.
            Command::Do { session: SessionId::NONE, operation: operation @ Operation::Custom { .. }, .. } => {
                execute(&mut self.state, &operation)
            }
            Command::Do { session, sequence, acknowledged, operation } => {
                let Self { command_count, sessions, state, .. } = self;
                let is_read = matches!(operation, Operation::Read(_));
                sessions.execute_once((session, sequence, acknowledged), *command_count, is_read, || {
                    execute(state, &operation)
                })
            }
        }
    }

    /// Evaluates a query against the current state.
    ///
    /// # Errors
    ///
    /// If a key or a custom query is too long, or if the state doesn't support the query.
    pub fn read(&self, query: &Query<Bytes>) -> Result<Found, Failure> {
        let query = query.borrowed();
        query.check().and_then(|()| self.state.read(&query))
    }

    /// Returns the number of keys in the store.
    #[must_use]
    pub fn keys(&self) -> usize {
        let [key_count, _hash] = self.state.summary();
        key_count as usize
    }

    /// Returns the total size of all keys and values in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.state.bytes()
    }

    /// Returns a hash of the whole state. Equal states have the same digest, even on different computers. Two different
    /// states have the same digest only by chance, with a probability of 1 in 2^64.
    ///
    /// The hash of the entries is updated on every write, so the cost of this call doesn't depend on the number of
    /// keys. It does grow with the number of stored responses.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let hasher = DigestHasher::new().word(self.applied.0).word(self.command_count);
        let hasher = self.state.summary().into_iter().fold(hasher, DigestHasher::word);
        self.sessions.add_to_digest(hasher).finish()
    }
}

impl Default for Machine {
    fn default() -> Self {
        Self::new()
    }
}
