//! Translates the messages and outputs of a replica into facts for the checkers. The steps of Raft become steps of
//! Paxos.
//!
//! | Raft | Paxos |
//! |---|---|
//! | a term | a ballot |
//! | a log whose last entry belongs to a term | a vote in this ballot for all entries of the log |
//! | only an up-to-date log can win an election | the vote with the highest ballot determines the value |
//! | only entries of the current term are counted | only votes of one ballot are counted |
//!
//! So the answer of a follower is a vote only if the last entry that it confirms belongs to the leader's term. (Howard
//! and Mortier, *Paxos vs Raft*, 2020, do the opposite: they describe Paxos in the terms of Raft.)
//!
//! Raft has one step that Paxos does not have. If the leader of a higher term has other entries at the end of the log,
//! the follower removes its own entries there, and its votes of lower terms with them. This is safe. The leader has
//! everything that was chosen in those terms. And because of the votes that elected it, nothing else can be chosen in
//! them.

use alloc::{string::String, vec, vec::Vec};

use paxos_messages::{
    Ballot, Fact, Memory, Observed, Phase, Slot, Vote,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{NodeId, Value};

use crate::{Message, Replica, Term, replica::Role};

/// A term as a ballot. A term does not contain the ID of its leader, so the ballot names no node.
const fn ballot(term: Term) -> Ballot {
    Ballot { round: term.0, node: NodeId(0) }
}

impl<V: Value> Observed for Replica<V> {
    type Decree = Entry<V>;

    const GIVES_UP_VOTES: bool = true;

    fn said(&self, message: &Message<V>) -> Option<Fact<Entry<V>>> {
        match message {
            Message::RequestVote { term, .. } => Some(Fact::Opened { ballot: ballot(*term) }),
            Message::Vote { term } => {
                let Memory { from, votes, .. } = self.memory();
                Some(Fact::Promised { ballot: ballot(*term), from, votes })
            }
            Message::AppendEntries { term, before, entry: Some((_, value)), .. } => Some(Fact::Proposed {
                slot: before.end,
                ballot: ballot(*term),
                value: value.clone(),
                quorum: if let Role::Leader(leading) = &self.role { leading.votes } else { return None },
            }),
            Message::Appended { term, matched, .. } => {
                let last = self.log.position(*matched).filter(|last| last.term == *term)?;
                // Votes for slots that this node knows to be chosen are left out. But the vote for the last slot is
                // always included, so that it is checked.
                let from = self.chosen.min(Slot(last.end.0.saturating_sub(1)));
                let values =
                    (from.0..last.end.0).map(|slot| self.log.entry(Slot(slot)).map(|(_, value)| value.clone()));
                Some(Fact::VotedAll { ballot: ballot(*term), from, values: values.collect::<Option<Vec<_>>>()? })
            }
            // Each proposal is a fact of its own.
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
        self.members.describe_first()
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
        let in_term = ballot(self.log.last().term);
        let slots = (first.max(self.log.first()).0..=last.0.min(self.log.end().0)).map(Slot);
        let votes = slots.filter_map(|slot| {
            let (_, value) = self.log.entry(slot)?;
            Some((slot, Vote { ballot: in_term, value: value.clone() }))
        });
        let promised = (Term(0) < self.term).then(|| ballot(self.term));
        Memory { promised, promises: Vec::new(), from: self.log.first(), votes: votes.collect() }
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
