//! Maintaining a single leader: pre-votes before an election, heartbeats and stepping down.
//!
//! A *pre-vote* is a trial election that doesn't change any node's term. The node's failure `detector` tracks the
//! current leader, counts the pre-votes and sets the timers. Citations refer to the Raft paper and Ongaro's
//! dissertation (both 2014).

use alloc::collections::BTreeMap;

use paxos_messages::{
    Slot,
    multi::{Output, Timer},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Position, Replica, Term, replica::Role};

/// Pre-votes.
impl<V: Value> Replica<V> {
    /// Stops following the current leader and asks the other voters whether they would vote for this node.
    pub(crate) fn request_pre_votes(&mut self, out: &mut Effects<V>) {
        let had_leader = self.detector.leader().is_some();
        let is_quorum_alone = self.detector.on_election_timeout(out);

        let other_voters = self.other_voters();
        let round = self.detector.round();
        let last = self.log.last();
        if !other_voters.is_empty() && self.may_lead() {
            out.send(other_voters, Message::PreVote { round, last });
        }

        if is_quorum_alone {
            self.campaign(out);
        } else if had_leader {
            out.emit(Output::Follows { leader: None });
        }
    }

    /// Handles a pre-vote request from a node that has lost contact with the leader (dissertation, §9.6). This node
    /// replies only if it would vote for the sender. A node that can't win therefore never starts an election, which
    /// would raise the other nodes' terms and depose a working leader.
    pub(crate) fn on_pre_vote(&mut self, from: NodeId, round: u64, candidate_last: Position, out: &mut Effects<V>) {
        if self.detector.grants_pre_vote() && self.log.last() <= candidate_last {
            out.send(NodeSet::only(from), Message::Willing { round, term: self.term });
        }
        self.add_follower(from, out); // the sender may not know that it has been removed
    }

    /// Handles `Willing`, which grants a pre-vote, and starts the election once a quorum has granted one.
    pub(crate) fn on_willing(&mut self, from: NodeId, round: u64, term: Term, out: &mut Effects<V>) {
        if term > self.term {
            self.enter_term(term, out);
        }
        if self.detector.on_willing(from, round) {
            self.campaign(out);
        }
    }

    /// Called when the leader has been silent for the minimum election timeout. From now on, this node is willing to
    /// help replace it, so it starts any election and handles any vote request that it had to postpone.
    pub(crate) fn on_suspicion_timeout(&mut self, out: &mut Effects<V>) {
        if self.detector.suspect() {
            self.campaign(out);
        }
        self.handle_deferred_request_vote(out);
    }

    /// The voting members other than this node.
    pub(crate) fn other_voters(&self) -> NodeSet {
        self.voters().members().without(self.id)
    }
}

/// Heartbeats.
impl<V: Value> Replica<V> {
    /// Called when the heartbeat timer fires. The leader sends a heartbeat and retransmits any messages that may have
    /// been lost.
    pub(crate) fn on_heartbeat_timeout(&mut self, out: &mut Effects<V>) {
        let Some(overdue_followers) = self.detect_lost_messages(out) else { return };

        // This heartbeat also confirms the pending reads, and may renew the lease.
        self.reads.tick(out);
        self.confirm_leadership(out);

        for follower in overdue_followers {
            self.replicate_to(follower, out);
        }

        out.set_timer(Timer::Heartbeat);
    }

    /// Sends every follower a heartbeat, which is an `AppendEntries` without an entry (§5.2).
    pub(crate) fn send_heartbeat(&self, out: &mut Effects<V>) {
        let Role::Leader(leader) = &self.role else { return };

        // Followers with the same match index get the same message.
        let mut followers_by_match = BTreeMap::<Slot, NodeSet>::new();
        for (node, matched) in leader.match_indexes() {
            followers_by_match.entry(matched).or_default().insert(node);
        }

        for (matched, followers) in followers_by_match {
            // These followers are known to have every entry before this position, so they can't reject the heartbeat.
            let before = self.log.position(matched).unwrap_or(Position::ORIGIN);
            let with_entry = false;
            out.send(followers, self.append_entries_message(before, with_entry));
        }
    }
}

/// Stepping down.
impl<V: Value> Replica<V> {
    /// Called when the leader's election timer fires. The leader steps down if it hasn't heard from a quorum, so that
    /// another node can take over. It also stops waiting for removed nodes and for an overdue leadership transfer.
    pub(crate) fn step_down_if_stuck(&mut self, out: &mut Effects<V>) {
        self.drop_removed_followers();
        self.leadership_transfer.on_election_timeout(self.log.end());

        if self.detector.check_quorum(out) {
            self.abort_transfer_if_overdue();
        } else {
            self.step_down(out);
        }
    }

    /// Makes this node a follower. If it was the leader, it fails its pending reads and notifies the application.
    pub(crate) fn step_down(&mut self, out: &mut Effects<V>) {
        let was_leader = self.leads().is_some();
        self.role = Role::Follower;

        if was_leader {
            self.detector.deposed(out);
            self.leadership_transfer.cancel();
            self.reads.fail_all(None, out);
            out.emit(Output::Follows { leader: None });
        }
    }
}
