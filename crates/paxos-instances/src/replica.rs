//! A node of the log. This file passes each message to the part that needs it.

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_learner::multi::Learner;
use paxos_messages::{
    Ballot, Slot, Slots, Tunable, Tuning,
    multi::{self, Entry, Output, Refusal, Request, Timer},
    single,
};
use paxos_process::{BulkId, NodeId, NodeSet, Past, Process, Value};
use paxos_quorums::Quorums;

use crate::{Decision, Effects, Event, Message, Options, Record, absent::Absent, instance::Instance, reads::Reads};

/// A node of a log that decides each slot with Basic Paxos.
pub type OfBasic<V> = Replica<paxos_basic::Replica<Entry<V>>, V>;

/// A node of a log that decides each slot with Fast Paxos. Its quorums should include fast quorums.
pub type OfFast<V> = Replica<paxos_fast::Replica<Entry<V>>, V>;

/// A node of a log that decides each slot separately, with the protocol `D`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Replica<D, V> {
    pub(crate) id: NodeId,
    pub(crate) quorums: Quorums,
    pub(crate) options: Options,
    /// The instances of all slots that are not learned and for which this node has sent or received messages.
    pub(crate) instances: Slots<Instance<D>>,
    /// The first slot after all slots that any node has started, as far as this node knows. The next command is
    /// proposed there.
    pub(crate) free: Slot,
    /// The open commands of this node by their slots, each with the number of slots that it has already lost to other
    /// commands.
    pub(crate) proposed: BTreeMap<Slot, (V, u64)>,
    /// The first slot that was not learned at the last timeout, or at the start of this node. `None` after a start
    /// without unfinished slots.
    pub(crate) stalled: Option<Slot>,
    /// The number of timeouts without progress, while another node has learned more than this one.
    pub(crate) silent: u8,
    /// The progress at the last timeout: the first slot that was not learned, and the received bytes of a snapshot.
    pub(crate) progress: (Slot, u64),
    pub(crate) learner: Learner<V>,
    /// Another node has learned all slots below this one.
    pub(crate) known: Slot,
    /// The node that this node has asked for missing values.
    pub(crate) source: Option<NodeId>,
    /// All slots below this one are recorded as chosen.
    pub(crate) recorded: Slot,
    pub(crate) reads: Reads,
    pub(crate) absent: Absent,
}

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Creates node `id` of the cluster that `quorums` describes. After a restart, replay its records before you use
    /// it.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self {
            id,
            quorums,
            options,
            instances: Slots::new(),
            free: Slot(0),
            proposed: BTreeMap::new(),
            stalled: None,
            silent: 0,
            progress: (Slot(0), 0),
            learner: Learner::new(quorums, options.retain),
            known: Slot(0),
            source: None,
            recorded: Slot(0),
            reads: Reads::new(),
            absent: Absent::NONE,
        }
    }

    /// Declares whether all nodes make the same bytes for the snapshot of a slot, also after a restart. Only then can a
    /// transfer go on with another sender, or after a restart. With `true` and other bytes, a node can install a
    /// mixture of two snapshots.
    #[must_use]
    pub fn with_equal_snapshots(self, are_equal: bool) -> Self {
        Self { learner: self.learner.with_equal_snapshots(are_equal), ..self }
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The first slot that this node has not learned.
    #[must_use]
    pub const fn learned(&self) -> Slot {
        self.learner.learned()
    }

    pub(crate) fn others(&self) -> NodeSet {
        self.quorums.members().without(self.id)
    }

    /// Reports `Leads`. It means that a node accepts commands, and here every node does.
    pub(crate) fn lead(&self, out: &mut Effects<V>) {
        out.emit(Output::Leads { ballot: Ballot { round: 1, node: self.id } });
    }

    fn receive(&mut self, from: NodeId, message: Message<V>, out: &mut Effects<V>) {
        match message {
            Message::Instance(slot, message) if slot < self.learned() => self.remind(from, slot, &message, out),
            Message::Instance(slot, message) => {
                // Other nodes also send each new decision, but only one of them is asked for the missing values.
                let is_answer = matches!(message, single::Message::Learn { .. }) && self.source == Some(from);
                self.decide(slot, single::Event::Receive { from, message }, out);
                if is_answer {
                    self.learn(out, |learner, out| learner.turn_page(from, out));
                }
            }
            Message::Ask { life, question } => {
                out.send(NodeSet::only(from), Message::Heard { life, question, upto: self.free });
            }
            Message::Heard { life, question, upto } => {
                // The nodes that have started these slots may have stopped. Then this node must fill them.
                self.free = self.free.max(upto);
                self.reads.heard(from, (life, question), upto);
                self.reads.answer(self.learned(), &self.quorums, out);
            }
            Message::Learned { upto } => self.catch_up(from, upto, out),
            Message::Fetch { from: slot, partial } => {
                let message = multi::Message::Fetch { from: slot, partial };
                self.learn(out, |learner, out| learner.step(multi::Event::Receive { from, message }, out));
            }
            Message::Snapshot(part) => {
                let message = multi::Message::Snapshot(part);
                self.learn(out, |learner, out| learner.step(multi::Event::Receive { from, message }, out));
            }
        }
    }

    fn request(&mut self, request: Request<V>, out: &mut Effects<V>) {
        match request {
            Request::Propose(value) if self.options.window <= self.proposed.len() as u64 => {
                out.emit(Output::Refused { value, why: Refusal::Busy });
            }
            Request::Propose(value) => self.propose(value, 0, out),
            Request::Read(read) => {
                self.reads.ask(read, self.id, self.free, self.quorums.members(), out);
                self.reads.answer(self.learned(), &self.quorums, out);
            }
            Request::Compact { .. } => {
                self.learn(out, |learner, out| learner.step(multi::Event::Request(request), out));
            }
            Request::Campaign | Request::Transfer(_) => {} // there is no leader
        }
    }

    /// The timer for retries has fired. The node repeats questions and proposals without an answer, and reports to all
    /// others how much it has learned.
    fn timeout(&mut self, out: &mut Effects<V>) {
        out.set_timer(Timer::Election);
        self.record(self.learned(), out);
        if !self.others().is_empty() {
            out.send(self.others(), Message::Learned { upto: self.learned() });
        }
        self.reads.ask_again(self.quorums.members(), out);
        let undecided = self.undecided();
        self.retry(undecided, out);
        self.fill_holes(undecided, out);
    }
}

/// This log has no switches, but a service on it has.
impl<D, V> Tunable for Replica<D, V> {
    fn tuned(self, _: Tuning) -> Self {
        self
    }
}

impl<V: Value, D: Decision<Entry<V>>> Process for Replica<D, V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    /// # Panics
    ///
    /// If a member reports another value than the one that was learned. Then `Agreement` is broken.
    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        let written = out.records.len();
        match event {
            Event::Start => {
                out.set_timer(Timer::Election);
                self.learn(out, |learner, out| learner.tell(out));
                self.lead(out);
                // If slots from before the restart are not learned, they have waited long enough. So the first timeout
                // fills them.
                self.stalled = (self.learned() < self.free).then_some(self.learned());
            }
            Event::Receive { from, message } if self.quorums.members().contains(from) => {
                self.absent.heard(from);
                self.receive(from, message, out);
            }
            Event::Receive { .. } => {} // the sender is not a member
            Event::Timeout(Timer::Election) => self.timeout(out),
            Event::Timeout(Timer::Suspicion) => self.absent.suspect(),
            Event::Timeout(Timer::Heartbeat | Timer::Lease(_)) => {} // never set
            Event::Request(request) => self.request(request, out),
        }
        // A chosen slot is recorded only together with other records, because it does not need a sync of its own.
        if written < out.records.len() {
            self.record(self.learned(), out);
        }
    }

    /// # Panics
    ///
    /// If this process cannot have written the records.
    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Instance(slot, record) => self.replay_instance(slot, record),
            Record::Chosen(upto) => self.replay_chosen(upto),
            Record::Learned(slot, value) => self.replay_log(multi::Record::Learned(slot, value)),
            Record::Snapshot(part) => self.replay_log(multi::Record::Snapshot(part)),
            Record::Life(life) => self.reads.replay_life(life),
        }
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        let mut records: Vec<_> = self.reads.life().map(Record::Life).into_iter().collect();
        records.extend(self.learner.checkpoint().into_iter().filter_map(Record::of_learner));
        for (slot, instance) in self.instances.iter() {
            records.extend(instance.decision.checkpoint().into_iter().map(|record| Record::Instance(slot, record)));
        }
        records
    }

    fn bulk(message: &Message<V>) -> Option<BulkId> {
        message.bulk()
    }

    fn past(&self, node: NodeId) -> Past {
        self.past_of(node)
    }

    fn past_in(message: &Message<V>) -> Past {
        message.past()
    }
}
