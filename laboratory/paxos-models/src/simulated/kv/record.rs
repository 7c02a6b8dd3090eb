//! The history of all clients, and the checks of this history.

use std::collections::{BTreeMap, BTreeSet};

use paxos_judge::{Call, End, check_appends};
use paxos_kv::{Batch, Command, Outcome, Reply, Written};
use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet};

use super::client::operation_of;
use crate::simulated::History;

/// Counts that show whether the faults have affected the clients. A fault that affected no client tests nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Operations that have an answer.
    pub answered: u64,
    /// Operations that a node refused, and that the client did not repeat.
    pub refused: u64,
    /// Operations whose outcome stays unknown.
    pub unknown: u64,
    /// The number of repeated requests.
    pub asked_again: u64,
    /// The number of repeated commands in the log. The first occurrence of a command does not count.
    pub twice: u64,
    /// Operations of sessions that had expired.
    pub expired: u64,
    /// Client histories whose check was given up.
    pub undecided: u64,
    /// The nodes that have reported the outcome of a command.
    pub by: NodeSet,
}

impl Tally {
    /// Adds the counts of another run.
    pub const fn merge(&mut self, other: &Self) {
        self.answered += other.answered;
        self.refused += other.refused;
        self.unknown += other.unknown;
        self.asked_again += other.asked_again;
        self.twice += other.twice;
        self.expired += other.expired;
        self.undecided += other.undecided;
        self.by = self.by.union(other.by);
    }
}

/// The history of all clients.
#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    pub(super) history: History,
    pub(super) tally: Tally,
    /// The first answer to each write, by the number of the operation.
    answers: BTreeMap<u64, Written>,
    /// For each slot, the digest of the state after all slots below it, and the first node that reported this state.
    digests: BTreeMap<Slot, (NodeId, u64)>,
    /// The first slot that no node has applied.
    pub(super) next: u64,
    /// The commands in the log, by session and sequence number.
    commands: BTreeSet<(u64, u64)>,
}

impl Record {
    /// A client no longer waits for this call. `call` is `None` if the client did not wait for an operation on a key.
    pub(super) fn ends(&mut self, call: Option<Call>) {
        match call.as_ref().map(|call| call.end) {
            Some(End::Returned(_)) => self.tally.answered += 1,
            Some(End::Failed(_)) => self.tally.refused += 1,
            Some(End::Unknown) => self.tally.unknown += 1,
            None => {}
        }
        self.history.calls.extend(call);
    }

    /// Checks that all answers to a write are the same: from every node, to every attempt, and also if no client waits
    /// for the answer any more.
    pub(super) fn is_answered(&mut self, token: u64, reply: &Reply) {
        if let Reply::Done(Outcome::Wrote(written)) = reply {
            let operation = operation_of(token);
            let first = *self.answers.entry(operation).or_insert(*written);
            if first != *written {
                self.history
                    .complain(format!("operation {operation} got two different responses: {first:?} and {written:?}"));
            }
        }
    }

    /// Checks that nodes with the same applied slots have the same state.
    pub(super) fn has_applied(&mut self, id: NodeId, applied: Slot, digest: u64) {
        let (other, first) = *self.digests.entry(applied).or_insert((id, digest));
        if first != digest {
            self.history
                .complain(format!("{other} and {id} have applied all slots below {applied}, but their states differ"));
        }
    }

    /// A node has applied an entry. Only the first node that applies a slot counts here, because the invariants check
    /// that all nodes have the same entry in it.
    pub(super) fn applied(&mut self, slot: Slot, entry: &Entry<Batch>) {
        if slot.0 < self.next {
            return;
        }
        self.next = slot.0 + 1;
        let Entry::Command(batch) = entry else { return };
        for command in batch.commands() {
            if let Ok(Command::Do { session, sequence, .. }) = command {
                self.tally.twice += u64::from(!self.commands.insert((session.0, sequence)));
            }
        }
    }

    /// All keys in the history, and the key `more`.
    pub(super) fn keys(&self, more: &str) -> BTreeSet<String> {
        self.history.calls.iter().map(|call| call.key.clone()).chain([more.to_owned()]).collect()
    }

    /// The last key in the history to which clients only append. If there is none yet, `list1.0`.
    pub(super) fn a_list(&self) -> String {
        let key = self.history.calls.iter().map(|call| &call.key).rfind(|key| key.starts_with(LIST));
        key.cloned().unwrap_or_else(|| format!("{LIST}1.0"))
    }

    /// The first problem, if there is one. `calls` also contains the calls that still wait for an answer.
    pub(super) fn complaint(&mut self, calls: &[Call]) -> Option<String> {
        check_appends(calls).wrong.into_iter().next().into_iter().for_each(|what| self.history.complain(what));
        self.history.complaint(calls)
    }
}

/// The beginning of all keys to which clients only append.
pub(super) const LIST: &str = "list";
