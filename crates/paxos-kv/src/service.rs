//! The service that runs on each node and connects clients to the log replica.
//!
//! The service is a *process* (a state machine without I/O, which a *driver* runs) that wraps another process, the
//! replica. All messages and disk records belong to the replica, and the service acts as its application. It batches
//! commands, applies the chosen entries, sends each client its outcome, and takes a snapshot when the log has grown or
//! the state has shrunk. A *token* identifies each client request until it gets its response.
//!
//! Three rules about responses are easy to get wrong:
//!
//! - A command may be reported as not executed (`NotLeader`, `Busy`) only if this node hasn't proposed it.
//! - A proposed command must never be reported as failed, because it can still be chosen, even under another leader, as
//!   long as any node stores a vote for it. Its client gets the outcome once it is chosen, or `Unknown` after a while.
//! - A read is served from the applied state only if this node is certainly still the leader: either a quorum has
//!   confirmed its leadership since the read arrived, or it holds a lease.

mod grouping;
mod members;
mod node_part;
mod receive;
mod shrinking;
mod snapshots;
mod status;
mod time;
mod tuning;
mod versions;

use alloc::vec::Vec;

use paxos_members::{Opaque, Report};
use paxos_messages::{
    Ballot, Bytes, Slot, Tuning,
    multi::{self, Entry, ReportsChosen, Timer},
};
use paxos_process::{
    Awaited, BulkId, Effects, EffectsOf, Event, EventOf, MissingPast, NodeId, NodeSet, Past, Process, Wait,
};

use self::shrinking::ShrinkTracker;
use crate::{
    Actions, AfterSlot, Ask, Batch, Command, Failure, Machine, Operation, Options, Output, Reply, Request, SessionId,
    State, Store,
    queue::Queue,
    reads::PendingReads,
    request::INTERNAL_TOKEN,
    snapshot::{SnapshotSharing, SnapshotWriter},
};

/// A log replica that a [`Service`] can run on, such as `paxos_multi::Replica<Batch>` or `paxos_raft::Replica<Batch>`.
pub trait Log:
    Process<Message: ReportsChosen, Timer = Timer, Request = multi::Request<Batch>, Output = multi::Output<Batch>>
{
}

impl<R> Log for R where
    R: Process<Message: ReportsChosen, Timer = Timer, Request = multi::Request<Batch>, Output = multi::Output<Batch>>
{
}

/// A function that returns a replica's membership report.
type MembershipReporter<R> = Opaque<fn(&R) -> Option<Report>>;

/// One node of the replicated key-value store, or of another replicated [`State`]. `R` is the node's log replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Service<R, S: State = Store> {
    replica: R,
    /// `None` if the membership is fixed.
    membership_reporter: Option<MembershipReporter<R>>,
    machine: Machine<S>,
    /// The node-local part of the state, which isn't replicated.
    part: S::Part,
    /// The commands that are waiting to be proposed or chosen.
    queue: Queue,
    /// The reads that are waiting for a leadership confirmation.
    reads: PendingReads,
    /// The ballot in which this node leads, or `None` if it isn't the leader.
    leading_ballot: Option<Ballot>,
    /// Whether the state may have diverged. See [`Request::Suspend`].
    is_suspended: bool,
    /// The leader, as last reported by the replica.
    leader: Option<NodeId>,
    /// The highest ballot seen in a heartbeat, and the first slot that its leader didn't know to be chosen.
    latest_heartbeat: Option<(Ballot, Slot)>,
    /// The total size of the batches applied since the last snapshot.
    bytes_since_snapshot: u64,
    /// The value of `bytes_since_snapshot` that triggers the next snapshot.
    snapshot_threshold: u64,
    /// The number of snapshot bytes that may be written now. Each applied batch adds to this budget, so that a snapshot
    /// takes only a fraction of each step's time.
    snapshot_budget: usize,
    /// The snapshot that is being written.
    snapshot_writer: Option<SnapshotWriter<S>>,
    /// The latest snapshot, held here until all the store's unchanged values share its memory.
    snapshot_sharing: Option<SnapshotSharing>,
    shrink_tracker: ShrinkTracker,
    /// The driver's latest report on which program versions the members run, as an encoded `Survey`.
    survey: Option<Bytes>,
    /// The hook that observes each applied slot.
    after_slot: Option<AfterSlot>,
    options: Options,
    tuning: Tuning,
}

impl<R: Log> Service<R> {
    /// Creates an empty node of the key-value store. After a restart, replay the node's records before using it. The
    /// replica then redelivers all the chosen values that it knows.
    ///
    /// The service has the optimisations in [`Tuning::SHIPPED`], and `replica` keeps the tuning that it already has. To
    /// change both, call [`tuned`](crate::Tunable::tuned) on the service.
    ///
    /// # Panics
    ///
    /// If `pipeline` or `batch_commands` is 0, because nothing could ever be proposed.
    #[must_use]
    pub const fn new(replica: R, options: Options) -> Self {
        Self::with_state(replica, Store::new(), (), options)
    }
}

impl<R: Log, S: State> Service<R, S> {
    /// Creates a node like [`new`](Service::new), but for any state type. The state starts at its default value.
    ///
    /// # Panics
    ///
    /// Under the same conditions as [`new`](Service::new).
    #[must_use]
    pub fn of(replica: R, options: Options) -> Self {
        Self::with_state(replica, S::default(), S::Part::default(), options)
    }

    const fn with_state(replica: R, state: S, part: S::Part, options: Options) -> Self {
        let can_propose = options.pipeline > 0 && options.batch_commands > 0;
        assert!(can_propose, "the pipeline and the batch must each have room for at least one command");

        Self {
            replica,
            membership_reporter: None,
            machine: Machine::with(state),
            part,
            queue: Queue::new(),
            reads: PendingReads::new(),
            leading_ballot: None,
            is_suspended: false,
            leader: None,
            latest_heartbeat: None,
            bytes_since_snapshot: 0,
            snapshot_threshold: options.compact_after,
            snapshot_budget: 0,
            snapshot_writer: None,
            snapshot_sharing: None,
            shrink_tracker: ShrinkTracker::INITIAL,
            survey: None,
            after_slot: None,
            options,
            tuning: Tuning::SHIPPED,
        }
    }

    /// Returns the log replica.
    #[must_use]
    pub const fn replica(&self) -> &R {
        &self.replica
    }

    /// Returns this node's options.
    #[must_use]
    pub const fn options(&self) -> Options {
        self.options
    }

    /// Returns this node's copy of the replicated state machine.
    #[must_use]
    pub const fn machine(&self) -> &Machine<S> {
        &self.machine
    }

    /// Returns the node-local [`part`](Self::part) mutably, for use by a process that wraps this one.
    pub const fn part_mut(&mut self) -> &mut S::Part {
        &mut self.part
    }

    /// Returns the node-local part of the state, which isn't replicated.
    #[must_use]
    pub const fn part(&self) -> &S::Part {
        &self.part
    }

    /// Handles a client's request. A request that cannot be served yet waits in `queue` or `reads`.
    fn on_client_request(&mut self, token: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        if let Some(reply) = self.intercept(&ask) {
            return out.emit(Output::Answer { token, reply });
        }

        let reply = match ask {
            Ask::Execute(command) => {
                let command = command.borrowed();
                let validity = match &command {
                    Command::Open { .. } => Ok(()),
                    // Batches are matched by their bytes, so without a session a client could get the response to
                    // someone else's identical command.
                    Command::Do { session: SessionId::NONE, operation: Operation::Custom { .. }, .. } => {
                        Err(Failure::SessionExpired)
                    }
                    Command::Do { operation, .. } => S::check(operation),
                };
                self.admit(validity, |service| service.queue.push(&service.options, token, &command))
            }
            Ask::Read(query) => {
                let validity = S::check(&Operation::Read(query.borrowed()));
                self.admit(validity, |service| service.reads.push(token, query))
            }
            Ask::ReadStale(query) => {
                let is_confirmed = false;
                return self.serve_read(token, &query, is_confirmed, out);
            }
            // The surrounding program completes the responses to all of these except `Status`.
            Ask::Status | Ask::Inspect | Ask::Recovery | Ask::Progress | Ask::Founding => {
                Some(Reply::Status(self.status()))
            }
            Ask::Members => Some(self.membership_reply()),
            Ask::Change(members) => self.enqueue_change(token, *members),
            Ask::Transfer(_) => None, // `step` passes this request to the replica
        };

        if let Some(reply) = reply {
            out.emit(Output::Answer { token, reply });
        }
    }

    /// Admits a request by calling `enqueue`, provided that this node is the leader and the request is valid. `enqueue`
    /// returns false if there is no capacity. Returns the rejection to send, or `None` if the request was admitted.
    fn admit(&mut self, validity: Result<(), Failure>, enqueue: impl FnOnce(&mut Self) -> bool) -> Option<Reply> {
        match validity {
            // Check leadership first, because a follower that runs an older version may not recognise a command that
            // its leader does.
            _ if self.leading_ballot.is_none() => Some(Reply::NotLeader { leader: self.leader }),
            Err(failure) => Some(Reply::Failed(failure)),
            Ok(()) if enqueue(self) => None,
            Ok(()) => Some(Reply::Busy),
        }
    }

    /// Handles an output from the replica.
    fn on_replica_output(&mut self, output: multi::Output<Batch>, out: &mut EffectsOf<Self>) {
        match output {
            multi::Output::Chosen { slot, value } => self.apply(slot, value, out),
            multi::Output::Installed { upto, state } => self.install_snapshot(upto, &state, out),
            multi::Output::Leads { ballot } => {
                self.leading_ballot = Some(ballot);
                self.leader = Some(ballot.node);
                out.emit(Output::Leads { ballot });
                self.report_leadership_to_part(out);
            }
            multi::Output::Follows { leader } => {
                self.leading_ballot = None;
                self.leader = leader;
                self.stop_leading(out);
                out.emit(Output::Follows { leader });
                self.report_leadership_to_part(out);
            }
            multi::Output::Refused { value, why: refusal } => {
                respond_to_all(self.queue.settle(&value), &refusal.into(), out);
            }
            multi::Output::Readable(id) => {
                let is_confirmed = true;
                for (token, query) in self.reads.finish_confirmation(id) {
                    self.serve_read(token, &query, is_confirmed, out);
                }
            }
            multi::Output::Unreadable { read: id, why: refusal } => {
                let tokens = self.reads.finish_confirmation(id).into_iter().map(|(token, _)| token);
                respond_to_all(tokens, &refusal.into(), out);
            }
        }
    }

    /// Applies the next chosen entry. If this node proposed the batch, it sends the outcomes to the waiting clients.
    fn apply(&mut self, slot: Slot, entry: Entry<Batch>, out: &mut EffectsOf<Self>) {
        let tokens = match &entry {
            Entry::Noop => Vec::new(),
            Entry::Command(batch) => {
                self.bytes_since_snapshot += batch.len() as u64;
                // Pace the snapshot by the write load.
                self.snapshot_budget += MIN_SNAPSHOT_CHUNK_BYTES.max(SNAPSHOT_BYTES_PER_APPLIED_BYTE * batch.len());
                self.queue.settle(batch)
            }
        };
        let mut tokens = tokens.into_iter();

        let mut actions = Actions::default();
        let witnesses = self.after_slot.as_ref().map_or(&[][..], |hook| &hook.witnesses);
        self.machine.apply_on_node(slot, &entry, &mut self.part, &mut actions, witnesses, |outcome| {
            if let Some(token) = tokens.next().filter(|token| *token != INTERNAL_TOKEN) {
                out.emit(Output::Answer { token, reply: Reply::Done(outcome) });
            }
        });

        // A membership change contains no commands, so its token is left over.
        for token in tokens {
            out.emit(Output::Answer { token, reply: self.membership_reply() });
        }

        self.perform_actions(actions, out);
        self.schedule_snapshot_if_shrunk();
        if let Some(hook) = &self.after_slot {
            (hook.callback)(&self.machine);
        }
        out.emit(Output::Applied { slot, entry });
    }

    /// Returns the next request for the replica: a batch to propose, a read confirmation or a finished snapshot.
    fn next_replica_request(&mut self) -> Option<multi::Request<Batch>> {
        if self.leading_ballot.is_some() {
            if let Some(batch) = self.queue.next_proposal(self.options.pipeline) {
                return Some(multi::Request::Propose(batch));
            }
            if let Some(id) = self.reads.start_confirmation(self.max_confirmations()) {
                return Some(multi::Request::Read(id));
            }
        }

        self.advance_snapshot().map(|(upto, state)| multi::Request::Compact { upto, state })
    }

    /// Passes an event to the replica and handles its outputs, then keeps submitting requests until none remain.
    fn drive_replica(&mut self, event: EventOf<R>, out: &mut EffectsOf<Self>) {
        let mut next_event = Some(event);
        while let Some(event) = next_event {
            let outputs = out.nested_with_timers(|out| self.replica.step(event, out));
            for output in outputs {
                self.on_replica_output(output, out);
            }
            next_event = self.next_replica_request().map(Event::Request);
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
        // Translate the event for the replica. Events that the service handles itself may still lead to a request.
        let replica_event = match event {
            Event::Request(Request::Transfer(node) | Request::Client { ask: Ask::Transfer(node), .. }) => {
                Event::Request(multi::Request::Transfer(node))
            }
            Event::Request(Request::Client { token, ask }) => {
                self.on_client_request(token, ask, out);
                match self.next_replica_request() {
                    Some(request) => Event::Request(request),
                    None => return,
                }
            }
            Event::Request(Request::Survey(survey)) => {
                self.on_survey(survey);
                match self.next_replica_request() {
                    Some(request) => Event::Request(request),
                    None => return,
                }
            }
            Event::Request(Request::Snapshot) => {
                self.snapshot_threshold = 1; // the next applied batch starts the snapshot
                return;
            }
            Event::Request(request @ (Request::Suspend | Request::Resume)) => {
                self.set_suspended(request == Request::Suspend, out);
                match self.next_replica_request() {
                    Some(request) => Event::Request(request),
                    None => return,
                }
            }
            Event::Request(Request::Campaign) => Event::Request(multi::Request::Campaign),
            Event::Start => Event::Start,
            Event::Receive { from, message } => Event::Receive { from, message },
            Event::Timeout(timer) => match timer.try_into() {
                Ok(timer) => Event::Timeout(timer),
                // The timer belongs to the node-local part.
                Err(_) => {
                    self.with_part(out, |state, part, actions| state.timeout(timer, part, actions));
                    match self.next_replica_request() {
                        Some(request) => Event::Request(request),
                        None => return,
                    }
                }
            },
        };

        self.track_time(&replica_event, out);
        self.drive_replica(replica_event, out);
    }

    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        self.step_grouped(events, out);
    }

    // Recovery and the driver's questions about messages, timers and stored data are delegated to the replica.
    fn replay(&mut self, record: R::Record) {
        self.replica.replay(record);
    }

    fn checkpoint(&self) -> Vec<R::Record> {
        self.replica.checkpoint()
    }

    fn identity(&self) -> Option<R::Record> {
        self.replica.identity()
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

    fn is_late_reply(&self, message: &Self::Message) -> bool {
        self.replica.is_late_reply(message)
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

    fn shrink_count(&self) -> u64 {
        self.shrink_tracker.shrink_count
    }
}

/// Sends the same response to every client in `tokens`, skipping this node's internal requests.
fn respond_to_all<M, R, T>(tokens: impl IntoIterator<Item = u64>, reply: &Reply, out: &mut Effects<M, R, T, Output>) {
    let client_tokens = tokens.into_iter().filter(|token| *token != INTERNAL_TOKEN);
    out.outputs.extend(client_tokens.map(|token| Output::Answer { token, reply: reply.clone() }));
}

/// The minimum number of snapshot bytes written per applied batch. Writing this much takes less than a millisecond.
const MIN_SNAPSHOT_CHUNK_BYTES: usize = 256 << 10;
/// The number of snapshot bytes that each applied byte adds to the snapshot budget.
const SNAPSHOT_BYTES_PER_APPLIED_BYTE: usize = 8;
