//! A replicated state machine of your own.
//!
//! You write two methods: one changes the state, and one reads it. The service below them is that of the key-value
//! store: it makes batches, executes repeated commands once, confirms reads, and makes snapshots.

mod state_machine;

mod encoding;
mod node_part;
mod panics;
mod saving;

mod versioned;

mod erased;
mod survey;
mod switching;

mod layout;
mod program;

use alloc::{borrow::Cow, boxed::Box, string::String, vec::Vec};
use core::{any::TypeId, marker::PhantomData, ops::Range};

use paxos_codec::decode;
use paxos_messages::{Ballot, Bytes};

#[cfg(feature = "client")]
pub(crate) use encoding::NO_NAMES;
pub(crate) use encoding::Refused;
pub use encoding::encoding_mistake;
use encoding::{Switch, asked, chosen, decoded, encoded, name};
use erased::AnySaving;
pub use erased::Upgrade;
pub use node_part::{NodePart, PartEffects};
pub use panics::{catch_panic, is_panic_caught};
pub use program::Program;
pub use state_machine::StateMachine;
pub use survey::{Outdated, Survey};
use versioned::Versioned;

use crate::{Actions, Failure, Found, Operation, Outcome, Query, Reply, State, Timer, hash::Fold, wire::Reader};

/// The state of a service with a [`StateMachine`], whose nodes have the [`NodePart`] `P`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Custom<M, P = ()> {
    state: Versioned<M>,
    /// A hash of all commands and answers. Nodes compare it, so it shows when a command had another answer on another
    /// node.
    history: u64,
    part: PhantomData<fn() -> P>,
}

impl<M: Default, P> Default for Custom<M, P> {
    fn default() -> Self {
        Self { state: Versioned::default(), history: 0, part: PhantomData }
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
    /// The state machine. While an earlier [`version`](Self::version) is in effect, this is only the default of its
    /// type: use [`view`](Self::view).
    pub const fn machine(&self) -> &M {
        &self.state.newest
    }

    /// The state machine. While an earlier version is in effect, this is an upgraded clone of its state.
    pub fn view(&self) -> Cow<'_, M> {
        self.state.view()
    }

    /// The version that is in effect. It is the same on all nodes that have applied the same slots.
    pub const fn version(&self) -> u32 {
        self.state.version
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
        if let Some(switch) = Switch::read(command) {
            self.switch(switch);
            return (Outcome::Found(Found::Value(None)), None);
        }
        let (bytes, answer) = if self.version() == M::VERSION {
            let answer = self.state.newest.apply(chosen::<M>(command));
            (encoded(&answer).ok(), Some(answer))
        } else {
            let bytes = self.execute_earlier(command);
            let answer = bytes.as_ref().and_then(|bytes| decode(bytes.as_slice()).ok());
            (bytes, answer)
        };
        let fold = Fold::new().word(self.history).bytes(command);
        self.history = fold.bytes(bytes.as_ref().map_or(&[], Bytes::as_slice)).finish();
        (Outcome::Found(Found::Value(bytes)), answer)
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        catch_panic(|| self.state.current().answer(query)).unwrap_or(Err(Failure::Unreadable))
    }
}

impl<M: StateMachine, P: NodePart<M>> Custom<M, P> {
    /// Calls the part with the [`view`](Self::view). A node without a part saves this clone.
    fn tell_part(&self, out: &mut Actions<Timer>, call: impl FnOnce(&M, &mut PartEffects<'_, M>)) {
        if Self::has_part() {
            call(&self.view(), &mut PartEffects::new(out));
        }
    }

    fn has_part() -> bool {
        TypeId::of::<P>() != TypeId::of::<()>()
    }
}

/// A snapshot contains the history in a `u64`, and then the parts of the state machine, or all of it as one part.
/// Before each part is its length in a `u64`. From version 2 on, `u64::MAX` and the version in a `u32` follow the
/// history.
impl<M: StateMachine, P: NodePart<M>> State for Custom<M, P> {
    type Saving = Box<dyn AnySaving>;
    type Part = P;
    type Timer = Timer;

    /// Also checks that this node can read the command. Otherwise a wrong command in the log would stop all nodes.
    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        operation.check()?;
        let is_valid = match operation {
            Operation::Custom { command } => decoded::<M, M::Command>(command).is_ok(),
            // A node that joins needs any command that is chosen: see `start/join.rs` in `paxos-host`.
            Operation::Read(Query::Get { key: [] }) => true,
            Operation::Read(query) => catch_panic(|| asked::<M>(query).is_ok()) == Ok(true),
            _ => false,
        };
        if is_valid { Ok(()) } else { Err(Failure::Unreadable) }
    }

    fn intercept(&self, operation: &Operation<&[u8]>, survey: &[u8]) -> Option<Reply> {
        match operation {
            Operation::Custom { command } => self.refusal(command, survey),
            Operation::Read(Query::Custom { query }) => Some(self.explain(&Refused::read::<M>(query)?, survey)),
            _ => None,
        }
    }

    fn version(&self) -> u32 {
        self.state.version
    }

    fn next_version(&self, survey: &[u8]) -> Option<Operation> {
        self.due_switch(survey)?.operation()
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
        let state = self.decided().into_owned();
        Some(Box::new(move || state.in_effect()?.content()))
    }

    fn bytes(&self) -> usize {
        0
    }

    /// # Panics
    ///
    /// Here or in `write`, if the snapshot would not restore the state.
    fn save(&self) -> (Self::Saving, usize) {
        let mut head = self.history.to_le_bytes().to_vec();
        if 1 < self.version() {
            head.extend(HAS_VERSION.to_le_bytes().into_iter().chain(self.version().to_le_bytes()));
        }
        self.decided().current().save(head)
    }

    fn write(saving: &mut Self::Saving, out: &mut Vec<u8>, end: usize) -> bool {
        saving.write(out, end)
    }

    fn restore(keys: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self> {
        Self::restore_or_explain(keys, snapshot, unread).ok()
    }

    fn restore_or_explain(_: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>> {
        let mut reader = Reader::new(&snapshot.as_slice()[unread.clone()]);
        let history = reader.u64().ok_or(None)?;
        let has_version = reader.clone().u64() == Some(HAS_VERSION);
        let version = if has_version { reader.u64().and_then(|_| reader.u32()).ok_or(None)? } else { 1 };
        let mut restored = Self { state: Versioned::begin(version), history, part: PhantomData };
        if restored.is_undecided() {
            restored = Self::default();
        } else {
            restored.state.in_effect_mut()?.restore(&mut reader)?;
        }
        unread.start = unread.end;
        Ok(restored)
    }

    fn run_on_node(&mut self, operation: &Operation<&[u8]>, part: &mut P, out: &mut Actions<Timer>) -> Outcome {
        let before = self.version();
        let (outcome, answer) = self.execute(operation);
        if let Some(answer) = answer {
            self.tell_part(out, |machine, out| part.applied(&answer, machine, out));
        } else if before < self.version() {
            self.restored(part, out);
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
        if self.version() < M::VERSION && !(Self::has_part() && self.knows_query(query)) {
            return Some(self.read(query));
        }
        let ask = |query| part.asked(token, query, is_confirmed, &self.view(), &mut PartEffects::new(out));
        let failure = catch_panic(|| asked::<M>(query).map(ask)).unwrap_or(Err(Failure::Unreadable)).err()?;
        // The other actions stay, because the part may have noted them as done before its panic.
        out.answers.retain(|(answered, _)| *answered != token);
        Some(Err(failure))
    }

    fn leads(&self, ballot: Option<Ballot>, part: &mut P, out: &mut Actions<Timer>) {
        self.tell_part(out, |machine, out| part.leads(ballot, machine, out));
    }

    fn timeout(&self, timer: Timer, part: &mut P, out: &mut Actions<Timer>) {
        if let Timer::Own(length) = timer {
            self.tell_part(out, |machine, out| part.timeout(length, machine, out));
        }
    }

    fn restored(&self, part: &mut P, out: &mut Actions<Timer>) {
        self.tell_part(out, |machine, out| part.restored(machine, out));
    }
}

/// No part has this length, so a program without versions refuses the snapshot.
const HAS_VERSION: u64 = u64::MAX;
