//! From records to the state of an acceptor of a log, and back.

use alloc::vec::Vec;

use paxos_messages::{Ballot, Slot, multi::Record};
use paxos_process::Value;

use super::Acceptor;

impl<V: Value> Acceptor<V> {
    /// Applies a record of the log or of a checkpoint.
    pub(super) fn restore(&mut self, record: Record<V>) {
        match record {
            Record::Promised(ballot) => {
                assert!(self.promised < Some(ballot), "PromisesOnlyGrow: promised {ballot} after {:?}", self.promised);
                self.promised = Some(ballot);
            }
            Record::Accepted(slot, vote) => {
                self.has_voted(vote.ballot);
                self.votes.insert(slot, vote);
            }
            Record::AcceptedAll(proposals) => {
                self.has_voted(proposals.ballot());
                self.votes.insert_all(proposals.slots().start, proposals.votes());
            }
            Record::Forgotten(_) => *self = Self { from: self.from, ..Self::without_memory() },
            Record::Recalled(promised, from) => {
                if !self.mute {
                    self.voted = promised.max(self.voted); // this record belongs to a checkpoint
                }
                self.promised = promised.max(self.promised);
                self.forget_below(from);
                self.mute = false;
            }
            _ => {} // records of other roles
        }
        self.votes.forget_below(self.from);
        self.check_invariants();
    }

    /// The records of a checkpoint are, in this order:
    ///
    /// 1. The votes, in the order of their ballots.
    /// 2. `Recalled`, in place of the removed votes. It has the ballot of the highest vote, and the first slot that is not
    ///    known to be chosen. Without it, the acceptor would report a chosen slot as empty.
    /// 3. The promise, if it is higher than all votes.
    /// 4. `Forgotten(0)`, if the acceptor is recovering.
    pub(super) fn records(&self) -> Vec<Record<V>> {
        let mut votes: Vec<_> = self.votes.iter().collect();
        votes.sort_by_key(|(slot, vote)| (vote.ballot, *slot));
        let votes = votes.into_iter().map(|(slot, vote)| Record::Accepted(slot, vote.clone()));
        let removed = (Slot(0) < self.from).then_some(Record::Recalled(self.voted, self.from));
        let promise = self.promised.filter(|_| self.voted < self.promised).map(Record::Promised);
        votes.chain(removed).chain(promise).chain(self.mute.then_some(Record::Forgotten(0))).collect()
    }

    /// A record shows a vote in this ballot.
    fn has_voted(&mut self, ballot: Ballot) {
        assert!(self.promised <= Some(ballot), "PromisesOnlyGrow: voted in {ballot} after {:?}", self.promised);
        (self.promised, self.voted) = (Some(ballot), Some(ballot));
    }
}
