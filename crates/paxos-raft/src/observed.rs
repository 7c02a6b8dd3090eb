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
    type Decree = Entry<V>;

    const GIVES_UP_VOTES: bool = true;

    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message {
            Message::RequestVote { term, .. } => Some(Fact::Opened { ballot: to_ballot(*term) }),
            Message::Vote { term } => {
                let Memory { from, votes, .. } = self.memory();
                Some(Fact::Promised { ballot: to_ballot(*term), from, votes })
            }
            Message::AppendEntries { term, before, entry: Some((_, value)), .. } => Some(Fact::Proposed {
                slot: before.end,
                ballot: to_ballot(*term),
                value: value.clone(),
                quorum: if let Role::Leader(leader) = &self.role { leader.votes } else { return None },
            }),
            Message::Appended { term, matched, .. } => {
                let last = self.log.position(*matched).filter(|last| last.term == *term)?;

                // Omit the votes for slots that this node knows are committed, but always include the last slot so that
                // its vote is checked.
                let from = self.chosen.min(Slot(last.end.0.saturating_sub(1)));
                let values =
                    (from.0..last.end.0).map(|slot| self.log.entry(Slot(slot)).map(|(_, value)| value.clone()));
                Some(Fact::VotedAll { ballot: to_ballot(*term), from, values: values.collect::<Option<Vec<_>>>()? })
            }
            // A batch yields one fact for each of its entries.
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

    fn first_members(&self) -> Option<String> {
        self.members.describe_initial()
    }

    fn change_of_members(&self, value: &Entry<V>) -> Option<String> {
        self.members.describe_change(value)
    }

    fn is_searched(timer: Timer) -> bool {
        matches!(timer, Timer::Heartbeat | Timer::Election) // see the same method of `paxos_multi::Replica`
    }

    fn memory(&self) -> Memory<Entry<V>> {
        self.memory_of(self.log.first(), self.log.end())
    }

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
