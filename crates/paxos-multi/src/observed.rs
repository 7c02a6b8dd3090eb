//! Implements [`Observed`], which translates a replica's messages and outputs into the facts that simulations and the
//! model checker test against the invariants. `said` translates a sent message, `told` an output and `wanted` a
//! request.

use alloc::{string::String, vec, vec::Vec};

use paxos_messages::{
    Fact, Memory, Observed, Phase, Slot, Tunable, Vote,
    multi::{Entry, Message, Output, Request, Timer, Until},
};
use paxos_process::Value;

use crate::Replica;

impl<V: Value> Observed for Replica<V> {
    type Decree = Entry<V>;

    /// The fact that sending `message` establishes, if any.
    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message {
            // A keep-alive in a long election asks for no slots, so it doesn't count as opening a ballot.
            Message::Prepare { from: Slot::END, .. } if self.uses_keep_alives() => None,
            Message::Prepare { ballot, .. } => Some(Fact::Opened { ballot: *ballot }),
            // A long promise is split into several messages (pages). The checkers see it in full when the last page of
            // the reply is sent.
            Message::Promise { until: Until::Next(_), .. } => None,
            Message::Promise { ballot, .. } => {
                let Memory { from: first_slot, votes, .. } = self.memory();
                Some(Fact::Promised { ballot: *ballot, from: first_slot, votes })
            }
            Message::Accept { ballot, slot, value, .. } => Some(Fact::Proposed {
                slot: *slot,
                ballot: *ballot,
                value: value.clone(),
                quorum: self.proposer().promised_by(),
            }),
            Message::Accepted { ballot, slot } => {
                // The message omits the value. If the acceptor has already dropped its vote, the learner has the value.
                let vote = self.acceptor().accepted(*slot).filter(|vote| vote.ballot == *ballot);
                let value = vote.map(|vote| &vote.value).or_else(|| self.learner().chosen(*slot))?.clone();
                Some(Fact::Voted { slot: *slot, vote: Vote { ballot: *ballot, value } })
            }
            // Each proposal and each vote in a batch is a separate fact. All other messages have no parts and no fact.
            _ => message.parts().map(|parts| Fact::All(parts.filter_map(|part| self.said(&part)).collect())),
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

    /// A leader fills holes with no-ops, so they can be chosen although no application has proposed them.
    fn implicit_values() -> Vec<Entry<V>> {
        vec![Entry::Noop]
    }

    /// Creates a recovering replica with the same configuration as this one.
    fn without_memory(&self, incarnation: u64) -> Option<Self> {
        let replica = Self::without_memory(self.id, self.quorums, self.options, incarnation)
            .leased(self.detector.is_leased())
            .tuned(self.tuning())
            .with_equal_snapshots(self.learner.has_equal_snapshots())
            .probing_at_start(self.detector.probes_at_start());
        let replica = Self { thrifty: self.thrifty.clone(), ..replica };

        match self.members.commands() {
            Some(commands) => Some(replica.changeable(commands)),
            None => Some(replica),
        }
    }

    fn initial_members(&self) -> Option<String> {
        self.members.describe_initial()
    }

    fn membership_change(&self, value: &Entry<V>) -> Option<String> {
        self.members.describe_change(value)
    }

    fn may_fire_in_search(timer: Timer) -> bool {
        // The model checker's searches can skip `Suspicion`: without leases, it only makes a follower reply to a
        // `Probe`, and `Election` has the same effect. They also omit `Lease`, and leases altogether, because leases
        // depend on clocks and a search doesn't model time.
        matches!(timer, Timer::Heartbeat | Timer::Election)
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.acceptor().memory()
    }

    fn memory_of(&self, first_slot: Slot, last_slot: Slot) -> Memory<Entry<V>> {
        self.acceptor().memory_of(first_slot, last_slot)
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
