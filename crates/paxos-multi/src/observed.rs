//! Implements [`Observed`], which translates a replica's messages and outputs into the facts that simulations and the
//! model checker test against the invariants.

use alloc::{string::String, vec, vec::Vec};

use paxos_messages::{
    Fact, Memory, Observed, Phase, Slot, Tunable, Vote,
    multi::{Entry, Message, Output, Request, Timer, Until},
};
use paxos_process::Value;

use crate::Replica;

impl<V: Value> Observed for Replica<V> {
    type Decree = Entry<V>;

    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message {
            // A keep-alive in a long election asks for no slots, so it doesn't count as opening a ballot.
            Message::Prepare { from: Slot::END, .. } if self.uses_keep_alives() => None,
            Message::Prepare { ballot, .. } => Some(Fact::Opened { ballot: *ballot }),
            // A reply with several pages is a single promise, which the checkers see in full when its last page is
            // sent.
            Message::Promise { until: Until::Next(_), .. } => None,
            Message::Promise { ballot, .. } => {
                let Memory { from, votes, .. } = self.memory();
                Some(Fact::Promised { ballot: *ballot, from, votes })
            }
            Message::Accept { ballot, slot, value, .. } => Some(Fact::Proposed {
                slot: *slot,
                ballot: *ballot,
                value: value.clone(),
                quorum: self.proposer().promised_by(),
            }),
            Message::Accepted { ballot, slot } => {
                let vote = self.acceptor().accepted(*slot).filter(|vote| vote.ballot == *ballot);
                let value = vote.map(|vote| &vote.value).or_else(|| self.learner().chosen(*slot))?.clone();
                Some(Fact::Voted { slot: *slot, vote: Vote { ballot: *ballot, value } })
            }
            // Each proposal and each vote in a batch is a separate fact.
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

    fn unasked() -> Vec<Entry<V>> {
        vec![Entry::Noop]
    }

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

    fn first_members(&self) -> Option<String> {
        self.members.describe_initial()
    }

    fn change_of_members(&self, value: &Entry<V>) -> Option<String> {
        self.members.describe_change(value)
    }

    fn is_searched(timer: Timer) -> bool {
        // Searches can skip `Suspicion`: without leases, it only makes a follower reply to a `Probe`, and `Election`
        // has the same effect. They also omit `Lease`, and leases altogether, because leases depend on clocks and a
        // search doesn't model time.
        matches!(timer, Timer::Heartbeat | Timer::Election)
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.acceptor().memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<V>> {
        self.acceptor().memory_of(first, last)
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
