//! The Multi-Paxos bugs that affect membership changes. They are the *mutants* G1 to G9, each of which breaks one rule.
//!
//! Most of them count replies from the wrong nodes, which the real replica never does. Once the wrong nodes have
//! replied, the wrapper therefore forges the messages that the replica is still waiting for.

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
    /// Returns the events to give the replica in place of `event`, for a mutant with a membership bug.
    pub(super) fn alter_event_during_change(
        &mut self,
        bug: Mutant,
        event: Event<V>,
        out: &mut Effects<V>,
    ) -> Vec<Event<V>> {
        let Some(configuration) = self.replica.configuration().cloned() else { return vec![event] };
        let (from, message) = match event {
            Event::Receive { from, message } => (from, message),
            Event::Request(Request::Propose(value)) => {
                let Some((slot, ballot)) = self.forbidden_slot(bug, &configuration) else {
                    return vec![Event::Request(Request::Propose(value))];
                };

                self.bug_state.votes.insert((slot, ballot), NodeSet::EMPTY);
                let value = Entry::Command(value);
                let chosen = self.replica.learner().learned();
                out.send(configuration.nodes(), Message::Accept { ballot, slot, value, chosen });
                return Vec::new();
            }
            other => return vec![other],
        };

        let own_id = self.replica.id();
        let learned = self.replica.learner().learned();
        let old_voters = configuration.old.unwrap_or(configuration.members.quorums).members();
        let new_voters = configuration.members.voters();
        let leaving_voters = old_voters.difference(new_voters).without(own_id);
        let joining_voters = new_voters.difference(old_voters).without(own_id);

        // A message to forge, and the nodes that it will appear to come from.
        let forged = match (bug, &message) {
            (_, Message::Accepted { ballot, slot }) => {
                let value = self.count_vote(bug, &configuration, from, (*slot, *ballot));
                value.map(|value| (NodeSet::only(own_id), Message::Learn { slot: *slot, value }))
            }
            // The candidate doesn't wait for some nodes, and acts as if they had promised without reporting a vote.
            (Mutant::G3 | Mutant::G4, &Message::Promise { ballot, until: until @ Until::End, .. })
                if from == own_id =>
            {
                let promise = Message::Promise { ballot, from: learned, until, chosen: Slot(0), accepted: None };
                Some((if bug == Mutant::G3 { joining_voters } else { leaving_voters }, promise))
            }
            // The snapshot arrives without its membership.
            (Mutant::G6, Message::SnapshotAndMembers(part, _)) => {
                return vec![Event::Receive { from, message: Message::Snapshot(part.clone()) }];
            }
            // G8 votes to retire the old voters before it has learned their slots. The replica wouldn't, so the wrapper
            // replays a vote record into it.
            (Mutant::G8, &Message::Accept { ballot, slot, ref value, .. })
                if matches!(self.parse_change(value), Some(Change::Settle(first_new_slot)) if learned < first_new_slot)
                    && self.replica.acceptor().promised() <= Some(ballot)
                    && !self.replica.acceptor().is_recovering() =>
            {
                let record = Record::Accepted(slot, Vote { ballot, value: value.clone() });
                self.replica.replay(record.clone());
                out.persist(record);
                out.send_after_sync(NodeSet::only(from), Message::Accepted { ballot, slot });
                None
            }
            // A reply from an old voter counts as a reply from a new one.
            (Mutant::G9, &Message::Alive { ballot, round, .. }) if leaving_voters.contains(from) => {
                let one_new_voter = new_voters.without(own_id).iter().take(1).collect();
                Some((one_new_voter, Message::Alive { ballot, round, learned: Slot(0) }))
            }
            _ => None,
        };

        let mut events = vec![Event::Receive { from, message }];
        if let Some((senders, message)) = forged {
            events.extend(senders.iter().map(|from| Event::Receive { from, message: message.clone() }));
        }
        events
    }

    /// Returns the slot and ballot in which this leader proposes a command that the real replica would reject. G2
    /// proposes beyond the window, and G5 proposes after it has been removed.
    fn forbidden_slot(&self, bug: Mutant, configuration: &Configuration) -> Option<(Slot, Ballot)> {
        let proposer = self.replica.proposer();
        let learned = self.replica.learner().learned();
        let proposed_voters = || {
            self.new_voters_in(proposer.proposed(learned)?).filter(|voters| *voters != configuration.members.quorums)
        };

        let slot = match bug {
            Mutant::G2 if !proposer.has_room() && proposed_voters().is_some() => proposer.voters_known_below(),
            Mutant::G5 if !proposer.may_propose() && proposer.first_free_slot()? <= learned => learned,
            _ => return None,
        };

        let proposal = (slot, proposer.leads()?);
        if self.bug_state.votes.contains_key(&proposal) { None } else { Some(proposal) }
    }

    /// Counts the vote from node `from` using the broken rule. Returns the value if that rule considers it chosen.
    fn count_vote(
        &mut self,
        bug: Mutant,
        configuration: &Configuration,
        from: NodeId,
        proposal: (Slot, Ballot),
    ) -> Option<Entry<V>> {
        let (slot, ballot) = proposal;
        let value = self.replica.acceptor().accepted(slot).filter(|vote| vote.ballot == ballot)?.value.clone();
        let is_forbidden_proposal = self.bug_state.votes.contains_key(&proposal);

        let quorums = match bug {
            // The new voters decide on their own change.
            Mutant::G1 => self.new_voters_in(&value)?,
            Mutant::G2 if is_forbidden_proposal => configuration.old.unwrap_or(configuration.members.quorums),
            Mutant::G5 if is_forbidden_proposal => configuration.members.quorums,
            // The latest chosen change counts, even though the previous one isn't settled.
            Mutant::G7 if configuration.switch()? <= slot => {
                let learned = self.replica.learner().learned();
                let mut slots_since_change = (configuration.since.next().0..learned.0).rev().map(Slot);
                slots_since_change.find_map(|slot| self.new_voters_in(self.replica.learner().chosen(slot)?))?
            }
            _ => return None,
        };

        let voters = self.bug_state.votes.entry(proposal).or_insert(NodeSet::EMPTY);
        voters.insert(from);

        // In G5, the leader's own vote stands in for a missing one.
        let stand_in = quorums.members().difference(*voters).iter().take(usize::from(bug == Mutant::G5));
        quorums.is_phase2(voters.union(stand_in.collect())).then_some(value)
    }

    fn parse_change(&self, value: &Entry<V>) -> Option<Change> {
        self.replica.membership_change(value)?.parse().ok()
    }

    /// The new voters, if `value` is a membership change that specifies them.
    fn new_voters_in(&self, value: &Entry<V>) -> Option<Quorums> {
        if let Change::To(members) = self.parse_change(value)? { Some(members.quorums) } else { None }
    }
}
