//! Recovery: finishing a command whose *owner*, the node that proposed it, may have crashed. Line numbers refer to the
//! pseudocode in Figure 5 of the EPaxos\* paper.
//!
//! The recovering node collects reports from a majority. If any report contains a vote, the Basic Paxos rule applies.
//! If none does, the owner may still have committed the initial dependencies on the fast path. Fast quorums are small,
//! so the majority may include only a single *witness*, a node that pre-accepted those dependencies unchanged. Counting
//! witnesses therefore can't tell whether the owner committed. Instead, the node checks whether it *would be safe* to
//! commit the command with its initial dependencies:
//!
//! - If it would, the node commits them. This is correct whether or not the owner did the same.
//! - If it wouldn't, the owner can't have committed them, because fast-path commits are always safe. The node then
//!   commits a no-op.
//!
//! This check is called *validation*. A *doubt* is an uncommitted command that could still make the initial
//! dependencies unsafe, so the recovery may have to wait for it to commit.

use alloc::{collections::BTreeSet, vec::Vec};

use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, NodeSet};

use super::proposer::{Attempt, Stage, Validation};
use crate::{Command, Content, Deps, Effects, Message, Replica, Report};

impl<C: Command> Replica<C> {
    /// Starts recovering `id` in a new ballot, higher than any that this node has promised and than the owner's round-0
    /// ballots (lines 43–45).
    pub(crate) fn start_recovery(&mut self, id: CommandId, out: &mut Effects<C>) {
        let promised_round = self.instances.promised(id).map_or(0, |promised| promised.round);
        let Some(round) = promised_round.checked_add(1) else {
            return; // the ballot numbers are exhausted
        };
        let ballot = Ballot { round, node: self.id };

        self.on_recover(self.id, id, ballot, out);
        // The promise is synced before the ballot is sent, so the same ballot is never used twice.
        out.send_after_sync(self.others(), Message::Recover { id, ballot });
        self.enter_stage(id, ballot, Stage::Recovering([].into()));
    }

    /// Collects a report (lines 50–60). Once a majority that includes this node has reported, decides what to propose.
    pub(crate) fn on_recover_ok(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        report: Report<C>,
        out: &mut Effects<C>,
    ) {
        let Some(attempt) = self.attempts.get_mut(&id).filter(|attempt| attempt.ballot == ballot) else { return };
        let reports = match (&mut attempt.stage, report) {
            (Stage::Recovering(reports), report) => {
                reports.insert(from, report);
                attempt.replied.insert(from);
                reports
            }
            // A late report can make the validation unnecessary (lines 76–80).
            (Stage::Validating(_), Report::Voted(vote)) => return self.request_votes(id, ballot, vote.value, out),
            (Stage::Validating(_), _) if from == id.owner => return self.request_votes(id, ballot, Content::Noop, out),
            _ => return,
        };

        let reporters = attempt.replied;
        if !self.quorums.is_majority(reporters) || !reporters.contains(self.id) {
            return;
        }

        let mut highest_vote = None;
        let mut proposal = None;
        let mut witness_count = 0;
        for report in core::mem::take(reports).into_values() {
            match report {
                Report::Voted(vote) => highest_vote = highest_vote.max(Some(vote)),
                Report::Matching(command, deps) => {
                    proposal = Some((command, deps));
                    witness_count += 1;
                }
                Report::Nothing => {}
            }
        }

        // An owner that reports no vote can't have committed, and neither can one with too few witnesses.
        let may_be_fast = !reporters.contains(id.owner) && witness_count >= self.min_witnesses(reporters);
        match (highest_vote, proposal) {
            (Some(vote), _) => self.request_votes(id, ballot, vote.value, out),
            (None, Some((command, deps))) if may_be_fast => {
                let validation =
                    Validation { reporters, witnesses: witness_count, is_refuted: false, doubts: BTreeSet::new() };
                self.enter_stage(id, ballot, Stage::Validating(validation));
                self.on_validate(self.id, id, ballot, (command.clone(), deps.clone()), out);
                out.send(reporters.without(self.id), Message::Validate { id, ballot, command, deps });
            }
            (None, _) => self.request_votes(id, ballot, Content::Noop, out),
        }
    }

    /// Returns the smallest number of `reporters` that any fast quorum includes.
    const fn min_witnesses(&self, reporters: NodeSet) -> u8 {
        (reporters.len() as u8).saturating_sub(self.quorums.fast_fault_tolerance())
    }

    /// Collects a validation result, and decides what to propose once all the reporters have replied (lines 61–68).
    pub(crate) fn on_validate_ok(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        (is_refuted, doubts): (bool, Vec<CommandId>),
        out: &mut Effects<C>,
    ) {
        let attempt = self.attempts.get_mut(&id).filter(|attempt| attempt.ballot == ballot);
        let Some(Attempt { stage: Stage::Validating(validation), replied, .. }) = attempt else { return };
        if !validation.reporters.contains(from) || !replied.insert(from) {
            return;
        }

        validation.is_refuted |= is_refuted;
        validation.doubts.extend(doubts);
        if *replied != validation.reporters {
            return;
        }

        let Validation { reporters, witnesses, is_refuted, doubts } = validation.clone();
        // With the minimum number of witnesses, the fast quorum must have included every node that hasn't reported. If
        // one of those nodes owns a doubt, it would have made one of the two commands depend on the other.
        let is_fast_path_impossible =
            witnesses == self.min_witnesses(reporters) && doubts.iter().any(|other| !reporters.contains(other.owner));

        if is_refuted || is_fast_path_impossible {
            self.request_votes(id, ballot, Content::Noop, out);
        } else if doubts.is_empty() {
            self.propose_initial_deps(id, ballot, out);
        } else {
            // Wait for the doubts to commit, and announce the wait so that `on_waiting` can break a cycle.
            for other in doubts {
                self.instances.highest_known.add(other);
            }
            self.waiting_recoveries.push(id);
            out.send(self.quorums.members(), Message::Waiting { id, matching: witnesses });
        }
    }

    /// Requests votes for the command with its initial dependencies.
    fn propose_initial_deps(&mut self, id: CommandId, ballot: Ballot, out: &mut Effects<C>) {
        if let Some((command, initial_deps)) = self.instances.open[&id].proposal.clone() {
            self.request_votes(id, ballot, Content::Command(command, initial_deps), out);
        }
    }

    /// If the recovery of `id` is waiting, returns its ballot and the commands that it is waiting for.
    fn pending_doubts(&self, id: CommandId) -> Option<(Ballot, &BTreeSet<CommandId>)> {
        let attempt = self.attempts.get(&id)?;
        let Attempt { ballot, stage: Stage::Validating(validation), replied, .. } = attempt else { return None };
        (*replied == validation.reporters).then_some((*ballot, &validation.doubts))
    }

    /// Resumes each waiting recovery whose doubts have since been confirmed or dispelled by commits (lines 69–73).
    pub(crate) fn resume_waiting_recoveries(&mut self, out: &mut Effects<C>) {
        for id in core::mem::take(&mut self.waiting_recoveries) {
            let Some((ballot, doubts)) = self.pending_doubts(id) else { continue };
            let Some(instance) = self.instances.open.get(&id) else { continue };

            let is_refuted = instance.proposal.as_ref().is_some_and(|proposal| {
                let (is_refuted, _) = self.find_contradictions(id, proposal);
                is_refuted
            });
            if is_refuted {
                self.request_votes(id, ballot, Content::Noop, out);
            } else if doubts.iter().all(|other| self.is_committed(*other)) {
                self.propose_initial_deps(id, ballot, out);
            } else {
                self.waiting_recoveries.push(id);
            }
        }
    }

    /// Prevents two recoveries from waiting for each other forever (lines 74–75).
    ///
    /// If the owner of `waiting_id` and its `witnesses` are more nodes than a fast quorum can leave out, then no
    /// command that has `waiting_id` as a doubt can have taken the fast path. Those commands become no-ops.
    pub(crate) fn on_waiting(&mut self, waiting_id: CommandId, witnesses: u8, out: &mut Effects<C>) {
        if witnesses <= self.quorums.majority().saturating_sub(self.quorums.fast_fault_tolerance()) {
            return;
        }

        for id in self.waiting_recoveries.clone() {
            if let Some((ballot, _)) = self.pending_doubts(id).filter(|(_, doubts)| doubts.contains(&waiting_id)) {
                self.request_votes(id, ballot, Content::Noop, out);
            }
        }
    }

    /// Retransmits the messages of a recovery that is validating or waiting. It also keeps sending `Recover` to the
    /// nodes that haven't reported, since a late report can make the validation unnecessary.
    pub(crate) fn retransmit_validation(
        &self,
        id: CommandId,
        validation: &Validation,
        (command, deps): (C, Deps),
        out: &mut Effects<C>,
    ) {
        let Attempt { ballot, replied, .. } = &self.attempts[&id];
        let ballot = *ballot;
        let Validation { reporters, witnesses, .. } = validation;
        let members = self.quorums.members();

        out.send(members.difference(*reporters), Message::Recover { id, ballot });
        if replied == reporters {
            out.send(members, Message::Waiting { id, matching: *witnesses });
        } else {
            out.send(reporters.difference(*replied), Message::Validate { id, ballot, command, deps });
        }
    }
}
