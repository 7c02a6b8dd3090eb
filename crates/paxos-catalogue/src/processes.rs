//! Implements the traits from `visitor.rs` for each protocol's process, and for each store built on a protocol.

use std::any::Any;

use paxos::{
    basic,
    cas::{self, Edit},
    epaxos, fast,
    instances::{self, OfBasic, OfFast},
    members::{Changeable, Commands, Configuration, Report},
    messages::{
        Ballot, Slot,
        multi::{Message, Record, SnapshotPart},
    },
    multi, raft, small,
};
use paxos_kv::{Batch, Service, State, Status};
use paxos_registers::{Egalitarian, Registers};

use crate::{Decision, Graph, Log, Registered, StoreNode, Subject, Word};

impl<V: Word> Subject for basic::Replica<V> {}
impl<V: Word> Decision<V> for basic::Replica<V> {}

impl<V: Word> Subject for fast::Replica<V> {}
impl<V: Word> Decision<V> for fast::Replica<V> {}

impl<V: Word> Subject for multi::Replica<V> {
    fn leads(&self) -> Option<Ballot> {
        Self::leads(self)
    }

    fn with_changes(self) -> Self {
        self.changeable(Commands::text())
    }
}
impl<V: Word> Log<V> for multi::Replica<V> {}

impl<V: Word> Subject for raft::Replica<V> {
    fn leads(&self) -> Option<Ballot> {
        Self::leads(self)
    }

    fn with_changes(self) -> Self {
        self.changeable(Commands::text())
    }
}
impl<V: Word> Log<V> for raft::Replica<V> {}

impl<V: Word> Subject for small::Reads<small::Replica<V>> {
    fn leads(&self) -> Option<Ballot> {
        self.log().leads()
    }
}
impl<V: Word> Log<V> for small::Reads<small::Replica<V>> {}

impl<V: Word> Subject for OfBasic<V> {}
impl<V: Word> Log<V> for OfBasic<V> {}

impl<V: Word> Subject for OfFast<V> {}
impl<V: Word> Log<V> for OfFast<V> {}

impl Subject for cas::Replica<char, Edit, Vec<Edit>> {}
impl Subject for cas::Replica<char, Edit, cas::Recent<Edit>> {}
impl Registered for cas::Replica<char, Edit, Vec<Edit>> {}

impl Subject for epaxos::Replica<epaxos::Note> {}
impl Graph for epaxos::Replica<epaxos::Note> {}

impl<S: State> Subject for Service<multi::Replica<Batch>, S> {}
impl<S: State> StoreNode for Service<multi::Replica<Batch>, S> {
    fn measured(self) -> Self {
        self.measured().map_replica(multi::Replica::measured)
    }

    fn counters(&self) -> Option<Status> {
        Some(self.counters())
    }

    fn chosen_in(message: &Message<Batch>) -> Option<Slot> {
        use Message::{Accept, AcceptAll, Heartbeat};
        if let Heartbeat { chosen, .. } | Accept { chosen, .. } | AcceptAll { chosen, .. } = message {
            Some(*chosen)
        } else {
            None
        }
    }

    fn progress_in(message: &Message<Batch>) -> Option<Slot> {
        if let Message::Alive { learned, .. } = message { Some(*learned) } else { None }
    }

    fn unconfirmed(&self) -> u64 {
        let unlearned_slots = self.replica().learner().learned().and_later();
        unlearned_slots.map_while(|slot| self.replica().acceptor().accepted(slot)).count() as u64
    }

    fn state(&self) -> Option<&dyn Any> {
        Some(self.machine().state())
    }

    fn about(message: &Message<Batch>) -> (Option<String>, Option<Slot>) {
        let (ballot, slot) = match message {
            Message::Prepare { ballot, from } | Message::Promise { ballot, from, .. } => (Some(ballot), Some(*from)),
            Message::Accept { ballot, slot, .. } | Message::Accepted { ballot, slot } => (Some(ballot), Some(*slot)),
            Message::AcceptAll { proposals, .. } => {
                return (Some(proposals.ballot().to_string()), Some(proposals.slots().start));
            }
            Message::AcceptedAll { ballot, from, .. } => (Some(ballot), Some(*from)),
            Message::Refused { ballot, .. } => (Some(ballot), None),
            Message::Heartbeat { ballot, chosen, .. } => (Some(ballot), Some(*chosen)),
            Message::Alive { ballot, learned, .. } => (Some(ballot), Some(*learned)),
            Message::Fetch { from, .. } => (None, Some(*from)),
            Message::Learn { slot, .. } => (None, Some(*slot)),
            Message::Snapshot(part) | Message::SnapshotAndMembers(part, _) => (None, Some(part.upto)),
            Message::Probe { .. }
            | Message::Willing { .. }
            | Message::Campaign
            | Message::Recall { .. }
            | Message::Remind { .. } => (None, None),
        };

        (ballot.map(ToString::to_string), slot)
    }

    fn comparable(&self) -> Option<&dyn paxos_kv::Comparable> {
        Some(self.machine())
    }

    fn after_slot(&mut self, callback: paxos_kv::AfterSlot) {
        self.after_slot(callback);
    }

    fn recovers(record: &Record<Batch>) -> Option<bool> {
        match record {
            Record::Forgotten(..) => Some(true),
            Record::Recalled(..) => Some(false),
            _ => None,
        }
    }

    fn part(record: &Record<Batch>) -> Option<&SnapshotPart> {
        if let Record::Snapshot(part) | Record::SnapshotAndMembers(part, _) = record { Some(part) } else { None }
    }

    fn configuration(&self) -> Option<&Configuration> {
        self.replica().configuration()
    }

    fn report(&self) -> Option<Report> {
        self.replica().report()
    }
}

impl<S: State> Subject for Service<raft::Replica<Batch>, S> {}
impl<S: State> StoreNode for Service<raft::Replica<Batch>, S> {
    fn measured(self) -> Self {
        self.measured()
    }

    fn counters(&self) -> Option<Status> {
        Some(self.counters())
    }

    fn chosen_in(message: &raft::Message<Batch>) -> Option<Slot> {
        use raft::Message::{AppendAll, AppendEntries};
        if let AppendEntries { chosen, .. } | AppendAll { chosen, .. } = message { Some(*chosen) } else { None }
    }

    fn progress_in(message: &raft::Message<Batch>) -> Option<Slot> {
        if let raft::Message::Appended { matched, .. } = message { Some(*matched) } else { None }
    }

    fn unconfirmed(&self) -> u64 {
        self.replica().log().end().0 - self.replica().chosen().0
    }

    fn bookmark(&self) -> Option<raft::Position> {
        self.replica().bookmark()
    }

    fn with_bookmark(self, bookmark: raft::Position) -> Self {
        self.map_replica(|replica| replica.with_bookmark(bookmark))
    }

    fn state(&self) -> Option<&dyn Any> {
        Some(self.machine().state())
    }

    fn about(message: &raft::Message<Batch>) -> (Option<String>, Option<Slot>) {
        use raft::Message;
        let slot = match message {
            Message::PreVote { last, .. } | Message::RequestVote { last, .. } => Some(last.end),
            Message::AppendEntries { before, entry: Some(_), .. } | Message::AppendAll { before, .. } => {
                Some(before.end)
            }
            Message::AppendEntries { chosen, entry: None, .. } => Some(*chosen),
            Message::Appended { matched, .. } => Some(*matched),
            Message::Behind { refused, .. } => Some(*refused),
            Message::InstallSnapshot { part, .. } | Message::InstallSnapshotAndMembers { part, .. } => Some(part.upto),
            Message::Received { upto, .. } => Some(*upto),
            Message::Willing { .. } | Message::Vote { .. } | Message::Refused { .. } | Message::TimeoutNow { .. } => {
                None
            }
        };

        (message.term().map(|term| term.to_string()), slot)
    }

    fn comparable(&self) -> Option<&dyn paxos_kv::Comparable> {
        Some(self.machine())
    }

    fn after_slot(&mut self, callback: paxos_kv::AfterSlot) {
        self.after_slot(callback);
    }

    fn part(record: &raft::Record<Batch>) -> Option<&SnapshotPart> {
        use raft::Record;
        if let Record::Snapshot(_, part) | Record::SnapshotAndMembers(_, part, _) = record { Some(part) } else { None }
    }

    fn configuration(&self) -> Option<&Configuration> {
        self.replica().configuration()
    }

    fn report(&self) -> Option<Report> {
        self.replica().report()
    }
}

impl<S: State> Subject for Service<OfBasic<Batch>, S> {}
impl<S: State> StoreNode for Service<OfBasic<Batch>, S> {
    fn counters(&self) -> Option<Status> {
        Some(self.counters())
    }

    fn chosen_in(message: &instances::Message<Batch>) -> Option<Slot> {
        if let instances::Message::Learned { upto } = message { Some(*upto) } else { None }
    }

    fn state(&self) -> Option<&dyn Any> {
        Some(self.machine().state())
    }

    fn about(message: &instances::Message<Batch>) -> (Option<String>, Option<Slot>) {
        instance_ballot_and_slot(message)
    }

    fn comparable(&self) -> Option<&dyn paxos_kv::Comparable> {
        Some(self.machine())
    }

    fn after_slot(&mut self, callback: paxos_kv::AfterSlot) {
        self.after_slot(callback);
    }

    fn part(record: &instances::Record<Batch>) -> Option<&SnapshotPart> {
        if let instances::Record::Snapshot(part) = record { Some(part) } else { None }
    }
}

impl<S: State> Subject for Service<OfFast<Batch>, S> {}
impl<S: State> StoreNode for Service<OfFast<Batch>, S> {
    fn counters(&self) -> Option<Status> {
        Some(self.counters())
    }

    fn chosen_in(message: &instances::Message<Batch>) -> Option<Slot> {
        if let instances::Message::Learned { upto } = message { Some(*upto) } else { None }
    }

    fn state(&self) -> Option<&dyn Any> {
        Some(self.machine().state())
    }

    fn about(message: &instances::Message<Batch>) -> (Option<String>, Option<Slot>) {
        instance_ballot_and_slot(message)
    }

    fn comparable(&self) -> Option<&dyn paxos_kv::Comparable> {
        Some(self.machine())
    }

    fn after_slot(&mut self, callback: paxos_kv::AfterSlot) {
        self.after_slot(callback);
    }

    fn part(record: &instances::Record<Batch>) -> Option<&SnapshotPart> {
        if let instances::Record::Snapshot(part) = record { Some(part) } else { None }
    }
}

/// Implements [`StoreNode::about`] for both leaderless logs, which share a message type.
fn instance_ballot_and_slot(message: &instances::Message<Batch>) -> (Option<String>, Option<Slot>) {
    use paxos::{instances::Message, messages::single::Message as Single};

    match message {
        Message::Instance(slot, inner) => {
            let ballot = match inner {
                Single::Prepare { ballot }
                | Single::Promise { ballot, .. }
                | Single::Accept { ballot, .. }
                | Single::Accepted { ballot, .. }
                | Single::Refused { ballot, .. } => Some(ballot.to_string()),
                Single::Learn { .. } => None,
            };
            (ballot, Some(*slot))
        }
        Message::Heard { upto, .. } | Message::Learned { upto } => (None, Some(*upto)),
        Message::Fetch { from, .. } => (None, Some(*from)),
        Message::Snapshot(part) => (None, Some(part.upto)),
        Message::Ask { .. } => (None, None),
    }
}

impl Subject for Registers {}
impl StoreNode for Registers {
    fn counters(&self) -> Option<Status> {
        Some(self.status())
    }

    /// Never returns a slot, because registers have none. The text form of a message includes its register's key.
    fn about(message: &Self::Message) -> (Option<String>, Option<Slot>) {
        use paxos::cas::Message;

        let ballot = match message {
            Message::Prepare { ballot, .. }
            | Message::Promise { ballot, .. }
            | Message::Accept { ballot, .. }
            | Message::AcceptEmpty { ballot, .. }
            | Message::Accepted { ballot, .. }
            | Message::Refused { ballot, .. }
            | Message::Forget { ballot, .. } => Some(ballot),
            Message::Settled { .. } => None,
        };
        (ballot.map(ToString::to_string), None)
    }
}

impl Subject for Egalitarian {}
impl StoreNode for Egalitarian {
    /// Egalitarian Paxos has no slots, so this returns the number of committed commands instead.
    fn chosen_in(message: &Self::Message) -> Option<Slot> {
        let epaxos::Message::Heartbeat { committed, .. } = message else { return None };
        Some(Slot(committed.iter().map(|id| id.number).fold(0, u64::saturating_add)))
    }

    fn counters(&self) -> Option<Status> {
        Some(self.counters())
    }

    /// Never returns a slot. The text form of a message includes its command's ID.
    fn about(message: &Self::Message) -> (Option<String>, Option<Slot>) {
        (message.ballot().map(|ballot| ballot.to_string()), None)
    }
}
