//! Recovery: a node finishes a command whose owner may have stopped (Figure 5).
//!
//! If a report contains a vote, the rule of Basic Paxos applies. Without one, the owner may still have committed on the
//! fast path, with the first dependencies. The fast quorum is small, so a single node among those that report may be
//! the only witness. The recovering node cannot count whether the owner has committed. So it asks another question:
//! *would it be safe* to commit the command with its first dependencies?
//!
//! - If so, it commits them, which is right in both cases.
//! - If not, the owner cannot have committed them, because a commit on the fast path is safe. So a no-op is right.

use alloc::{collections::BTreeSet, vec::Vec};

use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, NodeSet};

use super::proposer::{Attempt, Stage, Validation};
use crate::{Command, Content, Deps, Effects, Message, Replica, Report};

impl<C: Command> Replica<C> {
    /// Opens a ballot above those of the owner (lines 43–45).
    pub(crate) fn recover(&mut self, id: CommandId, out: &mut Effects<C>) {
        let Some(round) = self.instances.promised(id).map_or(0, |promised| promised.round).checked_add(1) else {
            return;
        };
        let ballot = Ballot { round, node: self.id };
        self.promise(self.id, id, ballot, out);
        // The ballot is on the disk before it leaves, so it is never used twice.
        out.send_after_sync(self.others(), Message::Recover { id, ballot });
        self.enter(id, ballot, Stage::Recovering([].into()));
    }

    /// Chooses what to propose, when a majority has reported (lines 50–60).
    pub(crate) fn reported(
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
                attempt.answered.insert(from);
                reports
            }
            // A late report can make the validation unnecessary (lines 76–80).
            (Stage::Validating(_), Report::Voted(vote)) => return self.accept(id, ballot, vote.value, out),
            (Stage::Validating(_), _) if from == id.owner => return self.accept(id, ballot, Content::Noop, out),
            _ => return,
        };
        let reporters = attempt.answered;
        if !self.quorums.is_majority(reporters) || !reporters.contains(self.id) {
            return;
        }
        let (mut highest, mut first, mut matching) = (None, None, 0);
        for report in core::mem::take(reports).into_values() {
            match report {
                Report::Voted(vote) => highest = highest.max(Some(vote)),
                Report::Matching(command, deps) => (first, matching) = (Some((command, deps)), matching + 1),
                Report::Nothing => {}
            }
        }
        let may_be_fast = !reporters.contains(id.owner) && self.fewest_witnesses(reporters) <= matching;
        match (highest, first) {
            (Some(vote), _) => self.accept(id, ballot, vote.value, out),
            (None, Some((command, deps))) if may_be_fast => {
                let validation = Validation { reporters, matching, is_refuted: false, doubts: BTreeSet::new() };
                self.enter(id, ballot, Stage::Validating(validation));
                self.validate(self.id, id, ballot, (command.clone(), deps.clone()), out);
                out.send(reporters.without(self.id), Message::Validate { id, ballot, command, deps });
            }
            (None, _) => self.accept(id, ballot, Content::Noop, out),
        }
    }

    /// How many of these nodes must be in every fast quorum.
    const fn fewest_witnesses(&self, reporters: NodeSet) -> u8 {
        (reporters.len() as u8).saturating_sub(self.quorums.outside_fast())
    }

    /// Chooses what to propose, when all reporters have validated the command (lines 61–68).
    pub(crate) fn validated(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        (is_refuted, doubts): (bool, Vec<CommandId>),
        out: &mut Effects<C>,
    ) {
        let attempt = self.attempts.get_mut(&id).filter(|attempt| attempt.ballot == ballot);
        let Some(Attempt { stage: Stage::Validating(validation), answered, .. }) = attempt else { return };
        if !validation.reporters.contains(from) || !answered.insert(from) {
            return;
        }
        validation.is_refuted |= is_refuted;
        validation.doubts.extend(doubts);
        if *answered != validation.reporters {
            return;
        }
        let Validation { reporters, matching, is_refuted, doubts } = validation.clone();
        // With so few witnesses, all other nodes were in the fast quorum. If one of them owns a doubtful command, it
        // would have made one of the two commands depend on the other.
        let is_impossible =
            matching == self.fewest_witnesses(reporters) && doubts.iter().any(|other| !reporters.contains(other.owner));
        if is_refuted || is_impossible {
            self.accept(id, ballot, Content::Noop, out);
        } else if doubts.is_empty() {
            self.accept_first(id, ballot, out);
        } else {
            doubts.into_iter().for_each(|other| self.instances.known.add(other));
            self.waiting.push(id);
            out.send(self.quorums.members(), Message::Waiting { id, matching });
        }
    }

    fn accept_first(&mut self, id: CommandId, ballot: Ballot, out: &mut Effects<C>) {
        if let Some((command, first)) = self.instances.open[&id].first.clone() {
            self.accept(id, ballot, Content::Command(command, first), out);
        }
    }

    /// The ballot of the recovery of `id` and the commands that it waits for, if it does.
    fn waits(&self, id: CommandId) -> Option<(Ballot, &BTreeSet<CommandId>)> {
        let Attempt { ballot, stage: Stage::Validating(validation), answered, .. } = self.attempts.get(&id)? else {
            return None;
        };
        (*answered == validation.reporters).then_some((*ballot, &validation.doubts))
    }

    /// Ends each recovery whose doubts were confirmed or removed by commits (lines 69–73).
    pub(crate) fn end_waiting(&mut self, out: &mut Effects<C>) {
        for id in core::mem::take(&mut self.waiting) {
            let Some(((ballot, doubts), instance)) = self.waits(id).zip(self.instances.open.get(&id)) else { continue };
            if instance.first.as_ref().is_some_and(|first| self.contradictions(id, first).0) {
                self.accept(id, ballot, Content::Noop, out);
            } else if doubts.iter().all(|other| self.is_committed(*other)) {
                self.accept_first(id, ballot, out);
            } else {
                self.waiting.push(id);
            }
        }
    }

    /// Two recoveries must not wait for each other for ever (lines 74–75). If the owner of `other` and its `matching`
    /// nodes are more than a fast quorum can leave out, every command that doubts `other` has missed the fast path.
    pub(crate) fn is_waited_for(&mut self, other: CommandId, matching: u8, out: &mut Effects<C>) {
        if matching <= self.quorums.majority().saturating_sub(self.quorums.outside_fast()) {
            return;
        }
        for id in self.waiting.clone() {
            if let Some((ballot, _)) = self.waits(id).filter(|(_, doubts)| doubts.contains(&other)) {
                self.accept(id, ballot, Content::Noop, out);
            }
        }
    }

    pub(crate) fn repeat_validation(
        &self,
        id: CommandId,
        validation: &Validation,
        (command, deps): (C, Deps),
        out: &mut Effects<C>,
    ) {
        let (Attempt { ballot, answered, .. }, members) = (&self.attempts[&id], self.quorums.members());
        let (ballot, Validation { reporters, matching, .. }) = (*ballot, validation);
        out.send(members.difference(*reporters), Message::Recover { id, ballot });
        if answered == reporters {
            out.send(members, Message::Waiting { id, matching: *matching });
        } else {
            out.send(reporters.difference(*answered), Message::Validate { id, ballot, command, deps });
        }
    }
}
