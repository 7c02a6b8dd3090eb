//! The mistakes of Raft in a change of members. The real replica always waits for the right quorums. So if the wrong
//! rule is satisfied with fewer answers, the wrapper invents the missing ones.

use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_quorums::Joint;
use paxos_raft::{
    Effects, Event, Message, Record,
    members::{Changeable, Configuration},
};

use super::WrongRaft;
use crate::Mutant;

impl<V: Value> WrongRaft<V> {
    /// The answers that the wrapper invents when `message` arrives.
    pub(super) fn invents(&mut self, from: NodeId, message: &Message<V>) -> Vec<Event<V>> {
        let Some(newest) = self.replica.configuration().cloned() else { return Vec::new() };
        let counted = match (self.wrong, message) {
            (Some(Mutant::J2), Message::Vote { .. }) => self.replica.report().map(|applied| applied.configuration),
            (Some(Mutant::J3), Message::Vote { .. } | Message::Appended { .. }) => {
                Some(Configuration { old: None, ..newest.clone() })
            }
            _ => None,
        };
        let is_current = message.term() == Some(self.replica.term());
        let Some(counted) = counted.filter(|counted| is_current && *counted != newest) else { return Vec::new() };
        let answered = match *message {
            Message::Appended { term, matched, .. } => self.notes.having(from, term, matched),
            _ => self.notes.voters(from, self.replica.term()),
        };
        // In these runs, all quorums are majorities, so both phases have the same ones.
        let is_enough = Joint { first: counted.members.quorums, next: counted.old }.is_phase2(answered);
        let missing = if is_enough { newest.all_voters().difference(answered) } else { NodeSet::EMPTY };
        missing.iter().map(|from| Event::Receive { from, message: message.clone() }).collect()
    }

    /// J1: a new leader with a joint entry appends the final entry at once. A copy of the replica creates this entry,
    /// because it gets answers from all voters.
    pub(super) fn ends_joint_phase(&mut self, out: &mut Effects<V>) {
        let (id, term, end) = (self.replica.id(), self.replica.term(), self.replica.log().end());
        let is_new = self.replica.leads().is_some() && !self.replica.serves();
        let Some(joint) = self.replica.configuration().filter(|newest| is_new && newest.old.is_some()) else { return };
        let (mut copy, mut effects) = (self.replica.clone(), Effects::new());
        for from in joint.all_voters() {
            let message = Message::Appended { term, matched: end, round: 0 };
            copy.step(Event::Receive { from, message }, &mut effects);
        }
        for record in effects.records.into_iter().filter(|record| matches!(record, Record::Appended(..))) {
            out.persist(record.clone());
            self.replica.replay(record);
            out.send_after_sync(NodeSet::only(id), Message::Appended { term, matched: end.next(), round: 0 });
        }
    }
}
