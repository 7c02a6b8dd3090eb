//! Translates the messages and outputs of the log and its layers into facts for the checkers.

use alloc::{
    string::{String, ToString},
    vec,
    vec::Vec,
};

use paxos_messages::{
    Fact, Memory, Observed, Phase, Slot, Wrapper,
    multi::{Entry, Output, Request},
};
use paxos_process::Value;

use crate::{Changing, Log, Message, Reads, Replica};

impl<V: Value> Observed for Replica<V> {
    type Decree = Entry<V>;

    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message.clone() {
            Message::Prepare { ballot, .. } => Some(Fact::Opened { ballot }),
            Message::Promise { ballot, .. } => {
                Some(Fact::Promised { ballot, from: Slot(0), votes: self.memory().votes })
            }
            Message::Accept { ballot, slot, value } => {
                let quorum = self.lead.iter().flat_map(|lead| lead.promises.keys().copied()).collect();
                Some(Fact::Proposed { slot, ballot, value, quorum })
            }
            Message::Accepted { slot, .. } => Some(Fact::Voted { slot, vote: self.votes.get(&slot)?.clone() }),
            Message::Refused { .. } | Message::Heartbeat { .. } | Message::Alive { .. } | Message::Learn { .. } => None,
        }
    }

    fn told(&self, output: &Output<V>) -> Option<Fact<Entry<V>>> {
        output.fact()
    }

    fn wanted(request: &Request<V>) -> Option<Entry<V>> {
        request.wanted()
    }

    fn read(request: &Request<V>) -> Option<u64> {
        request.read()
    }

    fn unasked() -> Vec<Entry<V>> {
        vec![Entry::Noop]
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(Slot(0), Slot::END)
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<V>> {
        let votes = self.votes.range(first..).take_while(|(slot, _)| **slot <= last);
        let votes = votes.map(|(slot, vote)| (*slot, vote.clone())).collect();
        Memory { promised: self.promised, promises: Vec::new(), from: Slot(0), votes }
    }

    fn phase(message: &Message<V>) -> Phase {
        match message {
            Message::Prepare { .. } | Message::Promise { .. } | Message::Refused { .. } => Phase::Elect,
            Message::Accept { .. } => Phase::Propose,
            Message::Accepted { .. } => Phase::Decide,
            Message::Heartbeat { .. } | Message::Alive { .. } | Message::Learn { .. } => Phase::Learn,
        }
    }
}

impl<L: Log + Observed> Wrapper for Reads<L> {
    type Inner = L;

    fn inner(&self) -> &L {
        self.log()
    }
}

impl<V: Value> Observed for Changing<V> {
    type Decree = Entry<V>;

    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        self.replica().said(message)
    }

    fn told(&self, output: &Output<V>) -> Option<Fact<Entry<V>>> {
        output.fact()
    }

    fn wanted(request: &Request<V>) -> Option<Entry<V>> {
        request.wanted()
    }

    fn read(request: &Request<V>) -> Option<u64> {
        request.read()
    }

    fn unasked() -> Vec<Entry<V>> {
        Replica::unasked()
    }

    fn first_members(&self) -> Option<String> {
        Some(self.members.first().members.to_string())
    }

    fn change_of_members(&self, value: &Entry<V>) -> Option<String> {
        Some(self.members.change(value)?.to_string())
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(Slot(0), Slot::END)
    }

    /// A vote for `Settle` requires the earlier values to be on disk, so the checkers must see how much of the log is
    /// stored.
    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<V>> {
        let log = self.replica();
        let first_missing = log.delivered.and_later().find(|slot| !log.chosen.contains_key(slot)).unwrap_or(Slot::END);
        Memory { from: first_missing, ..log.memory_of(first.max(first_missing), last) }
    }

    fn phase(message: &Message<V>) -> Phase {
        Replica::phase(message)
    }
}
