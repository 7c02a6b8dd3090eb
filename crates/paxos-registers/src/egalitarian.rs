//! The store on Egalitarian Paxos. Each key has the same state as a register, and a command is a group of operations on
//! it.

mod pipeline;

use alloc::vec::Vec;
use core::{fmt, ops::Bound};

use paxos_epaxos::{self as epaxos, Access, Content, Keys, Message, Record, Replica, Timer};
use paxos_kv::{
    Ask, Batch, Command, Failure, Fold, Found, Operation, Outcome, Output, Page, Query, Reply, Request, SessionId,
    Status,
};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable, Tuning, multi::Entry};
use paxos_process::{BulkId, EffectsOf, Event, EventOf, MissingPast, NodeId, NodeSet, Past, Process, Wait};
use paxos_quorums::Quorums;

use self::pipeline::Pipeline;
use crate::{
    Key, State, Wish,
    once::ROOM,
    waiting::{Waiting, wish},
};

/// A node of the key-value store on Egalitarian Paxos.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Egalitarian {
    replica: Replica<Operations>,
    waiting: Waiting,
    pipeline: Pipeline<Operations>,
    room: u32,
}

/// The operations of one node on one key, or its ranges, as one command.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Operations {
    access: Access<Key>,
    batch: Batch,
    /// The maximum number of answers that the key keeps. It is in the command, so that all nodes use the same number.
    room: u32,
}

impl epaxos::Command for Operations {
    type Key = Key;
    type State = State;
    type Answer = Vec<Outcome>;

    fn access(&self) -> Access<Key> {
        self.access.clone()
    }

    fn write(&self, state: &mut State) -> Vec<Outcome> {
        let mut room = state.answers.room(self.room as usize);
        self.batch.commands().flatten().map(|command| state.execute(&command, &mut room)).collect()
    }

    fn read(&self, keys: &Keys<Self>) -> Vec<Outcome> {
        let outcome = |command| match command {
            Command::Do { operation: Operation::Read(query), .. } => Outcome::Found(find(keys, &query)),
            _ => Outcome::Failed(Failure::Unreadable),
        };
        self.batch.commands().flatten().map(outcome).collect()
    }

    fn bytes(&self) -> usize {
        self.batch.len() + self.access.key().map_or(0, length)
    }

    fn counts_of(key: &Key, state: &State) -> [u64; 2] {
        state.counts(key)
    }

    fn bytes_of(key: &Key, state: &State) -> usize {
        length(key) + state.value.as_ref().map_or(0, |value| value.len()) + state.answers.bytes()
    }
}

fn length(key: &Key) -> usize {
    if let Key::Of(key) = key { key.len() } else { 0 }
}

fn find(keys: &Keys<Operations>, query: &Query<&[u8]>) -> Found {
    match *query {
        Query::Get { key } => Found::Value(keys.get(&Key::Of(key.into())).and_then(|state| state.value.clone())),
        Query::Range { start, end, limit } => {
            // Without an end, the search for the next key with a value could pass millions of deleted ones.
            let last = end.map_or(Bound::Unbounded, |end| Bound::Excluded(Key::Of(end.max(start).into())));
            let entries =
                keys.range((Bound::Included(Key::Of(start.into())), last)).filter_map(|(key, state)| match key {
                    Key::Of(key) => Some((key, state.value.as_ref()?)),
                    Key::Sessions => None,
                });
            Found::Page(Page::of(entries, end, limit))
        }
        Query::Custom { .. } => Found::Value(None), // refused before
    }
}

impl Egalitarian {
    /// The size in bytes from which `paxos node` sends a command only once. A second copy of a shorter command costs
    /// little, and saves a round trip for a node that has missed the first one.
    pub const LONG: usize = 256;

    /// Creates node `id` of a cluster, without data. After a restart, replay its records before you use it.
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums) -> Self {
        let pipeline = Pipeline::new(1, usize::MAX);
        Self { replica: Replica::new(id, quorums), waiting: Waiting::new(), pipeline, room: ROOM as u32 }
    }

    /// Gives the node the limits of a leader: a command has at most `batch` operations, a key has at most `pipeline`
    /// open commands, and all keys together have at most `pipeline * batch` open operations. By default, a key has one
    /// open command, so an operation can wait for two. Call this before the first request.
    ///
    /// # Panics
    ///
    /// If a limit is 0.
    #[must_use]
    pub fn pipelining(self, pipeline: usize, batch: usize) -> Self {
        assert!(0 < batch, "the batch size must be at least 1");
        Self { replica: self.replica.pipelining(pipeline), pipeline: Pipeline::new(pipeline, batch), ..self }
    }

    /// See [`Replica::sending_once`]. A good size is [`LONG`](Self::LONG).
    #[must_use]
    pub fn sending_once(self, bytes: usize) -> Self {
        Self { replica: self.replica.sending_once(bytes), ..self }
    }

    /// See [`Replica::with_quick_fetches`].
    #[must_use]
    pub fn with_quick_fetches(self, is_on: bool) -> Self {
        Self { replica: self.replica.with_quick_fetches(is_on), ..self }
    }

    /// Limits the answers that a key stores to `room`, for the commands of this node.
    ///
    /// # Panics
    ///
    /// If `room` is 0, because no write could ever be finished, or more than the default of 1,024.
    #[must_use]
    pub fn remembering(self, room: usize) -> Self {
        assert!((1..=ROOM).contains(&room), "a key must store between 1 and {ROOM} responses");
        Self { room: room as u32, ..self }
    }

    /// See [`Replica::retaining`].
    #[must_use]
    pub fn retaining(self, commands: u64) -> Self {
        Self { replica: self.replica.retaining(commands), ..self }
    }

    /// The replica of this node.
    #[must_use]
    pub const fn replica(&self) -> &Replica<Operations> {
        &self.replica
    }

    /// The status of this node. `applied` is the number of executed commands. The digest is 0 unless the node is [at
    /// rest](Replica::is_at_rest), because only then can two states be compared.
    #[must_use]
    pub fn status(&self) -> Status {
        let states = self.replica.keys().range(..);
        let add = |fold: Fold, (key, state): (&Key, &State)| match (key, &state.value) {
            (Key::Of(key), Some(value)) => fold.bytes(key.as_slice()).bytes(value.as_slice()),
            _ => fold.word(state.opened),
        };
        let digest = if self.replica.is_at_rest() { states.fold(Fold::new(), add).finish() } else { 0 };
        Status { digest, ..self.counters() }
    }

    /// The status with the digest 0. This takes the same time with any number of keys.
    #[must_use]
    pub fn counters(&self) -> Status {
        let (keys, applied, under_way) =
            (self.replica.keys(), Slot(self.replica.executed()), self.pipeline.len() as u64);
        Status { chosen: applied, applied, under_way, ..self.waiting.status(keys.totals(), keys.get(&Key::Sessions)) }
    }

    /// Handles a client request. Returns the answer if there is one at once.
    fn ask(&mut self, token: u64, ask: Ask) -> Result<(), Option<Reply>> {
        let stale = if let Ask::ReadStale(query) = &ask { Some(query.clone()) } else { None };
        let (key, wish) = wish(ask, || self.status())?;
        if let Some(query) = stale {
            return Err(Some(Reply::Found(find(self.replica.keys(), &query.borrowed()))));
        }
        self.waiting.add(key.clone(), token, wish)?;
        self.pipeline.line_up(key);
        Ok(())
    }

    /// Proposes waiting operations as long as the pipeline has room.
    fn propose(&mut self, out: &mut EffectsOf<Self>) {
        while let Some((key, place, most)) = self.pipeline.next_turn() {
            // Commands can end in any order, and only their content shows whose clients get the results. So a command
            // waits for an equal one: the result of an earlier read could be too old.
            if let Some((command, count)) = self.next_command(&key, place, most)
                && self.pipeline.place(&key, &command).is_none()
            {
                self.pipeline.begin(key.clone(), place, command.clone(), self.waiting.take(&key, count));
                self.line_up(key);
                self.drive(Event::Request(epaxos::Request::Propose(command)), out);
            }
        }
    }

    fn line_up(&mut self, key: Option<Key>) {
        if self.waiting.queued(&key).next().is_some() {
            self.pipeline.line_up(key);
        }
    }

    /// A command with at most `most` of the operations that wait for this key, and their number.
    fn next_command(&self, key: &Option<Key>, place: u64, most: usize) -> Option<(Operations, usize)> {
        // A range has up to two keys, and its answer can be long.
        let (each, mut bytes) = (key.as_ref().map_or(BATCH / 16, |key| 64 + length(key)), 0);
        let has_room = |wish: &&Wish| {
            let is_first = bytes == 0;
            bytes += each + wish.bytes();
            is_first || bytes <= BATCH
        };
        let read = |query| Command::Do {
            session: SessionId::NONE,
            sequence: place, // so that two reads are not equal
            acknowledged: 0,
            operation: Operation::Read(query),
        };
        let command = |wish| match (wish, key) {
            (Wish::Execute(command), _) => command,
            (Wish::Range(query), _) => read(query),
            (Wish::Read, Some(Key::Of(key))) => read(Query::Get { key: key.clone() }),
            (Wish::Read, _) => unreachable!("a read has a key"),
        };
        let commands: Vec<_> = self.waiting.queued(key).take(most).take_while(has_room).cloned().map(command).collect();
        let reads = commands.iter().all(|command| matches!(command, Command::Do { operation: Operation::Read(_), .. }));
        let access = key.clone().map_or(Access::ReadsAll, if reads { Access::Reads } else { Access::Writes });
        let operations = Operations { access, batch: Batch::of(&commands), room: self.room };
        (!commands.is_empty()).then_some((operations, commands.len()))
    }

    /// Passes an event to the replica, and answers the clients of executed commands.
    fn drive(&mut self, event: EventOf<Replica<Operations>>, out: &mut EffectsOf<Self>) {
        for output in out.inside(|out| self.replica.step(event, out)) {
            let (command, mut outcomes) = match output {
                epaxos::Output::Executed { command, answer, is_asked: true, .. } => (command, answer.into_iter()),
                // The clients can safely repeat their requests, because the key stores the answers.
                epaxos::Output::Unknown(command) => (command, Vec::new().into_iter()),
                epaxos::Output::Installed => {
                    out.emit(Output::Restored { upto: Slot(self.replica.executed()) });
                    continue;
                }
                epaxos::Output::Executed { .. } | epaxos::Output::Committed(..) => continue,
            };
            let key = command.access.key().cloned();
            let clients = self.pipeline.end(&key, &command).unwrap_or_default();
            self.waiting.release(&clients);
            for (token, wish) in clients {
                let reply = match (wish, outcomes.next()) {
                    (Wish::Read | Wish::Range(_), Some(Outcome::Found(found))) => Reply::Found(found),
                    (_, outcome) => outcome.map_or(Reply::Unknown, Reply::Done),
                };
                out.emit(Output::Answer { token, reply });
            }
            self.line_up(key);
        }
    }
}

impl Tunable for Egalitarian {
    fn tuned(self, tuning: Tuning) -> Self {
        Self { replica: self.replica.tuned(tuning), ..self }
    }
}

impl Process for Egalitarian {
    type Message = Message<Operations>;
    type Record = Record<Operations>;
    type Timer = Timer;
    type Request = Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Request(Request::Client { token, ask }) => {
                let reply = self.ask(token, ask).err().flatten();
                out.outputs.extend(reply.map(|reply| Output::Answer { token, reply }));
            }
            // There is no leader, and a checkpoint is always a snapshot.
            Event::Request(Request::Campaign | Request::Transfer(_) | Request::Snapshot) => {}
            Event::Start => self.drive(Event::Start, out),
            Event::Receive { from, message } => self.drive(Event::Receive { from, message }, out),
            Event::Timeout(timer) => self.drive(Event::Timeout(timer), out),
        }
        self.propose(out);
    }

    fn replay(&mut self, record: Self::Record) {
        self.replica.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.replica.checkpoint()
    }

    fn bulk(message: &Self::Message) -> Option<BulkId> {
        Replica::bulk(message)
    }

    fn wait(&self, timer: Self::Timer) -> Option<Wait> {
        self.replica.wait(timer)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.replica.is_quorum(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.replica.past(node)
    }

    fn past_in(message: &Self::Message) -> Past {
        Replica::past_in(message)
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.replica.missing_past()
    }
}

/// The checkers see the batches as values, and the dependencies. The client history shows the order of execution.
impl Observed for Egalitarian {
    type Decree = Entry<Batch>;

    const PROMISES_EACH_SLOT: bool = true;
    const HAS_OWNERS: bool = true;

    fn said(&self, message: &Self::Message) -> Option<Fact<Entry<Batch>>> {
        self.replica.said_as(message, entry)
    }

    fn told(&self, output: &Output) -> Option<Fact<Entry<Batch>>> {
        if let Output::Restored { upto } = *output { Some(Fact::Installed { upto }) } else { None }
    }

    fn wanted(_: &Request) -> Option<Entry<Batch>> {
        None
    }

    fn memory(&self) -> Memory<Entry<Batch>> {
        self.replica.memory_as(None, entry)
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<Batch>> {
        self.replica.memory_as((first == last).then_some(first), entry)
    }

    fn phase(message: &Self::Message) -> Phase {
        message.phase()
    }
}

fn entry(content: Content<Operations>) -> Entry<Batch> {
    if let Content::Command(operations, _) = content { Entry::Command(operations.batch) } else { Entry::Noop }
}

impl fmt::Display for Operations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.batch.fmt(f)
    }
}

/// The size at which a command is full, in bytes. One operation can be longer.
const BATCH: usize = 256 << 10;
