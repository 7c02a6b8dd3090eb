//! The store on one node. It connects the clients with the replica of the registers.
//!
//! The store is a process that contains another process, the replica. All messages, records and timers belong to the
//! replica. The store takes the place of its application: it turns client requests into changes, and sends each client
//! its outcome.
//!
//! All requests for a register that arrive during a change are combined into the next change. Registers are
//! independent, so no register waits for another.

use alloc::vec::Vec;

use paxos_cas::{self as cas, Message, Record, Replica, Timer};
use paxos_kv::{Ask, Failure, Output, Reply, Request, Status};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Past, Process, Wait};
use paxos_quorums::Quorums;

use crate::{
    Key, State, Wishes,
    once::ROOM,
    waiting::{Waiting, wish},
};

/// The content of a register of this store.
pub type Register = cas::Register<State>;

/// A node of the key-value store without a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Registers {
    replica: Replica<Key, Wishes>,
    waiting: Waiting,
    /// The maximum number of answers that a register keeps after a change by this node.
    room: usize,
    /// The number and the size of the values for which this node has voted.
    totals: [u64; 2],
}

impl Registers {
    /// Creates node `id` of a cluster, without data. After a restart, replay its records before you use it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self { replica: Replica::new(id, quorums), waiting: Waiting::new(), room: ROOM, totals: [0; 2] }
    }

    /// Limits the answers that a register stores to `room`, for changes that this node makes. The nodes may have
    /// different limits.
    ///
    /// # Panics
    ///
    /// If `room` is 0, because no write could ever be finished.
    #[must_use]
    pub fn remembering(self, room: usize) -> Self {
        assert!(0 < room, "a register must store at least one response");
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
        self.waiting.status(self.totals, self.voted(&Key::Sessions))
    }

    fn voted(&self, key: &Key) -> Option<&State> {
        self.replica.acceptors().of(key)?.accepted()?.value.value.as_ref()
    }

    /// Runs a step that can change the vote for `key`, and corrects the totals.
    fn counting(&mut self, key: Option<Key>, step: impl FnOnce(&mut Self)) {
        let counts = |node: &Self| key.as_ref().and_then(|key| Some(node.voted(key)?.counts(key))).unwrap_or_default();
        let before = counts(self);
        step(self);
        let after = counts(self);
        self.totals = [0, 1].map(|index| self.totals[index] + after[index] - before[index]);
    }

    /// Handles a client request. Every operation on a register is a change, even a read, because no single node knows
    /// which value is chosen. Returns the answer if there is one at once.
    fn ask(&mut self, token: u64, ask: Ask, out: &mut EffectsOf<Self>) -> Result<(), Option<Reply>> {
        let (key, wish) = wish(ask, || self.status())?;
        let key = key.ok_or(Reply::Failed(Failure::NoRanges))?;
        self.waiting.add(Some(key.clone()), token, wish)?;
        self.change(key, out);
        Ok(())
    }

    /// Starts one change with all operations that wait for this register, if there are any.
    fn change(&mut self, key: Key, out: &mut EffectsOf<Self>) {
        if let Some(wishes) = self.waiting.begin(&Some(key.clone())) {
            self.drive(Event::Request(cas::Request::Change(key, Wishes { wishes, room: self.room })), out);
        }
    }

    /// Passes an event to the replica. When a change is finished or its outcome is unknown, answers its clients and
    /// starts the next change of the register.
    fn drive(&mut self, event: EventOf<Replica<Key, Wishes>>, out: &mut EffectsOf<Self>) {
        for output in out.inside(|out| self.replica.step(event, out)) {
            let (key, replies) = match output {
                cas::Output::Changed { key, change, before, .. } => (key, change.run(before.as_ref()).1),
                // The clients can safely repeat their requests, because the register stores the answers.
                cas::Output::Unknown { key, change } => (key, change.wishes.iter().map(|_| Reply::Unknown).collect()),
                // This store never removes a register, and never changes the acceptors.
                cas::Output::Collected(_)
                | cas::Output::Kept(_)
                | cas::Output::Members(_)
                | cas::Output::Refused(_) => {
                    continue;
                }
            };
            for ((token, _), reply) in self.waiting.end(&Some(key.clone())).into_iter().zip(replies) {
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
            Event::Request(Request::Client { token, ask }) => {
                let reply = self.ask(token, ask, out).err().flatten();
                out.outputs.extend(reply.map(|reply| Output::Answer { token, reply }));
            }
            Event::Request(Request::Campaign | Request::Transfer(_) | Request::Snapshot) => {} // no leader, no log
            Event::Start => self.drive(Event::Start, out),
            Event::Receive { from, message } => {
                let key = match &message {
                    Message::Accept { key, .. } | Message::AcceptEmpty { key, .. } | Message::Forget { key, .. } => {
                        Some(key.clone())
                    }
                    Message::Prepare { .. }
                    | Message::Promise { .. }
                    | Message::Accepted { .. }
                    | Message::Refused { .. }
                    | Message::Settled { .. } => None,
                };
                self.counting(key, |node| node.drive(Event::Receive { from, message }, out));
            }
            Event::Timeout(timer) => self.drive(Event::Timeout(timer), out),
        }
    }

    fn replay(&mut self, record: Self::Record) {
        let key = if let Record::Of(key, _) | Record::Removed(key) = &record { Some(key.clone()) } else { None };
        self.counting(key, |node| node.replica.replay(record));
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.replica.checkpoint()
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
        Replica::<Key, Wishes>::past_in(message)
    }
}
