//! The acceptor. The lab 7 rules decide whether to promise or vote, and this file writes the records and sends the
//! replies.

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, NodeSet};

use super::{LogMessage, Node};
use crate::{Effects, Message, Record, Vote};

impl Node {
    pub(super) fn on_prepare(&mut self, from: NodeId, ballot: Ballot, first_slot: Slot, out: &mut Effects) {
        if Some(ballot) < self.implicit_promise {
            return self.refuse(from, out);
        }

        // A correct rule may refuse a retransmitted `Prepare`, but if the voters can change, the leader still needs the
        // promise.
        let votes_if_retransmitted =
            || (self.promised == Some(ballot)).then(|| self.log.votes.clone().into_iter().collect());
        let reported_votes = (self.rules.0.prepare)(&mut self.acceptor_state, ballot, first_slot);
        let Some(mut votes) = reported_votes.or_else(votes_if_retransmitted) else {
            return self.refuse(from, out);
        };
        self.promise(ballot, out);

        // A correct rule may report more votes than the leader needs. If it reports several in one slot, the map keeps
        // the last one, which has the highest ballot after sorting.
        votes.sort_by_key(|(_, vote)| vote.ballot);
        let votes = votes.into_iter().filter(|(slot, _)| *slot >= first_slot).collect();
        out.send_after_sync(NodeSet::only(from), Message::Log(LogMessage::Promise { ballot, votes }));
    }

    pub(super) fn on_accept(&mut self, from: NodeId, slot: Slot, vote: Vote, out: &mut Effects) {
        let ballot = vote.ballot;
        if Some(ballot) < self.implicit_promise || !(self.rules.0.accept)(&mut self.acceptor_state, slot, vote.clone())
        {
            return self.refuse(from, out);
        }

        self.promise(ballot, out);
        out.persist(Record::Accepted(slot, vote.clone()));
        out.send_after_sync(NodeSet::only(from), Message::Log(LogMessage::Accepted { ballot, slot }));
        self.store_vote(slot, vote);
    }

    /// Stores a vote in the log, unless the slot already holds one from a higher ballot.
    pub(super) fn store_vote(&mut self, slot: Slot, vote: Vote) {
        if self.log.votes.get(&slot).is_some_and(|stored| vote.ballot < stored.ballot) {
            self.late_vote = Some(vote);
        } else {
            self.log.votes.insert(slot, vote);
        }
    }

    /// Returns whether this node follows the leader of `ballot`. If it has promised a higher ballot, it replies
    /// `Refused`.
    pub(super) fn follow_or_refuse(&mut self, from: NodeId, ballot: Ballot, out: &mut Effects) -> bool {
        self.promise_implicitly(ballot, out);
        let is_following = self.promised == Some(ballot);
        if !is_following {
            self.refuse(from, out);
        }
        is_following
    }

    /// Promises a ballot without consulting the lab 7 rules, which only handle `Prepare` and `Accept`.
    pub(super) fn promise_implicitly(&mut self, ballot: Ballot, out: &mut Effects) {
        if self.promised < Some(ballot) {
            self.implicit_promise = Some(ballot);
            self.promise(ballot, out);
        }
    }

    /// Raises the promise to `ballot` if that is higher, in which case this node's own proposer steps down.
    fn promise(&mut self, ballot: Ballot, out: &mut Effects) {
        if self.promised < Some(ballot) {
            self.promised = Some(ballot);
            out.persist(Record::Promised(ballot));
            self.step_down(out);
        }
    }

    fn refuse(&self, proposer: NodeId, out: &mut Effects) {
        if let Some(promised) = self.promised {
            out.send(NodeSet::only(proposer), Message::Log(LogMessage::Refused { promised }));
        }
    }
}
