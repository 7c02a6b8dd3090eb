//! Translates a replica's messages and outputs into [`Fact`]s for the invariant checkers. Each slot has its own
//! instance of a single-decree protocol, so this file labels the instance's facts with that slot.

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Fact, Memory, Observed, Phase, Slot,
    multi::{Entry, Output, Request},
};
use paxos_process::Value;

use crate::{Decision, Message, Replica, instance::Instance};

/// Sets the slot in a fact reported by an instance, which doesn't know its own slot.
fn with_slot<V>(slot: Slot, fact: Fact<V>) -> Fact<V> {
    let votes_with_slot = |votes: Vec<_>| votes.into_iter().map(|(_, vote)| (slot, vote)).collect();
    match fact {
        Fact::Promised { ballot, votes, .. } => Fact::Promised { ballot, from: slot, votes: votes_with_slot(votes) },
        Fact::Proposed { ballot, value, quorum, .. } => Fact::Proposed { slot, ballot, value, quorum },
        Fact::Voted { vote, .. } => Fact::Voted { slot, vote },
        other => other,
    }
}

impl<V: Value, D: Decision<Entry<V>>> Observed for Replica<D, V> {
    type Decree = Entry<V>;

    const PROMISES_EACH_SLOT: bool = true;

    /// Returns the fact that becomes true when this node sends `message`.
    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        let Message::Instance(slot, message) = message else { return None };
        self.instances.get(*slot)?.protocol.said(message).map(|fact| with_slot(*slot, fact))
    }

    /// Returns the fact that `output` reports to the application.
    fn told(&self, output: &Output<V>) -> Option<Fact<Entry<V>>> {
        output.fact()
    }

    /// Returns the value that `request` proposes, if any.
    fn wanted(request: &Request<V>) -> Option<Entry<V>> {
        request.wanted()
    }

    /// Returns the ID of the read that `request` starts, if any.
    fn read(request: &Request<V>) -> Option<u64> {
        request.read()
    }

    /// Returns the values that can be chosen although no client proposed them.
    fn implicit_values() -> Vec<Entry<V>> {
        vec![Entry::Noop]
    }

    /// Returns the promises and votes in all unlearned slots.
    fn memory(&self) -> Memory<Entry<V>> {
        self.collect_memory(self.instances.iter())
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<V>> {
        self.collect_memory(self.instances.iter_from(first).take_while(|(slot, _)| *slot <= last))
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}

impl<V: Value, D: Decision<Entry<V>>> Replica<D, V> {
    /// Collects the promises and votes that these instances must keep across a restart.
    fn collect_memory<'a>(&self, instances: impl Iterator<Item = (Slot, &'a Instance<D>)>) -> Memory<Entry<V>>
    where
        D: 'a,
    {
        let mut promises = Vec::new();
        let mut votes = Vec::new();
        for (slot, instance) in instances {
            let memory = instance.protocol.memory();
            promises.extend(memory.promised.map(|ballot| (slot, ballot)));
            votes.extend(memory.votes.into_iter().map(|(_, vote)| (slot, vote)));
        }

        Memory { promised: None, promises, from: self.learned(), votes }
    }
}
