//! Lets the checkers, the test tools that verify the safety of a run, observe the log and its layers. They work with
//! protocol-independent [`Fact`]s, such as "this acceptor has voted for this value".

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

    /// The fact that sending `message` establishes, if any.
    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message.clone() {
            Message::Prepare { ballot, .. } => Some(Fact::Opened { ballot }),
            Message::Promise { ballot, .. } => {
                // The message contains only the requested votes, whereas the fact lists all of them.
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

    /// The fact that `output` reports to the application, if any.
    fn told(&self, output: &Output<V>) -> Option<Fact<Entry<V>>> {
        output.fact()
    }

    /// The value that `request` proposes, if any.
    fn wanted(request: &Request<V>) -> Option<Entry<V>> {
        request.wanted()
    }

    /// The number of the read that `request` starts, if any.
    fn read(request: &Request<V>) -> Option<u64> {
        request.read()
    }

    /// The values that can be chosen although no client has proposed them.
    fn implicit_values() -> Vec<Entry<V>> {
        vec![Entry::Noop]
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(Slot(0), Slot::END)
    }

    /// The acceptor's promise, and its votes from `first_slot` to `last_slot`, inclusive.
    fn memory_of(&self, first_slot: Slot, last_slot: Slot) -> Memory<Entry<V>> {
        let votes_in_range = self.votes.range(first_slot..).take_while(|(slot, _)| **slot <= last_slot);
        let votes = votes_in_range.map(|(slot, vote)| (*slot, vote.clone())).collect();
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

/// The read layer adds no messages or records, so the checkers observe the log below it.
impl<L: Log + Observed> Wrapper for Reads<L> {
    type Inner = L;

    fn inner(&self) -> &L {
        self.log()
    }
}

/// A log with membership changes reports the same facts as its [`Replica`], along with its members.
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

    fn implicit_values() -> Vec<Entry<V>> {
        Replica::implicit_values()
    }

    /// The initial members, as text.
    fn initial_members(&self) -> Option<String> {
        Some(self.members.first().members.to_string())
    }

    /// The membership change that `value` contains, if any, as text.
    fn membership_change(&self, value: &Entry<V>) -> Option<String> {
        Some(self.members.change(value)?.to_string())
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(Slot(0), Slot::END)
    }

    /// Like the replica's `memory_of`, but `from` is the first slot whose chosen value isn't stored, and earlier votes
    /// are omitted. A vote for `Settle`, which lets the old voters stop, requires the earlier values to be on disk, so
    /// the checkers must see how much of the log is stored.
    fn memory_of(&self, first_slot: Slot, last_slot: Slot) -> Memory<Entry<V>> {
        let log = self.replica();
        let first_missing = log.delivered.and_later().find(|slot| !log.chosen.contains_key(slot)).unwrap_or(Slot::END);
        Memory { from: first_missing, ..log.memory_of(first_slot.max(first_missing), last_slot) }
    }

    fn phase(message: &Message<V>) -> Phase {
        Replica::phase(message)
    }
}
