//! The proposer of the grader's node. It runs both phases of Paxos, and calls the rule from lab 3 to pick the value to
//! propose.

use paxos_messages::{Ballot, single::Timer};
use paxos_process::{NodeId, NodeSet};

use crate::{
    choose::{self, Choose},
    config::{Constant, NodeConfig},
    diagnostics::{check_outcome, fault_if_any, record_role_call},
    types::{Effects, Message, Record, Vote},
};

/// A node's proposer, which works on one client value at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Proposer {
    config: NodeConfig,
    choose: Constant<Choose>,
    /// The last ballot that this proposer started.
    last_ballot: Option<Ballot>,
    /// The highest promise reported in a refusal since the last ballot started.
    highest_refusal: Option<Ballot>,
    /// The value that this proposer's client asked for.
    own_value: Option<char>,
    phase: Phase,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Idle,
    /// Phase 1. `reports` holds the reported votes in order of arrival.
    Electing {
        promised_by: NodeSet,
        reports: Vec<Vote>,
    },
    /// Phase 2, after a quorum has promised.
    Proposing {
        promised_by: NodeSet,
    },
}

impl Proposer {
    pub(crate) const fn new(config: NodeConfig, choose: Choose) -> Self {
        Self {
            config,
            choose: Constant(choose),
            last_ballot: None,
            highest_refusal: None,
            own_value: None,
            phase: Phase::Idle,
        }
    }

    /// Starts proposing `value`. Does nothing if the proposer already has a value of its own.
    pub fn propose(&mut self, value: char, out: &mut Effects) {
        record_role_call(|| format!("proposer.propose({value})"));
        if self.own_value.is_none() {
            self.own_value = Some(value);
            self.start_ballot(out);
        }
    }

    /// Starts a higher ballot, because no value has been chosen for a while. Does nothing if the proposer has nothing
    /// to propose.
    pub fn retry(&mut self, out: &mut Effects) {
        record_role_call(|| "proposer.retry()".to_owned());
        if self.phase != Phase::Idle {
            self.start_ballot(out);
        }
    }

    /// Phase 1a: records a new ballot and sends `Prepare` to all nodes.
    fn start_ballot(&mut self, out: &mut Effects) {
        let Some(ballot) = Ballot::above(self.last_ballot.max(self.highest_refusal), self.config.id) else { return };

        // In a run built by `scenario.rs`, the proposer skips ahead to the next round that the run uses.
        let round = self.config.options.0.rounds.iter().find(|round| ballot.round <= **round);
        let ballot = round.map_or(ballot, |round| Ballot { round: *round, ..ballot });

        self.last_ballot = Some(ballot);
        self.highest_refusal = None;
        self.phase = Phase::Electing { promised_by: NodeSet::EMPTY, reports: Vec::new() };

        out.persist(Record::Round(ballot));
        out.send_after_sync(self.config.members, Message::Prepare { ballot });
        out.set_timer(Timer::Retry);
    }

    /// Handles a promise, which may report a vote. Once a majority has promised, picks a value and sends `Accept`.
    pub fn promise(&mut self, from: NodeId, promised: Ballot, accepted: Option<Vote>, out: &mut Effects) {
        let reported = if accepted.is_some() { "a vote" } else { "no vote" };
        record_role_call(|| format!("proposer.promise({from}, {promised}, {reported})"));

        let (Some(ballot), Some(own_value)) = (self.last_ballot, self.own_value) else { return };
        let Phase::Electing { promised_by, reports } = &mut self.phase else { return };
        if promised != ballot || !promised_by.insert(from) {
            return;
        }

        reports.extend(accepted);
        if 2 * promised_by.len() > self.config.members.len() {
            let expected = || choose::highest_ballot_value(reports, own_value);
            let find_faults =
                |value: &char| fault_if_any(choose::find_fault(self.config.id, ballot, reports, own_value, *value));
            let value = check_outcome((self.choose.0)(reports, own_value), expected, find_faults);

            self.phase = Phase::Proposing { promised_by: *promised_by };
            out.send(self.config.members, Message::Accept { ballot, value });
        }
    }

    /// Handles a refusal of `ballot` from an acceptor that has `promised` a higher one. This proposer's next ballot
    /// will be higher still.
    pub fn refused(&mut self, ballot: Ballot, promised: Ballot, out: &mut Effects) {
        record_role_call(|| format!("proposer.refused({ballot}, {promised})"));
        let is_current = self.phase != Phase::Idle && self.last_ballot == Some(ballot);
        if is_current && Some(promised) > self.last_ballot.max(self.highest_refusal) {
            self.highest_refusal = Some(promised);
            out.set_timer(Timer::Retry);
        }
    }

    /// Stops proposing, because a value has been chosen.
    pub fn stop(&mut self, out: &mut Effects) {
        record_role_call(|| "proposer.stop()".to_owned());
        if self.phase != Phase::Idle {
            out.cancel_timer(Timer::Retry);
        }
        self.phase = Phase::Idle;
        self.own_value = None;
        self.highest_refusal = None;
    }

    /// Restores this proposer's last ballot from disk, so that the ballot isn't reused.
    pub fn replay(&mut self, ballot: Ballot) {
        record_role_call(|| format!("proposer.replay({ballot})"));
        self.last_ballot = Some(ballot);
    }

    /// Returns the nodes that have promised the current ballot.
    pub(crate) fn promised_by(&self) -> NodeSet {
        match &self.phase {
            Phase::Idle => NodeSet::EMPTY,
            Phase::Electing { promised_by, .. } | Phase::Proposing { promised_by } => *promised_by,
        }
    }

    /// Returns the record from which the last ballot can be restored.
    pub(crate) fn records(&self) -> Option<Record> {
        self.last_ballot.map(Record::Round)
    }
}
