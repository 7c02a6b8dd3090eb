//! What a node does besides proposing and voting when it handles commands, proposals and votes.

use alloc::vec::Vec;

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Request},
};
use paxos_process::{NodeId, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Proposes commands that have arrived together.
    pub(crate) fn propose_all(&mut self, commands: Vec<V>, out: &mut Effects<V>) {
        let is_change = |command| self.members.as_ref().is_some_and(|members| members.recognise(command).is_some());
        if self.proposer.leads().is_some() && !(self.members.is_some() && commands.iter().any(is_change)) {
            self.proposer.propose_all(commands, out);
        } else {
            commands.into_iter().for_each(|command| self.request(Request::Propose(command), out));
        }
        self.check_invariants();
    }

    /// This node has handled a proposal. `voted` is true if its acceptor has voted for it.
    #[inline(always)]
    pub(crate) fn proposed(&mut self, from: NodeId, ballot: Ballot, voted: bool, chosen: Slot, out: &mut Effects<V>) {
        self.yield_to(self.acceptor.promised(), out);
        if voted {
            self.detector.voted_for(from, out);
        }
        if voted || self.acceptor.is_recovering() {
            self.learn(out, |learner, out| learner.commit_up_to(ballot, chosen, out));
        }
    }

    /// An acceptor has voted in this ballot, in `first` and perhaps in the slots after it.
    #[inline(always)]
    pub(crate) fn voted(&mut self, from: NodeId, ballot: Ballot, first: Slot) {
        // On a slow link, the answers to heartbeats wait behind proposals, but the votes show that the node runs.
        if from != self.id && self.proposer.leads() == Some(ballot) {
            self.detector.alive(from);
        }
        self.spare(from, first, ballot);
    }
}
