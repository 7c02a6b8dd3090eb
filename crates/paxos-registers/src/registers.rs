//! The store on one node. It connects the clients with the replica of the registers.
//!
//! The store is a process that contains another process, the replica. All messages, records and timers belong to the
//! replica. The store takes the place of its application: it turns client requests into changes, and sends each client
//! its outcome.
//!
//! All requests for a register that arrive during a change are combined into the next change. As with a batch in a log,
//! the cost of a change does not depend on the number of requests. Registers are independent, so no register waits for
//! another.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem;

use paxos_cas::{self as cas, Message, Record, Replica, Timer};
use paxos_kv::{Ask, Command, Failure, MAX_COMMAND, Operation, Output, Query, Reply, Request, Status, WINDOW};
use paxos_messages::{Slot, Vote};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, Process};
use paxos_quorums::Quorums;

use crate::{Key, State, Wish, Wishes};

/// The content of a register of this store.
pub type Register = cas::Register<State>;

/// A node of the key-value store without a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Registers {
    replica: Replica<Key, Wishes>,
    /// The waiting clients of each register.
    waiting: BTreeMap<Key, Waiting>,
    /// The number of all waiting clients, including those of the changes in progress.
    clients: usize,
    /// The size of the values in the operations of all waiting clients.
    bytes: usize,
    /// The maximum number of answers that a register keeps after a change by this node.
    room: usize,
}

/// The clients that wait for a register, by their tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Waiting {
    /// The clients of the change in progress, in the order of its operations.
    under_way: Vec<u64>,
    /// The operations that arrived later. They wait for the next change.
    next: Vec<(u64, Wish)>,
}

impl Registers {
    /// Creates node `id` of a cluster, without data. After a restart, replay its records before you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self { replica: Replica::new(id, quorums), waiting: BTreeMap::new(), clients: 0, bytes: 0, room: ROOM }
    }

    /// Limits the answers that a register stores to `room`, for changes that this node makes. The nodes may have
    /// different limits.
    ///
    /// # Panics
    ///
    /// If `room` is 0, because no write could ever be finished.
    #[must_use]
    pub fn remembering(self, room: usize) -> Self {
        assert!(0 < room, "a register must store at least one answer");
        Self { room, ..self }
    }

    /// The replica with the registers of this node.
    #[must_use]
    pub const fn replica(&self) -> &Replica<Key, Wishes> {
        &self.replica
    }

    /// The status of this node. A node does not know which values are chosen, so it counts the keys, values and
    /// sessions for which it has voted. There is no leader and no log, so the fields for the leader and the slots are
    /// empty.
    #[must_use]
    pub fn status(&self) -> Status {
        let acceptors = self.replica.acceptors();
        let (mut keys, mut bytes, mut sessions) = (0, 0, 0);
        for key in acceptors.keys() {
            let vote = acceptors.of(key).and_then(|acceptor| acceptor.accepted());
            let Some(Vote { value: Register { value: Some(state), .. }, .. }) = vote else { continue };
            sessions += state.opened;
            if let (Key::Of(key), Some(value)) = (key, &state.value) {
                keys += 1;
                bytes += (key.len() + value.len()) as u64;
            }
        }
        Status {
            leaderless: true,
            leader: None,
            leads: false,
            ballot: None,
            chosen: Slot(0),
            applied: Slot(0),
            digest: 0,
            keys,
            bytes,
            sessions,
            under_way: self.waiting.len() as u64,
            queued: self.waiting.values().map(|waiting| waiting.next.len() as u64).sum(),
            reads: 0,
        }
    }

    /// Handles a client request. Every operation on a register is a change, even a read, because no single node knows
    /// which value is chosen.
    fn ask(&mut self, token: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        let asked = match ask {
            Ask::Status | Ask::Inspect | Ask::Recovery | Ask::Progress => {
                return out.emit(Output::Answer { token, reply: Reply::Status(self.status()) });
            }
            Ask::Members | Ask::Change(_) | Ask::Founding => {
                return out
                    .emit(Output::Answer { token, reply: Reply::Objection(paxos_kv::members::Objection::Fixed) });
            }
            Ask::Transfer(_) => return, // there is no leader
            Ask::Read(query) | Ask::ReadStale(query) => {
                key_of(&Operation::Read(query.borrowed())).map(|key| (key, Wish::Read))
            }
            Ask::Execute(command) => match &command {
                Command::Open { .. } => Ok(Key::Sessions),
                Command::Do { operation, .. } => key_of(&operation.borrowed()),
            }
            .map(|key| (key, Wish::Execute(command))),
        };
        let (key, wish) = match asked {
            Ok(asked) => asked,
            Err(failure) => return out.emit(Output::Answer { token, reply: Reply::Failed(failure) }),
        };
        let bytes = wish.bytes();
        if CLIENTS <= self.clients || BYTES < self.bytes + bytes {
            return out.emit(Output::Answer { token, reply: Reply::Busy });
        }
        let waiting = self.waiting.entry(key.clone()).or_default();
        waiting.next.push((token, wish));
        self.clients += 1;
        self.bytes += bytes;
        if waiting.under_way.is_empty() {
            self.change(key, out);
        }
    }

    /// Starts one change with all operations that wait for this register, if there are any.
    fn change(&mut self, key: Key, out: &mut EffectsOf<Self>) {
        let Some(waiting) = self.waiting.get_mut(&key) else { return };
        if waiting.next.is_empty() {
            self.waiting.remove(&key);
            return;
        }
        let (tokens, wishes) = mem::take(&mut waiting.next).into_iter().unzip();
        waiting.under_way = tokens;
        let change = Wishes { wishes, room: self.room };
        self.drive(Event::Request(cas::Request::Change(key, change)), out);
    }

    /// Passes an event to the replica. When a change is finished or its outcome is unknown, answers its clients and
    /// starts the next change of the register.
    fn drive(&mut self, event: EventOf<Replica<Key, Wishes>>, out: &mut EffectsOf<Self>) {
        for output in out.inside(|out| self.replica.step(event, out)) {
            let (key, change, replies) = match output {
                cas::Output::Changed { key, change, before, .. } => {
                    let (_, replies) = change.run(before.as_ref());
                    (key, change, replies)
                }
                // The clients can safely repeat their requests, because the register stores the answers.
                cas::Output::Unknown { key, change } => {
                    let replies = change.wishes.iter().map(|_| Reply::Unknown).collect();
                    (key, change, replies)
                }
                // This store never removes a register, and never changes the acceptors.
                cas::Output::Collected(_)
                | cas::Output::Kept(_)
                | cas::Output::Members(_)
                | cas::Output::Refused(_) => {
                    continue;
                }
            };
            self.clients -= change.wishes.len();
            self.bytes -= change.wishes.iter().map(Wish::bytes).sum::<usize>();
            let tokens = self.waiting.get_mut(&key).map(|waiting| mem::take(&mut waiting.under_way));
            for (token, reply) in tokens.into_iter().flatten().zip(replies) {
                out.emit(Output::Answer { token, reply });
            }
            self.change(key, out);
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
            Event::Request(Request::Client { token, ask }) => self.ask(token, ask, out),
            Event::Request(Request::Campaign | Request::Transfer(_) | Request::Snapshot) => {} // no leader, no log
            Event::Start => self.drive(Event::Start, out),
            Event::Receive { from, message } => self.drive(Event::Receive { from, message }, out),
            Event::Timeout(timer) => self.drive(Event::Timeout(timer), out),
        }
    }

    fn replay(&mut self, record: Self::Record) {
        self.replica.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.replica.checkpoint()
    }
}

/// The register that an operation needs. Fails if the operation is too long or needs more than one key. So such an
/// operation is refused before any message is sent.
fn key_of(operation: &Operation<&[u8]>) -> Result<Key, Failure> {
    operation.check()?;
    match operation {
        Operation::Custom { .. } | Operation::Read(Query::Custom { .. }) => Err(Failure::Unreadable),
        _ => operation.key().map(|key| Key::Of(key.into())).ok_or(Failure::NoRanges),
    }
}

/// The maximum number of waiting clients. Without a limit, they could fill the memory: a node that reaches no majority
/// cannot answer them, and they repeat their requests again and again.
const CLIENTS: usize = 16_384;

/// The maximum size of the values in waiting operations: 8 MiB, as in a store on a log.
const BYTES: usize = 8 << 20;
const _: () = assert!(MAX_COMMAND <= BYTES, "the largest command must fit into the queue");

/// The default number of answers that a register keeps: the maximum number of open operations of one client.
const ROOM: usize = WINDOW as usize;
