//! The service on one node. It connects the clients with the replica of the log.
//!
//! The service is a process that contains another process, the replica. All messages, records and timers belong to the
//! replica. The service takes the place of the replica's application: it combines commands into batches, applies the
//! chosen entries, sends each client its outcome, and makes a snapshot when the log has grown or the state has shrunk.
//!
//! Three rules for answers are easy to get wrong:
//!
//! - Only a command that this node has not proposed may be reported as not executed (`NotLeader`, `Busy`).
//! - A proposed command can be chosen as long as any node stores a vote for it, even under another leader. So it is
//!   never reported as failed. Its client gets the outcome when it is chosen, or `Unknown` after a while.
//! - A read is answered from the applied state, but only if this node certainly still leads. Either a quorum has
//!   confirmed this after the read arrived, or the leader has a lease.

mod members;
mod node_part;
mod receive;
mod shrinking;
mod snapshots;
mod status;
mod time;
mod together;
mod tuning;
mod versions;

use alloc::vec::Vec;

use paxos_members::{Function, Report};
use paxos_messages::{
    Ballot, Bytes, Slot, Tuning,
    multi::{self, Entry, Heartbeat, Timer},
};
use paxos_process::{
    Awaited, BulkId, Effects, EffectsOf, Event, EventOf, MissingPast, NodeId, NodeSet, Past, Process, Wait,
};

use self::{shrinking::Shrinking, tuning::Switches};
use crate::{
    Actions, AfterSlot, Ask, Batch, Command, Failure, Machine, Operation, Options, Output, Query, Reply, Request,
    SessionId, State, Store,
    ask::OWN,
    queue::Queue,
    reads::Reads,
    snapshot::{Sharing, Writing},
};

/// A replica of a log, such as `paxos_multi::Replica<Batch>` or `paxos_raft::Replica<Batch>`.
pub trait Log:
    Process<Message: Heartbeat, Timer = Timer, Request = multi::Request<Batch>, Output = multi::Output<Batch>>
{
}

impl<R> Log for R where
    R: Process<Message: Heartbeat, Timer = Timer, Request = multi::Request<Batch>, Output = multi::Output<Batch>>
{
}

/// Asks a replica about its members.
type Reporter<R> = Function<fn(&R) -> Option<Report>>;

/// A node of the replicated key-value store, or of another [`State`]. `R` is the replica of its log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Service<R, S: State = Store> {
    replica: R,
    /// `None` if the members cannot change.
    report: Option<Reporter<R>>,
    machine: Machine<S>,
    part: S::Part,
    queue: Queue,
    reads: Reads,
    /// The ballot in which this node leads. `None` if it does not lead.
    leads: Option<Ballot>,
    /// The leader, as last reported by the replica.
    leader: Option<NodeId>,
    /// The highest ballot with a heartbeat, and the first slot that its leader did not know to be chosen.
    heartbeat: Option<(Ballot, Slot)>,
    /// The bytes of batches applied since the last snapshot.
    since_snapshot: u64,
    /// The value of `since_snapshot` at which the next snapshot begins.
    compact_after: u64,
    /// How many bytes of a snapshot may be written now. The number grows with each applied batch, so that a snapshot
    /// takes only a part of the time of each step.
    may_write: usize,
    /// The snapshot that is being written.
    writing: Option<Writing<S>>,
    /// The last snapshot, until all unchanged values in the store share its memory.
    sharing: Option<Sharing>,
    shrinking: Shrinking,
    /// What the driver has last reported about the programs of the members.
    survey: Option<Bytes>,
    after_slot: Option<AfterSlot>,
    options: Options,
    tuning: Switches,
}

impl<R: Log> Service<R> {
    /// Creates a node of the key-value store, without data. After a restart, replay the records of the node before you
    /// use it. The replica then delivers again all chosen values that it knows.
    ///
    /// # Panics
    ///
    /// If `pipeline` or `batch_commands` is 0, because nothing could be proposed.
    #[must_use]
    pub const fn new(replica: R, options: Options) -> Self {
        Self::with(replica, Store::new(), (), options)
    }
}

impl<R: Log, S: State> Service<R, S> {
    /// Creates a node like [`new`](Service::new), with any state. It begins with the default of its type.
    ///
    /// # Panics
    ///
    /// As for [`new`](Service::new).
    #[must_use]
    pub fn of(replica: R, options: Options) -> Self {
        Self::with(replica, S::default(), S::Part::default(), options)
    }

    const fn with(replica: R, state: S, part: S::Part, options: Options) -> Self {
        let can_propose = 0 < options.pipeline && 0 < options.batch_commands;
        assert!(can_propose, "the pipeline and the batch must each have room for at least one command");
        Self {
            replica,
            report: None,
            machine: Machine::with(state),
            part,
            queue: Queue::new(),
            reads: Reads::new(),
            leads: None,
            leader: None,
            heartbeat: None,
            since_snapshot: 0,
            compact_after: options.compact_after,
            may_write: 0,
            writing: None,
            sharing: None,
            shrinking: Shrinking::NEW,
            survey: None,
            after_slot: None,
            options,
            tuning: Switches(Tuning::NONE),
        }
    }

    /// The replica of the log.
    #[must_use]
    pub const fn replica(&self) -> &R {
        &self.replica
    }

    /// The settings of this node.
    #[must_use]
    pub const fn options(&self) -> Options {
        self.options
    }

    /// The replicated state on this node.
    #[must_use]
    pub const fn machine(&self) -> &Machine<S> {
        &self.machine
    }

    /// The [`part`](Self::part), for a process that contains this one.
    pub const fn part_mut(&mut self) -> &mut S::Part {
        &mut self.part
    }

    /// What this node keeps besides the replicated state.
    #[must_use]
    pub const fn part(&self) -> &S::Part {
        &self.part
    }

    /// Handles a client request. If it cannot be answered yet, it waits in the queue or among the reads.
    fn ask(&mut self, token: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        if let Some(reply) = self.intercept(&ask) {
            return out.emit(Output::Answer { token, reply });
        }
        let reply = match ask {
            Ask::Execute(command) => {
                let command = command.borrowed();
                let check = match &command {
                    Command::Open { .. } => Ok(()),
                    // Batches are compared by their bytes. So a client could get the answer to an equal command.
                    Command::Do { session: SessionId::NONE, operation: Operation::Custom { .. }, .. } => {
                        Err(Failure::SessionExpired)
                    }
                    Command::Do { operation, .. } => S::check(operation),
                };
                self.push(check, |service| service.queue.push(&service.options, token, &command))
            }
            Ask::Read(query) => {
                let check = S::check(&Operation::Read(query.borrowed()));
                self.push(check, |service| service.reads.push(token, query))
            }
            Ask::ReadStale(Query::Custom { query }) if token == OWN => return self.on_survey(query),
            Ask::ReadStale(query) => return self.read(token, &query, false, out),
            // The program around the service completes the answers to `Inspect` and `Recovery`.
            Ask::Status | Ask::Inspect | Ask::Recovery | Ask::Progress | Ask::Founding => {
                Some(Reply::Status(self.status()))
            }
            Ask::Members => Some(self.members()),
            Ask::Change(members) => self.change(token, *members),
            Ask::Transfer(_) => None, // `step` has passed it to the replica
        };
        if let Some(reply) = reply {
            out.emit(Output::Answer { token, reply });
        }
    }

    /// Passes a valid request to the queue or to the reads, if this node leads. Returns the reply if there is one at
    /// once. `push` returns whether there was room.
    fn push(&mut self, check: Result<(), Failure>, push: impl FnOnce(&mut Self) -> bool) -> Option<Reply> {
        match check {
            // This comes first: a follower with an older program may not know a command that its leader knows.
            _ if self.leads.is_none() => Some(Reply::NotLeader { leader: self.leader }),
            Err(failure) => Some(Reply::Failed(failure)),
            Ok(()) if push(self) => None,
            Ok(()) => Some(Reply::Busy),
        }
    }

    /// Handles an output of the replica.
    fn on_output(&mut self, output: multi::Output<Batch>, out: &mut EffectsOf<Self>) {
        match output {
            multi::Output::Chosen { slot, value } => self.apply(slot, value, out),
            multi::Output::Installed { upto, state } => self.restore(upto, &state, out),
            multi::Output::Leads { ballot } => {
                (self.leads, self.leader) = (Some(ballot), Some(ballot.node));
                out.emit(Output::Leads { ballot });
                self.with_part(out, |state, part, actions| state.leads(Some(ballot), part, actions));
            }
            multi::Output::Follows { leader } => {
                (self.leads, self.leader) = (None, leader);
                self.stop_leading(out);
                out.emit(Output::Follows { leader });
                self.with_part(out, |state, part, actions| state.leads(None, part, actions));
            }
            multi::Output::Refused { value, why } => answer_all(self.queue.settle(&value), &why.into(), out),
            multi::Output::Readable(number) => {
                for (token, query) in self.reads.confirmed(number) {
                    self.read(token, &query, true, out);
                }
            }
            multi::Output::Unreadable { read, why } => {
                let tokens = self.reads.confirmed(read).into_iter().map(|(token, _)| token);
                answer_all(tokens, &why.into(), out);
            }
        }
    }

    /// Applies the next chosen entry. If this node has proposed the batch, its clients get the outcomes.
    fn apply(&mut self, slot: Slot, entry: Entry<Batch>, out: &mut EffectsOf<Self>) {
        let mut tokens = match &entry {
            Entry::Noop => Vec::new(),
            Entry::Command(batch) => {
                self.since_snapshot += batch.len() as u64;
                self.may_write += PIECE.max(8 * batch.len());
                self.queue.settle(batch)
            }
        }
        .into_iter();
        let mut actions = Actions::default();
        let witnesses = self.after_slot.as_ref().map_or(&[][..], |after| &after.witnesses);
        self.machine.apply_on_node(slot, &entry, &mut self.part, &mut actions, witnesses, |outcome| {
            if let Some(token) = tokens.next().filter(|token| *token != OWN) {
                out.emit(Output::Answer { token, reply: Reply::Done(outcome) });
            }
        });
        // A change of members has a token, but no command.
        tokens.for_each(|token| out.emit(Output::Answer { token, reply: self.members() }));
        self.act(actions, out);
        self.follow_size();
        self.after_slot.iter().for_each(|after| (after.see)(&self.machine));
        out.emit(Output::Applied { slot, entry });
    }

    /// The next request to the replica: a batch, a confirmation for reads, or a snapshot.
    fn next_request(&mut self) -> Option<multi::Request<Batch>> {
        if self.leads.is_some() {
            let proposal = self.queue.propose(self.options.pipeline).map(multi::Request::Propose);
            let request = proposal.or_else(|| self.reads.ask(self.most_confirmations()).map(multi::Request::Read));
            if request.is_some() {
                return request;
            }
        }
        self.next_snapshot().map(|(upto, state)| multi::Request::Compact { upto, state })
    }

    /// Passes an event to the replica, handles its outputs, and continues with the next request until there is none.
    fn drive(&mut self, event: EventOf<R>, out: &mut EffectsOf<Self>) {
        let mut event = Some(event);
        while let Some(next) = event {
            let outputs = out.inside_with_timers(|out| self.replica.step(next, out));
            outputs.into_iter().for_each(|output| self.on_output(output, out));
            event = self.next_request().map(Event::Request);
        }
    }
}

impl<R: Log, S: State> Process for Service<R, S> {
    type Message = R::Message;
    type Record = R::Record;
    type Timer = S::Timer;
    type Request = Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let event = match event {
            Event::Request(Request::Transfer(node) | Request::Client { ask: Ask::Transfer(node), .. }) => {
                Event::Request(multi::Request::Transfer(node))
            }
            Event::Request(Request::Client { token, ask }) => {
                self.ask(token, ask, out);
                match self.next_request() {
                    Some(request) => Event::Request(request),
                    None => return,
                }
            }
            Event::Request(Request::Snapshot) => {
                self.compact_after = 1; // the next applied batch begins the snapshot
                return;
            }
            Event::Request(Request::Campaign) => Event::Request(multi::Request::Campaign),
            Event::Start => Event::Start,
            Event::Receive { from, message } => Event::Receive { from, message },
            Event::Timeout(timer) => match timer.try_into() {
                Ok(timer) => Event::Timeout(timer),
                Err(_) => {
                    self.with_part(out, |state, part, actions| state.timeout(timer, part, actions));
                    match self.next_request() {
                        Some(request) => Event::Request(request),
                        None => return,
                    }
                }
            },
        };
        self.note_time(&event, out);
        self.drive(event, out);
    }

    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        self.step_together(events, out);
    }

    fn replay(&mut self, record: R::Record) {
        self.replica.replay(record);
    }

    fn checkpoint(&self) -> Vec<R::Record> {
        self.replica.checkpoint()
    }

    fn bulk(message: &R::Message) -> Option<BulkId> {
        R::bulk(message)
    }

    fn awaited(&self, timer: S::Timer) -> Option<Awaited> {
        self.replica.awaited(timer.try_into().ok()?)
    }

    fn wait(&self, timer: S::Timer) -> Option<Wait> {
        self.replica.wait(timer.try_into().ok()?)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.replica.is_quorum(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.replica.past(node)
    }

    fn past_in(message: &R::Message) -> Past {
        R::past_in(message)
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.replica.missing_past()
    }

    fn times_shrunk(&self) -> u64 {
        self.shrinking.times
    }
}

fn answer_all<M, R, T>(tokens: impl IntoIterator<Item = u64>, reply: &Reply, out: &mut Effects<M, R, T, Output>) {
    let clients = tokens.into_iter().filter(|token| *token != OWN);
    out.outputs.extend(clients.map(|token| Output::Answer { token, reply: reply.clone() }));
}

/// The minimum number of bytes of a snapshot that are written for each applied batch. This takes less than a
/// millisecond.
const PIECE: usize = 256 << 10;
