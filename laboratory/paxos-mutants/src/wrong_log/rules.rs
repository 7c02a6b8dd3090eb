//! The mistakes that a mutant of Multi-Paxos can make with fixed members. In each function, the last line or the last
//! arm of the `match` is the correct rule, which changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{
    Ballot, Observed, Slot,
    multi::{Effects, Entry, Event, Message, Output, Record, Request, Timer, Until},
};
use paxos_multi::{Options, Replica};
use paxos_process::{NodeId, NodeSet, Value};

use super::{WrongLog, snapshot::without_answers};
use crate::{Mutant, Rules};

/// What a leader has reported and proposed in its ballot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Led {
    ballot: Ballot,
    /// The leader has reported that all slots below this one are chosen.
    said: Slot,
    /// The leader has proposed nothing in this slot and in all later ones.
    next: Slot,
}

/// State that only the wrong rules use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Notes<V> {
    /// The nodes that have voted in each slot and ballot, as far as this node knows.
    pub(super) votes: BTreeMap<(Slot, Ballot), NodeSet>,
    /// The slots that M14 has delivered to the application as soon as a quorum had voted in them.
    delivered: BTreeSet<Slot>,
    /// The value that this node has proposed in each slot.
    proposed: BTreeMap<Slot, Entry<V>>,
    /// The last ballot in which this node led. `None` after a node has refused this ballot.
    led: Option<Led>,
    /// The reads that L13 has not answered yet.
    reads: Vec<u64>,
    /// The options of the replica. A node that has lost its disk needs them again.
    options: Options,
}

impl<V> Notes<V> {
    pub(super) const fn new(options: Options) -> Self {
        Self {
            votes: BTreeMap::new(),
            delivered: BTreeSet::new(),
            proposed: BTreeMap::new(),
            led: None,
            reads: Vec::new(),
            options,
        }
    }
}

impl<V: Value> Rules<Replica<V>> for WrongLog<V> {
    type Request = Request<V>;

    fn hears(&mut self, event: Event<V>, out: &mut Effects<V>) -> Vec<Event<V>> {
        match (self.wrong, event) {
            (Some(wrong), event) if wrong.changes_members() => self.during_a_change(wrong, event, out),
            (Some(wrong), Event::Receive { from, message }) => self.receives(wrong, from, message, out),
            (Some(Mutant::V1), Event::Timeout(Timer::Election)) if self.replica.leads().is_some() => {
                out.set_timer(Timer::Election); // it still leads, because no node has refused its ballot
                Vec::new()
            }
            (Some(Mutant::M15), Event::Request(Request::Read(read))) if self.replica.leads().is_some() => {
                out.emit(Output::Readable(read)); // before it has learned all chosen slots
                Vec::new()
            }
            (Some(Mutant::M16), Event::Request(Request::Read(read))) if self.replica.serves() => {
                out.emit(Output::Readable(read)); // without asking a quorum whether it still leads
                Vec::new()
            }
            (Some(Mutant::L13), Event::Request(Request::Read(read))) => {
                self.notes.reads.push(read);
                vec![Event::Request(Request::Read(read))]
            }
            (Some(Mutant::L11), Event::Start) => {
                vec![Event::Start, Event::Timeout(Timer::Suspicion)] // ends the wait at once
            }
            (Some(Mutant::L7), Event::Request(Request::Propose(value))) => {
                self.goes_on_proposing(value, out).into_iter().collect()
            }
            (Some(Mutant::S2), Event::Request(Request::Compact { upto, state })) => {
                vec![Event::Request(Request::Compact { upto, state: without_answers(upto, &state) })]
            }
            (_, event) => vec![event],
        }
    }

    fn believes(&self, out: &mut Effects<V>) -> Vec<Event<V>> {
        if self.wrong != Some(Mutant::M13) {
            return Vec::new();
        }
        // M13: the node that the failure detector names is the leader, so it needs no promises. The mutant adds the
        // promises that the real replica waits for.
        let mut promises = Vec::new();
        out.sends_after_sync.retain(|sent| {
            let Message::Prepare { ballot, from: first } = sent.message else { return true };
            promises.extend(sent.to.iter().map(|from| {
                let (from_slot, until, chosen, accepted) = (first, Until::End, first, None);
                let message = Message::Promise { ballot, from: from_slot, until, chosen, accepted };
                Event::Receive { from, message }
            }));
            false
        });
        promises
    }

    fn says(&mut self, out: &mut Effects<V>) {
        match self.wrong {
            Some(Mutant::M17) => {
                for sent in &out.sends {
                    if let Message::Accept { slot, value, .. } = &sent.message {
                        self.notes.proposed.insert(*slot, value.clone());
                    }
                }
                for output in &mut out.outputs {
                    if let Output::Chosen { slot, value } = output
                        && let Some(mine) = self.notes.proposed.get(slot)
                    {
                        *value = mine.clone();
                    }
                }
            }
            Some(Mutant::M21) => {
                for sent in &mut out.sends_after_sync {
                    if let Message::Promise { chosen, .. } = &mut sent.message {
                        *chosen = Slot(0); // the votes below are discarded, but the promise does not report this
                    }
                }
            }
            Some(Mutant::L7) => self.goes_on_saying(out),
            Some(Mutant::L13) => self.release_all_reads(out),
            _ => {}
        }
    }

    /// What the node restores from `record` after a crash. `None` if it restores nothing.
    fn finds(&self, record: Record<V>) -> Option<Record<V>> {
        match (self.wrong, record) {
            (Some(Mutant::L1), Record::Accepted(Slot(0), vote)) => {
                let news = self.replica.acceptor().promised() < Some(vote.ballot);
                news.then_some(Record::Promised(vote.ballot))
            }
            // The replica adds 1 to the number that it restores. So this start gets the same number as the last one.
            (Some(Mutant::L8), Record::Forgotten(life)) => Some(Record::Forgotten(life.wrapping_sub(1))),
            (_, record) => Some(record),
        }
    }

    fn without_disk(&self, life: u64) -> Option<Self> {
        let fresh = Self::with_options(self.wrong, self.replica.id(), self.quorums, self.notes.options);
        match self.wrong {
            Some(Mutant::M19) => Some(fresh), // not in recovery, but as a new node
            _ => Some(Self { replica: Observed::without_memory(&self.replica, life)?, ..fresh }),
        }
    }
}

impl<V: Value> WrongLog<V> {
    fn receives(
        &mut self,
        wrong: Mutant,
        from: NodeId,
        mut message: Message<V>,
        out: &mut Effects<V>,
    ) -> Vec<Event<V>> {
        let mut events = Vec::new();
        match (wrong, &mut message) {
            (Mutant::M14, Message::Accepted { ballot, slot }) => self.deliver_early(from, *ballot, *slot, out),
            (Mutant::L2, Message::Promise { ballot, .. }) => {
                *ballot = self.replica.proposer().opened().unwrap_or(*ballot).max(*ballot);
            }
            (Mutant::L3, Message::Promise { until, .. }) => *until = Until::End,
            (Mutant::L4, Message::Promise { accepted, .. }) => *accepted = None,
            (Mutant::L5, Message::Fetch { .. }) => {
                for (slot, vote) in self.replica.acceptor().memory().votes {
                    out.send(NodeSet::only(from), Message::Learn { slot, value: vote.value });
                }
            }
            (Mutant::V3, Message::Probe { round }) if self.replica.leader().is_some() => {
                let (round, promised) = (*round, self.replica.acceptor().promised());
                out.send(NodeSet::only(from), Message::Willing { round, promised }); // although it has a leader
            }
            (Mutant::L9, Message::Heartbeat { ballot, round, .. })
                if Some(*ballot) < self.replica.acceptor().promised() =>
            {
                let (ballot, round, learned) = (*ballot, *round, self.replica.learner().learned());
                out.set_timer(Timer::Election); // no election, because some node leads
                out.send(NodeSet::only(from), Message::Alive { ballot, round, learned });
                return events;
            }
            (Mutant::L12, Message::Alive { round, .. }) => {
                if let Some(Message::Heartbeat { round: newest, .. }) = self.replica.early_heartbeat() {
                    *round = newest; // the answer may be to any earlier heartbeat
                }
            }
            (Mutant::L10, Message::Prepare { .. }) => {
                events.push(Event::Timeout(Timer::Suspicion)); // ends the wait at once
            }
            (Mutant::L6, message) => events = self.marked(from, message),
            (Mutant::L7, Message::Refused { ballot, .. }) => _ = self.notes.led.take_if(|led| led.ballot == *ballot),
            _ => {}
        }
        events.push(Event::Receive { from, message });
        events
    }

    /// M14: delivers a slot as soon as a quorum has voted in it, even if earlier slots are missing.
    fn deliver_early(&mut self, from: NodeId, ballot: Ballot, slot: Slot, out: &mut Effects<V>) {
        let voters = self.notes.votes.entry((slot, ballot)).or_insert(NodeSet::EMPTY);
        voters.insert(from);
        if let Some(vote) = self.replica.acceptor().accepted(slot)
            && vote.ballot == ballot
            && self.quorums.is_phase2(*voters)
            && self.notes.delivered.insert(slot)
        {
            out.emit(Output::Chosen { slot, value: vote.value.clone() });
        }
    }

    /// L13: when one read is confirmed, all waiting reads are answered.
    fn release_all_reads(&mut self, out: &mut Effects<V>) {
        let waiting = &mut self.notes.reads;
        for output in std::mem::take(&mut out.outputs) {
            match output {
                Output::Readable(read) | Output::Unreadable { read, .. } if !waiting.contains(&read) => {}
                Output::Readable(_) => out.outputs.extend(waiting.drain(..).map(Output::Readable)),
                Output::Unreadable { read, .. } => {
                    waiting.retain(|other| *other != read);
                    out.emit(output);
                }
                _ => out.emit(output),
            }
        }
    }

    /// L6: the leader reports that all slots below `chosen` are chosen. In each of these slots, this node takes its own
    /// vote for the chosen value, whatever the ballot of this vote.
    fn marked(&self, from: NodeId, message: &Message<V>) -> Vec<Event<V>> {
        let (Message::Heartbeat { chosen, .. } | Message::Accept { chosen, .. }) = message else { return Vec::new() };
        let learn = |slot: Slot| {
            let value = self.replica.acceptor().accepted(slot)?.value.clone();
            Some(Event::Receive { from, message: Message::Learn { slot, value } })
        };
        (self.replica.learner().learned().0..chosen.0).map(Slot).map_while(learn).collect()
    }

    /// L7: a node that no longer leads, but was not refused, still proposes in its old ballot.
    fn goes_on_proposing(&mut self, value: V, out: &mut Effects<V>) -> Option<Event<V>> {
        let leads = self.replica.leads().is_some();
        let Some(Led { ballot, said, next }) = self.notes.led.as_mut().filter(|_| !leads) else {
            return Some(Event::Request(Request::Propose(value)));
        };
        let others = self.quorums.members().without(self.replica.id());
        // Only in slots without a proposal in this ballot: two proposals in one slot would be another mistake.
        let (ballot, slot) = (*ballot, *next.max(said));
        *next = slot.next();
        out.send(others, Message::Accept { ballot, slot, value: Entry::Command(value), chosen: *said });
        None
    }

    /// L7: the same node also reports in its old ballot how far the log is chosen.
    fn goes_on_saying(&mut self, out: &mut Effects<V>) {
        let learned = self.replica.learner().learned();
        if let Some(ballot) = self.replica.leads() {
            let before = self.notes.led.filter(|led| led.ballot == ballot).map_or(Slot(0), |led| led.next);
            let proposed = out.sends.iter().filter_map(|sent| match sent.message {
                Message::Accept { slot, .. } => Some(slot.next()),
                _ => None,
            });
            let next = proposed.fold(before, Slot::max);
            self.notes.led = Some(Led { ballot, said: learned, next }); // the replica reports this itself
        } else if let Some(Led { ballot, said, .. }) = &mut self.notes.led
            && *said < learned
        {
            *said = learned;
            let others = self.quorums.members().without(self.replica.id());
            out.send(others, Message::Heartbeat { ballot: *ballot, round: 0, chosen: learned, everywhere: Slot(0) });
        }
    }
}
