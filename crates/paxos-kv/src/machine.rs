//! The state machine: the same log gives the same state on every node.
//!
//! The entries, in slot order, are its only input. It uses no clock, no random numbers and no node ID. So two machines
//! that have applied the same slots are equal, and so are their [digests](Machine::digest).

use alloc::sync::Arc;

use paxos_messages::{Bytes, Slot, multi::Entry};

use crate::{
    Actions, Batch, Command, Execution, Failure, Found, Operation, Outcome, Query, SessionId, State, Store, Witness,
    hash::Fold, session::Sessions,
};

/// The state after some slots of the log: that of the store, or another [`State`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Machine<S = Store> {
    /// The first slot that has not been applied.
    pub(crate) applied: Slot,
    /// The number of applied commands. Sessions use it instead of a clock.
    pub(crate) commands: u64,
    pub(crate) sessions: Sessions,
    pub(crate) state: S,
}

impl Machine {
    /// Creates an empty store, before the first slot.
    #[must_use]
    pub const fn new() -> Self {
        Self::with(Store::new())
    }
}

impl<S> Machine<S> {
    /// Creates a machine with this state, before the first slot.
    #[must_use]
    pub const fn with(state: S) -> Self {
        Self { applied: Slot(0), commands: 0, sessions: Sessions::new(), state }
    }

    /// The state, without its sessions.
    #[must_use]
    pub const fn state(&self) -> &S {
        &self.state
    }

    /// The first slot that has not been applied.
    #[must_use]
    pub const fn applied(&self) -> Slot {
        self.applied
    }

    /// The number of open sessions.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.sessions.open.len()
    }
}

impl<S: State> Machine<S> {
    /// Applies an entry, and calls `answer` with the outcome of each of its commands, in order.
    ///
    /// # Panics
    ///
    /// If `slot` is not the next one. With a gap in the log, the state would differ from that of all other nodes.
    pub fn apply(&mut self, slot: Slot, entry: &Entry<Batch>, answer: impl FnMut(Outcome)) {
        self.apply_on_node(slot, entry, &mut S::Part::default(), &mut Actions::default(), &[], answer);
    }

    /// Applies an entry on a node with this part.
    pub(crate) fn apply_on_node(
        &mut self,
        slot: Slot,
        entry: &Entry<Batch>,
        part: &mut S::Part,
        out: &mut Actions<S::Timer>,
        witnesses: &[Arc<dyn Witness>],
        mut answer: impl FnMut(Outcome),
    ) {
        assert!(slot == self.applied, "slot {slot} is applied, but the next slot is {}", self.applied);
        self.applied = slot.next();
        let mut execute = |state: &mut S, operation: &Operation<&[u8]>| {
            let version = state.version();
            let outcome = state.run_on_node(operation, part, out);
            for witness in witnesses {
                witness.executed(&Execution::of(slot, operation, &outcome, version, state));
            }
            outcome
        };
        witnesses.iter().for_each(|witness| witness.before_slot());
        match entry {
            Entry::Noop => {}
            Entry::Command(batch) => batch.commands().for_each(|command| answer(self.run(command, &mut execute))),
        }
        witnesses.iter().for_each(|witness| witness.after_slot(slot));
    }

    /// Executes one command, and returns its outcome. If the command is too long or cannot be read, the outcome is an
    /// error, so its client also gets an answer.
    fn run(
        &mut self,
        command: Result<Command<&[u8]>, Failure>,
        execute: impl FnOnce(&mut S, &Operation<&[u8]>) -> Outcome,
    ) -> Outcome {
        self.commands += 1;
        let check = |command: &Command<&[u8]>| match command {
            Command::Do { operation: Operation::Custom { command }, .. } if command.len() <= S::MAX_CUSTOM => Ok(()),
            _ => command.check(),
        };
        let command = match command.and_then(|command| check(&command).map(|()| command)) {
            Ok(command) => command,
            Err(failure) => return Outcome::Failed(failure),
        };
        match command {
            Command::Open { .. } => Outcome::Opened(self.sessions.open(self.commands)),
            Command::Do { session: SessionId::NONE, operation: operation @ Operation::Custom { .. }, .. } => {
                execute(&mut self.state, &operation)
            }
            Command::Do { session, sequence, acknowledged, operation } => {
                let Self { commands, sessions, state, .. } = self;
                let is_read = matches!(operation, Operation::Read(_));
                sessions.once((session, sequence, acknowledged), *commands, is_read, || execute(state, &operation))
            }
        }
    }

    /// Answers a query from the current state.
    ///
    /// # Errors
    ///
    /// If a key is too long.
    pub fn read(&self, query: &Query<Bytes>) -> Result<Found, Failure> {
        let query = query.borrowed();
        query.check().and_then(|()| self.state.read(&query))
    }

    /// The number of keys with a value.
    #[must_use]
    pub fn keys(&self) -> usize {
        self.state.summary()[0] as usize
    }

    /// The size of all keys and values in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.state.bytes()
    }

    /// A number that is the same for equal states, also on different machines. Two different states have the same
    /// number only by chance, 1 in 2^64.
    ///
    /// The digest of the entries is updated with each write, so this call does not take longer for many keys. It takes
    /// longer if many answers are stored.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let fold = Fold::new().word(self.applied.0).word(self.commands);
        self.sessions.fold(self.state.summary().into_iter().fold(fold, Fold::word)).finish()
    }
}

impl Default for Machine {
    fn default() -> Self {
        Self::new()
    }
}
