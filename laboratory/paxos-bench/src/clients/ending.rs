//! The end of the workload, its continuation, and the reads after the crash of all nodes. At last, the client history
//! is checked.

use std::{collections::BTreeSet, mem::take};

use paxos_judge::{Action, Call, End};

use super::Clients;
use crate::{Arrivals, Operation, Time};

impl Clients {
    /// Ends the workload. Operations that are already due still begin, however late. Without them, the slowest
    /// operations would be missing in every percentile.
    pub(crate) const fn stop(&mut self) {
        self.stopped = true;
    }

    /// Continues the same workload after a pause, when no client waits for an answer.
    pub(crate) fn go_on(&mut self) {
        self.stopped = false;
        if let Arrivals::Counted(most) = &mut self.setting.workload.arrivals {
            *most += self.operations.len() as u64;
        }
        self.begin();
    }

    /// Drops all operations that still wait for a free client. They count as never begun.
    pub(crate) fn give_up(&mut self) {
        self.never_begun.extend(self.late.iter_mut().flat_map(take));
    }

    /// Ends the workload at once. Operations without an answer are abandoned, so their outcome stays unknown. Clients
    /// without a session continue to open one.
    pub(crate) fn let_go(&mut self) {
        self.stop();
        self.give_up();
        for client in 0..self.clients.len() {
            if self.clients[client].doing.take_if(|doing| doing.operation.is_some()).is_some() {
                self.clients[client].name = self.name();
            }
        }
    }

    /// The keys of the latest answered operations: at most `most` keys.
    pub(crate) fn answered_last(&self, most: usize) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let answered = self.operations.iter().rev().filter(|operation| operation.answered.is_some());
        answered.map(|operation| &operation.key).filter(|key| seen.insert(*key)).take(most).cloned().collect()
    }

    /// Reads these keys. The reads become part of the client history.
    pub(crate) fn read(&mut self, keys: Vec<String>) {
        self.ending = true;
        let count = self.clients.len();
        keys.into_iter().enumerate().for_each(|(nth, key)| self.clients[nth % count].last.push(key));
        self.next_of_idle();
    }

    /// All operations, in the order in which they began, and for each operation that no client ever began, the time at
    /// which it was due.
    pub(crate) fn operations(&self) -> (Vec<Operation>, Vec<Time>) {
        (self.operations.clone(), self.never_begun.clone())
    }

    /// The client history for the linearizability checker. It leaves out reads that may return old values. An operation
    /// without an answer has an unknown outcome.
    pub(crate) fn history(&self) -> Vec<Call> {
        let judged = self.operations.iter().enumerate().filter(|(_, operation)| !operation.stale);
        judged.map(|(number, operation)| call(number, operation)).collect()
    }
}

fn call(number: usize, operation: &Operation) -> Call {
    let Operation { client, key, reads, sent, answered, found, .. } = operation;
    let action = if *reads {
        Action::Get { result: found.flatten().map(|number| number.to_string()) }
    } else {
        Action::put(number.to_string())
    };
    let end = answered.map_or(End::Unknown, End::Returned);
    Call { client: *client, key: key.clone(), action, invoke: *sent, end }
}
