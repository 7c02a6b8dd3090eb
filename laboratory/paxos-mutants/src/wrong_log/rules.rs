//! The Multi-Paxos bugs that don't involve membership changes. Each is a *mutant* that breaks one rule and has a code
//! such as L7. In each function, the last line or the last arm of the `match` is the correct rule, which changes
//! nothing.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{
    Ballot, Observed, Slot,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer, Until},
};
use paxos_multi::{Options, Replica};
use paxos_process::{NodeId, NodeSet, Value};

use super::{WrongLog, snapshot::without_responses};
use crate::{Mutant, Rules};

/// L7: what a leader has reported and proposed in its ballot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Leadership {
    ballot: Ballot,
    /// The leader has reported that all slots below this one are chosen.
    reported_chosen: Slot,
    /// The leader hasn't proposed anything in this slot or any later one.
    next_slot: Slot,
}

/// State that only the broken rules use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BugState<V> {
    /// The nodes that have voted in each slot and ballot, as far as this node knows.
    pub(super) votes: BTreeMap<(Slot, Ballot), NodeSet>,
    /// The slots that M14 has delivered to the application as soon as a quorum had voted in them.
    delivered: BTreeSet<Slot>,
    /// The value that this node has proposed in each slot.
    proposed: BTreeMap<Slot, Entry<V>>,
    /// The last ballot in which this node led. Cleared when a node refuses that ballot.
    last_leadership: Option<Leadership>,
    /// The reads that L13 hasn't responded to yet.
    pending_reads: Vec<u64>,
    /// The replica's options, which are needed to recreate the node after it loses its disk.
    options: Options,
}

impl<V> BugState<V> {
    pub(super) const fn new(options: Options) -> Self {
        Self {
            votes: BTreeMap::new(),
            delivered: BTreeSet::new(),
            proposed: BTreeMap::new(),
            last_leadership: None,
            pending_reads: Vec::new(),
            options,
        }
    }
}

impl<V: Value> Rules<Replica<V>> for WrongLog<V> {
    type Request = Request<V>;

    fn alter_event(&mut self, event: Event<V>, out: &mut Effects<V>) -> Vec<Event<V>> {
        match (self.bug, event) {
            (Some(bug), event) if bug.changes_members() => self.alter_event_during_change(bug, event, out),
            (Some(bug), Event::Receive { from, message }) => self.alter_message(bug, from, message, out),
            (Some(Mutant::V1), Event::Timeout(Timer::Election)) if self.replica.leads().is_some() => {
                out.set_timer(Timer::Election); // keeps leading, because no node has refused its ballot
                Vec::new()
            }
            (Some(Mutant::M15), Event::Request(Request::Read(read_id))) if self.replica.leads().is_some() => {
                out.emit(Output::Readable(read_id)); // before it has learned all chosen slots
                Vec::new()
            }
            (Some(Mutant::M16), Event::Request(Request::Read(read_id))) if self.replica.serves() => {
                out.emit(Output::Readable(read_id)); // without checking with a quorum that it still leads
                Vec::new()
            }
            (Some(Mutant::L13), Event::Request(Request::Read(read_id))) => {
                self.bug_state.pending_reads.push(read_id);
                vec![Event::Request(Request::Read(read_id))]
            }
            (Some(Mutant::L11), Event::Start) => {
                vec![Event::Start, Event::Timeout(Timer::Suspicion)] // skips the wait for earlier leases to expire
            }
            (Some(Mutant::L7), Event::Request(Request::Propose(value))) => {
                self.propose_in_old_ballot(value, out).into_iter().collect()
            }
            (Some(Mutant::S2), Event::Request(Request::Compact { upto, state })) => {
                vec![Event::Request(Request::Compact { upto, state: without_responses(upto, &state) })]
            }
            (_, event) => vec![event],
        }
    }

    fn forge_events(&self, out: &mut Effects<V>) -> Vec<Event<V>> {
        if self.bug != Some(Mutant::M13) {
            return Vec::new();
        }

        // M13: the node picked by the failure detector is the leader, so it doesn't collect promises. The mutant drops
        // its `Prepare` and forges the promises that the real replica is waiting for.
        let mut promises = Vec::new();
        out.sends_after_sync.retain(|sent| {
            let Message::Prepare { ballot, from: first_slot } = sent.message else { return true };
            promises.extend(sent.to.iter().map(|from| {
                let message = Message::Promise {
                    ballot,
                    from: first_slot,
                    until: Until::End,
                    chosen: first_slot,
                    accepted: None,
                };
                Event::Receive { from, message }
            }));
            false
        });
        promises
    }

    fn alter_effects(&mut self, out: &mut Effects<V>) {
        match self.bug {
            Some(Mutant::M17) => self.report_own_proposals_as_chosen(out),
            Some(Mutant::M21) => {
                for sent in &mut out.sends_after_sync {
                    if let Message::Promise { chosen, .. } = &mut sent.message {
                        *chosen = Slot(0); // hides that the votes in earlier slots were discarded
                    }
                }
            }
            Some(Mutant::L7) => self.report_chosen_in_old_ballot(out),
            Some(Mutant::L13) => self.release_all_reads(out),
            _ => {}
        }
    }

    fn alter_record(&self, record: Record<V>) -> Option<Record<V>> {
        match (self.bug, record) {
            // The vote in slot 0 is lost, and only the promise that it implies is restored.
            (Some(Mutant::L1), Record::Accepted(Slot(0), vote)) => {
                let raises_promise = Some(vote.ballot) > self.replica.acceptor().promised();
                raises_promise.then_some(Record::Promised(vote.ballot))
            }
            // The replica adds 1 to the number that it restores, so this incarnation gets the same number as the
            // previous one.
            (Some(Mutant::L8), Record::Forgotten(incarnation)) => Some(Record::Forgotten(incarnation.wrapping_sub(1))),
            (_, record) => Some(record),
        }
    }

    fn after_disk_loss(&self, incarnation: u64) -> Option<Self> {
        let fresh = Self::with_options(self.bug, self.replica.id(), self.quorums, self.bug_state.options);
        match self.bug {
            Some(Mutant::M19) => Some(fresh), // rejoins as a new node and skips recovery
            _ => Some(Self { replica: Observed::without_memory(&self.replica, incarnation)?, ..fresh }),
        }
    }
}

impl<V: Value> WrongLog<V> {
    /// Returns the events to give the replica in place of `message`.
    fn alter_message(
        &mut self,
        bug: Mutant,
        from: NodeId,
        mut message: Message<V>,
        out: &mut Effects<V>,
    ) -> Vec<Event<V>> {
        let mut events = Vec::new();
        match (bug, &mut message) {
            (Mutant::M14, Message::Accepted { ballot, slot }) => self.deliver_early(from, *ballot, *slot, out),
            // A promise for an older ballot counts for the current one.
            (Mutant::L2, Message::Promise { ballot, .. }) => {
                *ballot = self.replica.proposer().opened().unwrap_or(*ballot).max(*ballot);
            }
            (Mutant::L3, Message::Promise { until, .. }) => *until = Until::End, // the first page is enough
            (Mutant::L4, Message::Promise { accepted, .. }) => *accepted = None, // the reported vote is ignored
            // A node that is catching up receives votes as if they were chosen values.
            (Mutant::L5, Message::Fetch { .. }) => {
                for (slot, vote) in self.replica.acceptor().memory().votes {
                    out.send(NodeSet::only(from), Message::Learn { slot, value: vote.value });
                }
            }
            (Mutant::V3, Message::Probe { round }) if self.replica.leader().is_some() => {
                let round = *round;
                let promised = self.replica.acceptor().promised();
                out.send(NodeSet::only(from), Message::Willing { round, promised }); // although it has a leader
            }
            (Mutant::L9, Message::Heartbeat { ballot, round, .. })
                if Some(*ballot) < self.replica.acceptor().promised() =>
            {
                let ballot = *ballot;
                let round = *round;
                let learned = self.replica.learner().learned();
                out.set_timer(Timer::Election); // doesn't start an election, because some node is leading
                out.send(NodeSet::only(from), Message::Alive { ballot, round, learned });
                return events;
            }
            (Mutant::L12, Message::Alive { round, .. }) => {
                if let Some(Message::Heartbeat { round: newest_round, .. }) = self.replica.early_heartbeat() {
                    *round = newest_round; // although the reply may be to any earlier heartbeat
                }
            }
            (Mutant::L10, Message::Prepare { .. }) => {
                events.push(Event::Timeout(Timer::Suspicion)); // skips the wait for the leader's lease to expire
            }
            (Mutant::L6, message) => events = self.learn_own_votes(from, message),
            (Mutant::L7, Message::Refused { ballot, .. }) => {
                _ = self.bug_state.last_leadership.take_if(|leadership| leadership.ballot == *ballot);
            }
            _ => {}
        }

        events.push(Event::Receive { from, message });
        events
    }

    /// M17: when a slot is chosen, reports this node's own proposal in it, whichever value was really chosen.
    fn report_own_proposals_as_chosen(&mut self, out: &mut Effects<V>) {
        for sent in &out.sends {
            if let Message::Accept { slot, value, .. } = &sent.message {
                self.bug_state.proposed.insert(*slot, value.clone());
            }
        }

        for output in &mut out.outputs {
            if let Output::Chosen { slot, value } = output
                && let Some(own_proposal) = self.bug_state.proposed.get(slot)
            {
                *value = own_proposal.clone();
            }
        }
    }

    /// M14: delivers a slot as soon as a quorum has voted in it, even if earlier slots are missing.
    fn deliver_early(&mut self, from: NodeId, ballot: Ballot, slot: Slot, out: &mut Effects<V>) {
        let voters = self.bug_state.votes.entry((slot, ballot)).or_insert(NodeSet::EMPTY);
        voters.insert(from);

        if let Some(vote) = self.replica.acceptor().accepted(slot)
            && vote.ballot == ballot
            && self.quorums.is_phase2(*voters)
            && self.bug_state.delivered.insert(slot)
        {
            out.emit(Output::Chosen { slot, value: vote.value.clone() });
        }
    }

    /// L13: releases all pending reads as soon as one of them is confirmed.
    fn release_all_reads(&mut self, out: &mut Effects<V>) {
        let pending_reads = &mut self.bug_state.pending_reads;
        for output in std::mem::take(&mut out.outputs) {
            match output {
                Output::Readable(read) | Output::Unreadable { read, .. } if !pending_reads.contains(&read) => {}
                Output::Readable(_) => out.outputs.extend(pending_reads.drain(..).map(Output::Readable)),
                Output::Unreadable { read, .. } => {
                    pending_reads.retain(|other| *other != read);
                    out.emit(output);
                }
                _ => out.emit(output),
            }
        }
    }

    /// L6: when the leader reports that all slots below `chosen` are chosen, this node assumes that its own votes in
    /// those slots are the chosen values, whatever their ballots.
    fn learn_own_votes(&self, from: NodeId, message: &Message<V>) -> Vec<Event<V>> {
        let (Message::Heartbeat { chosen, .. } | Message::Accept { chosen, .. }) = message else { return Vec::new() };
        let learn = |slot: Slot| {
            let value = self.replica.acceptor().accepted(slot)?.value.clone();
            Some(Event::Receive { from, message: Message::Learn { slot, value } })
        };

        (self.replica.learner().learned().0..chosen.0).map(Slot).map_while(learn).collect()
    }

    /// L7: a node that no longer leads but hasn't been refused keeps proposing in its old ballot. Returns the request
    /// for the replica if this doesn't apply.
    fn propose_in_old_ballot(&mut self, value: V, out: &mut Effects<V>) -> Option<Event<V>> {
        let is_leader = self.replica.leads().is_some();
        let Some(Leadership { ballot, reported_chosen, next_slot }) =
            self.bug_state.last_leadership.as_mut().filter(|_| !is_leader)
        else {
            return Some(Event::Request(Request::Propose(value)));
        };

        let others = self.quorums.members().without(self.replica.id());
        // Use only slots that have no proposal in this ballot, because two proposals in one slot would be a different
        // bug.
        let ballot = *ballot;
        let slot = *next_slot.max(reported_chosen);
        *next_slot = slot.next();
        out.send(others, Message::Accept { ballot, slot, value: Entry::Command(value), chosen: *reported_chosen });
        None
    }

    /// L7: a node that no longer leads but hasn't been refused keeps reporting chosen slots in its old ballot.
    fn report_chosen_in_old_ballot(&mut self, out: &mut Effects<V>) {
        let learned = self.replica.learner().learned();
        if let Some(ballot) = self.replica.leads() {
            let old_next_slot = match self.bug_state.last_leadership {
                Some(leadership) if leadership.ballot == ballot => leadership.next_slot,
                _ => Slot(0),
            };
            let slots_after_proposals = out.sends.iter().filter_map(|sent| match sent.message {
                Message::Accept { slot, .. } => Some(slot.next()),
                _ => None,
            });
            let next_slot = slots_after_proposals.fold(old_next_slot, Slot::max);

            // While the replica leads, it reports the chosen slots itself.
            self.bug_state.last_leadership = Some(Leadership { ballot, reported_chosen: learned, next_slot });
        } else if let Some(Leadership { ballot, reported_chosen, .. }) = &mut self.bug_state.last_leadership
            && *reported_chosen < learned
        {
            *reported_chosen = learned;
            let others = self.quorums.members().without(self.replica.id());
            out.send(others, Message::Heartbeat { ballot: *ballot, round: 0, chosen: learned, everywhere: Slot(0) });
        }
    }
}
