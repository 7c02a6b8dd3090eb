//! A replicated state machine of your own.
//!
//! You write two methods: one changes the state, and one reads it. The service below them is that of the key-value store:
//! it makes batches, executes repeated commands once, confirms reads, and makes snapshots.

mod state_machine;

mod encoding;
mod node_part;

use alloc::vec::Vec;
use core::{any::type_name, marker::PhantomData, ops::Range};

use paxos_codec::{decode_long, encode_long};
use paxos_messages::{Ballot, Bytes};

use encoding::{asked, decoded, encoded, name};
pub use node_part::{NodePart, PartEffects};
pub use state_machine::StateMachine;

use crate::{
    Actions, Failure, Found, Operation, Outcome, Query, State, Timer,
    hash::Fold,
    wire::{Reader, put_u64},
};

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
        Ok(Found::Value(encoded(&self.machine.read(asked::<M>(query)?)).ok()))
    }
}

/// A state that is being saved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Saving<M> {
    /// Bytes that are not written yet.
    bytes: Vec<u8>,
    /// The state at the beginning, and its next part. `None` if there is only one part.
    parts: Option<(M, M)>,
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
            Operation::Read(query) => asked::<M>(query).is_ok(),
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

    fn bytes(&self) -> usize {
        0
    }

    /// # Panics
    ///
    /// If the state cannot be saved, or a short one is not the same after it was restored. The node stops before the
    /// snapshot replaces the log, so a corrected program can still read everything.
    fn save(&self) -> (Saving<M>, usize) {
        let mut bytes = self.history.to_le_bytes().to_vec();
        let parts = self.machine.part(None).map(|first| (self.machine.clone(), first));
        if parts.is_none() {
            put_part(&mut bytes, &self.machine);
        }
        let (length, saving) = (bytes.len(), Saving { bytes, parts });
        if length <= CHECKED {
            let (mut whole, mut unread) = (Vec::new(), 0..0);
            if Self::write(&mut saving.clone(), &mut whole, CHECKED) {
                unread.end = whole.len();
                let restored = Self::restore(0, &whole.into(), &mut unread);
                let problem = "is not the same after it was saved and restored: save all its fields";
                assert!(restored.is_some_and(|restored| restored == *self), "{} {problem}", type_name::<M>());
            }
        }
        (saving, length)
    }

    fn write(saving: &mut Saving<M>, out: &mut Vec<u8>, end: usize) -> bool {
        out.append(&mut saving.bytes);
        while let Some((machine, part)) = saving.parts.take() {
            put_part(out, &part);
            saving.parts = machine.part(Some(&part)).map(|next| (machine, next));
            if end <= out.len() {
                break;
            }
        }
        saving.parts.is_none()
    }

    fn restore(_: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self> {
        let mut reader = Reader::new(&snapshot.as_slice()[unread.clone()]);
        let history = reader.u64()?;
        let mut machine: M = decode_long(reader.part()?).ok()?;
        while !reader.is_empty() {
            machine.join(decode_long(reader.part()?).ok()?);
        }
        unread.start = unread.end;
        Some(Self { machine, history, part: PhantomData })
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
        match asked::<M>(query) {
            Ok(query) => part.asked(token, query, is_confirmed, &self.machine, &mut PartEffects::new(out)),
            Err(failure) => return Some(Err(failure)),
        }
        None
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

/// Appends the length of a part, and the part.
fn put_part<M: StateMachine>(out: &mut Vec<u8>, part: &M) {
    let part = encode_long(part).unwrap_or_else(|error| panic!("cannot save {}: {error}", type_name::<M>()));
    put_u64(out, part.len() as u64);
    out.extend_from_slice(&part);
}

/// Up to this length, each saved state is restored and compared, which takes a few milliseconds.
const CHECKED: usize = 1 << 20;
