//! A node. This file passes each event to the rule that needs it, and applies the records.

mod acceptor;
mod catch_up;
mod execution;
mod past;
mod proposer;
mod recovery;
mod short;
mod snapshot;
mod suspicion;

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::{CommandId, Vote, single};
use paxos_process::{BulkId, MissingPast, NodeId, NodeSet, Past, Process, Wait};
use paxos_quorums::{Egalitarian, Quorums};

use self::{
    catch_up::{Fetching, Kept},
    execution::Blocked,
    proposer::{Attempt, Own},
    short::Short,
    snapshot::Transfers,
    suspicion::Suspicion,
};
use crate::{Command, Content, Effects, Event, Keys, Message, Output, Record, Request, Timer, instance::Instances};

/// A node of EPaxos\*, for commands of the type `C`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica<C: Command> {
    pub(crate) id: NodeId,
    pub(crate) quorums: Egalitarian,
    // A restart restores these fields.
    pub(crate) instances: Instances<C>,
    pub(crate) keys: Keys<C>,
    pub(crate) blocked: Blocked,
    pub(crate) kept: Kept<C>,
    // A restart loses these fields. So an owner never continues in its first ballots, and recovers its commands
    // instead.
    pub(crate) own: Own<C>,
    pub(crate) attempts: BTreeMap<CommandId, Attempt<C>>,
    /// The recoveries that may wait for other commands.
    pub(crate) waiting: Vec<CommandId>,
    pub(crate) suspicion: Suspicion,
    pub(crate) fetching: Fetching,
    pub(crate) transfers: Transfers<C>,
    pub(crate) short: Short,
    /// A command of this node that it has not recorded. The node then does nothing more.
    missing: Option<MissingPast>,
}

impl<C: Command> Replica<C> {
    /// Creates node `id` of a cluster. Only the members of `quorums` matter, because their number determines the
    /// [quorums of this protocol](Egalitarian). After a restart, replay the records of the node before you use it.
    #[must_use]
    pub fn new(id: NodeId, quorums: Quorums) -> Self {
        Self {
            id,
            quorums: Egalitarian::of(&quorums),
            instances: Instances::new(),
            keys: Keys::new(),
            blocked: Blocked::default(),
            kept: Kept::new(),
            own: Own::new(),
            attempts: BTreeMap::new(),
            waiting: Vec::new(),
            suspicion: Suspicion::new(quorums.members()),
            fetching: Fetching::default(),
            transfers: Transfers::new(),
            short: Short::default(),
            missing: None,
        }
    }

    /// Sets how many executed commands the node keeps for slow nodes. The default is 65,536. It never keeps more than
    /// 32 MiB of them. A node that lacks an older command gets a snapshot.
    #[must_use]
    pub const fn retaining(mut self, commands: u64) -> Self {
        self.kept.most = commands;
        self
    }

    /// Sets how many commands of this node can be open on one key. The default is 1. With more, a command need not wait
    /// for the last one, but it can be executed before it.
    ///
    /// # Panics
    ///
    /// If `commands` is 0.
    #[must_use]
    pub const fn pipelining(mut self, commands: usize) -> Self {
        assert!(0 < commands, "the pipeline needs room for at least one command");
        self.own.pipeline = commands;
        self
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The state after the commands that this node has executed. It can be old.
    #[must_use]
    pub const fn keys(&self) -> &Keys<C> {
        &self.keys
    }

    /// The number of executed commands and no-ops. Two nodes with the same number can have executed different commands.
    #[must_use]
    pub fn executed(&self) -> u64 {
        self.instances.executed.len()
    }

    /// The commands that this node has seen but not executed, each with its content if it is committed.
    pub fn open(&self) -> impl Iterator<Item = (CommandId, Option<&Content<C>>)> {
        self.instances.open.iter().map(|(id, instance)| (*id, instance.committed.as_ref()))
    }

    /// Whether this command is committed here. It may also be executed.
    #[must_use]
    pub fn is_committed(&self, id: CommandId) -> bool {
        self.instances.is_committed(id)
    }

    pub(crate) const fn others(&self) -> NodeSet {
        self.quorums.members().without(self.id)
    }

    fn receive(&mut self, from: NodeId, message: Message<C>, out: &mut Effects<C>) {
        match message {
            // A committed command is final, so its promises and votes no longer matter.
            Message::PreAccept { id, .. }
            | Message::Accept { id, .. }
            | Message::Recover { id, .. }
            | Message::Validate { id, .. }
                if self.is_committed(id) =>
            {
                self.remind(from, id, out);
            }
            _ if message.id().is_some_and(|id| self.is_committed(id)) => {}
            Message::PreAccept { id, command, deps } => self.pre_accept(from, id, command, deps, out),
            Message::PreAcceptOk { id, deps } => self.pre_accepted(from, id, &deps, out),
            Message::Accept { id, ballot, content } => self.vote(from, id, ballot, content, out),
            Message::AcceptOk { id, ballot } => self.voted(from, id, ballot, out),
            Message::Commit { id, content } => self.commit(id, content, out),

            Message::Recover { id, ballot } => self.promise(from, id, ballot, out),
            Message::RecoverOk { id, ballot, report } => self.reported(from, id, ballot, report, out),
            Message::Validate { id, ballot, command, deps } => self.validate(from, id, ballot, (command, deps), out),
            Message::ValidateOk { id, ballot, is_refuted, doubts } => {
                self.validated(from, id, ballot, (is_refuted, doubts), out);
            }
            Message::Waiting { id, matching } => self.is_waited_for(id, matching, out),
            Message::Refused { id, promised } => self.refused(id, promised, out),

            Message::Heartbeat { known, committed } => self.compare(from, &known, committed, out),
            Message::Fetch { ids } => self.send_commits(from, &ids, out),
            Message::Commits { contents } => self.fetched(contents, out),
            Message::Gone { id } => self.begin_transfer(from, id, out),
            Message::FetchPage { id, snapshot, index } => self.send_page(from, id, snapshot, index, out),
            Message::Page(page) => self.receive_page(from, *page, out),
        }
    }

    /// Learns the chosen content (lines 37–42). It counts in any ballot, because messages can be lost here.
    pub(crate) fn commit(&mut self, id: CommandId, content: Content<C>, out: &mut Effects<C>) {
        self.attempts.remove(&id);
        self.suspicion.committed(id, content == Content::Noop);
        out.emit(Output::Committed(id, content.clone()));
        self.write(Record::Committed(id, content), out);
    }

    /// Changes the durable state.
    pub(crate) fn write(&mut self, record: Record<C>, out: &mut Effects<C>) {
        out.persist(record.clone());
        self.apply(record, out);
    }

    fn apply(&mut self, record: Record<C>, out: &mut Effects<C>) {
        let id = match record {
            Record::Page(page) => return self.apply_page(*page, out),
            Record::Seen { id, .. } | Record::Of(id, _) | Record::Committed(id, _) if self.is_committed(id) => return,
            Record::Seen { id, command, first, answered } => {
                self.see(id, &command);
                let instance = self.instances.entry(id);
                (instance.first, instance.answered) = (Some((command, first)), answered);
                id
            }
            Record::Of(id, record) => {
                if let single::Record::Accepted(Vote { value: Content::Command(command, _), .. }) = &record {
                    self.see(id, command);
                }
                self.instances.entry(id).acceptor.replay(record);
                id
            }
            Record::Committed(id, content) => {
                if let Content::Command(command, deps) = &content {
                    self.see(id, command);
                    self.instances.known.merge(deps);
                }
                self.instances.entry(id).committed = Some(content);
                self.blocked.is_committed(id);
                id
            }
        };
        self.instances.advance(id.owner);
        self.blocked.is_known(id.owner, self.instances.gapless.of(id.owner));
    }

    /// From now on, this node adds the command to the dependencies of new commands that conflict with it.
    fn see(&mut self, id: CommandId, command: &C) {
        let access = command.access();
        self.keys.add(id, &access, |numbers| &mut numbers.seen);
        self.keys.seen.add(id);
        self.instances.index(id, access);
    }

    const fn is_valid(&self, id: CommandId) -> bool {
        self.quorums.members().contains(id.owner) && 0 < id.number
    }
}

impl<C: Command> Process for Replica<C> {
    type Message = Message<C>;
    type Record = Record<C>;
    type Timer = Timer;
    type Request = Request<C>;
    type Output = Output<C>;

    fn step(&mut self, event: Event<C>, out: &mut Effects<C>) {
        if self.missing.is_some() {
            return;
        }
        let was_idle = self.attempts.is_empty() || matches!(event, Event::Timeout(Timer::Retry));
        match event {
            Event::Start => {
                out.set_timer(Timer::Heartbeat);
                out.set_timer(Timer::Suspicion);
                let own: Vec<_> = self.instances.missing(&self.instances.known, self.id).collect();
                own.into_iter().for_each(|id| self.recover(id, out));
            }
            Event::Receive { from, message } => {
                if self.quorums.members().contains(from)
                    && message.id().is_none_or(|id| self.is_valid(id))
                    && let Some(message) = self.restore(from, message, out)
                {
                    self.missing = self.missing_in(&message);
                    if self.missing.is_some() {
                        return;
                    }
                    self.suspicion.hear(from);
                    self.receive(from, message, out);
                }
            }
            Event::Request(Request::Propose(command)) => self.own.add(command),
            Event::Request(Request::Recover(id)) => {
                if self.is_valid(id)
                    && !self.is_committed(id)
                    && id.number <= self.instances.known.next(id.owner).number
                {
                    self.recover(id, out);
                }
            }
            Event::Request(Request::Compact) => self.kept.clear(),
            Event::Timeout(Timer::Heartbeat) => self.heartbeat(out),
            Event::Timeout(Timer::Retry) => self.retry(out),
            Event::Timeout(Timer::Suspicion) => self.suspect(out),
        }
        self.end_waiting(out);
        self.execute(out);
        self.propose(out);
        if was_idle && !self.attempts.is_empty() {
            out.set_timer(Timer::Retry);
        }
    }

    fn replay(&mut self, record: Record<C>) {
        let unreported = &mut Effects::new();
        self.apply(record, unreported);
        self.execute(unreported);
    }

    fn checkpoint(&self) -> Vec<Record<C>> {
        let pages = self.pages(Clone::clone).into_iter().map(|page| Record::Page(page.into()));
        pages.chain(self.instances.open.iter().flat_map(|(id, instance)| instance.checkpoint(*id))).collect()
    }

    fn bulk(message: &Message<C>) -> Option<BulkId> {
        match message {
            Message::Commits { contents } => contents.first().map(|(id, _)| (id.slot().0, 0)),
            Message::Page(page) => Some((page.snapshot, u64::from(page.index) + 1)),
            _ => None,
        }
    }

    fn wait(&self, timer: Timer) -> Option<Wait> {
        (timer == Timer::Suspicion).then_some(Wait::Contact) // `Retry` only repeats, and interrupts nothing
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.quorums.is_majority(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.past_of(node)
    }

    fn past_in(message: &Message<C>) -> Past {
        message.past()
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.missing
    }
}
