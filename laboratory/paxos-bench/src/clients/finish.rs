//! The clients' part in the last steps of a run: stopping and resuming the workload, reading keys back after all nodes
//! have crashed, and producing the history for the linearizability checker.

use std::{collections::BTreeSet, mem::take};

use paxos_judge::{Action, Call, End};

use super::Clients;
use crate::{Arrivals, Operation, Time};

impl Clients {
    /// Stops the workload. Operations that are already due still start, however late, because otherwise the slowest
    /// operations would be missing from every percentile.
    pub(crate) const fn stop_workload(&mut self) {
        self.is_stopped = true;
    }

    /// Resumes the stopped workload. Call this when no request is in flight.
    pub(crate) fn resume_workload(&mut self) {
        self.is_stopped = false;
        if let Arrivals::Counted(limit) = &mut self.setting.workload.arrivals {
            *limit += self.operations.len() as u64;
        }
        self.start_workload();
    }

    /// Drops the operations that are still waiting for a free client, and counts them as never started.
    pub(crate) fn drop_backlog(&mut self) {
        self.never_started.extend(self.backlog.iter_mut().flat_map(take));
    }

    /// Stops the workload immediately and abandons the operations in flight, whose outcomes remain unknown. Clients
    /// that are opening a session keep trying.
    pub(crate) fn abort_workload(&mut self) {
        self.stop_workload();
        self.drop_backlog();

        for client in 0..self.clients.len() {
            let abandoned = self.clients[client].pending.take_if(|pending| pending.operation.is_some());
            if abandoned.is_some() {
                self.clients[client].id = self.next_client_id();
            }
        }
    }

    /// Returns up to `limit` distinct keys from the most recent operations that received a response.
    pub(crate) fn recently_used_keys(&self, limit: usize) -> Vec<String> {
        let mut seen_keys = BTreeSet::new();
        let completed = self.operations.iter().rev().filter(|operation| operation.answered.is_some());
        completed.map(|operation| &operation.key).filter(|key| seen_keys.insert(*key)).take(limit).cloned().collect()
    }

    /// Distributes reads of `keys` over the clients. The reads become part of the client history.
    pub(crate) fn start_final_reads(&mut self, keys: Vec<String>) {
        self.in_final_reads = true;
        let client_count = self.clients.len();
        for (index, key) in keys.into_iter().enumerate() {
            self.clients[index % client_count].final_reads.push(key);
        }
        self.advance_idle_clients();
    }

    /// Returns all operations in the order in which they started, and the due times of those that never started.
    pub(crate) fn operations(&self) -> (Vec<Operation>, Vec<Time>) {
        (self.operations.clone(), self.never_started.clone())
    }

    /// Returns the client history for the linearizability checker. Stale reads are left out, and an operation without a
    /// response has an unknown outcome.
    pub(crate) fn history(&self) -> Vec<Call> {
        let checked_operations = self.operations.iter().enumerate().filter(|(_, operation)| !operation.stale);
        checked_operations.map(|(number, operation)| to_call(number, operation)).collect()
    }
}

/// Converts an operation to an entry in the history. A write's value is represented by the operation's `number`.
fn to_call(number: usize, operation: &Operation) -> Call {
    let Operation { client, key, reads: is_read, sent: sent_at, answered: responded_at, found, .. } = operation;
    let action = if *is_read {
        Action::Get { result: found.flatten().map(|write_number| write_number.to_string()) }
    } else {
        Action::put(number.to_string())
    };

    let end = responded_at.map_or(End::Unknown, End::Returned);
    Call { client: *client, key: key.clone(), action, invoke: *sent_at, end }
}
