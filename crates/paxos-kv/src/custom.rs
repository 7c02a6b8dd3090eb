//! A replicated state machine of your own.
//!
//! You write two methods: one changes the state, and one reads it. The service below them is that of the key-value store:
//! it makes batches, executes repeated commands once, confirms reads, and makes snapshots.

mod node_part;

use alloc::vec::Vec;
use core::{any::type_name, marker::PhantomData, ops::Range};

use paxos_codec::{DecodeError, EncodeError, decode, decode_long, encode, encode_long};
use paxos_messages::{Ballot, Bytes};
use paxos_process::Value;
use serde::{Serialize, de::DeserializeOwned};

pub use node_part::{NodePart, PartEffects};

use crate::{
    Actions, Failure, Found, MAX_VALUE, Operation, Outcome, Query, State, Timer,
    hash::Fold,
    wire::{Reader, put_u64},
};

/// A state that all nodes of a cluster change in the same way, such as a bank or a queue.
///
/// Every node applies the same commands in the same order, each of them once (Schneider, *Implementing Fault-Tolerant
/// Services Using the State Machine Approach*, 1990). So both methods must be *deterministic*: their results depend only on
/// the state and the argument. They use no clock, no random numbers and no files. If a command needs the time or a random
/// number, the client puts it into the command.
///
/// ```
/// use paxos_kv::StateMachine;
/// use serde::{Deserialize, Serialize};
///
/// /// Counts how often each word was sent.
/// #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
/// struct Words(std::collections::BTreeMap<String, u64>);
///
/// impl StateMachine for Words {
///     const NAME: &'static str = "words/1";
///     type Command = String;
///     type Query = String;
///     type Answer = u64;
///
///     fn apply(&mut self, word: String) -> u64 {
///         let count = self.0.entry(word).or_default();
///         *count += 1;
///         *count
///     }
///
///     fn read(&self, word: String) -> u64 {
///         self.0.get(&word).copied().unwrap_or_default()
///     }
/// }
/// ```
///
/// # Rules
///
/// - A command is in the log. If `apply` panics, every node stops, and again after each restart. So answer with an error
///   instead.
/// - No type may contain itself, as a tree does. A client could send one that is so deep that the stack of each node
///   overflows. For the same reason, use no collection whose elements take no bytes, such as `Vec<()>`.
/// - The state must be the same after it was saved and restored. So do not skip fields.
/// - A command, a query and an answer have at most 256 KiB each. The nodes keep the answer to a command until the client
///   has received it. If a client has more than 1 MiB of such answers, its next command is refused.
/// - The whole state is encoded at once for a snapshot, and the node does nothing else meanwhile. For a large state,
///   implement [`part`](Self::part). Snapshots have at most 1 GiB. The log before a longer one stays on disk.
///
/// # How to change the program later
///
/// The types are stored in the log and in snapshots, in the format of `paxos-codec`. It contains no names of fields.
///
/// - To add a command, a query or an answer, add a variant at the end of its enum. Update all nodes, one after the other,
///   and only then send the new variant. A node that cannot read a chosen command stops, because its state would
///   otherwise be wrong. It continues when you start it with the new program.
/// - An existing command must always have the same effect and the same answer, also the same text of an error. Otherwise,
///   old and new nodes have different states. For another effect, add a new command.
/// - Any other change, also of the state itself, needs a new [`NAME`](Self::NAME) and a new cluster.
pub trait StateMachine: Value + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The name and the version of these types, such as `bank/1`. A node refuses data, nodes and requests with another
    /// name.
    const NAME: &'static str;
    /// Changes the state.
    type Command: Serialize + DeserializeOwned;
    /// Asks for a part of the state.
    type Query: Serialize + DeserializeOwned;
    /// The answer to both.
    type Answer: Serialize + DeserializeOwned;

    /// Executes a command.
    fn apply(&mut self, command: Self::Command) -> Self::Answer;

    /// Answers a query.
    fn read(&self, query: Self::Query) -> Self::Answer;

    /// For a state of more than about 20 MB: returns the part that follows after the part `after`, or the first one. So a
    /// snapshot is written in many steps, and clients do not wait for it. A part has at most a few hundred kilobytes. It may
    /// depend only on the state, because all nodes must write the same parts. Returns `None` after the last part.
    /// The first part also contains all fields that are not divided.
    ///
    /// The node clones the state when it begins. So a large collection must be a [`Map`](crate::Map), whose method of the
    /// same name does the rest:
    ///
    /// ```
    /// # use paxos_kv::{Map, StateMachine};
    /// # use serde::{Deserialize, Serialize};
    /// #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    /// struct Words(Map<String, u64>);
    ///
    /// impl StateMachine for Words {
    /// #   const NAME: &'static str = "words/1";
    /// #   type Command = String;
    /// #   type Query = String;
    /// #   type Answer = u64;
    /// #   fn apply(&mut self, _: String) -> u64 { 0 }
    /// #   fn read(&self, _: String) -> u64 { 0 }
    ///     // …
    ///     fn part(&self, after: Option<&Self>) -> Option<Self> {
    ///         self.0.part(after.map(|after| &after.0), 1_000).map(Self)
    ///     }
    ///
    ///     fn join(&mut self, part: Self) {
    ///         self.0.append(part.0);
    ///     }
    /// }
    /// ```
    fn part(&self, _after: Option<&Self>) -> Option<Self> {
        None
    }

    /// Adds the next part to the parts before it, so that the result is the whole state.
    fn join(&mut self, _part: Self) {
        panic!("{} has the method `part`, so it also needs `join`", type_name::<Self>())
    }
}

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

fn asked<M: StateMachine>(query: &Query<&[u8]>) -> Result<M::Query, Failure> {
    let Query::Custom { query } = query else { return Err(Failure::Unreadable) };
    decoded::<M, _>(query).map_err(|_| Failure::Unreadable)
}

/// A hash of the name of a state machine. It comes before each command and each query, so that a node refuses those of
/// another state machine.
fn name<M: StateMachine>() -> u64 {
    Fold::new().bytes(M::NAME.as_bytes()).finish()
}

/// Decodes a command or a query for this state machine.
fn decoded<M: StateMachine, T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    match decode::<(u64, T)>(bytes)? {
        (sent, value) if sent == name::<M>() => Ok(value),
        _ => Err(DecodeError::Malformed("it is for another state machine".into())),
    }
}

/// Encodes a command, a query or an answer.
fn encoded(value: &impl Serialize) -> Result<Bytes, Failure> {
    let mut bytes = Vec::new();
    match encode(value, &mut bytes) {
        Ok(()) if bytes.len() <= MAX_VALUE => Ok(bytes.into()),
        Ok(()) | Err(EncodeError::TooLong) => Err(Failure::ValueTooLong),
        Err(_) => Err(Failure::Unreadable),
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
