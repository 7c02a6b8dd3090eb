//! The key-value store on Egalitarian Paxos (EPaxos).
//!
//! Each key has the same [`State`] as in the CASPaxos store. A node batches the client operations ([`RegisterOp`]) that
//! are queued for a key into one command, proposes the command, and responds to the clients once it has been executed.
//! Range reads have no single key, so they are queued under `None`.

mod pipeline;

use alloc::vec::Vec;
use core::{fmt, ops::Bound};

use paxos_epaxos::{self as epaxos, Access, Content, Keys, Message, Record, Replica, Timer};
use paxos_kv::{
    Ask, Batch, Command, DigestHasher, Failure, Found, Operation, Outcome, Output, Page, Query, Reply, Request,
    SessionId, Status,
};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable, Tuning, multi::Entry};
use paxos_process::{BulkId, EffectsOf, Event, EventOf, MissingPast, NodeId, NodeSet, Past, Process, Wait};
use paxos_quorums::Quorums;

use self::pipeline::Pipeline;
use crate::{
    Key, RegisterOp, State,
    deduplication::DEFAULT_MAX_RESPONSES,
    pending::{PendingOperations, parse_request},
};

/// A node of the key-value store on Egalitarian Paxos.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Egalitarian {
    replica: Replica<Operations>,
    pending: PendingOperations,
    pipeline: Pipeline<Operations>,
    /// The maximum number of responses that a key keeps after a command from this node.
    max_responses: u32,
}

/// An Egalitarian Paxos command: a batch of one node's operations on a single key, or a batch of its range reads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Operations {
    /// The key that the command reads or writes, which determines the commands that it conflicts with.
    access: Access<Key>,
    batch: Batch,
    /// The maximum number of responses that the key keeps. The command carries this limit so that all nodes apply the
    /// same one.
    room: u32,
}

impl epaxos::Command for Operations {
    type Key = Key;
    type State = State;
    type Answer = Vec<Outcome>;

    fn access(&self) -> Access<Key> {
        self.access.clone()
    }

    /// Executes the batch on its key's state, and returns the outcome of each operation.
    fn write(&self, state: &mut State) -> Vec<Outcome> {
        let max_responses = self.room as usize;
        let mut capacity = state.answers.capacity(max_responses);
        self.batch.commands().flatten().map(|command| state.execute(&command, &mut capacity)).collect()
    }

    /// Executes a batch that contains only reads, and returns the outcome of each.
    fn read(&self, keys: &Keys<Self>) -> Vec<Outcome> {
        let execute_read = |command| match command {
            Command::Do { operation: Operation::Read(query), .. } => Outcome::Found(run_query(keys, &query)),
            _ => Outcome::Failed(Failure::Unreadable),
        };
        self.batch.commands().flatten().map(execute_read).collect()
    }

    fn bytes(&self) -> usize {
        self.batch.len() + self.access.key().map_or(0, key_len)
    }

    /// The number of values (0 or 1) and bytes that this key contributes to the node's status.
    fn counts_of(key: &Key, state: &State) -> [u64; 2] {
        state.counts(key)
    }

    fn bytes_of(key: &Key, state: &State) -> usize {
        key_len(key) + state.value.as_ref().map_or(0, |value| value.len()) + state.answers.bytes()
    }
}

/// The length of a key in bytes, which is 0 for the sessions register.
fn key_len(key: &Key) -> usize {
    if let Key::Of(key) = key { key.len() } else { 0 }
}

/// Evaluates a query against the keys on this node.
fn run_query(keys: &Keys<Operations>, query: &Query<&[u8]>) -> Found {
    match *query {
        Query::Get { key } => Found::Value(keys.get(&Key::Of(key.into())).and_then(|state| state.value.clone())),
        Query::Range { start, end, limit } => {
            // Stop at `end`, or the search for the next key with a value could scan millions of deleted keys.
            let upper_bound = end.map_or(Bound::Unbounded, |end| Bound::Excluded(Key::Of(end.max(start).into())));
            let states = keys.range((Bound::Included(Key::Of(start.into())), upper_bound));
            let entries = states.filter_map(|(key, state)| match key {
                Key::Of(key) => Some((key, state.value.as_ref()?)),
                Key::Sessions => None,
            });
            Found::Page(Page::of(entries, end, limit))
        }
        Query::Custom { .. } => Found::Value(None), // already rejected by `parse_request`
    }
}

impl Egalitarian {
    /// The minimum size, in bytes, of a command that `paxos node` [sends only once](Self::sending_once). Sending a
    /// shorter command twice is cheap, and saves a round trip for a node that missed the first copy.
    pub const LONG: usize = 256;

    /// Creates node `id` with no data. After a restart, replay the node's records before you use it.
    ///
    /// The node has the optimisations in [`Tuning::SHIPPED`]. To choose others, call [`tuned`](Tunable::tuned).
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums) -> Self {
        let pipeline = Pipeline::new(1, usize::MAX);
        Self {
            replica: Replica::new(id, quorums),
            pending: PendingOperations::new(),
            pipeline,
            max_responses: DEFAULT_MAX_RESPONSES as u32,
        }
    }

    /// Enables pipelining, with the same limits as a log's leader.
    ///
    /// A command contains at most `batch` operations, each key has at most `pipeline` commands in flight, and all keys
    /// together have at most `pipeline * batch` operations in flight. By default, a key has only one command in flight,
    /// so an operation may have to wait for two commands: the current one and its own. Call this before the first
    /// request.
    ///
    /// # Panics
    ///
    /// Panics if either limit is 0.
    #[must_use]
    pub fn pipelining(self, pipeline: usize, batch: usize) -> Self {
        assert!(batch > 0, "the batch size must be at least 1");
        Self { replica: self.replica.pipelining(pipeline), pipeline: Pipeline::new(pipeline, batch), ..self }
    }

    /// Sends commands of at least this size only once. [`LONG`](Self::LONG) is a good threshold. See
    /// [`Replica::sending_once`].
    #[must_use]
    pub fn sending_once(self, min_bytes: usize) -> Self {
        Self { replica: self.replica.sending_once(min_bytes), ..self }
    }

    /// Limits the number of responses that a key stores for deduplication. The limit applies to the commands that this
    /// node proposes.
    ///
    /// # Panics
    ///
    /// Panics if `max_responses` is 0, because no write could ever complete, or if it exceeds the default of 1,024.
    #[must_use]
    pub fn with_max_responses(self, max_responses: usize) -> Self {
        assert!(
            (1..=DEFAULT_MAX_RESPONSES).contains(&max_responses),
            "a key must store between 1 and {DEFAULT_MAX_RESPONSES} responses"
        );
        Self { max_responses: max_responses as u32, ..self }
    }

    /// Sets how many executed commands the node keeps for slow peers. See [`Replica::retaining`].
    #[must_use]
    pub fn retaining(self, commands: u64) -> Self {
        Self { replica: self.replica.retaining(commands), ..self }
    }

    /// Returns this node's status, in which `applied` is the number of executed commands. The digest, a hash of the
    /// state, is 0 unless the node is [at rest](Replica::is_quiescent), because only then can its state be compared
    /// with another node's.
    #[must_use]
    pub fn status(&self) -> Status {
        let states = self.replica.keys().range(..);
        let add_to_digest = |hasher: DigestHasher, (key, state): (&Key, &State)| match (key, &state.value) {
            (Key::Of(key), Some(value)) => hasher.bytes(key.as_slice()).bytes(value.as_slice()),
            _ => hasher.word(state.opened),
        };

        let digest =
            if self.replica.is_quiescent() { states.fold(DigestHasher::new(), add_to_digest).finish() } else { 0 };
        Status { digest, ..self.counters() }
    }

    /// Returns the status with the digest set to 0, in constant time regardless of the number of keys.
    #[must_use]
    pub fn counters(&self) -> Status {
        let keys = self.replica.keys();
        let applied = Slot(self.replica.executed());
        let under_way = self.pipeline.len() as u64;
        Status { chosen: applied, applied, under_way, ..self.pending.status(keys.totals(), keys.get(&Key::Sessions)) }
    }

    /// Queues a client request. A request that isn't queued returns `Err`, with the response to send immediately if
    /// there is one.
    fn on_client_request(&mut self, token: u64, request: Ask) -> Result<(), Option<Reply>> {
        let stale_query = if let Ask::ReadStale(query) = &request { Some(query.clone()) } else { None };
        let (key, operation) = parse_request(request, || self.status())?;

        // A stale read is served from this node's own state, once it has been validated.
        if let Some(query) = stale_query {
            return Err(Some(Reply::Found(run_query(self.replica.keys(), &query.borrowed()))));
        }

        self.pending.enqueue(key.clone(), token, operation)?;
        self.pipeline.schedule(key);
        Ok(())
    }

    /// Proposes queued operations for as long as the pipeline has capacity.
    fn propose_queued(&mut self, out: &mut EffectsOf<Self>) {
        while let Some((key, pipeline_index, max_operations)) = self.pipeline.next_ready() {
            // Commands can finish in any order, and we match a result to its clients only by the command's content. A
            // command must therefore wait while an identical one is in flight, because the result of the earlier read
            // could be stale.
            if let Some((command, count)) = self.build_command(&key, pipeline_index, max_operations)
                && self.pipeline.index_of(&key, &command).is_none()
            {
                self.pipeline.start(key.clone(), pipeline_index, command.clone(), self.pending.take(&key, count));
                self.schedule_if_queued(key);
                self.step_replica(Event::Request(epaxos::Request::Propose(command)), out);
            }
        }
    }

    /// Gives `key` a turn in the pipeline if it has queued operations.
    fn schedule_if_queued(&mut self, key: Option<Key>) {
        if self.pending.queued(&key).next().is_some() {
            self.pipeline.schedule(key);
        }
    }

    /// Builds a command from the operations queued for `key`, without removing them from the queue. Returns the command
    /// and the number of operations in it, or `None` if nothing is queued.
    fn build_command(
        &self,
        key: &Option<Key>,
        pipeline_index: u64,
        max_operations: usize,
    ) -> Option<(Operations, usize)> {
        // A range read (`key` is `None`) counts as much larger, because it has up to two keys and its response can be
        // long.
        let overhead_bytes = key.as_ref().map_or(RANGE_READ_BYTES, |key| OPERATION_OVERHEAD_BYTES + key_len(key));
        let mut total_bytes = 0;
        let fits = |operation: &&RegisterOp| {
            let is_first = total_bytes == 0;
            total_bytes += overhead_bytes + operation.bytes();
            is_first || total_bytes <= MAX_BATCH_BYTES
        };

        let read_command = |query| Command::Do {
            session: SessionId::NONE,
            sequence: pipeline_index, // keeps two reads of the same key from being identical
            acknowledged: 0,
            operation: Operation::Read(query),
        };
        let to_command = |operation| match (operation, key) {
            (RegisterOp::Execute(command), _) => command,
            (RegisterOp::Range(query), _) => read_command(query),
            (RegisterOp::Read, Some(Key::Of(key))) => read_command(Query::Get { key: key.clone() }),
            (RegisterOp::Read, _) => unreachable!("a read has a key"),
        };

        let commands: Vec<_> =
            self.pending.queued(key).take(max_operations).take_while(fits).cloned().map(to_command).collect();
        let is_read_only =
            commands.iter().all(|command| matches!(command, Command::Do { operation: Operation::Read(_), .. }));
        let access = match key.clone() {
            None => Access::ReadsAll,
            Some(key) if is_read_only => Access::Reads(key),
            Some(key) => Access::Writes(key),
        };

        let operations = Operations { access, batch: Batch::of(&commands), room: self.max_responses };
        (!commands.is_empty()).then_some((operations, commands.len()))
    }

    /// Passes an event to the replica and responds to the clients whose commands have finished.
    fn step_replica(&mut self, event: EventOf<Replica<Operations>>, out: &mut EffectsOf<Self>) {
        for output in out.nested(|out| self.replica.step(event, out)) {
            let (command, mut outcomes) = match output {
                // Only commands that this node has proposed since it started have clients waiting for them.
                epaxos::Output::Executed { command, answer: outcomes, is_asked: true, .. } => {
                    (command, outcomes.into_iter())
                }
                // Without any outcomes, each client gets `Reply::Unknown`. It can safely retry, because each key stores
                // its responses.
                epaxos::Output::Unknown(command) => (command, Vec::new().into_iter()),
                epaxos::Output::Installed => {
                    out.emit(Output::Restored { upto: Slot(self.replica.executed()) });
                    continue;
                }
                epaxos::Output::Executed { .. } | epaxos::Output::Committed(..) => continue,
            };

            let key = command.access.key().cloned();
            let operations = self.pipeline.finish(&key, &command).unwrap_or_default();
            self.pending.release(&operations);
            for (token, operation) in operations {
                let reply = match (operation, outcomes.next()) {
                    (RegisterOp::Read | RegisterOp::Range(_), Some(Outcome::Found(found))) => Reply::Found(found),
                    (_, outcome) => outcome.map_or(Reply::Unknown, Reply::Done),
                };
                out.emit(Output::Answer { token, reply });
            }

            self.schedule_if_queued(key);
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
            Event::Request(Request::Client { token, ask: request }) => {
                if let Err(Some(reply)) = self.on_client_request(token, request) {
                    out.emit(Output::Answer { token, reply });
                }
            }
            // There is no leader, and every checkpoint is already a snapshot.
            Event::Request(
                Request::Campaign
                | Request::Transfer(_)
                | Request::Snapshot
                | Request::Suspend
                | Request::Resume
                | Request::Survey(_),
            ) => {}
            Event::Start => self.step_replica(Event::Start, out),
            Event::Receive { from, message } => self.step_replica(Event::Receive { from, message }, out),
            Event::Timeout(timer) => self.step_replica(Event::Timeout(timer), out),
        }

        self.propose_queued(out);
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

    /// What `node` is known to have stored, for detecting a restart from an old copy of its data.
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

/// Translates the store's behaviour into facts for the invariant checkers, which see each command's batch as the chosen
/// value, along with its dependencies. The execution order is checked through the history of client requests and
/// responses.
impl Observed for Egalitarian {
    type Decree = Entry<Batch>;

    const PROMISES_EACH_SLOT: bool = true;
    const HAS_OWNERS: bool = true;

    /// The fact that sending `message` establishes, if any.
    fn said(&self, message: &Self::Message) -> Option<Fact<Entry<Batch>>> {
        self.replica.said_as(message, to_entry)
    }

    /// Of the outputs, only an installed snapshot is a fact.
    fn told(&self, output: &Output) -> Option<Fact<Entry<Batch>>> {
        if let Output::Restored { upto } = *output { Some(Fact::Installed { upto }) } else { None }
    }

    /// No request proposes a value directly, because the node builds the batches itself.
    fn wanted(_: &Request) -> Option<Entry<Batch>> {
        None
    }

    fn memory(&self) -> Memory<Entry<Batch>> {
        self.replica.memory_as(None, to_entry)
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<Batch>> {
        self.replica.memory_as((first == last).then_some(first), to_entry)
    }

    fn phase(message: &Self::Message) -> Phase {
        message.phase()
    }
}

/// Converts a command to the log entry that the checkers expect.
fn to_entry(content: Content<Operations>) -> Entry<Batch> {
    if let Content::Command(operations, _) = content { Entry::Command(operations.batch) } else { Entry::Noop }
}

impl fmt::Display for Operations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.batch.fmt(f)
    }
}

/// The size limit for a command's batch. A batch that holds a single operation may exceed it.
const MAX_BATCH_BYTES: usize = 256 << 10;
/// What an operation counts towards that limit, in addition to its key and values.
const OPERATION_OVERHEAD_BYTES: usize = 64;
/// What a range read counts towards that limit, so that a batch holds at most 16 of them.
const RANGE_READ_BYTES: usize = MAX_BATCH_BYTES / 16;
