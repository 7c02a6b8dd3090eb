//! Elections: the votes (§5.2), the restriction on them (§5.4.1), and the pre-vote.

use paxos_messages::multi::Output;
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::{Joint, Quorums};

use crate::{Effects, Leading, Message, Position, Record, Replica, Term, replica::Role};

impl<V: Value> Replica<V> {
    /// The election timer of a follower or a candidate has fired. It asks the voters whether they would vote for it.
    pub(crate) fn ask_before(&mut self, out: &mut Effects<V>) {
        let had = self.detector.leader();
        self.role = Role::Follower;
        let alone = self.detector.on_election_timeout(out);
        let (others, round, last) = (self.other_voters(), self.detector.round(), self.log.last());
        if !others.is_empty() && self.may_lead() {
            out.send(others, Message::PreVote { round, last });
        }
        if alone {
            self.campaign(out);
        } else if had.is_some() {
            out.emit(Output::Follows { leader: None });
        }
    }

    fn other_voters(&self) -> NodeSet {
        self.voters().members().without(self.id)
    }

    // ANCHOR: before
    /// Another node receives no messages from a leader, and asks whether this node would vote for it (dissertation,
    /// §9.6). This node answers only if it would. So a node that cannot win does not start an election: it does not
    /// raise the term of the others, and does not interrupt a working leader.
    pub(crate) fn asked_before(&self, from: NodeId, round: u64, last: Position, out: &mut Effects<V>) {
        if self.detector.is_willing() && self.log.last() <= last {
            out.send(NodeSet::only(from), Message::Willing { round, term: self.term });
        }
    }
    // ANCHOR_END: before

    // ANCHOR: campaign
    /// Starts a new term, and votes for this node in it. The vote is on disk before any other node receives the term.
    /// So this node never asks for votes twice in the same term, with two different logs.
    pub(crate) fn campaign(&mut self, out: &mut Effects<V>) {
        let Some(term) = self.term.0.checked_add(1).map(Term) else { return };
        if self.leads().is_some() || !self.may_lead() || !self.detector.may_campaign() {
            return;
        }
        (self.term, self.voted, self.role) = (term, Some(self.id), Role::Candidate(NodeSet::EMPTY));
        out.persist(Record::Voted(term, self.id));
        if !self.other_voters().is_empty() {
            out.send_after_sync(self.other_voters(), Message::RequestVote { term, last: self.log.last() });
        }
        out.send_after_sync(NodeSet::only(self.id), Message::Vote { term });
        self.detector.election_goes_on(out);
    }
    // ANCHOR_END: campaign

    // ANCHOR: vote
    /// A candidate asks for a vote in this term. This node votes for the first candidate whose log is at least as
    /// up-to-date as the log of this node (§5.4.1). Every chosen entry is in the logs of a quorum, and every leader
    /// needs the vote of at least one of these nodes. So a leader has all chosen entries, and votes need not report
    /// any.
    pub(crate) fn asked(&mut self, from: NodeId, last: Position, out: &mut Effects<V>) {
        if self.voted.is_none() && self.log.last() <= last {
            self.voted = Some(from);
            out.persist(Record::Voted(self.term, from));
            // A node that has voted for another candidate does not start an election until its timer fires again.
            self.detector.election_goes_on(out);
        }
        if self.voted == Some(from) && from != self.id {
            out.send_after_sync(NodeSet::only(from), Message::Vote { term: self.term });
        }
    }

    /// Counts a vote. If there are enough votes, this node becomes the leader.
    ///
    /// A ballot of Paxos contains the ID of its proposer, but a term does not. So there must be no second leader in the
    /// same term. The votes of a quorum are enough only if the nodes that have not voted for this one are not a quorum.
    /// With majorities this is always true. With other quorums, two phase-1 quorums may have no common node. Then more
    /// votes can be necessary. During a change of members, this must hold in both sets of voters.
    pub(crate) fn vote(&mut self, from: NodeId, out: &mut Effects<V>) {
        let Role::Candidate(votes) = &mut self.role else { return };
        votes.insert(from);
        let (votes, Joint { first, next }) = (*votes, self.voters());
        let elects = |set: Quorums| set.is_phase1(votes) && !set.is_phase1(set.members().difference(votes));
        if elects(first) && next.is_none_or(elects) {
            self.role = Role::Leader(Leading::new(votes, self.others(), self.log.end()));
            self.detector.elected(out);
            self.begin(out);
        }
    }
    // ANCHOR_END: vote

    /// Another node leads in this term, so this node follows it. If this node has asked for votes in this term, it has
    /// lost.
    ///
    /// # Panics
    ///
    /// If this node also leads in this term. Then two quorums have voted in the same term.
    pub(crate) fn follow(&mut self, leader: NodeId, out: &mut Effects<V>) {
        assert!(self.leads().is_none(), "Election Safety: this node and {leader} both lead in {}", self.term);
        (self.role, self.unanswered) = (Role::Follower, None);
        if self.detector.heard(leader, out) {
            out.emit(Output::Follows { leader: Some(leader) });
        }
    }

    /// This node becomes a follower. If it was the leader, it gives up its waiting reads and informs its application.
    pub(crate) fn step_down(&mut self, out: &mut Effects<V>) {
        let led = self.leads().is_some();
        self.role = Role::Follower;
        if led {
            self.detector.deposed(out);
            self.reads.give_up(None, out);
            out.emit(Output::Follows { leader: None });
        }
    }
}
