//! Records what the clients and nodes of a simulated key-value store report, and checks it. The client history must be
//! linearizable, all responses to one write must agree, and nodes that have applied the same slots must have the same
//! state.

use std::collections::{BTreeMap, BTreeSet};

use paxos_judge::{Call, End, check_appends};
use paxos_kv::{Batch, Command, Outcome, Reply, SessionId, Written};
use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet};

use super::client::operation_number;
use crate::simulated::History;

/// Counts that show whether the faults have affected the clients. A fault that affects no client tests nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of operations that received a response.
    pub completed: u64,
    /// The number of operations that a node rejected and the client didn't retry.
    pub rejected: u64,
    /// The number of operations whose outcome is unknown.
    pub unknown: u64,
    /// The number of requests that were retries.
    pub retries: u64,
    /// The number of duplicate commands in the log, not counting the first occurrence of each.
    pub duplicates: u64,
    /// The number of operations that failed because their session had expired.
    pub expired: u64,
    /// The number of client histories on which the linearizability checker gave up.
    pub undecided: u64,
    /// The nodes that have reported the outcome of a command.
    pub responding_nodes: NodeSet,
}

impl Tally {
    /// Adds the counts from another run.
    pub const fn merge(&mut self, other: &Self) {
        self.completed += other.completed;
        self.rejected += other.rejected;
        self.unknown += other.unknown;
        self.retries += other.retries;
        self.duplicates += other.duplicates;
        self.expired += other.expired;
        self.undecided += other.undecided;
        self.responding_nodes = self.responding_nodes.union(other.responding_nodes);
    }
}

/// Everything that has been observed during one run.
#[derive(Clone, Debug, Default)]
pub(super) struct Observations {
    pub(super) history: History,
    pub(super) tally: Tally,
    /// The first response to each write, by operation number.
    first_responses: BTreeMap<u64, Written>,
    /// For each slot, the first node that reported its state after applying all slots below it, and the digest of that
    /// state.
    digests: BTreeMap<Slot, (NodeId, u64)>,
    /// The first slot that no node has applied.
    pub(super) first_unapplied_slot: u64,
    /// The `(session, sequence number)` of every command in the log.
    logged_commands: BTreeSet<(u64, u64)>,
}

impl Observations {
    /// Adds a finished or abandoned call to the history. `call` is `None` if the client had no pending operation on a
    /// key.
    pub(super) fn finish_call(&mut self, call: Option<Call>) {
        match call.as_ref().map(|call| call.end) {
            Some(End::Returned(_)) => self.tally.completed += 1,
            Some(End::Failed(_)) => self.tally.rejected += 1,
            Some(End::Unknown) => self.tally.unknown += 1,
            None => {}
        }
        self.history.calls.extend(call);
    }

    /// Checks that all responses to a write are identical, across all nodes and attempts, even if the client is no
    /// longer waiting.
    pub(super) fn check_response(&mut self, token: u64, reply: &Reply) {
        if let Reply::Done(Outcome::Wrote(written)) = reply {
            let operation = operation_number(token);
            let first_response = *self.first_responses.entry(operation).or_insert(*written);
            if first_response != *written {
                self.history.report_problem(format!(
                    "operation {operation} got two different responses: {first_response:?} and {written:?}"
                ));
            }
        }
    }

    /// Checks that nodes that have applied the same slots have the same state.
    pub(super) fn check_digest(&mut self, id: NodeId, first_unapplied: Slot, digest: u64) {
        let (first_node, first_digest) = *self.digests.entry(first_unapplied).or_insert((id, digest));
        if first_digest != digest {
            self.history.report_problem(format!(
                "{first_node} and {id} have applied all slots below {first_unapplied}, but their states differ"
            ));
        }
    }

    /// Counts the duplicate commands in an entry that a node has applied. Only the first node to apply a slot is
    /// counted, because the invariants check that all nodes have the same entry there.
    pub(super) fn on_applied(&mut self, Slot(slot): Slot, entry: &Entry<Batch>) {
        if slot < self.first_unapplied_slot {
            return;
        }
        self.first_unapplied_slot = slot + 1;

        let Entry::Command(batch) = entry else { return };
        for command in batch.commands() {
            if let Ok(Command::Do { session: SessionId(session), sequence, .. }) = command {
                let is_duplicate = !self.logged_commands.insert((session, sequence));
                self.tally.duplicates += u64::from(is_duplicate);
            }
        }
    }

    /// Returns all keys in the history, plus `extra_key`.
    pub(super) fn keys(&self, extra_key: &str) -> BTreeSet<String> {
        self.history.calls.iter().map(|call| call.key.clone()).chain([extra_key.to_owned()]).collect()
    }

    /// Returns the append-only key that was used most recently, or `list1.0` if none has been used.
    pub(super) fn latest_list_key(&self) -> String {
        let key = self.history.calls.iter().map(|call| &call.key).rfind(|key| key.starts_with(LIST_KEY_PREFIX));
        key.cloned().unwrap_or_else(|| format!("{LIST_KEY_PREFIX}1.0"))
    }

    /// Checks the appends and the linearizability of `calls`, and returns the first problem found during the run.
    /// `calls` includes the calls that are still pending.
    pub(super) fn find_problem(&mut self, calls: &[Call]) -> Option<String> {
        if let Some(problem) = check_appends(calls).wrong.into_iter().next() {
            self.history.report_problem(problem);
        }
        self.history.find_problem(calls)
    }
}

/// The prefix of the append-only keys.
pub(super) const LIST_KEY_PREFIX: &str = "list";
