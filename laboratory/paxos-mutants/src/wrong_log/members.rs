//! The mistakes that a mutant of Multi-Paxos can make when its members change.
//!
//! Most of them count the answers of the wrong nodes. The real replica cannot do this. So when the wrong nodes have
//! answered, the wrapper invents the messages that the replica still waits for.

use paxos_messages::{
    Ballot, Observed, Slot, Vote,
    multi::{Effects, Entry, Event, Message, Record, Request, Until},
};
use paxos_multi::members::{Change, Changeable, Configuration};
use paxos_process::{NodeId, NodeSet, Process as _, Value};
use paxos_quorums::Quorums;

use super::WrongLog;
use crate::Mutant;

impl<V: Value> WrongLog<V> {
    /// The events that the replica receives when `event` happens.
    pub(super) fn during_a_change(&mut self, wrong: Mutant, event: Event<V>, out: &mut Effects<V>) -> Vec<Event<V>> {
        let Some(now) = self.replica.configuration().cloned() else { return vec![event] };
        let (from, message) = match event {
            Event::Receive { from, message } => (from, message),
            Event::Request(Request::Propose(value)) => {
                let Some((slot, ballot)) = self.forbidden_slot(wrong, &now) else {
                    return vec![Event::Request(Request::Propose(value))];
                };
                self.notes.votes.insert((slot, ballot), NodeSet::EMPTY);
                let (value, chosen) = (Entry::Command(value), self.replica.learner().learned());
                out.send(now.nodes(), Message::Accept { ballot, slot, value, chosen });
                return Vec::new();
            }
            other => return vec![other],
        };
        let (id, learned) = (self.replica.id(), self.replica.learner().learned());
        let (old, new) = (now.old.unwrap_or(now.members.quorums).members(), now.members.voters());
        let (leaving, joining) = (old.difference(new).without(id), new.difference(old).without(id));
        let invented = match (wrong, &message) {
            (_, Message::Accepted { ballot, slot }) => {
                let value = self.count(wrong, &now, from, (*slot, *ballot));
                value.map(|value| (NodeSet::only(id), Message::Learn { slot: *slot, value }))
            }
            // The candidate does not wait for some nodes, as if they had promised and reported no vote.
            (Mutant::G3 | Mutant::G4, &Message::Promise { ballot, until: until @ Until::End, .. }) if from == id => {
                let promise = Message::Promise { ballot, from: learned, until, chosen: Slot(0), accepted: None };
                Some((if wrong == Mutant::G3 { joining } else { leaving }, promise))
            }
            (Mutant::G6, Message::SnapshotAndMembers(part, _)) => {
                return vec![Event::Receive { from, message: Message::Snapshot(part.clone()) }];
            }
            // The replica would not vote, so the wrapper gives it the record of a vote.
            (Mutant::G8, &Message::Accept { ballot, slot, ref value, .. })
                if matches!(self.change(value), Some(Change::Settle(first)) if learned < first)
                    && self.replica.acceptor().promised() <= Some(ballot)
                    && !self.replica.acceptor().is_recovering() =>
            {
                let record = Record::Accepted(slot, Vote { ballot, value: value.clone() });
                self.replica.replay(record.clone());
                out.persist(record);
                out.send_after_sync(NodeSet::only(from), Message::Accepted { ballot, slot });
                None
            }
            // The answer of an old voter counts in place of that of a new one.
            (Mutant::G9, &Message::Alive { ballot, round, .. }) if leaving.contains(from) => {
                Some((new.without(id).iter().take(1).collect(), Message::Alive { ballot, round, learned: Slot(0) }))
            }
            _ => None,
        };
        let mut events = vec![Event::Receive { from, message }];
        if let Some((senders, message)) = invented {
            events.extend(senders.iter().map(|from| Event::Receive { from, message: message.clone() }));
        }
        events
    }

    /// The slot in which this leader proposes a command that the replica would refuse, and its ballot.
    fn forbidden_slot(&self, wrong: Mutant, now: &Configuration) -> Option<(Slot, Ballot)> {
        let (proposer, learned) = (self.replica.proposer(), self.replica.learner().learned());
        let changes_voters = || self.voters_in(proposer.proposed(learned)?).filter(|new| *new != now.members.quorums);
        let slot = match wrong {
            Mutant::G2 if !proposer.has_room() && changes_voters().is_some() => proposer.known_voters(),
            Mutant::G5 if !proposer.may_propose() && proposer.serves_from()? <= learned => learned,
            _ => return None,
        };
        Some((slot, proposer.leads()?)).filter(|proposal| !self.notes.votes.contains_key(proposal))
    }

    /// Counts the vote of `from` with the wrong rule. Returns the value if this rule takes it for chosen.
    fn count(&mut self, wrong: Mutant, now: &Configuration, from: NodeId, at: (Slot, Ballot)) -> Option<Entry<V>> {
        let (slot, ballot) = at;
        let value = self.replica.acceptor().accepted(slot).filter(|vote| vote.ballot == ballot)?.value.clone();
        let is_forbidden = self.notes.votes.contains_key(&at);
        let quorums = match wrong {
            Mutant::G1 => self.voters_in(&value)?,
            Mutant::G2 if is_forbidden => now.old.unwrap_or(now.members.quorums),
            Mutant::G5 if is_forbidden => now.members.quorums,
            Mutant::G7 if now.switch()? <= slot => {
                let mut later = (now.since.next().0..self.replica.learner().learned().0).rev().map(Slot);
                later.find_map(|slot| self.voters_in(self.replica.learner().chosen(slot)?))?
            }
            _ => return None,
        };
        let votes = self.notes.votes.entry(at).or_insert(NodeSet::EMPTY);
        votes.insert(from);
        // With G5, the leader's own vote takes the place of a missing one.
        let missing = quorums.members().difference(*votes).iter().take(usize::from(wrong == Mutant::G5));
        quorums.is_phase2(votes.union(missing.collect())).then_some(value)
    }

    fn change(&self, value: &Entry<V>) -> Option<Change> {
        self.replica.change_of_members(value)?.parse().ok()
    }

    /// The voters that `value` names, if it is such a change.
    fn voters_in(&self, value: &Entry<V>) -> Option<Quorums> {
        if let Change::To(members) = self.change(value)? { Some(members.quorums) } else { None }
    }
}
