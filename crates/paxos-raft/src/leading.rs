//! How the nodes keep one leader: pre-votes before an election, heartbeats, and stepping down.

use alloc::collections::BTreeMap;

use paxos_messages::{
    Slot,
    multi::{Output, Timer},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Replica, Term, replica::Role};

/// Pre-votes.
impl<V: Value> Replica<V> {
    /// The election timer of a follower or a candidate has fired. It asks the voters whether they would vote for it.
    pub(crate) fn ask_for_pre_votes(&mut self, out: &mut Effects<V>) {
        let had = self.detector.leader();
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

    /// Another node receives no messages from a leader, and asks whether this node would vote for it (dissertation,
    /// §9.6). This node answers only if it would. So a node that cannot win does not start an election: it does not
    /// raise the term of the others, and does not interrupt a working leader.
    pub(crate) fn on_pre_vote(&mut self, from: NodeId, round: u64, last: Position, out: &mut Effects<V>) {
        if self.detector.is_willing() && self.log.last() <= last {
            out.send(NodeSet::only(from), Message::Willing { round, term: self.term });
        }
        self.add_follower(from, out); // the sender may have missed its removal
    }

    /// The election begins when a quorum has answered the pre-vote.
    pub(crate) fn on_willing(&mut self, from: NodeId, round: u64, term: Term, out: &mut Effects<V>) {
        if self.term < term {
            self.enter_term(term, out);
        }
        if self.detector.on_willing(from, round) {
            self.campaign(out);
        }
    }

    /// The leader has been silent for the shortest election timeout. From now on, this node helps to replace it.
    pub(crate) fn on_suspicion_timeout(&mut self, out: &mut Effects<V>) {
        if self.detector.suspect() {
            self.campaign(out);
        }
        self.answer_waiting_candidate(out);
    }

    pub(crate) fn other_voters(&self) -> NodeSet {
        self.voters().members().without(self.id)
    }
}

/// Heartbeats.
impl<V: Value> Replica<V> {
    /// The leader sends a heartbeat, and repeats the messages that may have been lost.
    pub(crate) fn on_heartbeat_timeout(&mut self, out: &mut Effects<V>) {
        let Some(overdue) = self.find_lost_messages(out) else { return };
        self.reads.tick(out);
        self.confirm_leadership(out);
        overdue.iter().for_each(|node| self.supply(node, out));
        out.set_timer(Timer::Heartbeat);
    }

    /// A heartbeat is an `AppendEntries` without an entry (§5.2).
    pub(crate) fn send_heartbeat(&self, out: &mut Effects<V>) {
        let Role::Leader(leading) = &self.role else { return };
        let mut ends = BTreeMap::<Slot, NodeSet>::new();
        for (node, matched) in leading.matched() {
            ends.entry(matched).or_default().insert(node);
        }
        for (end, nodes) in ends {
            // These followers have certainly stored all entries before this position, so they cannot refuse the
            // heartbeat.
            let before = self.log.position(end).unwrap_or(Position::ORIGIN);
            out.send(nodes, self.entries(before, false));
        }
    }
}

/// Stepping down.
impl<V: Value> Replica<V> {
    /// The election timer of the leader has fired. The leader makes room for another one if no quorum answers it. It
    /// also stops waiting for removed nodes, and for a transfer that takes too long.
    pub(crate) fn step_down_if_stuck(&mut self, out: &mut Effects<V>) {
        self.dismiss_followers();
        self.handover.on_election_timeout(self.log.end());
        if self.detector.has_quorum(out) {
            self.give_up_transfer();
        } else {
            self.step_down(out);
        }
    }

    /// This node becomes a follower. If it was the leader, it gives up its waiting reads and informs its application.
    pub(crate) fn step_down(&mut self, out: &mut Effects<V>) {
        let led = self.leads().is_some();
        self.role = Role::Follower;
        if led {
            self.detector.deposed(out);
            self.handover.cancel();
            self.reads.give_up(None, out);
            out.emit(Output::Follows { leader: None });
        }
    }
}
