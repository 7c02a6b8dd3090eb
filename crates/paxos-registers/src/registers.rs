//! A node of the CASPaxos store, which connects clients to the replica that holds the registers.
//!
//! The store is a process (a state machine without I/O) that wraps another process, the CASPaxos replica. All messages,
//! records and timers belong to the replica. The store acts as the replica's application: it turns client requests into
//! *changes* ([`RegisterBatch`]), which are functions from a register's old state to its new one, and sends each client
//! its outcome.
//!
//! Requests that arrive for a register while a change is in flight are batched into the next change. Registers are
//! independent, so they never wait for each other.

use alloc::vec::Vec;

use paxos_cas::{self as cas, Message, Record, Replica, Timer};
use paxos_kv::{Ask, Failure, Output, Reply, Request, Status};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Past, Process, Wait};
use paxos_quorums::Quorums;

use crate::{
    Key, RegisterBatch, State,
    deduplication::DEFAULT_MAX_RESPONSES,
    pending::{PendingOperations, parse_request},
};

/// The contents of one of this store's registers.
pub type Register = cas::Register<State>;

/// A node of the CASPaxos key-value store, which has no log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Registers {
    replica: Replica<Key, RegisterBatch>,
    pending: PendingOperations,
    /// The maximum number of responses that a register keeps after a change by this node.
    max_responses: usize,
    /// The number of keys that have a value, and the total size of those keys and values in bytes, according to this
    /// node's votes.
    totals: [u64; 2],
}

impl Registers {
    /// Creates node `id` with no data. After a restart, replay the node's records before you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self {
            replica: Replica::new(id, quorums),
            pending: PendingOperations::new(),
            max_responses: DEFAULT_MAX_RESPONSES,
            totals: [0; 2],
        }
    }

    /// Limits the number of responses that a register stores for deduplication. The limit applies to the changes that
    /// this node makes, and different nodes may use different limits.
    ///
    /// # Panics
    ///
    /// Panics if `max_responses` is 0, because no write could ever complete.
    #[must_use]
    pub fn with_max_responses(self, max_responses: usize) -> Self {
        assert!(max_responses > 0, "a register must store at least one response");
        Self { max_responses, ..self }
    }

    /// Returns the underlying CASPaxos replica, which holds this node's registers.
    #[must_use]
    pub const fn replica(&self) -> &Replica<Key, RegisterBatch> {
        &self.replica
    }

    /// Returns this node's status. A node doesn't know which values are chosen, so it counts the keys, values and
    /// sessions that it has voted for. The leader and slot fields are empty, because this store has no leader and no
    /// log.
    #[must_use]
    pub fn status(&self) -> Status {
        self.pending.status(self.totals, self.accepted_state(&Key::Sessions))
    }

    /// The state of `key` that this node last voted for.
    fn accepted_state(&self, key: &Key) -> Option<&State> {
        let vote = self.replica.acceptors().of(key)?.accepted()?;
        let register = &vote.value;
        register.value.as_ref()
    }

    /// Runs `step`, which may change this node's vote for `key`, and updates the totals to match.
    fn track_totals(&mut self, key: Option<Key>, step: impl FnOnce(&mut Self)) {
        let counts =
            |node: &Self| key.as_ref().and_then(|key| Some(node.accepted_state(key)?.counts(key))).unwrap_or_default();

        let [keys_before, bytes_before] = counts(self);
        step(self);
        let [keys_after, bytes_after] = counts(self);

        let [total_keys, total_bytes] = self.totals;
        self.totals = [total_keys + keys_after - keys_before, total_bytes + bytes_after - bytes_before];
    }

    /// Queues a client request. Every operation on a register is a change, even a read, because no single node knows
    /// which value is chosen. A request that isn't queued returns `Err`, with the response to send immediately if there
    /// is one.
    fn on_client_request(&mut self, token: u64, request: Ask, out: &mut EffectsOf<Self>) -> Result<(), Option<Reply>> {
        let (key, operation) = parse_request(request, || self.status())?;
        let key = key.ok_or(Reply::Failed(Failure::NoRanges))?;
        self.pending.enqueue(Some(key.clone()), token, operation)?;
        self.start_change(key, out);
        Ok(())
    }

    /// Batches all operations queued for `key` into one change and starts it, unless a change is already in flight.
    fn start_change(&mut self, key: Key, out: &mut EffectsOf<Self>) {
        if let Some(operations) = self.pending.start_batch(&Some(key.clone())) {
            let change = RegisterBatch { operations, max_responses: self.max_responses };
            self.step_replica(Event::Request(cas::Request::Change(key, change)), out);
        }
    }

    /// Passes an event to the replica. When a change completes or its outcome turns out to be unknown, responds to its
    /// clients and starts the register's next change.
    fn step_replica(&mut self, event: EventOf<Replica<Key, RegisterBatch>>, out: &mut EffectsOf<Self>) {
        for output in out.nested(|out| self.replica.step(event, out)) {
            let (key, responses) = match output {
                // Running the change again on the same state reproduces its responses.
                cas::Output::Changed { key, change, before, .. } => {
                    let (_, responses) = change.execute(before.as_ref());
                    (key, responses)
                }
                // The clients can safely retry, because the register stores its responses.
                cas::Output::Unknown { key, change } => {
                    (key, change.operations.iter().map(|_| Reply::Unknown).collect())
                }
                // This store never removes a register or changes the set of acceptors.
                cas::Output::Collected(_)
                | cas::Output::Kept(_)
                | cas::Output::Members(_)
                | cas::Output::Refused(_) => {
                    continue;
                }
            };

            let finished_batch = self.pending.finish_batch(&Some(key.clone()));
            for ((token, _), reply) in finished_batch.into_iter().zip(responses) {
                out.emit(Output::Answer { token, reply });
            }
            self.start_change(key, out);
        }
    }
}

impl Process for Registers {
    type Message = Message<Key, Register>;
    type Record = Record<Key, Register>;
    type Timer = Timer;
    type Request = Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Request(Request::Client { token, ask: request }) => {
                if let Err(Some(reply)) = self.on_client_request(token, request, out) {
                    out.emit(Output::Answer { token, reply });
                }
            }
            // There is no leader and no log.
            Event::Request(
                Request::Campaign
                | Request::Transfer(_)
                | Request::Snapshot
                | Request::Suspend
                | Request::Resume
                | Request::Survey(_),
            ) => {}
            Event::Start => self.step_replica(Event::Start, out),
            Event::Receive { from, message } => {
                // Only these messages can change this node's vote.
                let affected_key = match &message {
                    Message::Accept { key, .. } | Message::AcceptEmpty { key, .. } | Message::Forget { key, .. } => {
                        Some(key.clone())
                    }
                    Message::Prepare { .. }
                    | Message::Promise { .. }
                    | Message::Accepted { .. }
                    | Message::Refused { .. }
                    | Message::Settled { .. } => None,
                };
                self.track_totals(affected_key, |node| node.step_replica(Event::Receive { from, message }, out));
            }
            Event::Timeout(timer) => self.step_replica(Event::Timeout(timer), out),
        }
    }

    fn replay(&mut self, record: Self::Record) {
        let key = if let Record::Of(key, _) | Record::Removed(key) = &record { Some(key.clone()) } else { None };
        self.track_totals(key, |node| node.replica.replay(record));
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.replica.checkpoint()
    }

    fn wait(&self, timer: Self::Timer) -> Option<Wait> {
        self.replica.wait(timer)
    }

    fn is_late_reply(&self, message: &Self::Message) -> bool {
        self.replica.is_late_reply(message)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.replica.is_quorum(nodes)
    }

    /// What `node` is known to have stored, for detecting a restart from an old copy of its data.
    fn past(&self, node: NodeId) -> Past {
        self.replica.past(node)
    }

    fn past_in(message: &Self::Message) -> Past {
        Replica::<Key, RegisterBatch>::past_in(message)
    }
}
