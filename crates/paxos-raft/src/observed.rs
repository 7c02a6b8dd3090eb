//! Implements [`Observed`], which translates a replica's messages and outputs into the facts that simulations and the
//! model checker test against the invariants. The invariants are stated for Paxos, so each Raft concept is mapped to
//! its Paxos counterpart:
//!
//! | Raft | Paxos |
//! |---|---|
//! | a term | a ballot |
//! | a log whose last entry is from some term | a vote in that ballot for every entry in the log |
//! | only an up-to-date log can win an election | the vote with the highest ballot determines the value |
//! | only entries from the current term are counted | only votes in the same ballot are counted |
//!
//! A follower's reply is therefore a vote only if the last entry that it acknowledges is from the leader's term.
//! (Howard and Mortier, *Paxos vs Raft*, 2020, translate in the opposite direction and describe Paxos in Raft's terms.)
//!
//! One step in Raft has no counterpart in Paxos. If the end of a follower's log conflicts with the log of a leader in a
//! higher term, the follower deletes those entries, and with them its votes from lower terms. This is safe because the
//! leader has everything that was chosen in those terms, and the votes that elected it prevent anything else from being
//! chosen in them.

use alloc::{string::String, vec, vec::Vec};

use paxos_messages::{
    Ballot, Fact, Memory, Observed, Phase, Slot, Vote,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{NodeId, Value};

use crate::{Message, Replica, Term, replica::Role};

/// Converts a term to a ballot. A term doesn't include its leader's ID, so the ballot uses node 0 as a placeholder.
const fn to_ballot(term: Term) -> Ballot {
    Ballot { round: term.0, node: NodeId(0) }
}

impl<V: Value> Observed for Replica<V> {
    /// The type of the value that is chosen in each slot.
    type Decree = Entry<V>;

    /// A leader can truncate its followers' logs, which deletes their votes.
    const GIVES_UP_VOTES: bool = true;

    /// The fact that sending `message` establishes, if any.
    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message {
            Message::RequestVote { term, .. } => Some(Fact::Opened { ballot: to_ballot(*term) }),
            Message::Vote { term } => {
                let Memory { from: first_slot, votes, .. } = self.memory();
                Some(Fact::Promised { ballot: to_ballot(*term), from: first_slot, votes })
            }
            Message::AppendEntries { term, before, entry: Some((_, value)), .. } => {
                let Role::Leader(leader) = &self.role else { return None };
                let ballot = to_ballot(*term);
                Some(Fact::Proposed { slot: before.end, ballot, value: value.clone(), quorum: leader.votes })
            }
            Message::Appended { term, matched, .. } => {
                // The reply is a vote only if the last entry that it acknowledges is from the leader's term.
                let last = self.log.position(*matched).filter(|last| last.term == *term)?;

                // Omit the votes for slots that this node knows are committed, but always include the last slot so that
                // its vote is checked.
                let first_slot = self.chosen.min(Slot(last.end.0.saturating_sub(1)));
                let value_in = |slot| self.log.entry(slot).map(|(_, value)| value.clone());
                let values = (first_slot.0..last.end.0).map(Slot).map(value_in).collect::<Option<Vec<_>>>()?;
                Some(Fact::VotedAll { ballot: to_ballot(*term), from: first_slot, values })
            }
            // A batch yields one fact for each of its entries.
            _ => message.parts().map(|parts| Fact::All(parts.filter_map(|part| self.said(&part)).collect())),
        }
    }

    /// The fact that `output` reports to the application, if any.
    fn told(&self, output: &Output<V>) -> Option<Fact<Entry<V>>> {
        output.fact()
    }

    /// The entry that `request` proposes, if any.
    fn wanted(request: &Request<V>) -> Option<Entry<V>> {
        request.wanted()
    }

    fn read(request: &Request<V>) -> Option<u64> {
        request.read()
    }

    /// The values that can be chosen without any application proposing them: a new leader's no-op.
    fn implicit_values() -> Vec<Entry<V>> {
        vec![Entry::Noop]
    }

    fn initial_members(&self) -> Option<String> {
        self.members.describe_initial()
    }

    fn membership_change(&self, value: &Entry<V>) -> Option<String> {
        self.members.describe_change(value)
    }

    /// Whether the model checker and random runs fire `timer`.
    fn may_fire_in_search(timer: Timer) -> bool {
        // Without leases, `Election` has every effect that `Suspicion` has. Leases need a clock, which a search lacks.
        matches!(timer, Timer::Heartbeat | Timer::Election)
    }

    /// The term and the log, expressed as a Paxos acceptor's promise and votes.
    fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(self.log.first(), self.log.end())
    }

    /// Like `memory`, for the slots from `first` to `last`. Every entry counts as a vote in the term of the log's last
    /// entry.
    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Entry<V>> {
        let last_ballot = to_ballot(self.log.last().term);
        let slots = (first.max(self.log.first()).0..=last.0.min(self.log.end().0)).map(Slot);
        let votes = slots.filter_map(|slot| {
            let (_, value) = self.log.entry(slot)?;
            Some((slot, Vote { ballot: last_ballot, value: value.clone() }))
        });

        let promised = (self.term > Term(0)).then(|| to_ballot(self.term));
        Memory { promised, promises: Vec::new(), from: self.log.first(), votes: votes.collect() }
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
