//! A replicated state machine of your own.
//!
//! You write two methods: one changes the state, and one reads it. The service below them is that of the key-value store:
//! it makes batches, executes repeated commands once, confirms reads, and makes snapshots.

mod state_machine;

mod encoding;
mod node_part;
mod panics;
mod saving;

use alloc::{boxed::Box, string::String, vec::Vec};
use core::{any::type_name, marker::PhantomData, ops::Range};

use paxos_messages::{Ballot, Bytes};

use encoding::{asked, decoded, encoded, name};
pub use node_part::{NodePart, PartEffects};
pub use panics::{catch_panic, is_panic_caught};
use saving::{Saving, join_parts};
pub use state_machine::StateMachine;

use crate::{Actions, Failure, Found, Operation, Outcome, Query, State, Timer, hash::Fold, wire::Reader};

/// The state of a service with a [`StateMachine`], whose nodes have the [`NodePart`] `P`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Custom<M, P = ()> {
    machine: M,
    /// A hash of all commands and answers. Nodes compare it, so it shows when a command had another answer on another
    /// node.
    history: u64,
    part: PhantomData<fn() -> P>,
}

impl<M: Default, P> Default for Custom<M, P> {
    fn default() -> Self {
        Self { machine: M::default(), history: 0, part: PhantomData }
    }
}

impl<M: StateMachine> Custom<M> {
    /// The operation with which a client sends this command.
    ///
    /// # Errors
    ///
    /// If the command is too long, or cannot be encoded.
    pub fn operation(command: &M::Command) -> Result<Operation, Failure> {
        encoded(&(name::<M>(), command)).map(|command| Operation::Custom { command })
    }

    /// The query with which a client asks this.
    ///
    /// # Errors
    ///
    /// If the query is too long, or cannot be encoded.
    pub fn query(query: &M::Query) -> Result<Query, Failure> {
        encoded(&(name::<M>(), query)).map(|query| Query::Custom { query })
    }
}

impl<M: StateMachine, P> Custom<M, P> {
    /// The state machine.
    pub const fn machine(&self) -> &M {
        &self.machine
    }

    /// Executes an operation. Also returns the answer of the state machine, if it has executed a command.
    ///
    /// # Panics
    ///
    /// If this node cannot read the command. The node that has proposed it could, so it has a newer program.
    fn execute(&mut self, operation: &Operation<&[u8]>) -> (Outcome, Option<M::Answer>) {
        let command = match operation {
            Operation::Custom { command } => command,
            Operation::Read(query) => return (self.read(query).map_or_else(Outcome::Failed, Outcome::Found), None),
            _ => return (Outcome::Failed(Failure::Unreadable), None),
        };
        let request = decoded::<M, _>(command).unwrap_or_else(|error| {
            panic!("cannot read a command of {}: {error}. Start this node with the newest program", type_name::<M>())
        });
        let answer = self.machine.apply(request);
        let bytes = encoded(&answer).ok();
        let fold = Fold::new().word(self.history).bytes(command);
        self.history = fold.bytes(bytes.as_ref().map_or(&[], Bytes::as_slice)).finish();
        (Outcome::Found(Found::Value(bytes)), Some(answer))
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        let read = || Ok(Found::Value(encoded(&self.machine.read(asked::<M>(query)?)).ok()));
        catch_panic(read).unwrap_or(Err(Failure::Unreadable))
    }
}

/// A snapshot contains the history in a `u64`, and then the parts of the state machine, or all of it as one part. Before
/// each part is its length in a `u64`.
impl<M: StateMachine, P: NodePart<M>> State for Custom<M, P> {
    type Saving = Saving<M>;
    type Part = P;
    type Timer = Timer;

    /// Also checks that this node can read the command. Otherwise a wrong command in the log would stop all nodes.
    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        operation.check()?;
        let is_valid = match operation {
            Operation::Custom { command } => decoded::<M, M::Command>(command).is_ok(),
            // A node that joins needs any command that is chosen: see `joining.rs` in `paxos-server`.
            Operation::Read(Query::Get { key: [] }) => true,
            Operation::Read(query) => catch_panic(|| asked::<M>(query).is_ok()) == Ok(true),
            _ => false,
        };
        if is_valid { Ok(()) } else { Err(Failure::Unreadable) }
    }

    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome {
        self.execute(operation).0
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        self.read(query)
    }

    fn summary(&self) -> [u64; 2] {
        [0, self.history]
    }

    fn content(&self) -> Option<Box<dyn FnOnce() -> Option<u64> + Send>> {
        let machine = self.machine.clone();
        Some(Box::new(move || saving::hash(&machine)))
    }

    fn bytes(&self) -> usize {
        0
    }

    /// # Panics
    ///
    /// Here or in `write`, if the snapshot would not restore the state.
    fn save(&self) -> (Saving<M>, usize) {
        Saving::new(self.history.to_le_bytes().to_vec(), &self.machine)
    }

    fn write(saving: &mut Saving<M>, out: &mut Vec<u8>, end: usize) -> bool {
        saving.write(out, end)
    }

    fn restore(keys: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self> {
        Self::restore_or_explain(keys, snapshot, unread).ok()
    }

    fn restore_or_explain(_: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>> {
        let mut reader = Reader::new(&snapshot.as_slice()[unread.clone()]);
        let history = reader.u64().ok_or(None)?;
        let machine = join_parts(&mut reader)?;
        unread.start = unread.end;
        Ok(Self { machine, history, part: PhantomData })
    }

    fn run_on_node(&mut self, operation: &Operation<&[u8]>, part: &mut P, out: &mut Actions<Timer>) -> Outcome {
        let (outcome, answer) = self.execute(operation);
        if let Some(answer) = answer {
            part.applied(&answer, &self.machine, &mut PartEffects::new(out));
        }
        outcome
    }

    fn read_on_node(
        &self,
        query: &Query<&[u8]>,
        token: u64,
        is_confirmed: bool,
        part: &mut P,
        out: &mut Actions<Timer>,
    ) -> Option<Result<Found, Failure>> {
        let ask = |query| part.asked(token, query, is_confirmed, &self.machine, &mut PartEffects::new(out));
        let failure = catch_panic(|| asked::<M>(query).map(ask)).unwrap_or(Err(Failure::Unreadable)).err()?;
        // The other actions stay, because the part may have noted them as done before its panic.
        out.answers.retain(|(answered, _)| *answered != token);
        Some(Err(failure))
    }

    fn leads(&self, ballot: Option<Ballot>, part: &mut P, out: &mut Actions<Timer>) {
        part.leads(ballot, &self.machine, &mut PartEffects::new(out));
    }

    fn timeout(&self, timer: Timer, part: &mut P, out: &mut Actions<Timer>) {
        if let Timer::Own(length) = timer {
            part.timeout(length, &self.machine, &mut PartEffects::new(out));
        }
    }

    fn restored(&self, part: &mut P, out: &mut Actions<Timer>) {
        part.restored(&self.machine, &mut PartEffects::new(out));
    }
}
