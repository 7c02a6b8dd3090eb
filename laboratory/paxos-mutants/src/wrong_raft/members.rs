//! The Raft bugs that affect membership changes, which are the *mutants* J1 to J3. The real replica always waits for
//! the right quorums, so when a broken rule is satisfied with fewer replies, the wrapper forges the missing ones.

use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_quorums::Joint;
use paxos_raft::{
    Effects, Event, Message, Record,
    members::{Changeable, Configuration},
};

use super::WrongRaft;
use crate::Mutant;

impl<V: Value> WrongRaft<V> {
    /// Returns the replies to forge when `message` arrives. J2 uses the last applied configuration instead of the
    /// newest one, and J3 ignores the old voters during the joint phase.
    pub(super) fn forge_replies(&mut self, from: NodeId, message: &Message<V>) -> Vec<Event<V>> {
        let Some(newest_configuration) = self.replica.configuration().cloned() else { return Vec::new() };

        // The configuration in which the broken rule looks for a quorum.
        let wrong_configuration = match (self.bug, message) {
            (Some(Mutant::J2), Message::Vote { .. }) => self.replica.report().map(|applied| applied.configuration),
            (Some(Mutant::J3), Message::Vote { .. } | Message::Appended { .. }) => {
                Some(Configuration { old: None, ..newest_configuration.clone() })
            }
            _ => None,
        };

        let is_current_term = message.term() == Some(self.replica.term());
        let Some(wrong_configuration) = wrong_configuration else { return Vec::new() };
        if !is_current_term || wrong_configuration == newest_configuration {
            return Vec::new();
        }

        let repliers = match *message {
            Message::Appended { term, matched, .. } => self.bug_state.record_match(from, term, matched),
            _ => self.bug_state.record_vote(from, self.replica.term()),
        };

        // All quorums in these runs are majorities, so both phases have the same quorums.
        let wrong_quorums = Joint { first: wrong_configuration.members.quorums, next: wrong_configuration.old };
        if !wrong_quorums.is_phase2(repliers) {
            return Vec::new();
        }

        let missing_voters = newest_configuration.all_voters().difference(repliers);
        missing_voters.iter().map(|from| Event::Receive { from, message: message.clone() }).collect()
    }

    /// J1: a new leader that has a joint entry appends the final entry immediately. To create that entry, we give a
    /// copy of the replica forged replies from all voters.
    pub(super) fn end_joint_phase_early(&mut self, out: &mut Effects<V>) {
        let own_id = self.replica.id();
        let term = self.replica.term();
        let log_end = self.replica.log().end();
        let is_new_leader = self.replica.leads().is_some() && !self.replica.serves();
        let Some(joint) = self.replica.configuration().filter(|newest| is_new_leader && newest.old.is_some()) else {
            return;
        };

        let mut replica_copy = self.replica.clone();
        let mut effects = Effects::new();
        for from in joint.all_voters() {
            let message = Message::Appended { term, matched: log_end, round: 0 };
            replica_copy.step(Event::Receive { from, message }, &mut effects);
        }

        for record in effects.records.into_iter().filter(|record| matches!(record, Record::Appended(..))) {
            out.persist(record.clone());
            self.replica.replay(record);
            out.send_after_sync(NodeSet::only(own_id), Message::Appended { term, matched: log_end.next(), round: 0 });
        }
    }
}
