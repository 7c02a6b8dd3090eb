//! The proposer of a node. Its rule is that of lab 3.

use paxos_messages::{Ballot, single::Timer};
use paxos_process::{NodeId, NodeSet};

use crate::{
    choose::{self, Choose},
    notes::{judged, on_part, only},
    site::{Rule, Site},
    types::{Effects, Message, Record, Vote},
};

/// The proposer of a node, with one value of its own.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Proposer {
    site: Site,
    choose: Rule<Choose>,
    opened: Option<Ballot>,
    /// The highest ballot that a refusal has named since the last ballot was opened.
    refused_for: Option<Ballot>,
    own: Option<char>,
    phase: Phase,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Idle,
    /// The nodes that have promised, and the votes that they have reported, in order of arrival.
    Electing(NodeSet, Vec<Vote>),
    Proposing(NodeSet),
}

impl Proposer {
    pub(crate) const fn new(site: Site, choose: Choose) -> Self {
        Self { site, choose: Rule(choose), opened: None, refused_for: None, own: None, phase: Phase::Idle }
    }

    /// Starts to propose `value`. Ignored if the proposer already has a value of its own.
    pub fn propose(&mut self, value: char, out: &mut Effects) {
        on_part(|| format!("proposer.propose({value})"));
        if self.own.is_none() {
            self.own = Some(value);
            self.open(out);
        }
    }

    /// Opens a higher ballot, because no value was chosen for some time. Ignored if the proposer has nothing to
    /// propose.
    pub fn retry(&mut self, out: &mut Effects) {
        on_part(|| "proposer.retry()".to_owned());
        if self.phase != Phase::Idle {
            self.open(out);
        }
    }

    fn open(&mut self, out: &mut Effects) {
        let Some(ballot) = Ballot::above(self.opened.max(self.refused_for), self.site.id) else { return };
        let round = self.site.options.0.rounds.iter().find(|round| ballot.round <= **round);
        let ballot = round.map_or(ballot, |round| Ballot { round: *round, ..ballot });
        (self.opened, self.refused_for) = (Some(ballot), None);
        self.phase = Phase::Electing(NodeSet::EMPTY, Vec::new());
        out.persist(Record::Round(ballot));
        out.send_after_sync(self.site.members, Message::Prepare { ballot });
        out.set_timer(Timer::Retry);
    }

    /// Handles a promise, which can report a vote. After a majority of promises, the proposer proposes a value.
    pub fn promise(&mut self, from: NodeId, promised: Ballot, accepted: Option<Vote>, out: &mut Effects) {
        let reported = if accepted.is_some() { "a vote" } else { "no vote" };
        on_part(|| format!("proposer.promise({from}, {promised}, {reported})"));
        let (Some(ballot), Some(own)) = (self.opened, self.own) else { return };
        let Phase::Electing(promised_by, reports) = &mut self.phase else { return };
        if promised != ballot || !promised_by.insert(from) {
            return;
        }
        reports.extend(accepted);
        if self.site.members.len() < 2 * promised_by.len() {
            let right = || choose::highest(reports, own);
            let faults = |value: &char| only(choose::fault(self.site.id, ballot, reports, own, *value));
            let value = judged((self.choose.0)(reports, own), right, faults);
            self.phase = Phase::Proposing(*promised_by);
            out.send(self.site.members, Message::Accept { ballot, value });
        }
    }

    /// Handles a refusal of `ballot`, because the sender has promised the higher ballot `promised`. The next ballot of
    /// this proposer will be above it.
    pub fn refused(&mut self, ballot: Ballot, promised: Ballot, out: &mut Effects) {
        on_part(|| format!("proposer.refused({ballot}, {promised})"));
        let is_current = self.phase != Phase::Idle && self.opened == Some(ballot);
        if is_current && Some(promised) > self.opened.max(self.refused_for) {
            self.refused_for = Some(promised);
            out.set_timer(Timer::Retry);
        }
    }

    /// Stops, because a value is chosen.
    pub fn stop(&mut self, out: &mut Effects) {
        on_part(|| "proposer.stop()".to_owned());
        if self.phase != Phase::Idle {
            out.cancel_timer(Timer::Retry);
        }
        (self.phase, self.own, self.refused_for) = (Phase::Idle, None, None);
    }

    /// Restores the last ballot of this proposer from the disk, so that it is not used again.
    pub fn replay(&mut self, ballot: Ballot) {
        on_part(|| format!("proposer.replay({ballot})"));
        self.opened = Some(ballot);
    }

    pub(crate) fn promised_by(&self) -> NodeSet {
        match &self.phase {
            Phase::Idle => NodeSet::EMPTY,
            Phase::Electing(nodes, _) | Phase::Proposing(nodes) => *nodes,
        }
    }

    pub(crate) fn records(&self) -> Option<Record> {
        self.opened.map(Record::Round)
    }
}
