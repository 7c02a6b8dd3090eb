//! The [`Replica`] type, which dispatches each event to the rule that handles it and applies records to its state.
//!
//! A command's *owner* is the node that proposed it. The *driver* is the code that performs the replica's I/O. Line
//! numbers refer to the pseudocode in the EPaxos\* paper, which the crate's documentation cites.

// This module comes first so that rustdoc lists its methods first.
mod constructors;

mod acceptor;
mod catch_up;
mod execution;
mod past;
mod proposer;
mod recovery;
mod short_forms;
mod snapshot;
mod suspicion;

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::{CommandId, Vote, single};
use paxos_process::{BulkId, MissingPast, NodeId, NodeSet, Past, Process, Wait};
use paxos_quorums::{Egalitarian, Quorums};

use self::{
    catch_up::{CatchUp, RetainedCommands},
    execution::ExecutionQueue,
    proposer::{Attempt, LocalCommands},
    short_forms::ShortForms,
    snapshot::SnapshotTransfers,
    suspicion::FailureDetector,
};
use crate::{Command, Content, Effects, Event, Keys, Message, Output, Record, Request, Timer, instance::Instances};

/// One node of an EPaxos\* cluster that replicates commands of type `C`.
///
/// Create a node with [`new`](Self::new). Pass each event to [`step`](Process::step) and carry out the effects that it
/// produces. After a restart, first pass each stored record to [`replay`](Process::replay).
///
/// Send any node [`Request::Propose`] to replicate a command, and wait for [`Output::Executed`]. [`keys`](Self::keys)
/// returns the state that the node's executed commands have produced. [`pipelining`](Self::pipelining) and
/// [`retaining`](Self::retaining) adjust its limits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica<C: Command> {
    pub(crate) id: NodeId,
    pub(crate) quorums: Egalitarian,

    // These fields are rebuilt from the records after a restart.
    pub(crate) instances: Instances<C>,
    pub(crate) keys: Keys<C>,
    pub(crate) execution_queue: ExecutionQueue,
    pub(crate) retained: RetainedCommands<C>,

    // These fields are lost in a restart. A restarted owner therefore never resumes its round-0 ballots, and recovers
    // its commands instead.
    pub(crate) local_commands: LocalCommands<C>,
    /// The commands that this node is trying to commit, either as their owner or by recovering them.
    pub(crate) attempts: BTreeMap<CommandId, Attempt<C>>,
    /// The commands whose recovery may be waiting for other commands to commit.
    pub(crate) waiting_recoveries: Vec<CommandId>,
    pub(crate) detector: FailureDetector,
    pub(crate) catch_up: CatchUp,
    pub(crate) transfers: SnapshotTransfers<C>,
    pub(crate) short_forms: ShortForms,
    /// Set if a message has revealed a command of this node that is missing from its records, which means that the node
    /// is running on an outdated copy of its data. The node then ignores all events.
    missing_past: Option<MissingPast>,
}

impl<C: Command> Replica<C> {
    /// Creates a node with every tuning option off.
    pub(crate) fn untuned(id: NodeId, quorums: Quorums) -> Self {
        Self {
            id,
            quorums: Egalitarian::of(&quorums),
            instances: Instances::new(),
            keys: Keys::new(),
            execution_queue: ExecutionQueue::default(),
            retained: RetainedCommands::new(),
            local_commands: LocalCommands::new(),
            attempts: BTreeMap::new(),
            waiting_recoveries: Vec::new(),
            detector: FailureDetector::new(quorums.members()),
            catch_up: CatchUp::default(),
            transfers: SnapshotTransfers::new(),
            short_forms: ShortForms::default(),
            missing_past: None,
        }
    }

    pub(crate) const fn others(&self) -> NodeSet {
        self.quorums.members().without(self.id)
    }

    /// Dispatches a message from a member to its handler.
    fn on_message(&mut self, from: NodeId, message: Message<C>, out: &mut Effects<C>) {
        match message {
            // A committed command is final, so its promises and votes no longer matter. Requests get the outcome in
            // reply, and all other messages about the command are ignored.
            Message::PreAccept { id, .. }
            | Message::Accept { id, .. }
            | Message::Recover { id, .. }
            | Message::Validate { id, .. }
                if self.is_committed(id) =>
            {
                self.send_outcome(from, id, out);
            }
            _ if message.id().is_some_and(|id| self.is_committed(id)) => {}

            Message::PreAccept { id, command, deps } => self.on_pre_accept(from, id, command, deps, out),
            Message::PreAcceptOk { id, deps } => self.on_pre_accept_ok(from, id, &deps, out),
            Message::Accept { id, ballot, content } => self.on_accept(from, id, ballot, content, out),
            Message::AcceptOk { id, ballot } => self.on_accept_ok(from, id, ballot, out),
            Message::Commit { id, content } => self.commit(id, content, out),

            Message::Recover { id, ballot } => self.on_recover(from, id, ballot, out),
            Message::RecoverOk { id, ballot, report } => self.on_recover_ok(from, id, ballot, report, out),
            Message::Validate { id, ballot, command, deps } => self.on_validate(from, id, ballot, (command, deps), out),
            Message::ValidateOk { id, ballot, is_refuted, doubts } => {
                self.on_validate_ok(from, id, ballot, (is_refuted, doubts), out);
            }
            Message::Waiting { id, matching } => self.on_waiting(id, matching, out),
            Message::Refused { id, promised } => self.on_refused(id, promised, out),

            Message::Heartbeat { known, committed } => self.on_heartbeat(from, &known, committed, out),
            Message::Fetch { ids } => self.on_fetch(from, &ids, out),
            Message::Commits { contents } => self.on_commits(contents, out),
            Message::Gone { id } => self.on_gone(from, id, out),
            Message::FetchPage { id, snapshot, index } => self.on_fetch_page(from, id, snapshot, index, out),
            Message::Page(page) => self.on_page(from, *page, out),
        }
    }

    /// Learns the chosen content (lines 37–42). Unlike the paper, this implementation allows for lost messages, so it
    /// accepts a commit from any ballot.
    pub(crate) fn commit(&mut self, id: CommandId, content: Content<C>, out: &mut Effects<C>) {
        self.attempts.remove(&id);
        self.detector.notify_committed(id, content == Content::Noop);
        out.emit(Output::Committed(id, content.clone()));
        self.persist_and_apply(Record::Committed(id, content), out);
    }

    /// Changes the durable state by passing `record` to the driver and applying it in memory.
    pub(crate) fn persist_and_apply(&mut self, record: Record<C>, out: &mut Effects<C>) {
        out.persist(record.clone());
        self.apply(record, out);
    }

    /// Applies a new or replayed record to the in-memory state.
    fn apply(&mut self, record: Record<C>, out: &mut Effects<C>) {
        let id = match record {
            Record::Page(page) => return self.apply_page(*page, out),
            Record::Seen { id, .. } | Record::Of(id, _) | Record::Committed(id, _) if self.is_committed(id) => return,
            Record::Seen { id, command, first: initial_deps, answered: replied_deps } => {
                self.mark_seen(id, &command);
                let instance = self.instances.entry(id);
                instance.proposal = Some((command, initial_deps));
                instance.replied_deps = replied_deps;
                id
            }
            Record::Of(id, record) => {
                if let single::Record::Accepted(Vote { value: Content::Command(command, _), .. }) = &record {
                    self.mark_seen(id, command);
                }
                self.instances.entry(id).acceptor.replay(record);
                id
            }
            Record::Committed(id, content) => {
                if let Content::Command(command, deps) = &content {
                    self.mark_seen(id, command);
                    self.instances.highest_known.merge(deps);
                }
                self.instances.entry(id).committed = Some(content);
                self.execution_queue.notify_committed(id);
                id
            }
        };

        // Wake the committed commands that were blocked because this command's key was unknown.
        self.instances.advance_prefixes(id.owner);
        self.execution_queue.notify_keys_known(id.owner, self.instances.indexed_prefix.of(id.owner));
    }

    /// Records that this node has seen a command. From now on, it adds the command to the dependencies of any new
    /// command that conflicts with it.
    fn mark_seen(&mut self, id: CommandId, command: &C) {
        let access = command.access();
        self.keys.record_access(id, &access, |counters| &mut counters.seen);
        self.keys.highest_seen.add(id);
        self.instances.index(id, access);
    }

    /// Whether `id` could name a command: its owner is a member, and command numbers start at 1.
    const fn is_valid_id(&self, id: CommandId) -> bool {
        self.quorums.members().contains(id.owner) && id.number > 0
    }
}

impl<C: Command> Process for Replica<C> {
    type Message = Message<C>;
    type Record = Record<C>;
    type Timer = Timer;
    type Request = Request<C>;
    type Output = Output<C>;

    fn step(&mut self, event: Event<C>, out: &mut Effects<C>) {
        if self.missing_past.is_some() {
            return;
        }

        // The retry timer runs only while there are attempts. It has also stopped if it has just fired.
        let is_retry_timer_idle = self.attempts.is_empty() || matches!(event, Event::Timeout(Timer::Retry));

        match event {
            Event::Start => {
                out.set_timer(Timer::Heartbeat);
                out.set_timer(Timer::Suspicion);

                // Recover this node's own commands that were still uncommitted when it stopped.
                let unfinished_ids: Vec<_> =
                    self.instances.uncommitted(&self.instances.highest_known, self.id).collect();
                for id in unfinished_ids {
                    self.start_recovery(id, out);
                }
            }
            Event::Receive { from, message } => {
                if self.quorums.members().contains(from)
                    && message.id().is_none_or(|id| self.is_valid_id(id))
                    && let Some(message) = self.expand_short_form(from, message, out)
                {
                    self.missing_past = self.missing_past_in_message(&message);
                    if self.missing_past.is_some() {
                        return;
                    }

                    self.detector.heard_from(from);
                    self.on_message(from, message, out);
                }
            }
            Event::Request(Request::Propose(command)) => self.local_commands.enqueue(command),
            Event::Request(Request::Recover(id)) => {
                // Ignore an ID that skips numbers, because each skipped number would have to be recovered too.
                if self.is_valid_id(id)
                    && !self.is_committed(id)
                    && id.number <= self.instances.highest_known.next_id(id.owner).number
                {
                    self.start_recovery(id, out);
                }
            }
            Event::Request(Request::Compact) => self.retained.clear(),
            Event::Timeout(Timer::Heartbeat) => self.on_heartbeat_timeout(out),
            Event::Timeout(Timer::Retry) => self.on_retry_timeout(out),
            Event::Timeout(Timer::Suspicion) => self.on_suspicion_timeout(out),
        }

        // Any event may have unblocked a recovery, a committed command or a queued proposal.
        self.resume_waiting_recoveries(out);
        self.execute_ready(out);
        self.propose_queued(out);

        if is_retry_timer_idle && !self.attempts.is_empty() {
            out.set_timer(Timer::Retry);
        }
    }

    fn replay(&mut self, record: Record<C>) {
        let discarded_effects = &mut Effects::new();
        self.apply(record, discarded_effects);
        self.execute_ready(discarded_effects);
    }

    /// Returns a snapshot of the executed commands, followed by the records of the commands that aren't executed yet.
    fn checkpoint(&self) -> Vec<Record<C>> {
        let page_records = self.snapshot_pages(Clone::clone).into_iter().map(|page| Record::Page(page.into()));
        let instance_records = self.instances.open.iter().flat_map(|(id, instance)| instance.checkpoint(*id));
        page_records.chain(instance_records).collect()
    }

    /// Identifies the catch-up data in a message. The ID's second part is 0 for fetched commands and at least 1 for
    /// snapshot pages, so the two never collide.
    fn bulk(message: &Message<C>) -> Option<BulkId> {
        match message {
            Message::Commits { contents } => contents.first().map(|(id, _)| (id.slot().0, 0)),
            Message::Page(page) => Some((page.snapshot, u64::from(page.index) + 1)),
            _ => None,
        }
    }

    /// Tells the driver which timers it may lengthen when links or disks are slow.
    fn wait(&self, timer: Timer) -> Option<Wait> {
        // The retry timer only retransmits and never interrupts anything, so it doesn't need to be lengthened.
        (timer == Timer::Suspicion).then_some(Wait::Contact)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.quorums.is_majority(nodes)
    }

    /// Summarises what `node` is known to have stored, so that drivers can detect an outdated copy of its data.
    fn past(&self, node: NodeId) -> Past {
        self.summary_of(node)
    }

    fn past_in(message: &Message<C>) -> Past {
        message.past()
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.missing_past
    }
}
