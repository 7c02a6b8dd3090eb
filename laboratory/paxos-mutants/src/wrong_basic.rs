//! A second, compact implementation of Basic Paxos, in which one rule can be broken.
//!
//! As in `paxos-basic`, each node is a proposer, an acceptor and a learner, and it sends the same messages. The rules
//! that can be broken are in `rules.rs`. Nodes ignore `Request::Learn`, because none of the mutants' tests needs it.

mod rules;

use std::collections::BTreeMap;

use paxos_messages::{
    Ballot, Fact, Memory, Observed, Phase, Slot, Vote,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;

use self::rules::{Barrier, Promises, RefusalReaction};
use crate::Mutant;

/// A Basic Paxos replica with at most one broken rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Wrong<V> {
    bug: Option<Mutant>,
    id: NodeId,
    quorums: Quorums,
    /// The last ballot that this node has opened.
    opened: Option<Ballot>,
    /// The highest ballot reported by a refusal since this node last opened a ballot.
    outbid: Option<Ballot>,
    /// The value that this node wants to propose.
    own_value: Option<V>,
    stage: Stage<V>,
    promises: Promises,
    accepted: Option<Vote<V>>,
    /// The nodes that have voted for each ballot and value. The ballot is `None` in the mutant that adds up the votes
    /// from all ballots. Cleared once a value is learned.
    voters: BTreeMap<(Option<Ballot>, V), NodeSet>,
    learned: Option<V>,
}

/// How far the proposer has got in its latest ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage<V> {
    Idle,
    /// Phase 1. Holds the nodes that have promised, and the votes that they reported in order of arrival.
    Electing(NodeSet, Vec<Vote<V>>),
    /// Phase 2. Holds the nodes whose promises elected the proposer.
    Proposing(NodeSet),
}

impl<V: Value> Wrong<V> {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub const fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self {
            bug,
            id,
            quorums,
            opened: None,
            outbid: None,
            own_value: None,
            stage: Stage::Idle,
            promises: Promises { prepared: None, promised: None },
            accepted: None,
            voters: BTreeMap::new(),
            learned: None,
        }
    }

    fn handle(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match event {
            Event::Start | Event::Request(Request::Learn) => {}
            Event::Timeout(Timer::Retry) if self.stage == Stage::Idle => {}
            Event::Timeout(Timer::Retry) => self.open_ballot(out),
            Event::Request(Request::Propose(value)) => match &self.learned {
                Some(learned) => out.emit(Output::Learned(learned.clone())),
                None if self.own_value.is_some() => {}
                None => {
                    self.own_value = Some(value);
                    self.open_ballot(out);
                }
            },
            Event::Receive { from, message } => match message {
                Message::Prepare { ballot } => self.handle_prepare(from, ballot, out),
                Message::Accept { ballot, value } => self.handle_accept(from, Vote { ballot, value }, out),
                Message::Promise { ballot, accepted } => self.handle_promise(from, ballot, accepted, out),
                Message::Refused { ballot, promised, .. } => self.handle_refusal(ballot, promised, out),
                Message::Accepted { ballot, value } => self.count_vote(from, &Vote { ballot, value }, out),
                Message::Learn { value } => self.learn(value, out),
            },
        }
    }

    /// Phase 1a: the proposer opens a new ballot.
    fn open_ballot(&mut self, out: &mut Effects<V>) {
        let highest_seen = self.opened.max(self.outbid);
        let Some(ballot) = rules::next_ballot(self.bug, highest_seen, self.id) else { return };

        self.opened = Some(ballot);
        self.outbid = None;
        self.stage = Stage::Electing(NodeSet::EMPTY, Vec::new());

        if rules::ballots_are_recorded(self.bug) {
            out.persist(Record::Round(ballot));
        }
        out.send_after_sync(self.quorums.members(), Message::Prepare { ballot });
        out.set_timer(Timer::Retry);
    }

    /// The proposer counts a promise, and starts phase 2 once a quorum has promised.
    fn handle_promise(
        &mut self,
        from: NodeId,
        promised_ballot: Ballot,
        reported_vote: Option<Vote<V>>,
        out: &mut Effects<V>,
    ) {
        let (Some(ballot), Some(own_value)) = (self.opened, &self.own_value) else { return };
        let Stage::Electing(promised_by, reports) = &mut self.stage else { return };

        let updated_promised_by = rules::count_reply(self.bug, Phase::Elect, *promised_by, from);
        let is_duplicate = updated_promised_by == *promised_by;
        if !rules::should_count_promise(self.bug, promised_ballot, ballot) || is_duplicate {
            return;
        }

        *promised_by = updated_promised_by;
        reports.extend(reported_vote);
        if rules::is_quorum(self.bug, Phase::Elect, &self.quorums, updated_promised_by) {
            let value = rules::safe_value(self.bug, reports, own_value);
            self.stage = Stage::Proposing(updated_promised_by);
            out.send(self.quorums.members(), Message::Accept { ballot, value });
        }
    }

    /// The proposer handles a refusal from an acceptor that has promised the higher ballot `promised`.
    fn handle_refusal(&mut self, ballot: Ballot, promised: Ballot, out: &mut Effects<V>) {
        let is_current = self.stage != Stage::Idle && self.opened == Some(ballot);
        let reports_higher_ballot = Some(promised) > self.opened.max(self.outbid);
        if !is_current || !reports_higher_ballot {
            return;
        }

        self.outbid = Some(promised);
        match rules::refusal_reaction(self.bug) {
            RefusalReaction::Continue => {}
            RefusalReaction::ForgetBallot => self.outbid = None,
            // Leaving `Electing` makes the proposer ignore further promises.
            RefusalReaction::GiveUp => self.stage = Stage::Proposing(NodeSet::EMPTY),
            RefusalReaction::RetryImmediately => return self.open_ballot(out),
        }
        out.set_timer(Timer::Retry);
    }

    /// Phase 1b: the acceptor handles a request for a promise.
    fn handle_prepare(&mut self, from: NodeId, ballot: Ballot, out: &mut Effects<V>) {
        let floor = rules::prepare_floor(self.bug, self.promises);
        if let Some(promised) = floor.filter(|floor| ballot < *floor) {
            return out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase: Phase::Elect });
        }

        if floor != Some(ballot) {
            self.apply_and_persist(Record::Promised(ballot), out);
        } else if self.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot) {
            return; // a delayed `Prepare` for a ballot that is already in phase 2
        }

        let accepted = self.accepted.as_ref().map(|vote| rules::reported_vote(self.bug, vote, ballot));
        self.reply(from, Message::Promise { ballot, accepted }, out);
    }

    /// Phase 2b: the acceptor handles a request for a vote.
    fn handle_accept(&mut self, from: NodeId, vote: Vote<V>, out: &mut Effects<V>) {
        let ballot = vote.ballot;
        if let Some(promised) = rules::accept_floor(self.bug, self.promises).filter(|floor| ballot < *floor) {
            return out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase: Phase::Decide });
        }

        match &self.accepted {
            Some(previous) if *previous == vote => {} // a duplicate only needs another reply
            Some(previous) if previous.ballot == ballot => return, // never vote for two values in one ballot
            Some(_) | None => self.apply_and_persist(Record::Accepted(vote.clone()), out),
        }
        self.reply(from, Message::Accepted { ballot, value: vote.value }, out);
    }

    fn apply_and_persist(&mut self, record: Record<V>, out: &mut Effects<V>) {
        self.replay(record.clone());
        out.persist(record);
    }

    fn reply(&self, to: NodeId, message: Message<V>, out: &mut Effects<V>) {
        if rules::replies_wait_for_sync(self.bug) {
            out.send_after_sync(NodeSet::only(to), message);
        } else {
            out.send(NodeSet::only(to), message);
        }
    }

    /// The learner counts a vote, and learns the value once it has enough votes.
    fn count_vote(&mut self, from: NodeId, vote: &Vote<V>, out: &mut Effects<V>) {
        if self.learned.is_some() {
            return;
        }

        let voters = self.voters.entry(rules::tally_key(self.bug, vote)).or_default();
        *voters = rules::count_reply(self.bug, Phase::Decide, *voters, from);

        let is_quorum = rules::is_quorum(self.bug, Phase::Decide, &self.quorums, *voters);
        if rules::has_enough_votes(self.bug, is_quorum) {
            let others = self.quorums.members().without(self.id);
            if !others.is_empty() {
                out.send(others, Message::Learn { value: vote.value.clone() });
            }
            self.learn(vote.value.clone(), out);
        }
    }

    /// Learns `value`, unless a value has already been learned. A conflicting second value is ignored here and left for
    /// the invariants to detect.
    fn learn(&mut self, value: V, out: &mut Effects<V>) {
        if self.stage != Stage::Idle {
            out.cancel_timer(Timer::Retry);
        }
        self.stage = Stage::Idle;
        self.own_value = None;
        self.outbid = None;

        if self.learned.is_none() {
            self.voters.clear();
            self.learned = Some(value.clone());
            out.emit(Output::Learned(value));
        }
    }
}

impl<V: Value> Process for Wrong<V> {
    type Message = Message<V>;
    type Record = Record<V>;
    type Timer = Timer;
    type Request = Request<V>;
    type Output = Output<V>;

    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        let earlier_record_count = out.records.len();
        let earlier_send_count = out.sends_after_sync.len();
        self.handle(event, out);

        // The driver decides which records must be on disk before a message is sent. To simulate a buggy driver, we
        // move this step's messages to the list that doesn't wait for a sync.
        let skips_sync = match rules::barrier(self.bug) {
            Barrier::EveryRecord => false,
            Barrier::OwnRecord => out.records.len() == earlier_record_count,
            Barrier::Nothing => true,
        };
        if skips_sync {
            out.sends.extend(out.sends_after_sync.drain(earlier_send_count..));
        }
    }

    fn replay(&mut self, record: Record<V>) {
        match record {
            Record::Round(ballot) => self.opened = Some(ballot),
            Record::Promised(ballot) => {
                let promised = rules::promise_after(self.bug, self.promises.promised, ballot);
                self.promises = Promises { prepared: Some(ballot), promised };
            }
            Record::Accepted(vote) => {
                self.promises.promised = self.promises.promised.max(Some(vote.ballot));
                self.accepted = Some(vote);
            }
        }
    }

    fn checkpoint(&self) -> Vec<Record<V>> {
        let round = self.opened.map(Record::Round);
        let promise = self.promises.prepared.map(Record::Promised);
        let vote = self.accepted.clone().map(Record::Accepted);
        round.into_iter().chain(promise).chain(vote).collect()
    }
}

impl<V: Value> Observed for Wrong<V> {
    type Decree = V;

    fn said(&self, message: &Message<V>) -> Option<Fact<V>> {
        let promised_by = match &self.stage {
            Stage::Idle => NodeSet::EMPTY,
            Stage::Electing(promised_by, _) | Stage::Proposing(promised_by) => *promised_by,
        };
        message.fact(promised_by)
    }

    fn told(&self, output: &Output<V>) -> Option<Fact<V>> {
        output.fact()
    }

    fn wanted(request: &Request<V>) -> Option<V> {
        request.wanted()
    }

    fn memory(&self) -> Memory<V> {
        let votes = self.accepted.iter().map(|vote| (Slot::ONLY, vote.clone())).collect();
        Memory { promised: self.promises.promised, promises: Vec::new(), from: Slot::ONLY, votes }
    }

    fn phase(message: &Message<V>) -> Phase {
        message.phase()
    }
}
